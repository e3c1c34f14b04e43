"""The signatures of WAL batches are verified once on each computer."""

import base64
from dataclasses import replace

import pytest

from sloth.backup.generate_keys_and_sign import append_signature, generate_backup_keys
from sloth.backup.location_cache import Seen
from sloth.backup.storage import DirectoryLocation
from sloth.backup.wal.read_archive_batches import Batch, forget_pruned_batches, read_chain
from sloth.model.local_volume_types import VolumeCopy
from tests.unit.backup.material import keys

COVERS = ("sloth/backup/wal/read_archive_batches.py",)

NOW = 1_800_000_000
BASE = VolumeCopy(
    volume="pv", claim="shop/db", node="a", path="/a", file="f", size=1, sha256="", taken=NOW, log="log", log_after=f"{251:024X}"
)


def write_batch(folder, number, signer=None):
    segment = f"{number // 256:016X}{number % 256:08X}"
    signed = f"log/{segment}-{segment}-{NOW + number}-{'0' * 64}"
    signature = base64.b64decode(
        append_signature(f"sloth-wal {signed}\n".encode(), (signer or keys()).signing_key).splitlines()[1]
    )
    file = folder / f"{signed}-{base64.urlsafe_b64encode(signature).decode().rstrip('=')}.tar.gz.cms"
    file.parent.mkdir(exist_ok=True)
    file.write_text("batch")
    return file


def open_place(folder):
    """Open the location as a new command does."""
    place = DirectoryLocation(folder)
    place.seen = Seen(folder / "seen")
    return place


@pytest.fixture
def read(tmp_path, monkeypatch):
    """Return the length of the chain, and the number of signatures that were verified for it."""
    verified, is_signed_by = [], Batch.is_signed_by
    monkeypatch.setattr(Batch, "is_signed_by", lambda batch, key: verified.append(batch) or is_signed_by(batch, key))
    for number in range(252, 258):  # four batches in one group, and two in the next group
        write_batch(tmp_path, number)

    def run(signer=None):
        verified.clear()
        return len(read_chain(open_place(tmp_path), BASE, (signer or keys()).signing_public).batches), len(verified)

    return run


def test_only_the_group_of_a_new_batch_is_verified_again(read, tmp_path):
    assert [read(), read()] == [(6, 6), (6, 0)]
    write_batch(tmp_path, 258)
    assert [read(), read()] == [(7, 3), (7, 0)]


def test_earlier_verification_covers_no_other_file_or_key(read, tmp_path):
    read()
    other = generate_backup_keys("shop")
    assert read(other)[0] == 0
    sorted((tmp_path / "log").iterdir())[1].unlink()
    write_batch(tmp_path, 253, other)
    assert read()[0] == read()[0] == 1


def test_groups_before_the_oldest_base_are_forgotten(read, tmp_path):
    read()
    forget_pruned_batches(open_place(tmp_path), [replace(BASE, log_after=f"{1:016X}{0:08X}")])
    assert read() == (6, 4)
