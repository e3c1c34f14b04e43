"""After a restore, `plan` shows only edits of addons, and the record has only what was applied."""

import json
from dataclasses import replace

import pytest

from sloth.errors import StepError
from sloth.model.linked_cluster import LinkedCluster, LinkedNode
from sloth.model.pending_change import PendingChange
from sloth.phases.cluster_links import SetUpLinksAndClients
from sloth.runtime.spec_location import remember_spec_location

COVERS = (
    "sloth/operations/backup/reapply_spec_after_restore.py",
    "sloth/operations/backup/phase_record_restored_addons.py",
    "sloth/operations/backup/restore_flow.py",
    "sloth/runtime/applied_spec.py",
)

RESTORE = "backup restore --yes"
PEER = LinkedNode(name="cp-1", public_key=f"B{'A' * 42}=", pods="10.50.0.0/24", endpoint="192.0.2.200:51820")
OTHER = LinkedCluster(name="other", pods="10.50.0.0/16", services="10.51.0.0/16", dns_domain="cluster.local", nodes=(PEER,))


def add_guests_and_schedule(world):
    (world.directory / "other.json").write_text(json.dumps(OTHER.as_dict()))
    mesh = {"clients": [{"name": "laptop", "publicKey": f"{'A' * 43}="}], "links": [{"cluster": "other", "from": "other.json"}]}
    backup = {"schedule": "0 3 * * *", "to": f"file://{world.directory}/data/backups/shop"}
    world.edit("  pools:", f"  mesh: {json.dumps(mesh)}\n  backup: {json.dumps(backup)}\n  pools:")


def stay_in_place(_world):
    pass


def delete_cluster(world):
    world.monkeypatch.setattr("tests.degraded_cluster.world.AT_HOME", "")  # no toy host can be cleaned
    world.must("down --yes")


def lose_all_and_shrink(world):
    world.machines.destroy()
    world.edit("count: 3", "count: 1")
    world.edit("count: 2", "count: 1")


def read_plan(world):
    return json.loads(world.must("plan --output json").stdout)["data"]


def list_recorded(world):
    return {lease.name for lease in world.state.load().leases}


@pytest.mark.parametrize("is_edited", [False, True], ids=["applied", "edited"])
@pytest.mark.parametrize("event", [stay_in_place, delete_cluster, lose_all_and_shrink])
def test_plan_shows_only_edits_of_addons(world, event, is_edited):
    add_guests_and_schedule(world)
    if not is_edited:
        world.must("up")
    applied = world.state.load().document["spec"]["addons"]
    event(world)
    if is_edited:
        world.edit("text: hello", "text: draft")
        world.edit("kubernetes: {", "kubernetes: {encryption: {enabled: false}, ")
    objects = world.api.contents()

    done = world.must(RESTORE)

    plan, record = read_plan(world), world.state.load()
    assert not (plan["add"] or plan["remove"] or plan["machines"])
    assert {step["phase"] for step in plan["steps"]} == ({"Addons"} if is_edited else set())
    assert done.stdout.endswith("next: sloth plan\n") == is_edited
    assert world.api.contents() == objects
    assert list_recorded(world) == set(world.living())
    assert record.document["spec"]["addons"] == applied and record.document["spec"]["mesh"]["clients"]
    assert record.goal is None


def test_restore_ends_a_replacement_and_keeps_its_node(world):
    goal = PendingChange(commands=("nodes replace work-1",), replace=("work-1",))
    world.state.save(replace(world.state.load().with_node("work-1", leaving=True), goal=goal))
    machines = world.machines.survey()
    world.must(RESTORE)
    assert world.state.load().goal is None
    assert "nothing to change" in world.must("up").stdout
    assert world.machines.survey() == machines


def test_failure_after_the_data_is_left_to_up(world):
    def fail(*_):
        raise StepError("step/failed", "it failed", hint="run the same command again")

    remember_spec_location(world.directory / "data", "shop", [world.spec])  # the world is a copy, which would be a second project
    applied = world.state.load().document
    add_guests_and_schedule(world)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(SetUpLinksAndClients, "run", fail)
        done = world.sloth(RESTORE)
    assert done.exit_code and "restored shop-" in done.stdout and "next: sloth plan" in done.stdout
    assert "same command" not in done.output  # it would replace the data once more
    record = world.state.load()
    assert record.document == applied and record.goal.document["spec"]["mesh"]["clients"]
    world.must("up")
    assert not read_plan(world)["steps"] and world.state.load().goal is None
