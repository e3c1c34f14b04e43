"""The rule for what sloth owns on a resource, through a model of the engine: ignore or add, update, clean the state."""

from __future__ import annotations

import copy
import json
from contextlib import contextmanager
from types import SimpleNamespace as Some

import pytest

from sloth.model.cloud_drift import Addition, Marks
from sloth.pulumi.decide_which_drift_to_undo import Policy, find_tolerated_drift, treat_import_diffs_as_drift
from sloth.pulumi.external_change_notices import report_newly_kept
from sloth.pulumi.find_externally_added_resources import ExternalAdditions
from sloth.pulumi.preserve_external_values import add_kept_to_properties, correct_stored_inputs, preserve_kept_values
from sloth.pulumi.property_ownership import Kept, parse_document, remove_kept_from_inputs
from sloth.pulumi.translate_progress_events import SECRET_KEY, Change, Report, ResourceReading
from tests.clouds.fakes.wire import at, with_value

MARKS = Marks(
    defaults=["tier", "values.class"],
    floors=["version"],
    shared={"groups": bool, "taints": bool, "values": bool, "rules": lambda rule: rule["way"] == "out"},
    needed=["disabled"],
)
SSH, WEB, OUT = {"way": "in", "port": 22}, {"way": "in", "port": 80}, {"way": "out", "port": 443}


def preview(declared, stored, live):
    keys = tuple(key for key in sorted({*declared, *live}) if parse_document(declared.get(key)) != parse_document(live.get(key)))
    reading = ResourceReading(token="Thing", name="it", id="1", live=live, stored=stored, declared=declared, known=stored)
    changes = {"it": Change(token="Thing", name="it", action="update", causes=keys)} if keys else {}
    return Report(changes=changes, readings={"it": reading})


def up(declared, stored, live, protected=()):
    """Return the cloud's properties after an update, and the stored inputs."""
    tolerated = find_tolerated_drift(preview(declared, stored, live), Policy(marks={"it": MARKS}, protected=protected))
    kept = tolerated.kept.get("it", ())
    sent = add_kept_to_properties(declared, kept)
    for path in tolerated.ignored.get("it", ()):
        assert "." not in path or path.partition(".")[0] in stored
        sent = with_value(sent, path, next(at(live, path), None))
    return sent, remove_kept_from_inputs(sent, kept)


def parsed(properties):
    return {key: parse_document(value) for key, value in properties.items() if value}


def text(**values):
    return {"values": json.dumps(values)}


# What the program declared, what the cloud has, what the program declares now, and what the cloud has after `up`.
CASES = {
    "undeclared": ({}, {"logs": ["audit"]}, {}, {"logs": ["audit"]}),
    "in a block": (
        {"vpc": {"from": ["a"]}}, {"vpc": {"from": ["a"], "public": False}},
        {"vpc": {"from": ["b"]}}, {"vpc": {"from": ["b"], "public": False}},
    ),
    "new block": ({}, {"vpc": {"public": False}}, {"vpc": {"a": 1}}, {"vpc": {"a": 1, "public": False}}),
    "nested tags": (
        {"disk": {"tags": {"old": "1"}}}, {"disk": {"tags": {"old": "1", "back.up": ""}}},
        {"disk": {"tags": {"new": "1"}}}, {"disk": {"tags": {"new": "1", "back.up": ""}}},
    ),
    "last tag goes": ({"tags": {"old": "1"}}, {"tags": {"old": "1", "robot": "1"}}, {}, {"tags": {"robot": "1"}}),
    "list of tags": ({"tags": ["old"]}, {"tags": ["old", "robot"]}, {"tags": ["new"]}, {"tags": ["new", "robot"]}),
    "declared": ({"logs": ["api"]}, {"logs": ["api", "audit"]}, {"logs": ["api"]}, {"logs": ["api"]}),
    "removed from the spec": ({"logs": ["api"]}, {"logs": ["api"]}, {}, {}),
    "removed from a block": ({"vpc": {"a": 1, "b": 2}}, {"vpc": {"a": 1, "b": 2}}, {"vpc": {"a": 1}}, {"vpc": {"a": 1}}),
    "stored protection": ({"deleteProtection": True}, {"deleteProtection": True}, {}, {"deleteProtection": True}),
    "needed absence": ({}, {"disabled": True}, {}, {}),
    "opened port": ({"rules": [SSH]}, {"rules": [SSH, WEB]}, {"rules": [SSH]}, {"rules": [SSH]}),
    "further source": ({"rules": [SSH]}, {"rules": [SSH | {"groups": ["x"]}]}, {"rules": [SSH]}, {"rules": [SSH]}),
    "added limit": ({"rules": [SSH]}, {"rules": [OUT, SSH, WEB]}, {"rules": [SSH]}, {"rules": [OUT, SSH]}),
    "rule turned round": (*({"rules": [rule | {"label": "ssh"}]} for rule in (SSH, OUT, SSH, SSH)),),
    "own limit goes": ({"rules": [SSH, OUT]}, {"rules": [SSH, OUT]}, {"rules": [SSH]}, {"rules": [SSH]}),
    "exchanged group": ({"groups": ["own"]}, {"groups": ["db"]}, {"groups": ["own"]}, {"groups": ["db", "own"]}),
    "group goes": ({"groups": ["own", "x"]}, {"groups": ["own", "x", "db"]}, {"groups": ["own"]}, {"groups": ["own", "db"]}),
    "edited taint": ({"taints": ["a=1:No"]}, {"taints": ["a=2:No"]}, {"taints": ["a=1:No"]}, {"taints": ["a=1:No"]}),
    "changed default": ({"tier": "free"}, {"tier": "gold"}, {"tier": "free"}, {"tier": "gold"}),
    "newer default": ({"tier": "free"}, {"tier": "gold"}, {"tier": "basic"}, {"tier": "gold"}),
    "back to the default": ({"tier": "gold"}, {"tier": "gold"}, {"tier": "free"}, {"tier": "free"}),
    "patched": ({"version": "v1.9-b.2"}, {"version": "v1.10-b.1"}, {"version": "v1.9-b.3"}, {"version": "v1.10-b.1"}),
    "upgraded": ({"version": "v1.9-b.2"}, {"version": "v1.9-b.3"}, {"version": "v1.10-b.1"}, {"version": "v1.10-b.1"}),
    "document": (
        text(policy="on", env={"A": "1"}), {"values": "policy: 'off'\nenv: {A: '1', PREFIX: 'true'}"},
        text(policy="on", env={"B": "1"}), text(policy="on", env={"B": "1", "PREFIX": "true"}),
    ),
    "document with tabs": (text(own=1), {"values": '{\n\t"own": 1,\n\t"other": 2\n}'}, text(own=3), text(own=3, other=2)),
    "document goes": (text(own=1), text(own=1, other=False), {}, text(other=False)),
    "default in a document": (text(**{"class": 1}), text(**{"class": 0}), text(**{"class": 1}), text(**{"class": 0})),
}  # fmt: skip


@pytest.mark.parametrize(("stored", "live", "declared", "expected"), CASES.values(), ids=CASES)
def test_up_changes_only_what_is_sloths_and_then_finds_no_drift(stored, live, declared, expected):
    live, stored = up(declared, stored, live)
    assert parsed(live) == parsed(expected)
    assert parsed(stored) == parsed(declared)
    report = preview(declared, stored, live)
    tolerated = find_tolerated_drift(report, Policy(marks={"it": MARKS}))
    assert all(map(tolerated.covers, report.changes.values()))
    assert not tolerated.reported


def test_a_plugins_own_default_is_not_declared():
    filled = {"vpc": {"from": ["a"], "public": True, "__defaults": ["public"]}}
    assert up(filled, filled, {"vpc": {"from": ["a"], "public": False}})[0]["vpc"]["public"] is False


def test_a_new_tag_does_not_shrink_a_servers_disk():
    stored, declared = ({"disk": {"size": 40, "tags": {"team": team}}} for team in "ab")
    live, stored = up(declared, stored, {"disk": {"size": 80, "tags": {"team": "a"}}}, protected={"it"})
    assert (live, stored) == ({"disk": {"size": 80, "tags": {"team": "b"}}}, declared)


def test_a_secret_of_others_is_ignored_and_never_passed_on():
    live = {"tags": {"own": "1", "key": {SECRET_KEY: ""}}}
    tolerated = find_tolerated_drift(preview({"tags": {"own": "2"}}, {"tags": {"own": "1"}}, live), Policy())
    assert (tolerated.ignored, tolerated.kept["it"][0].value) == ({"it": {"tags.key"}}, None)


def test_an_import_does_not_make_the_settings_of_others_sloths():
    declared = {"vpc": {"from": ["a"]}, "tier": "free", "groups": ["own"]}
    live = {"vpc": {"from": ["a"], "public": False}, "tier": "gold", "groups": ["own", "db"], "logs": ["audit"]}
    report = preview(declared, live, live)
    correct_stored_inputs(Some(resources=lambda: [{"urn": "it", "id": "1"}]), report, {"it": MARKS})
    assert up(declared, report.readings["it"].stored, live) == (live, declared)


def test_a_killed_run_does_not_either():
    declared, live = {"vpc": {"from": ["a"]}}, {"vpc": {"from": ["a"], "public": False}}
    state = [{"urn": "it", "id": "1", "propertyDependencies": {}, "inputs": copy.deepcopy(declared)}]
    stack = Some(editing=contextmanager(lambda: iter([state])), resources=lambda: json.loads(json.dumps(state)))
    kept = find_tolerated_drift(preview(declared, declared, live), Policy()).kept
    with pytest.raises(KeyboardInterrupt), preserve_kept_values(stack, kept):
        state[0]["inputs"] = live  # the engine's refresh
        raise KeyboardInterrupt
    report = preview(declared, live, live)
    correct_stored_inputs(stack, report, {})
    assert find_tolerated_drift(report, Policy()).covers(report.changes["it"])
    with preserve_kept_values(stack, kept):
        pass
    assert (state[0]["inputs"], state[0]["ignoreChanges"]) == (declared, [])


def test_what_is_kept_is_named_until_an_up_has_named_it_and_without_its_value(tmp_path):
    def mention(*groups, remember=True):
        said = []
        items = [Kept(path=("groups",), entries=tuple(enumerate(groups))), Kept(path=("disk", "id"), is_news=False)]
        stack = Some(name="toy", engine=Some(work=tmp_path, emit=said.append))
        added = ExternalAdditions(kept=[Addition("route", "to the office", is_drift=False), Addition("listener", "22")])
        report_newly_kept(stack, "toy", {"work-1": items, "work-2": items}, added, remember=remember)
        return [event.title.rpartition(": ")[2] for event in said]

    assert mention("db", remember=False) == mention("db") == ["groups of work-1, work-2", "route to the office"]
    assert mention("db") == []
    assert mention("db", "cache") == ["groups of work-1, work-2"]


def test_a_block_that_an_import_has_sealed_is_not_written_over():
    sealed = {"metadata": {SECRET_KEY: "masked"}}
    report = preview({"metadata": {"enable-oslogin": "false"}}, sealed, sealed)
    assert find_tolerated_drift(report, Policy(protected=["it"], sealed=["metadata"])).covers(report.changes["it"])


def test_what_the_cloud_computes_is_nobodys_setting():
    report = preview({}, {}, {"publicIp": "192.0.2.1", "monitoring": True})
    kept = find_tolerated_drift(report, Policy(marks={"it": Marks(computed=["publicIp"])})).kept["it"]
    assert [item.path for item in kept if item.is_news] == [("monitoring",)]


def test_of_an_imported_server_only_tags_and_ordered_paths_count_as_edits():
    live = {"disk": {"caching": "None", "size": 40, "tags": {"team": "a"}}}
    declared = {"disk": {"caching": "ReadOnly", "size": 60, "tags": {"team": "b"}}}
    report = preview(declared, live, live)
    treat_import_diffs_as_drift(report.changes["it"], report.readings["it"], Policy(protected=["it"]), ["disk.size"])
    after, _ = up(declared, report.readings["it"].stored, live, protected=["it"])
    assert after == {"disk": {**declared["disk"], "caching": "None"}}
