"""Renews the service account tokens of a node's pods.

The renewal happens during a rotation of the signing key, or when the node returns after such a rotation.
"""

from __future__ import annotations

from dataclasses import replace

from sloth.certificates.distribution_protocols import RotatesTokenKey
from sloth.contracts.distribution import Distribution
from sloth.errors import UsageError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.phase_and_request_types import Each, PhaseRun, Say


def require_token_key_rotation(distribution: Distribution) -> RotatesTokenKey:
    """Check that the distribution can replace the key. Raises UsageError."""
    if isinstance(distribution, RotatesTokenKey):
        return distribution
    raise UsageError(
        "certs/service-account-key-stays",
        f"sloth cannot replace the service account key of distribution {distribution.name}",
        detail="nothing was changed, and all tokens of service accounts stay valid",
        hint="sloth explain certs/service-account-key-stays",
    )


def renew_pod_tokens(distribution: Distribution, node: Node, server: Node, cluster: Cluster, *, waits: bool) -> PhaseRun:
    """Renew the tokens on `node`, and restart its network pods through `server`. With `waits`, these pods must become Ready."""
    plugin = require_token_key_rotation(distribution)
    answers = yield Each(title=f"renew the tokens on {node.name}", scripts={node.name: plugin.renew_pod_tokens(node, cluster)})
    if stale := answers[node.name]:
        yield Say(text=f"{node.name}: restart these pods, which still have an old token: {', '.join(stale)}", warning=True)
    script = plugin.restart_network_pods(node, waits=waits)
    yield Each(title=f"restart the network's pods on {node.name}", scripts={server.name: script})
    return replace(cluster, changed=cluster.changed | {node.name})
