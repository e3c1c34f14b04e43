"""Phase: replace the join tokens that are stored on every node. The state gets the new tokens before any node does.

Control-plane nodes apply the new tokens one at a time, under the quorum guard. Every node must be reachable, because a node with
an old token could not rejoin.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime

from sloth.certificates.renew_control_plane_phase import require_all_nodes_reachable, require_healthy_control_plane
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import RotatesTokens
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.join_token_rotation import JoinTokens, begin_token_rotation, parse_join_tokens
from sloth.model.phase_and_request_types import Each, PhaseRun, UpdateRecord
from sloth.model.secret import Secret
from sloth.phases.kubernetes.etcd_quorum_guard import find_other_server, guard_restart

RESUME_COMMAND = "sloth certs rotate --join-tokens"
_UNREACHABLE_RISK = "a node that starts later with an old token could not join"


@dataclass(frozen=True)
class RotateTokens:
    """A phase that starts a rotation of join tokens, or continues the recorded one. Skips distributions without such tokens."""

    distribution: Distribution
    make_seed: Callable[[], Secret]
    now: Callable[[], datetime] = field(default=lambda: datetime.now(UTC), repr=False)
    title: str = "Rotate join tokens"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Give every node the new tokens. Raises KubernetesError while a node is unreachable or unhealthy."""
        distribution = self.distribution
        if not isinstance(distribution, RotatesTokens):
            return cluster
        require_healthy_control_plane(cluster, "cannot rotate join tokens")
        require_all_nodes_reachable(cluster, "cannot rotate join tokens", detail=_UNREACHABLE_RISK, then=RESUME_COMMAND)
        tokens = parse_join_tokens(cluster.record.join_tokens)
        if tokens is None:
            tokens = begin_token_rotation(self.now(), self.make_seed())
            cluster = replace(cluster, record=(yield _record_tokens(tokens)))
        first, *others = cluster.control_plane
        if tokens.server is None:
            yield from guard_restart(self.distribution, cluster, find_other_server(first, cluster), first, then=RESUME_COMMAND)
            made = yield Each(
                title=f"create new tokens on {first.name}", scripts={first.name: distribution.new_tokens(first, cluster, tokens)}
            )
            tokens = replace(tokens, server=made[first.name])
            cluster = replace(cluster, record=(yield _record_tokens(tokens)))
        for node in others:
            yield from guard_restart(self.distribution, cluster, find_other_server(node, cluster), node, then=RESUME_COMMAND)
            yield Each(
                title=f"create new tokens on {node.name}", scripts={node.name: distribution.take_tokens(node, cluster, tokens)}
            )
        scripts = {node.name: distribution.take_tokens(node, cluster, tokens) for node in cluster.workers}
        yield Each(title="update the tokens on workers", scripts=scripts)
        changed = cluster.changed | {node.name for node in cluster.nodes}
        return replace(cluster, record=(yield _record_tokens(None)), changed=changed)


def _record_tokens(tokens: JoinTokens | None) -> UpdateRecord:
    kept = tokens.dump() if tokens else None
    return UpdateRecord(change=lambda record: record.with_rotation(time.time(), join_tokens=kept))
