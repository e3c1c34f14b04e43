"""`python -m tools.bench.mesh_growth BEFORE AFTER FILE`: writes the CPU seconds in which the phase `Mesh` changes its size."""

from __future__ import annotations

import hashlib
import statistics
import sys
import time
from collections.abc import Mapping, Sequence
from dataclasses import replace
from ipaddress import IPv4Address
from pathlib import Path

from sloth.engine.adapters import Adapters
from sloth.engine.phase_runner import run_phases
from sloth.mesh.incremental_peer_changes import build_inputs_fact
from sloth.mesh.interface_name_and_paths import OWN
from sloth.mesh.render_wireguard_config import peer_files, render_node_settings
from sloth.mesh.wireguard_setup_steps import UNCHANGED, read_peer_digests, setup_steps
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Lease, Login, Machine, Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Put, Result, Step
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import NodeRecord, Record
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec, PoolSpec
from sloth.phases.completion_marker import digest_steps
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.mesh.configure import Mesh, build_mesh_view
from sloth.testing.fake_provider import FakeMachines
from tests.fakes.state import MemoryState

_FILES = "f" * 64  # the fact `mesh.files`
_ANSWERS = {"read the node's public mesh key": "new-key", "list peers": UNCHANGED, "test mesh peers": "end"}


class _Hosts:
    """Transport and session of healthy nodes that answer at once. The first node has these peers (name -> text)."""

    def __init__(self, peers: Mapping[str, str]) -> None:
        sums = (f"{hashlib.sha256(text.encode()).hexdigest()}  {OWN.peer(name)}" for name, text in peers.items())
        self._listing = "\n".join([UNCHANGED, *sums])
        self.titles: list[str] = []

    def open(self, login: Login) -> _Hosts:
        return self

    def run(self, steps: Sequence[Step]) -> list[Result]:
        for step in steps:
            if isinstance(step, Put) and isinstance(step.content, Secret):
                step.content.reveal()  # a bundle is rendered when it is sent
            if isinstance(step, Ask) and step.title == "list peers":
                assert _FILES in step.run, "a real node would list all its peers"
        return [Result(out=self._answer(step)) for step in steps]

    def _answer(self, step: Step) -> str:
        if step == read_peer_digests(OWN, unless=_FILES):
            self.titles.append("list all peers")
            return self._listing
        self.titles.append(step.title)
        return _ANSWERS.get(step.title, "")

    def close(self) -> None:
        """Nothing is open."""


def make_node(number: int) -> Node:
    name, mesh, pods = f"work-{number}", IPv4Address("10.90.0.1") + number, IPv4Address("10.64.0.0") + 256 * number
    lease = Lease(name=name, pool="work", role="worker", provider="ssh", mesh_address=str(mesh), pod_cidr=f"{pods}/24")
    return Node(lease=lease, machine=Machine(name=name, id=name, address=str(IPv4Address("198.18.0.1") + number)))


def _make_cluster(count: int) -> Cluster:
    """So many members with a current mesh."""
    nodes = tuple(map(make_node, range(count)))
    members = {node.name: NodeRecord(mesh_public_key=f"key-of-{node.name}", joined=True) for node in nodes}
    cluster = Cluster(
        spec=ClusterSpec(name="bench", pools=(PoolSpec(name="work", role="worker", provider="ssh", count=count),)),
        record=Record(cluster="bench", nodes=members, mesh_seed=Secret("seed of the benchmark"), mesh_interface=OWN.interface),
        plan=Plan(leases=tuple(node.lease for node in nodes)),
        nodes=nodes,
    )
    view = build_mesh_view(cluster)
    current = {"mesh.applied": "ok", "mesh.passed": "ok", "mesh.files": _FILES}
    facts = {}
    for node in nodes:
        stamp = digest_steps(setup_steps(render_node_settings(node, view), OWN))
        own = {"mesh.public_key": view.keys[node.name], "mesh.inputs": build_inputs_fact(node, view), "stamp.mesh": f"{stamp} ok"}
        facts[node.name] = Facts(values=current | own)
    return replace(cluster, facts=facts)


def measure_change(before: int, after: int) -> float:
    """Return the CPU seconds in which the phase and its runner bring a mesh to one node more or less."""
    old = _make_cluster(before)
    nodes = tuple(map(make_node, range(after)))
    record = old.record.without_node(make_node(after).name)
    cluster = replace(old, nodes=nodes, record=record, plan=Plan(leases=tuple(node.lease for node in nodes)))
    hosts = _Hosts(peer_files(old.nodes[0], build_mesh_view(old)))
    adapters = Adapters(transport=hosts, state=MemoryState(), machines=lambda _: FakeMachines(), emit=lambda _: None)
    connect = Connect(lambda node, _: Login(node=node.name, address=node.machine.address))
    begin = time.process_time()
    done = run_phases([connect, Mesh()], cluster, adapters)
    seconds = time.process_time() - begin
    change = f"remove peer work-{after}" if after < before else f"write {OWN.peer(f'work-{before}')}"
    assert (len(done.changed), hosts.titles.count("list all peers"), hosts.titles.count(change)) == (after, 1, min(before, after))
    return seconds


if __name__ == "__main__":
    runs = [measure_change(int(sys.argv[1]), int(sys.argv[2])) for _ in range(3)]
    Path(sys.argv[3]).write_text(str(statistics.median(runs)))
