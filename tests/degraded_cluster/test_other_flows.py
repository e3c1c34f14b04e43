"""What the table does not show of `reconcile` and `addons rollback`."""

import json
from functools import partial

import pytest

from sloth.gitops.reconcile_loop import reconcile_once, reconcile_repeatedly
from tests.degraded_cluster.props import add_repository
from tests.degraded_cluster.rows import MORE_WORKERS, OTHER_GREETING

COVERS = (
    "sloth/operations/reconcile",
    "sloth/gitops/reconcile_loop.py",
    "sloth/cli/propose_and_reconcile_commands.py",
    "sloth/operations/addons/upgrade_and_rollback_actions.py",
)

MOVED = "203.0.113.8/32"


@pytest.fixture
def commit(world):
    return add_repository(world)


@pytest.mark.parametrize("silent", ["work-1", "work-3"], ids=["member", "new machine"])
def test_reconcile_applies_the_commit_and_names_the_silent_node(world, commit, silent):
    commit(*MORE_WORKERS)
    world.off.add(silent)
    done = world.sloth("reconcile --output json")
    document = json.loads(done.stdout)
    assert (done.exit_code, [row["node"] for row in document["data"]["silent"]]) == (13, [silent])
    assert not any("sloth up" in error["hint"] for error in document["errors"]), "it would apply the old checkout"

    text = world.sloth("reconcile").stdout
    assert f"{silent} does not respond" in text and "manifests failed" not in text
    world.bring_back()
    world.must("reconcile")
    assert world.state.load().node("work-3").joined


def test_a_silent_node_does_not_slow_the_watch(world, commit):
    world.off.add("work-1")
    pauses = []

    def pause(seconds):
        pauses.append(seconds)
        raise KeyboardInterrupt

    assert reconcile_repeatedly(partial(reconcile_once, world.options), 60.0, lambda _: None, pause) == 13
    assert pauses == [60.0]


def test_only_a_new_commit_admits_a_new_address(world, commit):
    commit(*OTHER_GREETING)
    before, world.machines.operator = world.machines.operator, MOVED
    assert world.sloth("reconcile --dry-run").exit_code == 13
    assert world.machines.admitted == before
    world.must("reconcile")
    assert world.machines.admitted == MOVED

    world.machines.operator = before
    assert world.sloth("reconcile").exit_code == 13
    assert world.machines.admitted == MOVED


def test_the_hint_after_a_rollback_does_not_undo_it(world):
    world.edit(*OTHER_GREETING)
    world.must("addons apply --yes")
    world.off.add("work-1")
    done = world.sloth("addons rollback hello --yes --output json")
    (error,) = json.loads(done.stdout)["errors"]
    world.bring_back()
    world.must(f"{error['hint'].removeprefix('sloth ')} --yes")
    assert [data["text"] for data in world.api.contents().values() if "text" in (data or ())] == ["hello"]


def test_exec_names_a_stopped_node_that_it_would_have_chosen(copy_world):
    with copy_world() as world:
        world.machines.stop("work-1")
        assert "left out: work-1" in world.sloth("nodes exec -- true").output
        assert "work-1" not in world.sloth("nodes exec --role control-plane -- true").output
        assert "work-1" not in world.sloth("nodes exec --node work-2 -- true").output
