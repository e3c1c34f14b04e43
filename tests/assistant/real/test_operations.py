"""Plans of the spec and of nodes: real processes of the command line, on toy machines."""

import asyncio
import os
import signal
import subprocess
from dataclasses import asdict, replace

import pytest

from sloth.errors import UsageError
from sloth.fleet.acting_user import Actor
from sloth.fleet.cluster_sources import ClusterInfo
from sloth.fleet.plans import run_sloth_subprocess
from sloth.fleet.plans.dry_runs import dry_run_operation
from sloth.fleet.plans.propose import propose
from sloth.fleet.plans.store import PlanStore
from sloth.fleet.request_scope import Scope, open_owner_scope
from sloth.kube.connection import Impersonation
from sloth.model.change import EditSpec, Mend, RunOperation
from sloth.testing import FakeMachines
from sloth.testing.kube import FakeKube
from tests.cli.volumes.conftest import Storage
from tests.kube.addons.toy import ADDON
from tests.unit.commands.member_flow import DATA
from tests.web.site import code_of
from tests.web.toys import serve_toys


@pytest.fixture
def kube():
    with FakeKube() as server:
        yield server


@pytest.fixture
def toys(monkeypatch, tmp_path, kube, client):
    with serve_toys(monkeypatch, tmp_path, "api", kube=kube) as made:
        for name in list_nodes(made):
            client.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": {}})
        yield made


def list_nodes(toys):
    return [lease.name for lease in toys.world.state.load().leases]


def list_machines(toys):
    return {each.name: each.id for each in FakeMachines(toys.world.directory).survey()}


def look(toys):
    return toys.world.spec.read_bytes(), toys.world.state.load().revision, list_machines(toys)


def ask(toys, text):
    """Its plan, which has changed nothing."""
    before, answer = look(toys), toys.http.post(f"/clusters/{toys.world.name}/ask", json={"text": text})
    assert answer.status_code == 200, answer.text
    assert look(toys) == before
    [plan] = answer.json()["plans"]
    return plan


def propose_operation(toys, verb, **values):
    """The same for an operation that only a model proposes."""

    async def work():
        async with open_owner_scope(toys.site.server.clusters.options, "record", toys.world.name) as scope:
            return await propose(scope, Mend(title=verb, changes=(RunOperation(verb=verb, values=values),)))

    before = look(toys)
    plan = asyncio.run(work())
    assert look(toys) == before
    return asdict(plan)


def approve(toys, plan):
    answer = toys.http.post(f"/clusters/{toys.world.name}/proposals/{plan['digest'][:4]}/approve")
    return toys.finish({"id": answer.json()["run"]})


def test_workers_are_added_and_comments_stay(toys):
    text = b"\xef\xbb\xbf# mine\r\n" + toys.world.spec.read_bytes().replace(b"\n", b"\r\n")
    toys.world.spec.write_bytes(text)
    plan = ask(toys, "add a worker")
    assert plan["lines"][0].endswith("spec.pools.work.count 2 → 3") and "work-3" in plan["lines"][1]
    done = approve(toys, plan)
    assert (done["state"], done["title"]) == ("succeeded", "Add 1 node"), done
    assert toys.world.spec.read_bytes() == text.replace(b"count: 2", b"count: 3") and "work-3" in list_nodes(toys)


def test_a_plan_that_meets_the_lock_of_another_run_has_not_begun(toys):
    plan, state = ask(toys, "cordon work-1"), toys.world.state
    state.lock("up")
    try:
        assert [each["code"] for each in approve(toys, plan)["errors"]] == ["state/locked"]
    finally:
        state.unlock()
    assert toys.http.get(f"/clusters/{toys.world.name}/proposals/{plan['digest']}").json()["begun"] is False


def test_right_to_add_nodes_applies_no_other_edit_of_the_spec(toys, tmp_path):
    """Findings and models propose such edits."""
    toys.world.write(protect="true")
    options = replace(toys.site.server.clusters.options, cluster=toys.world.name)
    member = Actor("ana", acting_as=Impersonation("ana"))
    scope = Scope(cluster=ClusterInfo(toys.world.name, "record"), client=None, options=options, actor=member)
    with pytest.raises(UsageError, match="edits that are not applied"):
        asyncio.run(dry_run_operation(scope, EditSpec(values={"pools.work.count": 3}), tmp_path))


def test_edit_of_the_spec_makes_a_plan_stale(toys):
    plan = ask(toys, "add a worker")
    toys.world.write(protect="true")
    before = look(toys)
    assert [each["code"] for each in approve(toys, plan)["errors"]] == ["assistant/stale-plan"]
    assert look(toys) == before


def test_guards_refuse_already_the_plan(toys):
    assert code_of(toys.http.post("/clusters/demo/ask", json={"text": "remove node cp-1"}))[0] >= 400
    assert toys.http.get("/clusters/demo/proposals").json()["items"] == []


@pytest.mark.parametrize("sentence", ["remove node work-2", "remove 1 worker"])
def test_volume_is_lost_only_as_the_plan_says(toys, client, tmp_path, sentence):
    Storage(client, tmp_path).local("orders", "work-2")
    plan = ask(toys, sentence)
    assert any("default/orders" in each for each in plan["risks"])
    assert plan["confirm"] == toys.world.name
    assert approve(toys, plan)["errors"] == []
    assert list_nodes(toys) == ["cp-1", "work-1"]


def test_continued_removal_spares_a_volume_that_came_after_the_approval(toys, client, tmp_path):
    Storage(client, tmp_path).local("orders", "work-2")
    plan = ask(toys, "remove node work-2")
    toys.hold("saved")
    with subprocess.Popen([*run_sloth_subprocess.PROGRAM, "approve", plan["digest"][:4]], start_new_session=True) as process:
        try:
            toys.wait_until_held()
        finally:
            os.killpg(process.pid, signal.SIGKILL)
    toys.release()
    Storage(client, tmp_path).local("later", "work-2")
    [error] = approve(toys, plan)["errors"]
    assert error["code"] == "assistant/stale-plan"
    assert "default/later" in error["detail"]
    assert "work-2" in list_machines(toys)


def test_killed_replacement_is_continued(toys):
    plan = ask(toys, "replace node work-1")
    old = list_machines(toys)
    toys.hold("saved")  # its first write of the record; the node is read for the plan already
    with subprocess.Popen([*run_sloth_subprocess.PROGRAM, "approve", plan["digest"][:4]], start_new_session=True) as process:
        try:
            toys.wait_until_held()
            assert approve(toys, plan)["errors"][0]["code"] == "assistant/plan-at-work"
        finally:
            os.killpg(process.pid, signal.SIGKILL)
    toys.release()
    assert PlanStore(toys.world.directory / "data").find(plan["digest"]).plan.begun
    done = approve(toys, plan)
    assert done["state"] == "succeeded", done
    new = list_machines(toys)
    assert [name for name in old if old[name] != new[name]] == ["work-1"]


def test_stopped_approval_shows_its_plan_again_before_it_continues(toys):
    plan = ask(toys, "replace node work-1")
    toys.hold("evict work-1")
    started = {"id": toys.http.post(f"/clusters/demo/proposals/{plan['digest']}/approve").json()["run"]}
    toys.wait_until_held()
    address = f"/clusters/demo/proposals/{plan['digest']}"
    assert toys.http.get(address).json()["errors"][0]["code"] == "assistant/plan-at-work"
    toys.post(f"/runs/{started['id']}/stop")
    toys.release()
    assert not toys.finish(started)["is_finished"] and toys.http.get(address).json()["begun"]
    before = look(toys)
    preview = toys.finish(toys.post(f"/runs/{started['id']}/continue"))
    assert [row["what"] for row in preview["plan"]["sections"]["Changes"]] == plan["lines"] and look(toys) == before
    done = toys.confirm(preview)
    assert done["state"] == "succeeded" and toys.finish(started)["next"] == done["id"]


def test_addon_is_installed_and_removed(toys, client):
    plan = ask(toys, "install hello")
    assert any("create ConfigMap hello" in each for each in plan["lines"])
    assert approve(toys, plan)["state"] == "succeeded"
    assert client.get("configmaps", "hello", "kube-system") and b"hello" in toys.world.spec.read_bytes()
    assert approve(toys, propose_operation(toys, "addons-remove", name="hello"))["errors"] == []
    assert not toys.world.state.load().addons and b"hello" not in toys.world.spec.read_bytes()
    assert not toys.world.state.load().document["spec"].get("addons")


def test_addon_is_upgraded_and_rolled_back(toys, tmp_path):
    assert approve(toys, ask(toys, "install hello"))["errors"] == []
    (tmp_path / "addon.yaml").write_text(ADDON.replace("[{version", '[{version: v1.3.0, kubernetes: ["1.30", "1.99"]}, {version'))
    assert approve(toys, propose_operation(toys, "addons-upgrade", name="hello", to="v1.3.0"))["errors"] == []
    assert toys.world.state.load().addons == {"hello": "v1.3.0"}
    assert approve(toys, propose_operation(toys, "addons-rollback", name="hello"))["errors"] == []
    assert toys.world.state.load().addons == {"hello": "v1.2.0"}


def test_upgrade_goes_to_the_version_of_its_plan(monkeypatch, tmp_path):
    with serve_toys(monkeypatch, tmp_path, "upgrade") as toys:
        before = toys.world.state.load().kubernetes_version
        plan = propose_operation(toys, "upgrade")
        assert approve(toys, plan)["errors"] == []
        assert plan["lines"][0] == f"{before} → {toys.world.state.load().kubernetes_version}"


def test_proposing_touches_nothing(toys):
    for text in ("drain work-1", "reboot work-1", "renew the certificates", "back up", "remove 1 worker"):
        assert ask(toys, text)["lines"]


def test_recover_repairs_only_after_its_approval(monkeypatch, tmp_path):
    with serve_toys(monkeypatch, tmp_path, "etcd") as toys:
        damaged = toys.world.host("cp-2")
        damaged.write(DATA, "damaged")
        damaged._save()
        plan = ask(toys, "recover the cluster")
        assert ask(toys, "recover")["digest"] == plan["digest"] and "etcd member is damaged" in plan["lines"][0]
        assert approve(toys, plan)["errors"] == []
        assert toys.http.post("/clusters/shop/ask", json={"text": "recover"}).json()["kind"] == "no-change"
