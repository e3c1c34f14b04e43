"""The restore of a namespace names older backups with data that the chosen one lacks, and offers no copy without it."""

from types import SimpleNamespace

import pytest

from sloth.backup.integrity import Row, StoredVolumeBackup
from sloth.cluster.volume_restore.backup_choice import Copies
from sloth.model.local_volume_types import VolumeCopy
from sloth.operations.backup.namespace.older_backup_hints import describe_older_backups
from sloth.operations.backup.namespace.plan_restore import Entry, Plan

COVERS = (
    "sloth/operations/backup/namespace/plan_restore.py",
    "sloth/cluster/volume_restore/backup_choice.py",
    "sloth/operations/backup/namespace/older_backup_hints.py",
)

CLAIM = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "db"}}
FULL = {"volume": "pv", "claim": "shop/db", "node": "cp", "path": "/db", "file": "", "size": 900, "sha256": "", "taken": 0}


def make_row(name, taken, *changes):
    manifest = SimpleNamespace(name=name, taken=taken)
    copies = tuple(StoredVolumeBackup(manifest=manifest, copy=VolumeCopy(**FULL | change)) for change in changes)
    return Row(name, taken, manifest=manifest, copies=copies)


def describe(entries, *changes):
    rows = [make_row("after", 2, *changes), make_row("before", 1, {}, {"claim": "shop-eu/other", "volume": "other"})]
    return describe_older_backups(
        SimpleNamespace(name="shop", manifest=rows[0].manifest), Plan(entries, [], [], []), Copies(None, rows, [])
    )


@pytest.mark.parametrize(
    ("changes", "backup"),
    [([{}], "after"), ([{"empty": True}], "before"), ([{"size": 9}], "before"), ([{"volume": "new"}], "before"), ([], "before")],
)
def test_claim_that_exists_is_offered_the_newest_copy_with_its_data(changes, backup):
    lines = describe([Entry(saved=CLAIM, action="keep")], *changes)
    assert lines[0].endswith(f"sloth volumes restore shop/db --backup {backup}")


def test_claim_that_only_an_older_backup_has_is_named():
    [line] = describe([])
    assert "PVC db;" in line and line.endswith("sloth backup restore before --namespace shop --dry-run")
    assert describe([Entry(saved=CLAIM, action="create")], {}) == []
