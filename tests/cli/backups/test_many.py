"""With a year of backups, a command reads few of them, and still finds what the old ones have to say."""

import json
import os
import shutil
from collections import Counter

import pytest

from sloth.backup.generate_keys_and_sign import append_signature
from sloth.backup.names import build_backup_name
from sloth.backup.retention import HOUR
from sloth.backup.storage import DirectoryLocation
from tests.unit.backup.material import keys

COVERS = (
    "sloth/backup/read_only_needed_backups.py",
    "sloth/backup/read_newest_for_status.py",
    "sloth/backup/detect_vanished_backups.py",
    "sloth/cluster/volume_restore/backup_choice.py",
)

pytestmark = pytest.mark.needs("openssl", "jq")
RESTORE = "volumes restore default/db --yes"


def repeat(shop, name, steps, edit=lambda text: text):
    """Store a backup again as a node would have, so many runs of six hours earlier. Return the names."""
    line = (shop.place / f"{name}.json").read_text().splitlines()[0]
    files, names = list(shop.place.glob(f"{name}.*cms")), []
    for step in steps:
        taken = json.loads(line)["taken"] - step * 6 * HOUR
        names.append(build_backup_name("shop", taken))
        values = {**json.loads(edit(line.replace(name, names[-1]))), "taken": taken}
        (shop.place / f"{names[-1]}.json").write_bytes(append_signature(json.dumps(values).encode() + b"\n", keys().signing_key))
        for file in files:
            shutil.copy(file, shop.place / file.name.replace(name, names[-1]))
    return names


@pytest.fixture
def newest(shop, data):
    shop.configure(volumes={}, keep={"last": 4, "daily": 7})
    shop.claim("db")
    (shop.claim("media") / "film").write_bytes(os.urandom(100_000))
    return data("backup create")["name"]


@pytest.fixture
def calls(monkeypatch):
    """Counts what would be requests to a bucket."""
    counted = Counter()

    def count(method):
        real = getattr(DirectoryLocation, method)
        monkeypatch.setattr(DirectoryLocation, method, lambda *words: counted.update([method]) or real(*words))

    for method in ("sizes", "read", "head"):
        count(method)
    return counted


@pytest.mark.parametrize("command", [RESTORE, "backup show", "backup verify"])
def test_command_reads_few_backups(shop, newest, data, calls, command):
    repeat(shop, newest, range(1, 200))
    assert newest in str(data(command))
    assert calls["read"] + calls["head"] < 30


def test_status_does_not_search_all_backups_for_a_new_claim_and_names_what_pruning_frees(shop, newest, data, sloth, calls):
    repeat(shop, newest, range(1, 30))
    assert "backup-unpruned" not in str(data("status", None))
    repeat(shop, newest, range(30, 200))
    shop.claim("new")
    calls.clear()
    report = data("status", None)
    assert calls["read"] < 70 and "backup-claim-missing" in str(report["findings"])
    assert "backup-unpruned" in str(report["risks"]) and "pruning would free about" in sloth("status").output
    calls.clear()
    assert len(data("backup prune --yes --allow-data-loss")["deleted"]) > 180 and calls["sizes"] < 8
    assert "backup-unpruned" not in str(data("status", None))


def test_restore_names_an_old_copy_with_far_more_data(shop, newest, data):
    (shop.storage.folder / "db/rows").write_bytes(os.urandom(50_000))
    fuller = data("backup create")["name"]
    repeat(shop, newest, [*range(1, 60), *range(70, 100)])
    names = repeat(shop, fuller, range(60, 70))
    for file in shop.place.glob(f"{fuller}.*"):
        file.unlink()
    assert f"--backup {names[0]}" in str(data(RESTORE)["volumes"][0]["notes"])


def test_restore_names_the_claims_earlier_volume(shop, newest, data, calls):
    repeat(shop, newest, range(1, 60))
    names = repeat(shop, newest, range(60, 100), lambda text: text.replace("pv-db", "pv-former"))
    assert f"its earlier volume: sloth volumes restore default/db --backup {names[0]}" in str(
        data(RESTORE)["volumes"][0]["notes"]
    )
    assert calls["read"] < 30


def test_restore_goes_back_past_damaged_copies(shop, newest, data):
    names = repeat(shop, newest, range(1, 60))
    shop.change_machine()  # else the changed files would show at once
    for name in (newest, *names[:5]):
        file = shop.place / f"{name}.volume-1.tar.gz.cms"
        spoiled = file.read_bytes()[:-1] + bytes([file.read_bytes()[-1] ^ 1])
        file.write_bytes(spoiled)
    assert data(RESTORE)["volumes"][0]["backup"] == names[5]


def test_restore_refuses_if_old_backups_of_two_clusters_alternate(shop, newest, envelope):
    repeat(shop, newest, [*range(1, 50), *range(50, 60, 2)])
    repeat(shop, newest, range(51, 60, 2), lambda text: json.dumps({**json.loads(text), "lineage": "0123"}))
    assert envelope(*RESTORE.split())[1]["errors"][0]["code"] == "backup/which"
