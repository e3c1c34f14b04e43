"""A backup that cannot be read is unknown: it is not damaged, not ready, not pruned and not passed over."""

import errno
import os
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest

from sloth.backup.catalogue import catalogue, choose_backup
from sloth.backup.find_unreadable_backups import describe_read_failure
from sloth.backup.generate_keys_and_sign import append_signature
from sloth.backup.key_rotation import list_trusted_digests
from sloth.backup.names import ARCHIVE, MANIFEST
from sloth.cluster.lost_volumes import restore_lost_volumes
from sloth.cluster.volume_restore.backup_choice import Copies
from sloth.errors import StateError
from sloth.operations.backup import print_command_output
from tests.unit.backup.material import keys
from tests.unit.backup.test_protection import shop as shop  # noqa: PLC0414

COVERS = (
    "sloth/cluster/volume_restore/backup_choice.py",
    "sloth/operations/backup/print_command_output.py",
    "sloth/cluster/lost_volumes.py",
)

COPY = ".volume-1.tar.gz.cms"


@pytest.fixture
def failing(monkeypatch):
    """Map names of files to the error with which opening fails. Modes would not stop root."""
    errors, real = {}, Path.open

    def open_or_fail(path, *arguments, **options):
        if path.name in errors:
            raise OSError(errors[path.name], os.strerror(errors[path.name]), str(path))
        return real(path, *arguments, **options)

    monkeypatch.setattr(Path, "open", open_or_fail)
    return errors


def list_rows(shop):
    return catalogue(shop.place, "shop", shop.record)


def restore(shop, name=""):
    return choose_backup(shop.place, "shop", shop.record, name, certain=True).name


@pytest.mark.parametrize("number", [errno.EACCES, errno.EIO])
@pytest.mark.parametrize("suffix", [MANIFEST, ARCHIVE, COPY])
def test_unreadable_file_stops_a_restore_until_it_can_be_read(shop, failing, suffix, number):
    older, newest = shop.store(0.2), shop.store(0.1)
    failing[newest + suffix] = number
    row = list_rows(shop)[0].as_dict(shop.now)
    assert (row["state"], row["size"], row["damaged_volumes"]) == ("unknown", 1000, [])
    assert shop.find_codes() == {"unreadable"}
    with pytest.raises(StateError, match=f"cannot read {newest + suffix}") as refusal:
        restore(shop)
    assert ("chown" in refusal.value.hint) == (number == errno.EACCES)
    assert restore(shop, older) == older
    failing.clear()
    assert (restore(shop), shop.find_codes()) == (newest, set())


@pytest.mark.parametrize("suffix", [MANIFEST, ARCHIVE, COPY])
def test_prune_neither_deletes_nor_counts_it(shop, failing, suffix):
    shop.apply(last=1)
    oldest, spare, _, newest = (shop.store(days) for days in (4, 3, 2, 1))
    failing.update(dict.fromkeys([oldest + suffix, newest + suffix], errno.EACCES))
    assert shop.prune_by_hand().data["deleted"] == [spare]


@pytest.mark.parametrize("suffix", [MANIFEST, COPY])
def test_claim_gets_no_older_copy_in_its_place(shop, failing, suffix):
    shop.store(0.3)
    failing[shop.store(0.2) + suffix] = errno.EACCES
    shop.store(0.1, with_claim=False)
    rows = list_rows(shop)
    assert shop.find_codes() == {"unreadable"}
    with pytest.raises(StateError, match="cannot read"):
        Copies(shop.place, rows, [keys()]).choose(rows[-1].copies[0].copy.as_volume())
    with pytest.raises(StateError, match="cannot read"):
        restore(shop)


@pytest.mark.parametrize(("suffix", "in_doubt"), [(COPY, "shop/db"), (MANIFEST, "shop/db shop/cache")])
def test_it_puts_only_the_claims_in_doubt_that_it_may_have(shop, failing, suffix, in_doubt):
    name = shop.store(0.2)
    shop.store(0.1, with_claim=False)
    copied = list_rows(shop)[-1].copies[0].copy.as_volume()
    failing[name + suffix] = errno.EACCES
    context = Mock(options=shop.options, record=shop.record, **{"loaded.spec": shop.spec})
    after = restore_lost_volumes(context, [copied, replace(copied, name="other", claim="shop/cache", path="/cache")])
    assert after.restore_command == f"sloth volumes restore {in_doubt}"


def test_older_ones_stop_only_the_replacement_of_the_key(shop, failing, capsys):
    failing.update({shop.store(days) + MANIFEST: errno.EACCES for days in (3, 2)})
    newest = shop.store(0.1)
    assert (restore(shop), shop.find_codes()) == (newest, set())
    with pytest.raises(StateError, match="cannot read"):
        list_trusted_digests(shop.place, shop.record)
    print_command_output.print_backup_list({"backups": [row.as_dict(shop.now) for row in list_rows(shop)]}, shop.options)
    *_, reason, hint = capsys.readouterr().out.splitlines()
    assert "and 1 older: cannot read" in reason and hint.startswith("next: sudo chown")


def test_manifest_of_a_newer_sloth(shop):
    shop.write(shop.store(0.1, is_sent=False) + MANIFEST, append_signature(b'{"schema": 99}\n', keys().signing_key))
    assert list_rows(shop)[0].state == "unknown"
    with pytest.raises(StateError, match="a newer sloth"):
        restore(shop)


def test_archived_object_keeps_the_command_that_brings_it_back():
    name = "shop-20270101T000000Z"
    error = StateError("state/archived", "archived", where=f"s3://bucket/{name}{ARCHIVE}", hint="aws s3api restore-object")
    unread = describe_read_failure(name + MANIFEST, error)
    assert (unread.file, unread.hint) == (name + ARCHIVE, error.hint)
