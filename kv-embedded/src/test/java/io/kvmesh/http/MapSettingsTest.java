package io.kvmesh.http;

import static io.kvmesh.api.ConsistencyLevel.ONE;
import static io.kvmesh.api.ConsistencyLevel.TWO;
import static org.assertj.core.api.Assertions.assertThat;

import io.kvmesh.KvStore;
import io.kvmesh.api.MapSpec;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MapSettingsTest {
    private static final MapSpec<String, Long> PRICES = MapSpec.of("prices", String.class, Long.class);

    private static int write(Http http) {
        return http.put("/api/v1/maps/prices/tea", "{'value':1}").status();
    }

    /** A standalone store refuses writes at TWO, which shows the level that a request uses. */
    @Test
    void onlyAnOpeningThatNamesALevelChangesIt(@TempDir Path directory) {
        try (KvStore store = Http.store(directory).open()) {
            Http http = Http.of(store);
            store.map(PRICES.withConsistency(ONE, TWO));
            assertThat(write(http)).isEqualTo(503);

            assertThat(http.put("/api/v1/types/prices", "{'key':'string','value':'long'}")
                            .status())
                    .isEqualTo(200);
            assertThat(write(http)).isEqualTo(503);
            store.map(PRICES).set("tea", 2L);
            assertThat(write(http)).isEqualTo(503);

            store.map(PRICES.withConsistency(ONE, ONE));
            assertThat(write(http)).isEqualTo(200);

            store.map(PRICES.withConsistency(ONE, TWO));
            store.drop("prices");
            store.map(PRICES);
            assertThat(write(http))
                    .as("the next map of the name inherits nothing")
                    .isEqualTo(200);
        }
    }
}
