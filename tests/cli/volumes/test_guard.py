"""Every way to delete a machine names its volumes, and only `--allow-data-loss` lets them go: no toy disk has room for them."""

import json

import pytest

from sloth.errors import ConnectError
from sloth.phases.volumes import guard
from tests.answers import answer_questions

COVERS = (
    "sloth/phases/volumes/guard.py",
    "sloth/phases/nodes/remove.py",
    "sloth/phases/nodes/leave_check.py",
    "sloth/cluster/predict_volume_loss.py",
    "sloth/cluster/data_loss_consent.py",
    "sloth/cluster/delete_cluster.py",
    "sloth/cluster/remove_first_phases.py",
    "sloth/cluster/change/pre_change_safety_review.py",
    "sloth/cluster/change/confirm.py",
    "sloth/cluster/change/node_change_workflow.py",
    "sloth/cluster/change/run_batches.py",
    "sloth/operations/recover/actions.py",
)

REFUSED = (15, "volumes/would-be-lost")


def lower_count(world):
    world.write(workers=1)


def remove_pool(world):
    world.spec.write_text("".join(line for line in world.spec.read_text().splitlines(keepends=True) if "name: work" not in line))


def silence(world):
    world.refused.add("work-2")


WAYS = {
    "nodes remove work-2": None,
    "nodes replace work-2": None,
    "up --replace work-2": None,
    "up": lower_count,
    "up --target work-2": lower_count,
    "nodes add cp --count 2": lower_count,
    "nodes remove work-1": remove_pool,
    "recover --replace work-2": silence,
}


def state(world, storage):
    return world.spec.read_text(), world.state.load(), world.machines.survey(), storage.client.list("nodes")


def machine(world, name):
    return next((each.id for each in world.machines.survey() if each.name == name), None)


def failure(result):
    code, document = result
    return code, document["errors"][0]["code"]


@pytest.mark.parametrize("command", WAYS)
def test_loss_is_refused_before_any_change_and_allowed_by_the_flag(world, storage, envelope, monkeypatch, command):
    storage.local("orders", "work-2")
    storage.local("elsewhere", "cp-1")
    if WAYS[command]:
        WAYS[command](world)
    before, old = state(world, storage), machine(world, "work-2")
    code, document = envelope(*command.split(), "--yes")
    assert failure((code, document)) == REFUSED
    lost, why, *_ = document["errors"][0]["detail"].splitlines()
    assert lost == f"PVC default/orders on work-2 (1Gi, {storage.folder}/orders)" and "cannot move" in why
    assert ("--keep-volumes" in document["errors"][0]["hint"]) == command.startswith("nodes replace")
    assert "--allow-data-loss" in document["errors"][0]["hint"]
    assert state(world, storage) == before

    questions = []
    answer_questions(monkeypatch, lambda question: questions.append(question) or world.refused.clear() or True)
    code, document = envelope(*command.split(), "--allow-data-loss")
    assert code == 0, document
    assert "PVC default/orders on work-2" in questions[0] and "elsewhere" not in questions[0]
    assert [each["claim"] for each in document["data"]["volumes"]] == ["default/orders"]
    assert machine(world, "work-2") != old


def test_yes_still_lists_the_loss_and_names_the_next_command(storage, sloth):
    storage.local("orders", "work-1")
    done = sloth("nodes", "replace", "work-1", "--yes", "--allow-data-loss")
    assert "data will be lost: PVC default/orders on work-1" in done.stderr
    assert done.stdout.endswith("next: sloth volumes reset default/orders\n")


def test_node_without_volumes_needs_no_flag(storage, envelope):
    storage.local("orders", "work-1")
    code, document = envelope("nodes", "remove", "work-2", "--yes")
    assert code == 0 and "volumes" not in document["data"]


def test_plan_lists_volumes_and_a_saved_one_covers_only_those(world, storage, sloth, envelope):
    storage.local("orders", "work-2")
    lower_count(world)
    shown = sloth("plan", "--out", "change.plan", "--summary", "plan.md").stdout
    assert "PVC default/orders" in shown and "next: sloth up change.plan --allow-data-loss" in shown
    assert "PVC default/orders" in (world.directory / "plan.md").read_text()
    (listed,) = json.loads(sloth("plan", "--json").stdout)["data"]["volumes"]
    assert (listed["claim"], listed["nodes"], listed["gone"]) == ("default/orders", ["work-2"], False)
    assert failure(envelope("up", "change.plan")) == REFUSED
    storage.local("later", "work-2")
    assert failure(envelope("up", "change.plan", "--allow-data-loss")) == (16, "plan/moved")
    storage.client.delete("pv", "pv-later")
    assert sloth("up", "change.plan", "--allow-data-loss").exit_code == 0


def test_volume_that_appears_during_the_question_stops_the_drain(world, storage, envelope, monkeypatch):
    lower_count(world)
    answer_questions(monkeypatch, lambda _: storage.local("orders", "work-2") or True)
    assert failure(envelope("up")) == REFUSED
    assert not storage.client.get("nodes", "work-2")["spec"].get("unschedulable")
    world.write(workers=2)
    assert envelope("up")[1]["data"]["nodes"] == ["cp-1", "work-1", "work-2"]


def test_stopped_cluster_is_started_and_then_guarded(world, storage, envelope):
    storage.local("orders", "work-2")
    for name in world.living():
        world.machines.stop(name)
    lower_count(world)
    assert failure(envelope("up", "--yes")) == REFUSED


@pytest.mark.parametrize("command", ["up", "recover --yes", "nodes remove work-2 --yes"])
def test_data_of_a_deleted_machine_is_reported_and_needs_no_flag(world, storage, sloth, command):
    storage.local("orders", "work-2")
    world.machines.delete(["work-2"])
    assert "data is lost already" in sloth("plan").stdout
    assert "PVC default/orders" in sloth("recover", "--dry-run").stdout
    done = sloth(*command.split())
    assert done.exit_code == 0, done.output
    assert done.stdout.endswith("next: sloth volumes reset default/orders\n")


def test_silent_api_refuses_a_removal_but_not_down(world, storage, sloth, envelope, monkeypatch):
    def fail(*_, **__):
        raise ConnectError("kube/route-lost", "the API does not respond", hint="sloth health")

    monkeypatch.setattr(guard, "list_volumes", fail)
    before = state(world, storage)
    assert failure(envelope("nodes", "remove", "work-2", "--yes")) == (15, "volumes/unknown")
    assert state(world, storage) == before
    for command in ("nodes remove work-2 --yes --allow-data-loss", "down --yes"):
        done = sloth(*command.split())
        assert done.exit_code == 0 and "cannot tell which volumes are lost" in done.stderr


def test_down_lists_volumes_and_needs_no_flag(storage, sloth):
    storage.local("orders", "work-1")
    assert "PVC default/orders on work-1" in sloth("down").stderr
    done = sloth("down", "--yes")
    assert done.exit_code == 0
    assert "PVC default/orders on work-1" in done.stderr and "PVC default/orders on work-1" in done.stdout
