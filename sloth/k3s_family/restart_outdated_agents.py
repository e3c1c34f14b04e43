"""Restarts agents so that they get the current settings, which an agent fetches from a server at startup.

`Prepare` restarts all nodes in parallel, so an agent may have asked a server that still had the old settings.
"""

from __future__ import annotations

import hashlib
import json

from sloth.k3s_family.extra_config import list_agent_fetched_settings
from sloth.k3s_family.variant import K3sVariant
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Step
from sloth.node_setup.node_markers import mark_path, read_mark, write_mark

_MARK = "server-settings"
_UNKNOWN = "unknown"


def _digest_server_settings(cluster: Cluster) -> str:
    settings = list_agent_fetched_settings(cluster.spec)
    return hashlib.sha256(json.dumps(settings, sort_keys=True).encode()).hexdigest()[:16] if settings else ""


def record_agent_settings(node: Node, cluster: Cluster, variant: K3sVariant) -> list[Step]:
    """Return the `prepare` steps that record an agent's settings.

    A new agent will fetch the spec's settings, but a joined agent may get the old or the new settings.
    """
    digest = _digest_server_settings(cluster)
    if node.is_control_plane or not digest:
        return []
    return [
        write_mark(_MARK, digest, unless=f"[ -s {variant.note} ]"),
        write_mark(_MARK, _UNKNOWN, unless=f"grep -qsx {digest} {mark_path(_MARK)}"),
    ]


def refresh_agent(node: Node, cluster: Cluster, restart: Step) -> list[Step]:
    """Return the steps that restart a joined agent which started with other server settings."""
    facts = cluster.fact(node.name)
    digest = _digest_server_settings(cluster)
    if facts.get("kube.state") != "joined" or read_mark(_MARK, facts) == digest:
        return []
    # A server that `--target` leaves out may still hand out the old settings.
    is_partial = any(cluster.fact(server.name).is_untouched for server in cluster.control_plane)
    return [write_mark(_MARK, _UNKNOWN), restart, *([] if is_partial else [write_mark(_MARK, digest)])]
