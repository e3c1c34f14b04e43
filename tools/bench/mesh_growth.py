"""`python -m tools.bench.mesh_growth NODES FILE`: writes the CPU seconds in which the phase `Mesh` adds a node to so many."""

from __future__ import annotations

import statistics
import sys
import time
from collections.abc import Sequence
from dataclasses import replace
from ipaddress import IPv4Address
from pathlib import Path

from sloth.engine.adapters import Adapters
from sloth.engine.runner import run_phases
from sloth.mesh.host import UNCHANGED, setup
from sloth.mesh.layout import OWN
from sloth.mesh.wireguard import settings
from sloth.model.cluster import Cluster
from sloth.model.facts import Facts
from sloth.model.node import Lease, Login, Machine, Node
from sloth.model.plan import Plan
from sloth.model.record import NodeRecord, Record
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec, PoolSpec
from sloth.model.step import Ask, Put, Result, Step
from sloth.phases.connect import Connect
from sloth.phases.mesh import Mesh, view_of
from sloth.phases.stamp import digest
from sloth.testing.machines import FakeMachines
from sloth.testing.state import MemoryState

_FILES = "f" * 64  # the fact `mesh.files`
_ANSWERS = {"read the node's public mesh key": "new-key", "list peers": UNCHANGED, "test mesh peers": "end"}


class _Hosts:
    """Transport and session of healthy nodes that answer at once."""

    def open(self, login: Login) -> _Hosts:
        return self

    def run(self, steps: Sequence[Step]) -> list[Result]:
        for step in steps:
            if isinstance(step, Put) and isinstance(step.content, Secret):
                step.content.reveal()  # a bundle is rendered when it is sent
            if isinstance(step, Ask) and step.title == "list peers":
                assert _FILES in step.run, "a real node would list all its peers"
        return [Result(out=_ANSWERS.get(step.title, "")) for step in steps]

    def close(self) -> None:
        """Nothing is open."""


def make_node(number: int) -> Node:
    name, mesh, pods = f"work-{number}", IPv4Address("10.90.0.1") + number, IPv4Address("10.64.0.0") + 256 * number
    lease = Lease(name=name, pool="work", role="worker", provider="ssh", mesh_address=str(mesh), pod_cidr=f"{pods}/24")
    return Node(lease=lease, machine=Machine(name=name, id=name, address=str(IPv4Address("198.18.0.1") + number)))


def _make_cluster(count: int) -> Cluster:
    """So many members with a current mesh, and a new node."""
    nodes = tuple(map(make_node, range(count + 1)))
    members = {node.name: NodeRecord(mesh_public_key=f"key-of-{node.name}", joined=True) for node in nodes[:-1]}
    before = Cluster(
        spec=ClusterSpec(name="bench", pools=(PoolSpec(name="work", role="worker", provider="ssh", count=count + 1),)),
        record=Record(cluster="bench", nodes=members, mesh_seed=Secret("seed of the benchmark"), mesh_interface=OWN.interface),
        plan=Plan(leases=tuple(node.lease for node in nodes)),
        nodes=nodes[:-1],
    )
    view = view_of(before)
    current = {"mesh.applied": "ok", "mesh.passed": "ok", "mesh.files": _FILES, "mesh.inputs": view.digest}
    facts = {}
    for node in before.nodes:
        stamp = digest(setup(settings(node, view), OWN))
        facts[node.name] = Facts(values=current | {"mesh.public_key": view.keys[node.name], "stamp.mesh": f"{stamp} ok"})
    return replace(before, nodes=nodes, facts=facts)


def measure_addition(count: int) -> float:
    """Return the CPU seconds of the phase and its runner."""
    cluster = _make_cluster(count)
    adapters = Adapters(transport=_Hosts(), state=MemoryState(), machines=lambda _: FakeMachines(), emit=lambda _: None)
    connect = Connect(lambda node, _: Login(node=node.name, address=node.machine.address))
    begin = time.process_time()
    done = run_phases([connect, Mesh()], cluster, adapters)
    seconds = time.process_time() - begin
    assert len(done.changed) == count + 1
    return seconds


if __name__ == "__main__":
    Path(sys.argv[2]).write_text(str(statistics.median(measure_addition(int(sys.argv[1])) for _ in range(3))))
