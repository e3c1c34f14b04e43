"""`sloth stop` and `sloth start`, and a spec that existing machines cannot follow."""

from dataclasses import replace

import pytest

from sloth.errors import MachinesError, UsageError
from sloth.model.plan import MachineRequest
from sloth.runtime.connect_kubernetes_client import list_api_endpoints

COVERS = ("sloth/operations/power", "sloth/phases/machines/outdated_machines.py", "sloth/runtime/warn_about_stopped_nodes.py")


@pytest.fixture
def stoppable(world, sloth):
    """A running cluster whose provider can stop its machines."""
    machines = world.machines

    def stop_all():
        names = [machine.name for machine in machines.survey() if machine.running]
        for name in names:
            machines.stop(name)
        return names

    def start_all():
        names = [machine.name for machine in machines.survey() if not machine.running]
        machines.apply([MachineRequest(name=name, cluster="demo", pool="", role="worker", ssh_public_key="") for name in names])
        return names

    machines.stop_all, machines.start_all = stop_all, start_all
    assert sloth("up").exit_code == 0
    return world


def test_stop_status_start(stoppable, sloth, envelope):
    assert envelope("stop")[1]["data"]["stopped"] == ["cp-1", "work-1", "work-2"]
    assert "already stopped" in sloth("stop").stdout
    status = sloth("status").stdout
    assert "the cluster is stopped" in status and "sloth start" in status and "sloth recover" not in status
    stoppable.write(workers=3)  # for `up`, not for `start`
    code, document = envelope("start")
    assert code == 0 and document["data"]["started"] == document["data"]["nodes"] == ["cp-1", "work-1", "work-2"]
    assert "already running" in sloth("start").stdout


def test_commands_that_need_a_stopped_cluster_say_start(stoppable, sloth, envelope):
    lines = ["plan", "status --drift", "ssh cp-1", "nodes exec uptime", "nodes drain work-1", "nodes remove work-1 -y"]
    lines += ["volumes list", "backup create", "images list"]
    sloth("stop")
    assert {line: envelope(*line.split())[1]["errors"][0]["hint"] for line in lines} == dict.fromkeys(lines, "sloth start")
    with pytest.raises(UsageError) as caught:
        list_api_endpoints(stoppable.options)  # of `sloth kube` and `sloth tenants`
    assert caught.value.hint == "sloth start"
    sloth("start")
    stoppable.machines.stop("cp-1")
    assert envelope("volumes", "list")[1]["errors"][0]["hint"] == "sloth status"


def test_start_names_a_deleted_machine(stoppable, sloth, envelope):
    sloth("stop")
    stoppable.machines.delete(["work-2"])
    [error] = envelope("start")[1]["errors"]
    assert "work-2" in error["summary"] and error["hint"] == "sloth up"


@pytest.mark.parametrize("verb", ["stop", "start"])
def test_provider_that_cannot_stop_is_refused(world, sloth, envelope, verb):
    assert envelope(verb)[1]["errors"][0]["code"] == "usage/not-running"
    sloth("up")
    code, document = envelope(verb)
    assert (code, document["errors"][0]["code"]) == (2, "usage/cannot-stop")
    assert all(machine.running for machine in world.machines.survey())


def test_outdated_machines_are_refused_and_can_be_replaced_one_by_one(world, sloth, envelope, monkeypatch):
    sloth("up")
    survey = world.machines.survey
    old = {machine.id for machine in survey() if machine.name.startswith("work")}
    monkeypatch.setattr(world.machines, "survey", lambda: [replace(x, outdated="mounts" * (x.id in old)) for x in survey()])
    for name in ("work-1", "work-2"):
        for verb in ("plan", "up"):
            [error] = envelope(verb)[1]["errors"]
            assert (error["code"], error["hint"]) == ("plan/machine-fixed", "sloth explain plan/machine-fixed")
        assert sloth("nodes", "replace", name, "--yes").exit_code == 0
    assert sloth("up").exit_code == 0


def test_plan_does_not_take_a_stopped_cluster_for_lost(stoppable, sloth, envelope):
    sloth("stop")
    [error] = envelope("plan")[1]["errors"]
    assert error["code"] == "kubernetes/no-server" and "is stopped" in error["summary"]


def test_replace_deletes_nothing_if_the_provider_cannot_make_the_new_machine(world, sloth, envelope):
    def refuse(new, known, inherited):
        raise MachinesError("local/mount-missing", "no such folder", hint="mkdir -p src")

    sloth("up")
    before = world.machines.survey()
    world.machines.preflight = refuse
    assert envelope("nodes", "replace", "work-1", "--yes")[1]["errors"][0]["code"] == "local/mount-missing"
    assert world.machines.survey() == before


def test_recover_does_not_call_a_cluster_without_nodes_fine(world, sloth):
    said = sloth("recover", "--dry-run").stdout
    assert "nothing was checked" in said and "no problems" not in said
    assert sloth("up", "--yes").exit_code == 0
    assert "no problems found" in sloth("recover", "--dry-run").stdout
