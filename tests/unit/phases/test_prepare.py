"""Preparation runs where the stamp says otherwise, in one round trip."""

from dataclasses import replace

import pytest

from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Do, Put, Upload
from sloth.model.phase_and_request_types import Each
from sloth.node_setup.install_metrics_recorder import history_steps
from sloth.phases.completion_marker import digest_steps
from sloth.phases.prepare_hosts_for_kubernetes import STAMP, Prepare, list_managed_paths
from tests.unit.phases.orders import cluster

COVERS = ("sloth/phases/prepare_hosts_for_kubernetes.py", "sloth/node_setup/install_metrics_recorder.py")

HISTORY = {"stamp.history": f"{digest_steps(history_steps())} ok"}


class Steps:
    """A distribution that only prepares."""

    def prepare(self, node, cluster):
        return [
            Put(path=f"/etc/{node.name}", content="x"),
            Upload(path="/usr/bin/x", source="s", sha256="0"),
            Do(title="go", run="go"),
        ]


def run(start):
    phase = Prepare(Steps()).run(start)
    order = next(phase)
    assert isinstance(order, Each)
    trips = {name: list(script) for name, script in order.scripts.items()}
    try:
        phase.send({})
    except StopIteration as end:
        return trips, end.value
    raise AssertionError("one order is enough")


def test_every_node_is_prepared_in_one_round_trip_and_stamped():
    trips, end = run(cluster("cp-1", "work-1"))
    assert set(trips) == {"cp-1", "work-1"}
    (batch,) = trips["cp-1"]
    titles = [step.title for step in batch]
    assert titles[:6] == ["begin prepare", "write /etc/cp-1", "upload /usr/bin/x", "go", "stamp prepare", "begin history"]
    assert titles[-1] == "stamp history"
    assert "stat" in batch[4].run
    assert "/etc/cp-1 /usr/bin/x" in batch[4].run
    assert end.changed == {"cp-1", "work-1"}


def test_stamped_nodes_are_left_alone_and_drifted_ones_are_not():
    start = cluster("cp-1", "work-1", "work-2")
    good = {node.name: digest_steps(Steps().prepare(node, start)) for node in start.nodes}
    facts = {
        "cp-1": Facts(values={f"stamp.{STAMP}": f"{good['cp-1']} ok", **HISTORY}),
        "work-1": Facts(values={f"stamp.{STAMP}": f"{good['work-1']} drift"}),
        "work-2": Facts(values={f"stamp.{STAMP}": "0000 ok"}),
    }
    trips, end = run(replace(start, facts=facts))
    assert set(trips) == {"work-1", "work-2"} == end.changed


@pytest.mark.parametrize("history", [{}, {"stamp.history": "0000 ok"}, {**HISTORY, "history": "stopped"}])
def test_a_prepared_node_gets_its_history_and_nothing_else(history):
    start = cluster("cp-1")
    facts = Facts(values={f"stamp.{STAMP}": f"{digest_steps(Steps().prepare(start.nodes[0], start))} ok", **history})
    trips, _ = run(replace(start, facts={"cp-1": facts}))
    (batch,) = trips["cp-1"]
    assert batch[1:-1] == history_steps()


def test_managed_paths_are_those_of_files():
    assert list_managed_paths(Steps().prepare(cluster("cp-1").nodes[0], None)) == ["/etc/cp-1", "/usr/bin/x"]
