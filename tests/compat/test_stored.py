"""Everything that the released sloth stored opens completely, and its cluster can be operated with the current code."""

import json
import os
from pathlib import Path

import pytest

from sloth.artifacts.local_mirror_directory import Mirror
from sloth.artifacts.lock_file import read_lock
from sloth.engine.operation_log import read_operation_log
from sloth.kube import Connection
from sloth.state.connections import vault_in
from tests.compat.stores import cluster_with

COVERS = ("sloth/state", "sloth/model/saved_cluster_state.py", "sloth/backup/manifest.py")

PASSPHRASE = "sample-passphrase-ü"
PLANS = ("--context", "shop")  # sloth.yaml names a cluster, too


def within(old, new):
    """Whether everything in `old` is in `new`, which may have more fields."""
    if isinstance(old, dict):
        return isinstance(new, dict) and all(key in new and within(value, new[key]) for key, value in old.items())
    if isinstance(old, list):
        return isinstance(new, list) and len(old) == len(new) and all(map(within, old, new))
    return old == new


def released_record():
    return json.loads(Path("record.json").read_text())


def exported(sloth, *words):
    """The cluster's record, in plain."""
    assert sloth("state", "export", "now.json", "--show-secrets", "--yes", *words).exit == 0
    return json.loads(Path("now.json").read_text())


def test_the_record_and_every_revision(free, sloth):
    revisions = [each["revision"] for each in sloth("state", "list", "--cluster", "shop", "--output", "json").data["versions"]]
    assert len(revisions) >= 10
    for revision in revisions:
        assert sloth("state", "show", str(revision), "--output", "json").data["cluster"] == "shop"
    assert within(released_record(), exported(sloth))


@pytest.mark.parametrize("file", ["record.json", "record.sloth"])
def test_an_exported_record_plain_and_under_a_passphrase(file, free, sloth, monkeypatch):
    monkeypatch.setenv("SLOTH_PASSPHRASE", PASSPHRASE)
    assert sloth("state", "import", file, "--yes", "--state-dir", "other").exit == 0
    found = exported(sloth, "--state-dir", "other")
    assert within({key: value for key, value in released_record().items() if key != "revision"}, found)


def test_the_cluster_goes_on(free, sloth):
    before = free.snapshot()
    assert sloth("up", "--yes").exit == 0
    assert sloth("up", "--yes", "--output", "json").data["changed"] == []
    assert free.snapshot()["machines"].items() >= before["machines"].items()


def test_the_lock_of_a_run_that_was_killed_on_another_machine(stored, sloth, monkeypatch):
    monkeypatch.setattr("sloth.state.lock_file.WATCH", 0.1)
    os.utime("data/clusters/shop/lock", (0, 0))  # silent for long, however young the sample is
    [cluster] = sloth("state", "list", "--output", "json").data["clusters"]
    assert "somebody on laptop" in cluster["locked"]
    assert sloth("unlock").exit == 0
    assert not sloth("state", "list", "--output", "json").data["clusters"][0]["locked"]


def test_the_journal(free):
    steps = read_operation_log(free.directory / "data/clusters/shop/journal.jsonl")
    assert steps


def test_a_backup_is_listed_and_restored(free, sloth):
    [backup] = sloth("backup", "list", "--output", "json").data["backups"]
    assert backup["verified"] and not backup["problem"]
    assert sloth("backup", "restore", backup["name"], "--yes", "--output", "json").data["from"] == backup["name"]


def test_the_mirror_and_the_pins(free):
    [listed] = Mirror(free.directory / "mirror").entries()
    lock = read_lock(free.directory / "pins/sloth.lock")
    assert lock.entries == (listed,) and listed.name == "etcd"
    assert lock.images == {"hcloud": {"debian-13": "310557660"}}


def test_the_audit_log(free, sloth):
    calls = sloth("audit", "show", "--output", "json").data["calls"]
    assert {call["name"] for call in calls} >= {"notes", "db"}
    assert sloth("audit", "verify", "--output", "json").data["lines"] >= len(calls)


def test_a_connection(free, sloth):
    assert "office" in sloth("kube", "clusters", "list").stdout
    assert vault_in(free.directory / "data").get("office").token.reveal()


def test_a_saved_plan_of_manifests(free, server, sloth, monkeypatch):
    monkeypatch.setattr(Connection, "cluster_id", lambda _self: Path("cluster-id").read_text())
    done = sloth("kube", "apply", "kube.plan", *PLANS)
    assert done.exit == 0, done
    assert sloth("kube", "get", "cm", "notes", "-o", "jsonpath={.data.text}", *PLANS).stdout == "one"


def test_a_set_and_its_history(free, server, sloth):
    cluster_with(server, Path("cluster.json"))
    assert sloth("kube", "history", "shop", *PLANS).stdout.count("complete") == 2
    done = sloth("kube", "rollback", "shop", "--yes", *PLANS)
    assert done.exit == 0, done
    assert sloth("kube", "get", "cm", "notes", "-o", "jsonpath={.data.text}", *PLANS).stdout == "one"
