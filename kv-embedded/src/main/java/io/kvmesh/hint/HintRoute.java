package io.kvmesh.hint;

import io.kvmesh.membership.ClusterView;
import io.kvmesh.metadata.Hint;
import io.kvmesh.model.NodeId;
import java.util.List;

/**
 * Where a hint is to go by the ring as it is now. Immutable.
 *
 * @param recipients the target, or all replicas if it is none of them any more; when all of them acknowledged it,
 *     nobody lacks it. Of a partition that is moving to or from the target, all are recipients who hold it in one of
 *     both rings only: who takes the target's place may have fetched what it had before the hint arrived there.
 * @param open whether all recipients are alive; if not, the hint waits
 */
record HintRoute(List<NodeId> recipients, boolean open) {

    static HintRoute of(ClusterView view, Hint hint) {
        int partition = hint.key().partition();
        List<NodeId> replicas = view.replicas(partition);
        List<NodeId> moving = view.movingReplicas(partition);
        List<NodeId> recipients;
        if (moving.contains(hint.target())) {
            recipients = moving;
        } else {
            recipients = replicas.contains(hint.target())
                    ? List.of(hint.target())
                    : replicas.stream().sorted().toList();
        }
        return new HintRoute(
                recipients, !recipients.isEmpty() && recipients.stream().allMatch(view::isAlive));
    }

    /** Whether the hint goes to others than its target. */
    boolean isDetour(Hint hint) {
        return !recipients.equals(List.of(hint.target()));
    }
}
