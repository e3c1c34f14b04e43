"""The label `postgres` makes a backup copy a PVC as a database."""

import subprocess

import pytest

from sloth.backup.volume_selection import LABEL
from tests.unit.backup.material import keys

COVERS = ("sloth/backup/volume_selection.py", "sloth/health/backups.py")

pytestmark = pytest.mark.needs("openssl", "socat", "jq")


def add_claim(shop, name, label):
    folder = shop.claim(name)
    shop.storage.client.patch("pvc", name, {"metadata": {"labels": {LABEL: label}}})
    return folder


def unpack_copy(shop, copy):
    key, folder = shop.folder / "key", shop.folder / "unpacked"
    key.write_text(keys().key.reveal())
    folder.mkdir()
    subprocess.run(["sh", "-c", f"age -d -i {key} {shop.place / copy['file']} | zstd -d | tar -xC {folder}"], check=True)
    return folder


def test_schedule_copies_a_database_that_the_spec_does_not_know(shop, data):
    folder = add_claim(shop, "db", "postgres")
    segment = f"pg_wal/{'0' * 24}"
    offer = f"mkdir -p {folder}/.sloth-backup-$2/pg_wal; cd {folder}/.sloth-backup-$2; mkfifo 18; touch complete {segment}"
    shop.job.at_hold("begin", f"{offer}; (exec >/dev/null 2>&1; tar -cf 18 {segment}) & echo command; exit")
    shop.configure(schedule="0 3 * * *")
    data("backup schedule")
    shop.start_worker()
    done = shop.fire_timer()
    assert done.exit == 0, done.err
    (file,) = shop.place.glob(f"{done.out.split()[-1]}.volume-*")
    assert (unpack_copy(shop, {"file": file.name}) / "18/docker" / segment).exists()


def test_database_that_does_not_run_is_copied_as_it_lies_without_leftovers(shop, data):
    (add_claim(shop, "db", "postgres") / ".sloth-backup-1a").mkdir()
    shop.job.at_hold("begin", "echo live; exit")
    (copy,) = data("backup create")["volumes"]
    assert [path.name for path in unpack_copy(shop, copy).iterdir()] == ["rows"]


@pytest.mark.parametrize("command", ["true", "mkdir", "ln -s ../other"])
def test_copy_that_is_no_filled_folder_of_the_volume_fails_the_backup(shop, sloth, command):
    folder = add_claim(shop, "db", "postgres")
    shop.claim("other")
    shop.job.at_hold("begin", f"{command} {folder}/.sloth-backup-$2; echo command; exit")
    done = sloth("backup", "create", "--claim", "default/db")
    assert done.exit_code and "left no copy" in done.output
    assert not any(file.stat().st_size for file in shop.place.glob("*.volume-*"))
