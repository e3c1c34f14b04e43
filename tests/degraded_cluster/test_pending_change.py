"""An unfinished goal is named, blocks nothing, and can be cancelled."""

import json
from dataclasses import replace

import pytest

from sloth.cluster.change import update_spec_file
from sloth.errors import ConfigError, StateError
from sloth.operations.autoscaler.check_unfinished_operations import require_no_unfinished_work
from sloth.phases.nodes import zone_guard
from sloth.phases.plan_node_changes import plan_node_changes
from sloth.runtime.applied_spec import find_spec_with_dropped_hosts, with_applied_labels
from sloth.runtime.load_spec_and_state import load

COVERS = (
    "sloth/cluster/change",
    "sloth/cluster/change/pending.py",
    "sloth/cluster/change/cancel_removal.py",
    "sloth/cluster/change/save_pending_change.py",
    "sloth/cluster/change/pre_change_safety_review.py",
    "sloth/cluster/open_node_change_context.py",
    "sloth/model/pending_change.py",
    "sloth/operations/autoscaler/check_unfinished_operations.py",
    "sloth/phases/nodes/zone_guard.py",
    "sloth/operations/nodes/action_cordon_drain_reboot.py",
)

pytestmark = pytest.mark.filterwarnings("ignore:This process:DeprecationWarning")
REPLACE = "nodes replace work-1 cp-1 --yes"


def list_ids(world):
    return {machine.name: machine.id for machine in world.machines.survey()}


def list_renewed(world, old):
    assert list_ids(world).keys() == old.keys()
    return sorted(name for name, id_ in list_ids(world).items() if old[name] != id_)


def kill_after(world, line, moment, times=1):
    assert world.kill(line, lambda ticks: sum(what.endswith(moment) for what in ticks) == times)


def test_status_and_plan_name_what_is_left_and_other_commands_leave_it(world):
    old = list_ids(world)
    kill_after(world, REPLACE, "made work-1")
    assert "`sloth nodes replace cp-1 work-1` is not finished; to replace: cp-1" in " ".join(world.sloth("status").output.split())
    world.must("recover --yes")
    assert list_renewed(world, old) == ["work-1"]
    shown = json.loads(world.must("plan --output json").stdout)["data"]
    assert [(each["action"], each["node"]) for each in shown["machines"]] == [("delete", "cp-1"), ("create", "cp-1")]
    assert "usage/no-terminal" in world.sloth("up").output, "a goal is no consent"
    old = list_ids(world)
    world.must(REPLACE)
    assert list_renewed(world, old) == ["cp-1"]


@pytest.mark.parametrize("line", ["nodes remove work-1", "nodes replace work-1", "nodes replace cp-1"])
def test_uncordon_cancels_while_the_node_is_a_member(world, line):
    old, spec, node = list_ids(world), world.spec.read_text(), line.split()[-1]
    kill_after(world, f"{line} --yes", "saved", times=2)
    assert f"cancelled: the removal of {node}" in world.must(f"nodes uncordon {node}").output
    assert (world.state.load().goal, world.spec.read_text()) == (None, spec)
    world.must("up")
    assert list_ids(world) == old


@pytest.mark.parametrize("node", ["work-1", "cp-1"])
def test_node_that_has_left_cannot_be_kept(world, node):
    kill_after(world, f"nodes replace {node} --yes", f"deleted {node}")
    assert "node/not-joined" in world.sloth(f"nodes uncordon {node}").output
    assert world.state.load().goal.replace == (node,)


def test_spec_that_cannot_be_written_leaves_no_goal(world, monkeypatch):
    def refuse(*_):
        raise ConfigError("config/unwritable", "read-only", hint="ls")

    monkeypatch.setattr(update_spec_file, "write_spec_files", refuse)
    before = world.state.load()
    assert "config/unwritable" in world.sloth("nodes remove work-1 --yes").output
    assert replace(world.state.load(), revision=before.revision, history=before.history) == before


@pytest.mark.parametrize("is_forgotten", [False, True])
def test_replacement_without_a_goal_is_finished_in_turn(world, is_forgotten):
    """320f558d leaves the node's mark, and then nothing."""
    old = list_ids(world)
    kill_after(world, REPLACE, "deleted work-1")
    record = replace(world.state.load(), goal=None)
    world.state.save(record.without_node("work-1") if is_forgotten else record)
    ticks = []
    world._tick = ticks.append
    world.must(REPLACE)
    assert ticks.index("work-1: join") < ticks.index("deleted cp-1")
    assert list_renewed(world, old) == ["cp-1", "work-1"]


def test_successor_of_a_member_is_not_removed_with_it(world):
    old = list_ids(world)
    kill_after(world, "nodes replace work-1 --add-first --yes", "made work-3")
    refusal = world.sloth("nodes remove work-3 --yes").output
    assert "plan/node-awaited" in refusal and "sloth nodes uncordon work-1" in refusal
    with pytest.raises(StateError, match="is not finished"):
        require_no_unfinished_work(load(world.options).spec, world.state.load())
    world.machines.stop("cp-3")
    assert "will be drained and deleted: work-1" in world.sloth("recover --dry-run").output
    world.must("nodes uncordon work-1")
    world.must("up --yes")
    assert list_ids(world) == old


def test_goal_outlasts_a_stop_and_a_renamed_pool(world):
    kill_after(world, "nodes replace work-1 --yes", "deleted work-1")
    world.must("stop")
    world.edit("name: work,", "name: big,")
    world.must("up --yes")
    assert (sorted(list_ids(world))[:3], world.state.load().goal) == (["big-1", "big-2", "cp-1"], None)


def test_protect_holds_a_replacement_and_a_rollback_does_not_revive_it(world):
    kill_after(world, "nodes replace work-1 --yes", "saved")
    revision = world.state.load().revision
    world.edit("  pools:", "  protect: true\n  pools:")
    assert "usage/protected" in world.sloth("up --yes").output
    world.must("nodes uncordon work-1")
    world.must(f"state rollback {revision} --yes")
    assert world.state.load().goal is None


def test_host_that_has_left_the_spec_is_reached_while_it_is_a_node(world):
    pool = "    - {name: own, role: worker, provider: ssh, hosts: [{name: old, address: 192.0.2.1}]}\n"
    world.edit("  pools:\n", f"  pools:\n{pool}")
    loaded, record = load(world.options), world.state.load()
    world.state.save(replace(record, document=dict(loaded.raw), leases=plan_node_changes(loaded.spec, record).leases))
    world.edit("old, address: 192.0.2.1", "new, address: 192.0.2.2")
    assert [host.address for host in find_spec_with_dropped_hosts(world.options).spec.pool("own").hosts] == [
        "192.0.2.2",
        "192.0.2.1",
    ]


def test_lower_count_warns_of_a_majority_in_one_location(world, monkeypatch):
    world.edit("count: 3", "count: 5")
    world.must("up --yes")
    monkeypatch.setattr(zone_guard, "read_location", lambda _, lease: "-aabbc"[lease.ordinal])
    assert "etcd's majority" not in world.must("nodes remove cp-1 cp-3 --dry-run").output
    world.edit("count: 5", "count: 3")
    warning = "etcd's majority (cp-1, cp-2) will be in a"
    assert warning in str(json.loads(world.must("plan --output json").stdout)["warnings"])
    assert warning in world.sloth("up").output, "before the question"


def test_autoscaler_waits_after_a_run_with_targets_has_narrowed_access(world):
    world.edit("  pools:", "  access: {api: [192.0.2.0/24]}\n  pools:")
    world.must("up --yes --target work-1")
    with pytest.raises(StateError, match="not finished"):
        require_no_unfinished_work(load(world.options).spec, world.state.load())


def test_host_that_a_run_with_targets_has_added_is_recorded(world):
    world.edit("  pools:\n", "  pools:\n    - {name: own, role: worker, provider: ssh, hosts: [{name: a, address: 192.0.2.1}]}\n")
    record = replace(world.state.load(), document=dict(load(world.options).raw))
    world.edit("192.0.2.1}", "192.0.2.1}, {name: b, address: 192.0.2.2}")
    loaded = load(world.options)
    record = with_applied_labels(replace(record, leases=plan_node_changes(loaded.spec, record).leases), loaded)
    assert "192.0.2.2" in str(record.document)
