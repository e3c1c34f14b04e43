"""Shared by the phases that remove nodes: tell Longhorn that a node's disk is gone."""

from __future__ import annotations

from collections.abc import Generator
from functools import partial
from typing import Any

from sloth.catalogue.longhorn.leaving import forget_node
from sloth.catalogue.longhorn.state import ADDON
from sloth.contracts.distribution import Distribution
from sloth.mesh.invitations.login import list_hosts
from sloth.model.cluster import Cluster
from sloth.model.node import Node
from sloth.model.phase import Order
from sloth.phases.drain import with_kubeconfig
from sloth.phases.server import api_order


def leave_longhorn(distribution: Distribution, server: Node, name: str, cluster: Cluster) -> Generator[Order, Any, None]:
    """Take the node out of a Longhorn that sloth has installed. Call it after the machine went, before the record forgets it."""
    if ADDON in cluster.record.addons and not _returns_with_disk(server, name, cluster):
        order = api_order(f"remove {name} from Longhorn", server, cluster, partial(forget_node, name), awaits=True)
        yield (yield from with_kubeconfig(order, distribution, cluster))


def _returns_with_disk(server: Node, name: str, cluster: Cluster) -> bool:
    """Tell whether a working host is to join again. It keeps Longhorn's folder, whose replicas are then used again."""
    host = list_hosts(cluster.spec).get(name)
    was_ready = f"{name}:Ready" in cluster.fact(server.name).get("kube.nodes").split()
    return was_ready and host is not None and host.address == cluster.record.node(name).host.get("address")
