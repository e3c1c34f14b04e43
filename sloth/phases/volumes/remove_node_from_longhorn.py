"""Tells Longhorn that a node's disk is gone. The phases that remove nodes share this code."""

from __future__ import annotations

from collections.abc import Generator
from functools import partial
from typing import Any

from sloth.addon_manager.longhorn.node_removal import remove_longhorn_node
from sloth.addon_manager.longhorn.read_replica_status import ADDON
from sloth.contracts.distribution import Distribution
from sloth.mesh.invitations.invited_host_ssh_access import list_hosts
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.phase_and_request_types import PhaseRequest
from sloth.phases.drain import with_kubeconfig
from sloth.phases.find_control_plane_node import build_api_request


def remove_node_from_longhorn(
    distribution: Distribution, server: Node, name: str, cluster: Cluster
) -> Generator[PhaseRequest, Any, None]:
    """Remove the node from Longhorn, if sloth installed Longhorn.

    Call this after the machine is deleted, and before the node is removed from the state.
    """
    if ADDON in cluster.record.addons and not _will_rejoin_with_disk(server, name, cluster):
        order = build_api_request(
            f"remove {name} from Longhorn", server, cluster, partial(remove_longhorn_node, name), awaits=True
        )
        yield (yield from with_kubeconfig(order, distribution, cluster))


def _will_rejoin_with_disk(server: Node, name: str, cluster: Cluster) -> bool:
    """Return whether a working host will rejoin. Such a host keeps Longhorn's directory, and its replicas are reused."""
    host = list_hosts(cluster.spec).get(name)
    was_ready = f"{name}:Ready" in cluster.fact(server.name).get("kube.nodes").split()
    return was_ready and host is not None and host.address == cluster.record.node(name).host.get("address")
