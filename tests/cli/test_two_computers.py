"""Two computers, each with its own store, change one cluster."""

import json
import random
import shutil
import time
from dataclasses import replace

import pytest

from sloth.cluster import check_nodes_missing_in_state
from sloth.errors import StateError
from sloth.model.node_step_types import Put, script_from_steps
from sloth.model.phase_and_request_types import Each
from sloth.model.saved_cluster_state import Record
from sloth.operations.nodes.action_exec import EXEC
from sloth.phases.discovery import connect_phases
from sloth.runtime.load_spec_and_state import load
from sloth.runtime.run_context import run_context
from sloth.runtime.state_sync import lock_between_computers
from sloth.runtime.state_sync.adopt_newer_replica import describe_divergence
from sloth.runtime.state_sync.replica_format import unpack_replica
from sloth.state.backends import open_state_store
from tests.unit.commands import toy, toy_state

COVERS = (
    "sloth/runtime/state_sync",
    "sloth/runtime/state_sync/compare_and_update_replicas.py",
    "sloth/runtime/state_sync/outdated_state_guard.py",
    "sloth/runtime/state_sync/lock_between_computers.py",
    "sloth/runtime/state_sync/adopt_newer_replica.py",
    "sloth/runtime/rerun_after_state_update.py",
    "sloth/runtime/load_newest_state.py",
    "sloth/runtime/run_context.py",
    "sloth/node_setup/state_copy.py",
    "sloth/cluster/check_nodes_missing_in_state.py",
    "sloth/model/run_history.py",
)


class Computer:
    def __init__(self, world, sloth, name):
        self.home, self._sloth = world.directory / name, sloth
        if not self.home.exists():
            shutil.copytree(world.directory / "data", self.home)
        self.options = replace(world.options, state_dir=self.home, log_file=False)

    def __call__(self, line):
        return self._sloth(*line.split(), "--state-dir", str(self.home))

    def must(self, line):
        done = self(line)
        assert done.exit_code == 0, done.output
        return done

    def fails(self, line):
        return json.loads(self(f"{line} --json").stdout)["errors"][0]

    def open_run(self):
        return run_context(self.options, load(self.options), EXEC, quiet=True)

    @property
    def record(self):
        return open_state_store("", self.home, load(self.options).spec.name).load()


@pytest.fixture
def team(world, sloth):
    def create(control=1):
        world.write(control=control, workers=1)
        assert sloth("up").exit_code == sloth("up").exit_code == 0
        return Computer(world, sloth, "data"), Computer(world, sloth, "desktop")

    return create


def describe(world):
    return {machine.id: dict(world.host(machine.name).files) for machine in world.machines.survey()}


def read_copy(world, node):
    return unpack_replica((toy_state.folder_of(world.host(node)) / "state").read_text().splitlines()[-1], node).record


def write_file(context, path):
    class Write:
        title = "Write"

        def run(self, cluster):
            yield Each(title=self.title, scripts={"work-1": script_from_steps(Put(path=path, content=""))})
            return cluster

    context.run([*connect_phases(context.tools), Write()], context.cluster(as_recorded=True))


def expire_lock(world):
    lock = toy_state.lock_of(world.host("cp-1"))
    lock.write_text(f"{int(time.time()) - 61} {lock.read_text().partition(' ')[2]}")


@pytest.mark.parametrize("seed", range(2))
def test_computers_in_any_order_act_as_one(world, team, seed):
    computers, chance = team(), random.Random(seed)
    for _ in range(6):
        before = {machine.name: machine.id for machine in world.machines.survey()}
        node = chance.choice(sorted(before.keys() - {"cp-1"}))
        lines = ["nodes add work", f"nodes replace {node}", *([f"nodes remove {node}"] * (len(before) - 2))]
        computer, line = chance.choice(computers), chance.choice(lines)
        computer.must(f"{line} --yes")
        after = {machine.name: machine.id for machine in world.machines.survey()}
        assert len({name for name, _ in before.items() ^ after.items()}) == 1, line
        assert read_copy(world, "cp-1").nodes == computer.record.nodes
        assert computer.record.nodes.keys() == after.keys()


def test_idle_up_needs_one_round_trip_on_either_computer(world, team):
    laptop, desktop = team()
    laptop.must("nodes add work --yes")
    laptop.must("up")
    assert "caught up with `sloth up` by " in desktop("status").output
    for computer in (desktop, laptop):
        before = computer.record
        assert set(json.loads(computer.must("up --json").stdout)["data"]["round_trips"].values()) == {1}
        assert computer.record == before


@pytest.mark.parametrize("line", ["up --yes", "nodes add work --yes", "nodes cordon work-1", "down --yes"])
def test_second_computer_is_locked_out(world, team, line):
    laptop, desktop = team()
    with laptop.open_run() as context:
        write_file(context, "/first")
        before = describe(world), world.spec.read_text()
        error = desktop.fails(line)
        assert error["code"] == "state/locked" and "sloth nodes exec" in error["summary"]
        assert (describe(world), world.spec.read_text()) == before
        desktop.must("plan")
    desktop.must(line)


def test_change_between_check_and_lock_is_noticed(world, team):
    laptop, desktop = team()
    with pytest.raises(StateError) as caught, laptop.open_run() as context:
        desktop.must("nodes cordon work-1")
        write_file(context, "/late")
    assert caught.value.code == "state/caught-up" and not world.host("work-1").has("/late")
    desktop.must("nodes uncordon work-1")


def test_sleeping_laptop_is_overtaken_with_all_that_it_had_saved(world, team, monkeypatch):
    laptop, desktop = team()
    with pytest.raises(StateError) as caught, laptop.open_run() as context:
        write_file(context, "/first")
        context.save(replace(context.record, commit="saved before the second change"))
        write_file(context, "/second")
        expire_lock(world)
        desktop.must("nodes cordon work-1")
        with monkeypatch.context() as patch:
            patch.setattr(lock_between_computers.NodeLock, "is_overdue", True)
            write_file(context, "/third")
    assert caught.value.code == "state/lock-lost" and not world.host("work-1").has("/third")
    assert desktop.record.commit == "saved before the second change"
    assert "caught up" in laptop.must("plan").output


def test_diverged_copies_stop_and_one_refresh_joins_them(world, team):
    laptop, desktop = team(control=3)
    for computer, away in ((laptop, {"cp-2", "cp-3"}), (desktop, {"cp-1"})):
        world.refused = away
        with computer.open_run() as context:
            context.save(replace(context.record, commit=computer.home.name))
    world.refused, before = set(), describe(world)
    for computer, line in ((desktop, "plan"), (laptop, "up --yes"), (laptop, "nodes add work --yes")):
        error = computer.fails(line)
        assert error["code"] == "state/diverged" and error["hint"].startswith("sloth state refresh")
    assert "~ commit: data -> desktop" in error["detail"]
    assert "diverged" in laptop("status").output
    assert laptop.fails("state refresh")["code"] == "usage/no-terminal"
    assert describe(world) == before
    assert "the state was updated" in laptop.must("state refresh --yes").output
    desktop.must("up")
    laptop.must("up")
    assert laptop.record.history == desktop.record.history == read_copy(world, "cp-1").history


def test_divergence_lists_only_machines_that_both_states_describe():
    own = Record(cluster="demo").with_nodes({"a": {"machine": {}}, "b": {"machine": {"id": "1"}}})
    text = describe_divergence(own, own.with_nodes({name: {"machine": {"id": "2"}} for name in "ab"}))
    assert "~ nodes.b.machine.id: 1 -> 2" in text and "nodes.a" not in text


@pytest.mark.parametrize("control", [1, 3], ids=["same spec", "new nodes get its address"])
def test_node_that_an_earlier_release_has_added_stops_up_until_a_refresh(world, team, control):
    laptop, desktop = team()
    desktop.must("nodes add work --yes")
    shutil.rmtree(toy_state.folder_of(world.host("cp-1")))  # that release stores no copy
    world.write(control=control, workers=1)
    before = describe(world)
    for line in ("plan", "up --yes"):
        error = laptop.fails(line)
        assert "lacks work-2" in error["summary"] and error["hint"].startswith("sloth state refresh")
    assert before.items() <= describe(world).items()
    world.write(control=control, workers=2)
    laptop.must("state refresh")
    laptop.must("up --yes")
    leases = laptop.record.leases
    assert len({lease.mesh_address for lease in leases}) == len({lease.pod_cidr for lease in leases}) == control + 2
    assert before.keys() <= describe(world).keys()


def test_node_that_was_joined_by_hand_stops_nothing_and_costs_an_idle_up_no_question(team, monkeypatch):
    laptop, _ = team()
    members = toy._members
    monkeypatch.setattr(toy, "_members", lambda host: [*members(host), "by-hand"])
    laptop.must("nodes add work --yes")
    monkeypatch.setattr(check_nodes_missing_in_state, "read_peers", lambda _: pytest.fail("the peers were read"))
    laptop.must("up")


def test_returning_node_gets_the_copy_and_turns_nobody_back(world, team):
    laptop, desktop = team(control=3)
    world.refused = {"cp-1"}
    laptop.must("nodes cordon work-1")
    world.refused = set()
    desktop.must("up")
    assert laptop.record.history.last in read_copy(world, "cp-1").history.ids


def test_no_machine_is_created_while_nobody_confirms_the_state(world, team):
    laptop, desktop = team()
    laptop.must("nodes add work --yes")
    laptop.must("nodes remove work-1 --yes")
    world.refused, before = {"cp-1"}, describe(world)
    assert desktop.fails("up --yes")["code"] == "connect/unreachable"
    assert describe(world) == before
    world.machines.delete(["cp-1"])
    assert desktop.fails("up --yes")["code"] == "state/unchecked"
    assert list(world.living()) == ["work-2"]
    desktop.must("down --yes")
    assert not world.living()


def test_stopped_control_plane_is_started_and_asked_before_a_machine_is_created(world, team):
    laptop, _ = team()
    world.machines.stop("cp-1")
    world.write(workers=2)
    laptop.must("up --yes")
    assert laptop.record.node("work-2").joined


def test_cluster_of_an_earlier_release_gets_the_copy_and_nothing_else(world, team):
    laptop, _ = team()
    toy_state.forget_copies(world)
    before = describe(world)
    assert "stores a state replica on cp-1" in laptop.must("plan").output
    assert not toy_state.folder_of(world.host("cp-1")).exists()
    laptop.must("up")
    assert describe(world) == before
    files = toy_state.folder_of(world.host("cp-1")) / f"files.{read_copy(world, 'cp-1').applied_files}"
    assert unpack_replica(files.read_text(), "cp-1").files["sloth.yaml"] == world.spec.read_bytes()
    assert "stores a state replica" not in laptop.must("plan").output


def test_records_of_an_earlier_release_follow_only_an_equal_one(world, team, sloth):
    laptop, _ = team()
    toy_state.forget_copies(world)
    old, equal = Computer(world, sloth, "old"), Computer(world, sloth, "equal")
    laptop.must("nodes add work --yes")
    toy_state.forget_copies(world)
    old.must("nodes cordon work-1")
    assert "caught up" in equal("status").output
    assert laptop.fails("up --yes")["code"] == "state/diverged"


def test_spec_is_not_edited_before_the_state_is_confirmed(world, team):
    laptop, _ = team()
    world.machines.stop("cp-1")
    before = world.spec.read_text()
    assert "cp-1" in laptop.fails("nodes add work --yes")["summary"]
    assert world.spec.read_text() == before


def test_damaged_copy_is_not_taken_for_none(world, team):
    laptop, desktop = team()
    laptop.must("nodes cordon work-1")
    file = toy_state.folder_of(world.host("cp-1")) / "state"
    file.write_text(file.read_text()[:200])
    assert desktop.fails("nodes add work --yes")["code"] == "state/damaged"
    laptop.must("nodes uncordon work-1")
    desktop.must("nodes add work --yes")
