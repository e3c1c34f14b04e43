"""Keys to backups outlive the records that they were made with."""

from dataclasses import replace
from itertools import permutations

import pytest

from sloth.backup.certificate import replaces
from sloth.backup.keys import make_keys
from sloth.backup.record import (
    Restoring,
    keyring,
    keys_of,
    record_after_delete,
    with_keyring,
    with_keys,
    with_last,
    with_restoring,
)
from sloth.model.record import Record
from sloth.state.places import state_at
from sloth.state.record_json import dump, parse

ONE, TWO = make_keys("shop"), make_keys("shop")
BARE = Record(cluster="shop")


def as_stored(keys):
    return {name: getattr(keys, name) for name in ("certificate", "key", "signing_key", "signing_public")}


def test_others_keys_come_behind_those_in_use_and_only_once():
    record = with_keys(BARE, ONE)
    both = with_keyring(record, [TWO, ONE, TWO])
    assert (keys_of(both), keyring(both)) == (ONE, (ONE, TWO))
    assert with_keyring(both, [TWO, ONE]) is both
    assert keys_of(with_keyring(BARE, [TWO, ONE])) == TWO
    assert keyring(parse(dump(both))) == (ONE, TWO)


def test_what_remains_of_a_cluster_is_its_keys_and_no_work_under_way():
    assert record_after_delete(BARE) is None
    known = with_last(with_keys(BARE, ONE), "shop-20261201T000000Z", 1)
    record = with_restoring(with_last(with_keys(BARE, ONE), "shop-20261201T000000Z", 1), Restoring(name="x", begun=1, node="a"))
    left = record_after_delete(replace(record, revision=7, kubernetes_version="v1.36.0"))
    assert left == replace(known, revision=7)


@pytest.fixture
def state(tmp_path, monkeypatch):
    for name in ("SLOTH_PASSPHRASE", "SLOTH_PASSPHRASE_FILE", "SLOTH_KEYRING"):
        monkeypatch.delenv(name, raising=False)
    return state_at("", tmp_path, "shop")


def test_an_older_or_foreign_record_does_not_take_them_away(state):
    """As `state rollback` and `state import` save them."""
    first = state.save(BARE)
    state.save(with_keys(first, ONE))
    assert keyring(state.restore(first)) == (ONE,)
    assert keyring(state.restore(with_keys(BARE, TWO))) == (TWO, ONE)
    assert keyring(state.load()) == (TWO, ONE)


def test_a_record_that_cannot_be_opened_has_older_ones_that_can(state, tmp_path):
    saved = state.save(with_keys(BARE, ONE))
    state.save(saved)
    (tmp_path / "clusters" / "shop" / "record.sloth").write_bytes(b"noise")
    assert keyring(state.restore(BARE)) == (ONE,)


def test_no_order_of_imports_makes_a_replaced_key_current_or_loses_one():
    second = make_keys("shop", replacing=[ONE])
    third = make_keys("shop", replacing=[second, ONE])
    for first, *others in permutations([ONE, second, third]):
        record = with_keyring(with_keys(BARE, first), [TWO, *others])
        assert record.backup["keys"]["certificate"] == third.certificate, "where an older sloth looks"
        assert len(keyring(record_after_delete(record))) == 4
        by_older_sloth = replace(BARE, backup={"keys": as_stored(first), "older": [as_stored(keys) for keys in others]})
        assert keys_of(by_older_sloth) == third


def test_damaged_certificate_on_a_node_replaces_nothing():
    assert not replaces("cut o", ONE.certificate) and not replaces("é", ONE.certificate)


def test_what_a_key_vouches_for_goes_wherever_the_key_goes(state):
    second = replace(make_keys("shop", replacing=[ONE]), vouches_for=frozenset("a"))
    rotated = state.save(with_keyring(BARE, [second, ONE]))
    assert rotated.backup["keys"] == as_stored(second), "an older sloth knows no other fields"
    state.save(with_keyring(rotated, [replace(second, vouches_for=frozenset("b"))]))
    for older in (rotated, BARE):
        assert keys_of(record_after_delete(state.restore(older))).vouches_for == {"a", "b"}
