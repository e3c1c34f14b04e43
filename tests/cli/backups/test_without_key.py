"""A colleague's computer gets the private backup key from the nodes, unless an earlier release has stored their replica."""

import json
import shutil
from dataclasses import replace

import pytest

from sloth.backup.key_rotation import generate_successor_keys, with_successor_keys
from sloth.backup.state_entries import (
    get_current_keys,
    get_keyring,
    lacks_private_key,
    record_after_delete,
    with_keys,
    without_private_keys,
)
from sloth.model.missed_changes import BACKUP_KEY, clear_missed_changes
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.runtime.state_sync import adopt_newer_replica
from sloth.runtime.state_sync.local_only_data import remove_local_data, restore_local_data
from sloth.state.backends import open_state_store
from sloth.state.export_file import Export
from tests.cli.test_two_computers import Computer
from tests.unit.backup.material import keys, list_opened

COVERS = (
    "sloth/runtime/refuse_forged_backups.py",
    "sloth/runtime/open_backup_files.py",
    "sloth/runtime/state_sync/local_only_data.py",
    "sloth/phases/backup/schedule.py",
    "sloth/backup/state_entries.py",
    "sloth/operations/state/actions.py",
    "sloth/operations/state/first_backup_key.py",
    "sloth/runtime/state_sync/adopt_newer_replica.py",
)

pytestmark = pytest.mark.needs("openssl")
PLAIN = "--show-secrets --yes"


@pytest.fixture
def team(shop, world, sloth, monkeypatch):
    """The owner's export makes the key, after the colleague has got the state."""
    monkeypatch.setattr("sloth.operations.state.first_backup_key.generate_backup_keys", lambda _: keys())
    world.state.save(replace(world.state.load(), backup={}))
    owner, colleague = Computer(world, sloth, "data"), Computer(world, sloth, "desktop")
    owner.must(f"state export first.json {PLAIN}")
    return owner, colleague


def test_colleague_gets_the_key_from_the_nodes(team):
    owner, colleague = team
    colleague.must("backup create")
    colleague.must("backup verify")
    assert get_keyring(colleague.record) == get_keyring(owner.record) == (keys(),)


def test_a_node_cannot_replace_a_private_key():
    own = with_keys(Record(cluster="shop"), keys())
    assert get_keyring(restore_local_data(with_keys(own, replace(keys(), key=Secret("other"))), own)) == (keys(),)


def test_replica_lacks_the_new_key_while_a_server_encrypts_for_the_old_key(shop, world):
    record = with_successor_keys(world.state.load(), generate_successor_keys(world.state.load()))
    assert lacks_private_key(remove_local_data(Export(record=record)).record)
    record = clear_missed_changes(record, ["cp-1"], [BACKUP_KEY])
    assert get_keyring(remove_local_data(Export(record=record)).record) == get_keyring(record)


def test_colleague_without_the_key_makes_backups_that_the_first_export_opens(shop, team, data, envelope, monkeypatch):
    owner, colleague = team
    monkeypatch.setattr(
        adopt_newer_replica, "restore_local_data", lambda copy, own: restore_local_data(without_private_keys(copy), own)
    )
    for computer in (colleague, owner, colleague):
        assert "inventory" not in computer.must("backup create").output
    assert len(list_opened(shop.place, keys())) == 3
    assert colleague.must("backup list").output.count("whole") == 3
    shop.configure(schedule="@daily")
    colleague.must("up")
    owner.must("up")
    assert (get_keyring(owner.record), get_keyring(colleague.record)) == ((keys(),), (replace(keys(), key=None),))
    seen = [{found["code"] for found in json.loads(each("status --json").stdout)["data"]["findings"]} for each in team]
    assert seen[0] == seen[1]
    assert record_after_delete(colleague.record) is None
    assert not envelope("backup", "prune", "--yes")[1]["warnings"]

    for line in ("verify", "drill", "restore --yes", "prune --yes", "prune --unattended"):
        assert colleague.fails(f"backup {line}")["code"] == "backup/no-private-key"
    assert [row["state"] for row in data("backup list")["backups"]] == ["whole"] * 3
    assert "lacks the private backup key" in colleague.must(f"state export public.json {PLAIN}").output
    assert owner.fails("state import --backup-keys public.json")["code"] == "backup/no-key"
    owner.must("state import public.json --yes")
    assert get_keyring(owner.record) == (keys(),)
    colleague.must("state import --backup-keys first.json")
    colleague.must("backup verify")


def test_colleagues_rotation_reaches_the_owner(team, data):
    owner, colleague = team
    old = data("backup create")["name"]
    colleague.must("certs rotate --backup-key --yes")
    owner.must("backup create")
    assert get_keyring(owner.record) == (get_current_keys(colleague.record), keys())
    owner.must(f"backup verify {old}")
    owner.must("backup verify")


def test_export_warns_if_the_nodes_do_not_get_its_key(shop, world, sloth, monkeypatch):
    monkeypatch.setattr("sloth.operations.state.first_backup_key.generate_backup_keys", lambda _: keys())
    world.state.save(replace(world.state.load(), backup={}))
    owner, colleague = Computer(world, sloth, "data"), Computer(world, sloth, "desktop")
    with colleague.open_run() as context:
        context.guard.before_change()
        assert "the nodes do not know" in owner.must(f"state export first.json {PLAIN}").output
    owner.must("up")
    colleague.must("backup create")
    assert list_opened(shop.place, get_current_keys(owner.record))


def test_key_that_a_clone_makes_outlives_the_clone(shop, world, sloth):
    record = world.state.save(replace(world.state.load(), backup={}))
    owner, runner = Computer(world, sloth, "data"), Computer(world, sloth, "runner")
    open_state_store("", runner.home, record.cluster).save(restore_local_data(record, Record(cluster=record.cluster)))
    runner.must("backup create")
    shutil.rmtree(runner.home)
    owner.must("up")
    assert list_opened(shop.place, get_current_keys(owner.record)) and not owner.record.is_fetched
