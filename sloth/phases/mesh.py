"""Phase: set up the WireGuard mesh of all nodes, and test it with full-size packets before Kubernetes is installed."""

from __future__ import annotations

from collections.abc import Generator, Mapping
from dataclasses import dataclass, replace
from typing import Any

from sloth.mesh.host import all_peers, changed_peers, managed_files, parse_peers, read_key, read_peers, setup
from sloth.mesh.layout import layout_of
from sloth.mesh.wireguard import MeshView, files_digest, fitting_mtu, peer_files, settings
from sloth.model.cluster import Cluster
from sloth.model.facts import Facts
from sloth.model.node import Node
from sloth.model.phase import Each, Order, PhaseRun, UpdateRecord
from sloth.model.record import Record
from sloth.model.secret import Secret
from sloth.model.step import Do, Script, run_step, run_steps
from sloth.phases.inventory import take_inventory
from sloth.phases.mesh_check import check
from sloth.phases.outbound import update_outbound
from sloth.phases.stamp import digest, with_stamp

STAMP = "mesh"


@dataclass(frozen=True)
class Mesh:
    """Nodes with a correct mesh are not touched; a new node adds one small file to each other node.

    A new node needs three round trips (key, peers, test), and so does another node that gets a peer (read, write, test), however
    many nodes there are.
    """

    title: str = "Mesh"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Generate missing keys, update peers, then test every new pair."""
        cluster = with_mtu(cluster)
        cluster, made = yield from self.set_up(cluster)
        view = view_of(cluster)
        stale = [node for node in cluster.nodes if node.name in made or not is_mesh_current(node, view, cluster.fact(node.name))]
        scripts = {node.name: update_peers(node, view, cluster.fact(node.name)) for node in stale}
        grown: Mapping[str, bool] = yield Each(title="update peers", scripts=scripts)
        yield from check(cluster, view, frozenset(name for name, more in grown.items() if more))
        return replace(cluster, changed=cluster.changed | frozenset(scripts))

    def set_up(self, cluster: Cluster) -> Generator[Order, Any, tuple[Cluster, frozenset[str]]]:
        """Install tools, key, script and unit if the stamp is outdated. Nodes report their own public keys."""
        yield from take_inventory(cluster)
        yield from update_outbound(cluster)
        keys = {node.name: cluster.fact(node.name).get("mesh.public_key") for node in cluster.nodes}
        view, scripts = view_of(cluster), {}
        for node in cluster.nodes:
            steps = setup(settings(node, view), view.layout)
            if not keys[node.name] or not cluster.fact(node.name).stamped(STAMP, digest(steps)):
                steps = with_stamp(STAMP, steps, managed_files(view.layout))
                scripts[node.name] = _set_up(node.name, [*steps, read_key(node.name, view.layout)])
        keys |= yield Each(title="set up the mesh", scripts=scripts)
        if any(cluster.record.node(name).mesh_public_key != key for name, key in keys.items()):
            cluster = replace(cluster, record=(yield UpdateRecord(change=lambda record: _with_keys(record, keys))))
        return cluster, frozenset(scripts)


def view_of(cluster: Cluster) -> MeshView:
    """All inputs of peer files, from the current record and spec."""
    mesh = cluster.spec.mesh
    keys = {node.name: cluster.record.node(node.name).mesh_public_key for node in cluster.nodes}
    return MeshView(
        nodes=cluster.nodes,
        keys=keys,
        seed=cluster.record.mesh_seed or Secret(""),
        port=mesh.port,
        mtu=mesh.mtu or 1420,
        layout=layout_of(cluster.record),
    )


def with_mtu(cluster: Cluster) -> Cluster:
    """Resolve `spec.mesh.mtu: auto`, for pods too: one size that fits every node's link."""
    values = (cluster.fact(node.name).values for node in cluster.nodes)
    links = [int(value) for facts in values for key, value in facts.items() if key.startswith("link.") and value.isdigit()]
    wanted = 0 if cluster.auto_mtu else cluster.spec.mesh.mtu
    mesh = replace(cluster.spec.mesh, mtu=fitting_mtu(wanted, links))
    return replace(cluster, spec=replace(cluster.spec, mesh=mesh), auto_mtu=not wanted)


def _with_keys(record: Record, keys: Mapping[str, str]) -> Record:
    for name, key in keys.items():
        record = record.with_node(name, mesh_public_key=key)
    return record


def _set_up(name: str, steps: list[Any]) -> Script[str]:
    results = yield from run_steps(steps)
    return results[-1].out.strip()


def is_mesh_current(node: Node, view: MeshView, fact: Facts) -> bool:
    """Whether the node's mesh matches the record and the spec."""
    if fact.get("mesh.applied") != "ok":
        return False
    return fact.get("mesh.files") == files_digest(settings(node, view), peer_files(node, view))


def update_peers(node: Node, view: MeshView, fact: Facts) -> Script[bool]:
    """Update the node's peers. Returns whether one is new, so that the pair must be tested."""
    if not fact.get("mesh.files"):
        yield all_peers(lambda: peer_files(node, view), view.layout)
        return True
    result = yield from run_step(read_peers(view.layout))
    steps = changed_peers(peer_files(node, view), parse_peers(result.out), view.layout)
    yield steps
    return not all(isinstance(step, Do) for step in steps)
