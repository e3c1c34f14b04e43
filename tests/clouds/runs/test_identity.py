"""Who has which id: operators who share a store, and a cluster that is created again from what `down` keeps for a restore."""

from __future__ import annotations

from sloth.backup.state_entries import get_keyring, with_keys
from tests.clouds.runs.test_ownership import SPEC
from tests.unit.commands.restore_flow import keys


def ids(shop):
    return {item["labels"].get("sloth.dev/id") for item in shop.fakes["hcloud"].items.values() if item["labels"]}


def test_operators_with_a_shared_store_give_an_old_cluster_one_id(shop):
    shop.write(SPEC)
    shop.env |= {"SLOTH_STATE": (shop.folder / "shared").as_uri(), "SLOTH_PASSPHRASE": "passphrase-Gm6Tz0Qc4Wy8Nf2J"}
    shop.run("up", TEST_BEFORE_IDS="1")
    assert ids(shop) == {None}
    created = shop.calls("Create", "Delete")
    shop.run("up", SLOTH_DATA_DIR=str(shop.folder / "colleague"))
    (cluster_id,) = ids(shop)
    assert cluster_id
    assert shop.calls("Create", "Delete") == created
    calls = shop.calls()
    shop.run("up")
    assert shop.calls() == calls
    shop.run("down", "--yes")
    assert shop.fakes["hcloud"].items == {}


def test_the_record_that_is_kept_for_a_restore_gets_a_new_id(shop):
    shop.write(SPEC)
    shop.run("up")
    before = ids(shop)
    state = shop.state()
    state.lock("backup")
    state.save(with_keys(state.load(), keys()))
    state.unlock()
    shop.run("down", "--yes")
    assert get_keyring(shop.record())
    shop.run("up")
    assert ids(shop) == {shop.record().cluster_id} != before
    assert not shop.record().predates_id
