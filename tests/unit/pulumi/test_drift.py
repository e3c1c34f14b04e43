"""Which drift is restored, which stays, and what the state learns of it."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace as Some

import pytest

from sloth.errors import MachinesError
from sloth.model.cloud_drift import Addition, DriftRules, Marks
from sloth.model.cloud_plugin_types import Volume
from sloth.model.plan import MachineChange
from sloth.operations.health.drift_action import list_machine_drift
from sloth.pulumi.apply_stack import Task, apply_stack_plan, preview_changes
from sloth.pulumi.decide_which_drift_to_undo import Policy, StateUpdate, find_tolerated_drift, plan_state_update
from sloth.pulumi.read_resources_outside_stacks import PulumiReader
from sloth.pulumi.translate_progress_events import SECRET_KEY, Change, Report, ResourceReading
from sloth.pulumi.verify_missing_servers_deleted import require_servers_deleted
from tests.unit.pulumi.engine import CLOUD, Declared, Stack, World, plan

COVERS = ("sloth/model/cloud_drift.py", "sloth/operations/health/drift_action.py")

MARKS = {"server": Marks(needed=["firewall"], shared={"networks": bool}), "network": Marks(needed=["disabled"])}
POLICY = Policy(marks=MARKS, protected={"server"}, fluid={"route"})
STORED = {"size": "small", "firewall": 7, "tags": {"own": "1"}, "backups": False, "__defaults": ["backups"]}


def differing(name, action, live=None, declared=None):
    """Build the preview of one resource whose cloud or program differs from the state."""
    live = STORED | (live or {})
    declared = STORED | (declared or {})
    causes = tuple(key for key in live if live[key] != declared.get(key))
    reading = ResourceReading(token=name, name=name, id="1", live=live, stored=STORED, declared=declared, stale=live != STORED)
    return Report(changes={name: Change(token=name, name=name, action=action, causes=causes)}, readings={name: reading})


@pytest.mark.parametrize(("name", "action", "live", "outcome"), [
    ("server", "update", {"firewall": None}, "restored"),
    ("server", "update", {"tags": {"other": "1"}}, "restored"),
    ("server", "update", {"size": "large"}, "reported"),
    ("server", "replace", {"size": "large"}, "reported"),
    ("server", "replace", {"firewall": 8}, "reported"),
    ("server", "update", {"backups": True}, "no drift"),
    ("server", "update", {"networks": [3]}, "no drift"),
    ("server", "update", {"tags": {"own": "1", "controller": "1"}}, "no drift"),
    ("network", "update", {"tags": {"own": "1", "controller": "1"}, "tagsAll": {}}, "no drift"),
    ("network", "update", {"tags": {"own": "2", "controller": "1"}}, "restored"),
    ("network", "update", {"disabled": True}, "restored"),
    ("network", "replace", {"size": "large"}, "reported"),
    ("network", "update", {"deleteProtection": True}, "no drift"),
    ("network", "update", {"flowLogs": {"level": "all"}}, "no drift"),
    ("network", "replace", {"encryption": "key"}, "no drift"),
    ("route", "replace", {"size": "large"}, "restored"),
])  # fmt: skip
def test_drift_is_restored_only_where_that_is_harmless(name, action, live, outcome):
    report = differing(name, action, live)
    tolerated = find_tolerated_drift(report, POLICY)
    assert tolerated.covers(report.changes[name]) == (outcome != "restored")
    assert bool(tolerated.reported) == (outcome == "reported")


@pytest.mark.parametrize("declared", [{"size": "large"}, {"tags": {}}])
def test_a_change_of_the_spec_is_never_taken_for_drift(declared):
    assert find_tolerated_drift(differing("server", "replace", declared=declared), POLICY).ignored == {}


def test_the_state_learns_only_the_restored_properties_of_a_server():
    live = {"firewall": None, "size": "large", "userData": "a key", "networks": {SECRET_KEY: ""}}
    report = differing("server", "update", live)
    policy = replace(POLICY, sealed={"userData"})
    assert plan_state_update(report, policy, find_tolerated_drift(report, policy)) == StateUpdate(
        patch={"server": {"firewall": None}}
    )


def test_a_server_is_not_refreshed_even_if_nothing_of_it_is_tolerated():
    report = differing("server", "update", {"firewall": None})
    assert plan_state_update(report, POLICY, find_tolerated_drift(report, POLICY)).refresh == []


def task_with(tmp_path, *reports):
    """Build a task whose previews give these reports, and which has a server with a volume."""
    stack = Stack(tmp_path, World())
    previews = iter(reports)
    stack.preview = lambda program, refresh=False: next(previews)
    wanted = plan("work-1")
    server = replace(wanted.servers[0], volumes=(Volume(name="data", size=10),))
    return Task(cloud=CLOUD, stack=stack, plan=replace(wanted, servers=(server,)), found=[Some(kind="firewall", token="")])


def test_a_deleted_volume_is_refused_before_the_state_forgets_it(tmp_path, monkeypatch):
    monkeypatch.setenv("SLOTH_EMPTY_VOLUMES", "work-1-data2")
    report = differing("work-1", "update")
    report.changes = {"disk": Change(token="Volume", name="work-1-data", action="create", urn="disk")}
    report.readings["disk"] = ResourceReading(token="Volume", name="work-1-data", id="2", live=None, stale=True)
    task = task_with(tmp_path, report)
    with pytest.raises(MachinesError) as caught:
        apply_stack_plan(task)
    assert (caught.value.code, task.stack.calls) == ("cloud/volume-deleted", [])
    monkeypatch.setenv("SLOTH_EMPTY_VOLUMES", "work-2-data,work-1-data")
    monkeypatch.setattr("sloth.pulumi.stack_with_plan.build_stack_program", Declared)
    task = task_with(tmp_path, report, report)
    apply_stack_plan(task)
    assert task.stack.calls == ["refresh", "up"]


def test_a_replacement_that_only_the_updated_state_shows_is_refused(tmp_path):
    task = task_with(tmp_path, differing("network", "update", {"size": "large"}), differing("work-1", "replace"))
    with pytest.raises(MachinesError) as caught:
        apply_stack_plan(task)
    assert (caught.value.code, task.stack.calls) == ("cloud/would-replace", ["refresh"])


def test_rules_that_cannot_be_listed_are_unknown(tmp_path, monkeypatch):
    def refuse(live, reader):
        raise LookupError("403")

    monkeypatch.setattr(type(CLOUD), "drift_rules", lambda self: DriftRules(added_rules=refuse))
    task = task_with(tmp_path, Report())
    (change,) = preview_changes(task)[0].changes.values()
    assert [event.kind for event in task.stack.said if "403" in event.title] == ["warning"]
    same = MachineChange(node="", action=change.action, kind="firewall", name=change.name, provider="toy")
    rows = list_machine_drift([same, replace(same, cause=("size",)), replace(same, cause=change.causes)])
    assert [row.unread for row in rows] == [False, True]


def test_an_addition_is_kept_also_if_the_search_then_fails(tmp_path, monkeypatch):
    def find(live, reader):
        yield Addition("listener", "22")
        raise LookupError("403")

    monkeypatch.setattr(type(CLOUD), "drift_rules", lambda self: DriftRules(additions=find))
    changes = preview_changes(task_with(tmp_path, Report()))[0].changes.values()
    assert [(change.action, *change.causes) for change in changes] == [("keep", "added at the cloud"), ("keep", "not compared")]


def test_what_the_plugin_sends_back_is_learned_without_a_difference():
    report = differing("server", "update", {"configs": ["sdc"], "disks": {SECRET_KEY: ""}})
    report.changes = {}
    policy = replace(POLICY, resent={"configs", "disks"})
    assert plan_state_update(report, policy, find_tolerated_drift(report, policy)).patch == {"server": {"configs": ["sdc"]}}


def test_a_listed_resource_that_was_misread_is_not_created_again(tmp_path, monkeypatch):
    monkeypatch.setattr(type(CLOUD), "drift_rules", lambda self: DriftRules(misread=frozenset({"Balancer"})))
    report = Report(readings={"api": ResourceReading(token="Balancer", name="api", id="2", live=None, stale=True)})
    task = replace(task_with(tmp_path, report), found=[Some(kind="firewall", token="Balancer", id="2")])
    with pytest.raises(MachinesError, match="could not be read"):
        apply_stack_plan(task)
    assert task.stack.calls == []


def test_the_api_of_an_attached_plugin_is_not_guessed():
    variables = {"PULUMI_DEBUG_PROVIDERS": ""}
    reader = PulumiReader(CLOUD, Some(variables=lambda: variables))
    assert reader.endpoint("https://toy.example", "TOY_URL") == "https://toy.example"
    variables["PULUMI_DEBUG_PROVIDERS"] = "toy:1"
    with pytest.raises(LookupError, match="TOY_URL"):
        reader.endpoint("https://toy.example", "TOY_URL")


def test_an_unlisted_server_counts_as_deleted_only_if_the_cloud_says_so():
    def fail(token, ids):
        raise LookupError("503")

    state = [{"urn": "urn::work-1", "type": "Server", "id": "7"}]
    require_servers_deleted(["work-1"], state, Some(read=lambda token, ids: {}))
    for read in (fail, lambda token, ids: {"7": {"name": "shop-work-1"}}):
        with pytest.raises(MachinesError, match="not listed"):
            require_servers_deleted(["work-1"], state, Some(read=read))


@pytest.mark.parametrize(("live", "action"), [({"serverId": 9}, "keep"), ({"tags": {}}, "keep"), ({"serverId": 0}, "update")])
def test_a_volume_that_somebody_has_taken_is_not_taken_back(tmp_path, monkeypatch, live, action):
    monkeypatch.setattr(type(CLOUD), "drift_rules", lambda self: DriftRules(holder="serverId"))
    monkeypatch.setitem(STORED, "serverId", 7)
    monkeypatch.setitem(STORED, "tags", {"sloth:cluster": "shop"})
    task = replace(task_with(tmp_path, differing("work-1-data", "update", live)), found=())
    assert [change.action for change in preview_changes(task)[0].changes.values()] == [action]


def test_only_the_absence_of_the_very_resource_counts(monkeypatch):
    def fail(self, token, ids):
        raise MachinesError("cloud/failed", "failed", detail="resource '7' does not exist; token not found", hint="sloth up")

    monkeypatch.setattr(PulumiReader, "_read_all", fail)
    assert PulumiReader(CLOUD, None).read("Server", ["7"]) == {}
    with pytest.raises(LookupError):
        PulumiReader(CLOUD, None).read("Server", ["8"])
