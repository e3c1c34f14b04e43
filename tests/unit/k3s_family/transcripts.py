"""The steps of whole lives of nodes, as reviewed files."""

from __future__ import annotations

from typing import Any

from sloth.certificates.distribution_protocols import Certificates
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import Upgrades
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Script
from tests.unit.distributions.kubeadm.run import Transcript, transcribe

from .clusters import CONTAINER, INFO, cluster, prepared

KINDS = ("single", "three-and-two", "local")


def clusters(plugin: Distribution) -> dict[str, Cluster]:
    sizes: dict[str, Any] = {"single": (1, 0, None), "three-and-two": (3, 2, None), "local": (1, 1, CONTAINER)}
    return {name: cluster(plugin, servers, workers, profile) for name, (servers, workers, profile) in sizes.items()}


def lifecycle_scripts(plugin: Distribution, of: Cluster) -> dict[str, Script[Any]]:
    assert isinstance(plugin, Upgrades) and isinstance(plugin, Certificates)
    first = of.control_plane[0]
    scripts: dict[str, Script[Any]] = {
        f"prepare-{first.name}": prepared(plugin, first, of),
        "first-server": plugin.first_server(first, of),
        "join-info": plugin.join_info(first, of),
    }
    for node in (*of.control_plane[1:2], *of.workers[:1]):
        scripts[f"prepare-{node.name}"] = prepared(plugin, node, of)
        scripts[f"join-{node.name}"] = plugin.join(node, of, INFO)
        scripts[f"upgrade-{node.name}"] = plugin.upgrade(node, of, first=False)
        scripts[f"evict-{node.name}"] = plugin.evict(first, node.name, of)
    scripts |= {"settle": plugin.settle(first, of), "upgrade": plugin.upgrade(first, of, first=True)}
    return scripts | {"renew": plugin.renew(first, of), "remove": plugin.remove(first, of)}


def answers(of: Cluster) -> dict[str, str]:
    health = ",".join(f'{{"endpoint": "https://10.90.0.{i}:2379", "health": true}}' for i in (1, 2, 3))
    return {
        "read node control-2": "control-2 True",
        "read node work-1": "work-1 True",
        "list etcd members": "\n".join(
            f"a{i}, started, control-{i}-1a2b3c4d, https://10.90.0.{i}:2380, https://10.90.0.{i}:2379, false" for i in (1, 2, 3)
        ),
        "ask etcd members for health": f"[{health}]",
        "read the nodes": "\n".join(f"{node.name}\t{{}}\t\t\t" for node in of.nodes),
        "read the number of DNS replicas": "1",
        "read the server token": f"K10{'ab' * 32}::server:secret",
        "read the agent token": "secret",
    }


def transcribe_life(plugin: Distribution, name: str) -> Transcript:
    of = clusters(plugin)[name]
    return transcribe(lifecycle_scripts(plugin, of), answers(of))
