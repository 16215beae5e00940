package io.kvmesh.membership;

import io.kvmesh.api.KvConfig;
import io.kvmesh.api.TieBreaker;
import java.util.Optional;

/**
 * The tie-breaker that a member is configured with. Immutable.
 *
 * @param cluster names the row
 * @param hasSeeds whether the member can find other members without the tie-breaker
 */
public record TieBreakerSetting(TieBreaker store, String cluster, boolean hasSeeds) {
    public static Optional<TieBreakerSetting> of(KvConfig config) {
        boolean hasSeeds = !config.seeds().isEmpty() || !config.seedSuppliers().isEmpty();
        return config.tieBreaker().map(store -> new TieBreakerSetting(store, config.cluster(), hasSeeds));
    }
}
