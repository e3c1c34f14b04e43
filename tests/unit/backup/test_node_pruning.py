"""A node deletes only backups that `sloth backup prune` would delete too."""

import json
import subprocess
from dataclasses import asdict
from importlib.resources import files

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sloth.backup.integrity import Row, StoredVolumeBackup
from sloth.backup.manifest import split_signature
from sloth.backup.names import ARCHIVE, DAMAGED, MANIFEST, VERIFIED, build_backup_name, build_volume_filename
from sloth.backup.pruning import plan_pruning
from sloth.backup.retention import DAY, HOUR, build_retention_policy
from sloth.model.local_volume_types import Base, VolumeCopy
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import KeepSpec

COVERS = ("sloth/backup/prune.jq",)
pytestmark = pytest.mark.needs("jq")
NOW = 1_700_000_000
LAST = KeepSpec(last=1)


def entry(age, *volumes, **more):
    """A line of the ledger. Each of `volumes` has the fields in which its copy differs from a plain one."""
    taken = NOW - age
    name = build_backup_name("shop", taken)
    plain = {"volume": "pv", "claim": "a/b", "node": "n", "path": "/p", "size": 100, "sha256": "", "taken": taken}
    copies = [
        asdict(VolumeCopy(**{**plain, "file": build_volume_filename(name, at), **each})) for at, each in enumerate(volumes, 1)
    ]
    texts = dict.fromkeys(["node", "distribution", "kubernetes", "etcd", "data_sha256", "files_sha256", "archive_sha256"], "")
    numbers = dict.fromkeys(["compacted", "hash", "keys", "data_size", "archive_size"], 1)
    own = {"schema": 3, "name": name, "cluster": "shop", "taken": taken, "revision": taken, "lineage": "", "sealed_for": ""}
    rest = {"volumes": copies, "missing_volumes": [], "volume_problems": {}, "volume_scope": "spec", "kind": "scheduled"}
    return {**texts, **numbers, **own, **rest, **more}


def based_on(full):
    return {"base": Base(file=full["volumes"][0]["file"], size=100, sha256="", unpacked=0)}


def plan(ledger, keep=LAST, *, more=(), lost=()):
    names = [each["name"] + suffix for each in ledger for suffix in (MANIFEST, ARCHIVE)]
    names += [copy["file"] for each in ledger for copy in each["volumes"]]
    listing = "\n".join({*names, *more} - set(lost))
    words = ["jq", "--argjson", "settings", json.dumps({"keep": asdict(keep)}), "--argjson", "now", str(NOW)]
    words += ["--arg", "listing", listing, "-f", str(files("sloth.backup") / "prune.jq")]
    return json.loads(subprocess.run(words, input=json.dumps(ledger), capture_output=True, text=True, check=True).stdout)


def row_of(line):
    manifest = split_signature(json.dumps(line).encode() + b"\nsignature").manifest
    copies = tuple(StoredVolumeBackup(manifest=manifest, copy=copy) for copy in manifest.volumes)
    return Row(manifest.name, manifest.taken, 0, manifest, contents=manifest, copies=copies)


@st.composite
def histories(draw):
    ages = sorted(draw(st.sets(st.integers(0, 40 * 4), min_size=1, max_size=25)), reverse=True)
    ledger, bases = [], {}
    for age in (6 * HOUR * each for each in ages):
        copies, more = [], {}
        for volume in draw(st.lists(st.sampled_from(["a", "b", "db"]), unique=True)):
            copy = {"volume": volume, "claim": f"ns/{volume}", "size": draw(st.sampled_from([10, 100]))}
            if volume == "db":
                copy |= {"log": draw(st.sampled_from(["one", "two"])), "log_since": NOW - age + 60, "log_after": str(NOW - age)}
            elif volume in bases and draw(st.booleans()):
                copy["base"] = bases[volume]
            else:
                copy["is_base"] = True
                bases[volume] = Base(
                    file=build_volume_filename(build_backup_name("shop", NOW - age), len(copies) + 1),
                    size=copy["size"],
                    sha256="",
                    unpacked=0,
                )
            copies.append({**copy, "in_use": draw(st.integers(0, 5)) == 5})
        if draw(st.integers(0, 3)) == 3:
            more = {"missing_volumes": ["ns/a"], "volume_problems": {"ns/a": "away"}}
        more["volume_methods"] = draw(st.sampled_from([{}, {"ns/b": "command"}]))
        ledger.append(entry(age, *copies, **more, kind=draw(st.sampled_from(["scheduled"] * 4 + ["manual"]))))
    return ledger


@settings(max_examples=60, deadline=None)
@given(histories(), st.builds(KeepSpec, **{kind: st.integers(0, 3) for kind in ("last", "hourly", "daily", "weekly")}))
def test_node_keeps_all_that_prune_keeps(ledger, keep):
    rows = [row_of(line) for line in reversed(ledger)]
    assert set(plan(ledger, keep)["going"]) <= set(
        plan_pruning(rows, Record(cluster="shop"), build_retention_policy(keep), NOW).going
    )


def test_two_months_of_the_default_schedule_leave_what_prune_leaves():
    ledger = [entry(6 * HOUR * run, {}) for run in range(240)]
    keep = KeepSpec(last=4, daily=7, weekly=4)
    going = plan(ledger, keep)["going"]
    assert (
        sorted(going) == plan_pruning(list(map(row_of, ledger)), Record(cluster="shop"), build_retention_policy(keep), NOW).going
    )
    assert len(ledger) - len(going) < 15


def test_manual_backup_stays_with_its_full_backup():
    full, other = entry(20 * DAY, {"is_base": True}), entry(21 * DAY, {})
    ledger = [other, full, entry(19 * DAY, based_on(full), kind="manual"), entry(0, {})]
    assert plan(ledger)["going"] == [other["name"]]


@pytest.mark.parametrize("flaw", [MANIFEST, ARCHIVE, f".volume-1{ARCHIVE}", DAMAGED])
def test_backup_that_is_lost_or_damaged_displaces_nothing(flaw):
    ledger = [entry(DAY, {}), entry(0, {})]
    file = [ledger[1]["name"] + flaw]
    assert plan(ledger)["going"] == [ledger[0]["name"]]
    assert plan(ledger, **({"more": file} if flaw == DAMAGED else {"lost": file}))["going"] == []


@pytest.mark.parametrize("older", [{"lineage": "before-a-restore"}, {"sealed_for": "replaced"}, {"revision": NOW + 1}])
def test_backup_of_another_history_or_with_a_wrong_time_stays(older):
    assert plan([entry(DAY, **older), entry(0)])["going"] == []


def test_backup_from_the_future_displaces_nothing_and_the_newest_verified_one_stays():
    ledger = [entry(3 * DAY), entry(2 * DAY), entry(DAY), entry(-DAY)]
    assert plan(ledger, more=[each["name"] + VERIFIED for each in ledger[:2]])["going"] == [ledger[0]["name"]]


def test_wal_is_deleted_up_to_the_last_base_backup_before_the_recovery_window():
    ledger = [entry(days * DAY, {"log": "one", "log_since": NOW - days * DAY, "log_after": str(20 - days)}) for days in (9, 8, 1)]
    planned = plan(ledger)
    assert (planned["going"], planned["wal"]) == ([ledger[0]["name"]], [{"log": "one", "log_after": "12"}])
