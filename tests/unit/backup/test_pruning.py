"""Whatever the backups and the policy are, pruning leaves a good copy of etcd and of each volume."""

from dataclasses import replace
from types import SimpleNamespace

from hypothesis import given
from hypothesis import strategies as st

from sloth.backup.integrity import Row, StoredVolumeBackup
from sloth.backup.names import build_backup_name
from sloth.backup.pruning import plan_pruning
from sloth.backup.state_entries import UnfinishedRestore, with_unfinished_restore
from sloth.model.local_volume_types import VolumeCopy
from sloth.model.saved_cluster_state import Record

RECORD = Record(cluster="shop")
CLAIMS = {"pv-1": "shop/db", "pv-2": "shop/db", "pv-3": "shop/files"}  # the first was created again
FATES = st.dictionaries(st.sampled_from(sorted(CLAIMS)), st.sampled_from(["good", "in use", "damaged", "missing"]))
BACKUPS = st.lists(st.tuples(FATES, st.sampled_from(["", "", "cut"]), st.sampled_from(["", "spec", "chosen"])), max_size=8)
NOW = 100 * 86400


def make_rows(backups):
    rows = []
    for age, (fates, problem, scope) in enumerate(backups):
        taken = NOW - age * 40000
        name = build_backup_name("shop", taken)
        missing = tuple(CLAIMS[volume] for volume, fate in fates.items() if fate == "missing")
        manifest = SimpleNamespace(name=name, taken=taken, revision=taken, archive_sha256="")
        vars(manifest).update(missing_volumes=missing, volume_scope=scope, volume_problems={}, volume_methods={})
        rest = {"node": "a", "path": "/a", "size": 1, "sha256": "", "taken": taken}
        copies = []
        for volume, fate in fates.items():
            copy = VolumeCopy(volume=volume, claim=CLAIMS[volume], file=name + volume, in_use=fate == "in use", **rest)
            if fate != "missing":
                copies.append(StoredVolumeBackup(manifest=manifest, copy=copy, problem="cut" if fate == "damaged" else ""))
        rows.append(Row(name, taken, 0, None if problem else manifest, problem, manifest, tuple(copies)))
    return rows


@given(BACKUPS, st.sampled_from([{"last": 1}, {"last": 2}, {"daily": 2}, {"weekly": 1}]))
def test_newest_good_copies_stay_and_are_read_before_others_go(backups, policy):
    rows = make_rows(backups)
    plan = plan_pruning(rows, RECORD, policy, NOW)
    fates = {row.name: backup[0] for row, backup in zip(rows, backups, strict=True)}
    for volume in CLAIMS:
        for good in (["good"], ["good", "in use"]):
            holders = [name for name in fates if fates[name].get(volume) in good]
            assert not set(holders[:1]) & set(plan.going)
            if set(holders) & set(plan.going):
                assert any(file.name.endswith(volume) and file.manifest.name in plan.kept for file in plan.relied_on)
    assert next((row.name for row in rows if not row.problem), "") not in plan.going
    assert next((row.name for row in rows if row.state == "whole"), "") not in plan.going


def test_backups_without_a_claim_do_not_displace_its_copies():
    rows = make_rows([({}, "", ""), ({"pv-3": "good"}, "", "chosen"), *[({"pv-1": "good"}, "", "spec")] * 3])
    assert plan_pruning(rows, RECORD, {"last": 2}, NOW).going == [rows[-1].name]


def test_last_copy_before_a_volume_shrank_stays():
    rows = []
    for row, size in zip(make_rows([({"pv-1": "good"}, "", "spec")] * 4), [10, 11, 900, 1000], strict=True):
        [stored] = row.copies
        rows.append(replace(row, copies=(replace(stored, copy=replace(stored.copy, size=size)),)))
    assert plan_pruning(rows, RECORD, {"last": 1}, NOW).kept == [rows[2].name, rows[0].name]


def test_backup_of_an_unfinished_restore_stays():
    rows = make_rows([({}, "", "")] * 3)
    record = with_unfinished_restore(RECORD, UnfinishedRestore(name=rows[2].name, begun=NOW, node="cp-1"))
    assert plan_pruning(rows, record, {"last": 1}, NOW).going == [rows[1].name]
