"""Keys to backups outlive the records that they were made with."""

from dataclasses import replace
from itertools import permutations

import pytest

from sloth.backup.generate_keys_and_sign import generate_backup_keys
from sloth.backup.read_key_certificate import is_successor_of
from sloth.backup.state_entries import (
    UnfinishedRestore,
    get_current_keys,
    get_keyring,
    record_after_delete,
    with_keys,
    with_last_backup,
    with_merged_keys,
    with_unfinished_restore,
)
from sloth.model.saved_cluster_state import Record
from sloth.state.backends import open_state_store
from sloth.state.record_json import dump_record, parse_record

ONE, TWO = generate_backup_keys("shop"), generate_backup_keys("shop")
BARE = Record(cluster="shop")


def as_stored(keys):
    return {name: getattr(keys, name) for name in ("certificate", "key", "signing_key", "signing_public")}


def test_others_keys_come_behind_those_in_use_and_only_once():
    record = with_keys(BARE, ONE)
    both = with_merged_keys(record, [TWO, ONE, TWO])
    assert (get_current_keys(both), get_keyring(both)) == (ONE, (ONE, TWO))
    assert with_merged_keys(both, [TWO, ONE]) is both
    assert get_current_keys(with_merged_keys(BARE, [TWO, ONE])) == TWO
    assert get_keyring(parse_record(dump_record(both))) == (ONE, TWO)


def test_what_remains_of_a_cluster_is_its_keys_and_no_work_under_way():
    assert record_after_delete(BARE) is None
    known = with_last_backup(with_keys(BARE, ONE), "shop-20261201T000000Z", 1)
    record = with_unfinished_restore(
        with_last_backup(with_keys(BARE, ONE), "shop-20261201T000000Z", 1), UnfinishedRestore(name="x", begun=1, node="a")
    )
    left = record_after_delete(replace(record, revision=7, kubernetes_version="v1.36.0"))
    assert left == replace(known, revision=7)


@pytest.fixture
def state(tmp_path, monkeypatch):
    for name in ("SLOTH_PASSPHRASE", "SLOTH_PASSPHRASE_FILE", "SLOTH_KEYRING"):
        monkeypatch.delenv(name, raising=False)
    return open_state_store("", tmp_path, "shop")


def test_an_older_or_foreign_record_does_not_take_them_away(state):
    """As `state rollback` and `state import` save them."""
    first = state.save(BARE)
    state.save(with_keys(first, ONE))
    assert get_keyring(state.restore(first)) == (ONE,)
    assert get_keyring(state.restore(with_keys(BARE, TWO))) == (TWO, ONE)
    assert get_keyring(state.load()) == (TWO, ONE)


def test_a_record_that_cannot_be_opened_has_older_ones_that_can(state, tmp_path):
    saved = state.save(with_keys(BARE, ONE))
    state.save(saved)
    (tmp_path / "clusters" / "shop" / "record.sloth").write_bytes(b"noise")
    assert get_keyring(state.restore(BARE)) == (ONE,)


def test_no_order_of_imports_makes_a_replaced_key_current_or_loses_one():
    second = generate_backup_keys("shop", replacing=[ONE])
    third = generate_backup_keys("shop", replacing=[second, ONE])
    for first, *others in permutations([ONE, second, third]):
        record = with_merged_keys(with_keys(BARE, first), [TWO, *others])
        assert record.backup["keys"]["certificate"] == third.certificate, "where an older sloth looks"
        assert len(get_keyring(record_after_delete(record))) == 4
        by_older_sloth = replace(BARE, backup={"keys": as_stored(first), "older": [as_stored(keys) for keys in others]})
        assert get_current_keys(by_older_sloth) == third


def test_damaged_certificate_on_a_node_replaces_nothing():
    assert not is_successor_of("cut o", ONE.certificate) and not is_successor_of("é", ONE.certificate)


def test_what_a_key_vouches_for_goes_wherever_the_key_goes(state):
    second = replace(generate_backup_keys("shop", replacing=[ONE]), vouches_for=frozenset("a"))
    rotated = state.save(with_merged_keys(BARE, [second, ONE]))
    assert rotated.backup["keys"] == as_stored(second), "an older sloth knows no other fields"
    state.save(with_merged_keys(rotated, [replace(second, vouches_for=frozenset("b"))]))
    for older in (rotated, BARE):
        assert get_current_keys(record_after_delete(state.restore(older))).vouches_for == {"a", "b"}
