"""Sealing: what goes in comes out, and nothing else ever does."""

from __future__ import annotations

import json
from dataclasses import fields
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sloth.model.node import Lease
from sloth.model.saved_cluster_state import NodeRecord, Record
from sloth.model.secret import Secret
from sloth.state import aes_gcm_file_format
from sloth.state.aes_gcm_file_format import Unsealable, WrongPassphrase, parse_sealed, seal, unseal
from sloth.state.passphrase import KEY_PREFIX
from sloth.state.record_json import NewerRecord, dump_record, parse_record

COVERS = ("sloth/model/saved_cluster_state.py",)

KEY = Secret(KEY_PREFIX + "k" * 43)
ABOUT = {"schema": 1, "cluster": "demo", "revision": 3}

texts = st.text(max_size=30)
secrets = st.builds(lambda text: Secret(text, known=False), texts)
json_values: st.SearchStrategy[Any] = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False) | texts,
    lambda inner: (
        st.lists(inner, max_size=3) | st.dictionaries(texts | st.sampled_from(["$secret", "$$secret", "$"]), inner, max_size=3)
    ),
    max_leaves=8,
)
objects = st.dictionaries(texts, json_values, max_size=3)
leases = st.builds(
    Lease,
    name=texts,
    pool=texts,
    role=st.sampled_from(["control-plane", "worker"]),
    provider=texts,
    mesh_address=texts,
    pod_cidr=texts,
    ordinal=st.integers(0, 999),
)
node_records = st.builds(
    NodeRecord,
    host_keys=st.lists(texts, max_size=3).map(tuple),
    boot_key=st.none() | secrets,
    boot_public_key=texts,
    mesh_public_key=texts,
    joined=st.booleans(),
    leaving=st.booleans(),
)
records = st.builds(
    Record,
    cluster=texts,
    revision=st.integers(0, 10**9),
    leases=st.lists(leases, max_size=3).map(tuple),
    nodes=st.dictionaries(texts, node_records, max_size=3),
    ssh_key=st.none() | secrets,
    ssh_public_key=texts,
    mesh_seed=st.none() | secrets,
    kubernetes_version=texts,
    kubeconfig=st.none() | secrets,
    providers=st.dictionaries(texts, objects, max_size=2),
    document=objects,
    runs=st.lists(objects, max_size=3).map(tuple),
)


@given(records)
def test_any_record_comes_back_as_it_was(record: Record) -> None:
    blob = seal(dump_record(record), KEY, ABOUT)
    assert parse_record(unseal(parse_sealed(blob), KEY)) == record


def test_secrets_are_not_readable_in_the_file_and_come_back_as_secrets() -> None:
    record = Record(cluster="demo", mesh_seed=Secret("swordfish-swordfish"), providers={"p": {"token": Secret("nested-secret")}})
    blob = seal(dump_record(record), KEY, ABOUT)
    assert b"swordfish" not in blob and b"nested" not in blob
    back = parse_record(unseal(parse_sealed(blob), KEY))
    assert back == record
    assert str(back.providers["p"]["token"]) == "***"


def test_a_field_from_the_future_is_not_dropped_in_silence() -> None:
    values = json.loads(dump_record(Record(cluster="demo", leases=())))
    with pytest.raises(NewerRecord, match="moons"):
        parse_record(json.dumps({**values, "moons": 2}).encode())


def test_an_older_record_without_a_new_field_gets_its_default() -> None:
    values = json.loads(dump_record(Record(cluster="demo", kubernetes_version="v1.36.0")))
    del values["document"]
    assert parse_record(json.dumps(values).encode()).document == {}


BLOB = seal(dump_record(Record(cluster="demo", revision=3, ssh_public_key="ssh-ed25519 AAAA")), KEY, ABOUT)


@given(st.integers(0, len(BLOB) - 1), st.integers(1, 255))
@settings(max_examples=300)
def test_any_changed_byte_is_damage_never_a_wrong_passphrase(place: int, flip: int) -> None:
    changed = BLOB[:place] + bytes([BLOB[place] ^ flip]) + BLOB[place + 1 :]
    with pytest.raises(Unsealable) as caught:
        unseal(parse_sealed(changed), KEY)
    assert not isinstance(caught.value, WrongPassphrase)


@given(st.integers(0, len(BLOB) - 1))
def test_any_truncation_is_damage(length: int) -> None:
    with pytest.raises(Unsealable) as caught:
        unseal(parse_sealed(BLOB[:length]), KEY)
    assert not isinstance(caught.value, WrongPassphrase)


@given(st.binary(max_size=200))
def test_garbage_is_damage(blob: bytes) -> None:
    with pytest.raises(Unsealable):
        unseal(parse_sealed(blob), KEY)


def test_a_forger_who_mends_the_digest_is_caught_by_the_seal() -> None:
    """The digest is no protection, only the tag is: a header that says another cluster does not open."""
    sealed = parse_sealed(BLOB)
    header = {**sealed.header, "cluster": "other"}
    forged = (
        aes_gcm_file_format._encode_header({**header, "digest": aes_gcm_file_format._digest(header, sealed.body)}) + sealed.body
    )
    with pytest.raises(Unsealable, match="authentication tag is wrong"):
        unseal(parse_sealed(forged), KEY)


def test_another_passphrase_is_told_apart() -> None:
    with pytest.raises(WrongPassphrase):
        unseal(parse_sealed(BLOB), Secret(KEY_PREFIX + "x" * 43))


def test_a_passphrase_is_stretched_once_for_many_records(monkeypatch: pytest.MonkeyPatch) -> None:
    """Work is counted, not timed: scrypt costs 0.2 s a time."""
    from cryptography.hazmat.primitives.kdf import scrypt

    made: list[int] = []
    real = scrypt.Scrypt

    def counted(**settings: Any) -> Any:
        made.append(settings["n"])
        return real(**settings)

    monkeypatch.setattr(scrypt, "Scrypt", counted)
    word = Secret("correct horse battery staple")
    first = parse_sealed(seal(b"one", word, ABOUT))
    second = parse_sealed(seal(b"two", word, ABOUT, like=first))
    assert (unseal(first, word), unseal(second, word)) == (b"one", b"two")
    assert made == [1 << 16]
    assert first.header["nonce"] != second.header["nonce"]


def test_a_generated_key_is_not_stretched(monkeypatch: pytest.MonkeyPatch) -> None:
    from cryptography.hazmat.primitives.kdf import scrypt

    monkeypatch.setattr(scrypt, "Scrypt", lambda **_: pytest.fail("scrypt for a random key"))
    sealed = parse_sealed(seal(b"plain", Secret(KEY_PREFIX + "q" * 43), ABOUT))
    assert sealed.generated
    assert unseal(sealed, Secret(KEY_PREFIX + "q" * 43)) == b"plain"


def test_records_of_before_the_digest_open() -> None:
    """Header without `digest` and `cost`, as first written."""
    word = Secret("an older passphrase")
    key, check = aes_gcm_file_format._derive_key(word.reveal().encode(), "scrypt", b"s" * 16, 1 << 15)
    header = {
        "magic": aes_gcm_file_format.MAGIC,
        **ABOUT,
        "kdf": "scrypt",
        "salt": aes_gcm_file_format._to_base64(b"s" * 16),
        "nonce": aes_gcm_file_format._to_base64(b"n" * 12),
    }
    line = aes_gcm_file_format._encode_header({**header, "check": aes_gcm_file_format._to_base64(check)})
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    sealed = parse_sealed(line + AESGCM(key).encrypt(b"n" * 12, b"plain", line))
    assert unseal(sealed, word) == b"plain"
    # sealed again, it gets today's cost and a salt of its own
    assert parse_sealed(seal(b"plain", word, ABOUT, like=sealed)).header["salt"] != sealed.header["salt"]


@pytest.mark.parametrize(
    "field", [{"kdf": "scrypt", "cost": 1 << 40}, {"kdf": "scrypt", "cost": 3}, {"kdf": "md5"}, {"kdf": ["x"]}]
)
def test_a_header_that_asks_for_something_mad_is_refused(field: dict[str, Any]) -> None:
    header = {**parse_sealed(BLOB).header, **field}
    body = parse_sealed(BLOB).body
    blob = aes_gcm_file_format._encode_header({**header, "digest": aes_gcm_file_format._digest(header, body)}) + body
    with pytest.raises(Unsealable, match="authentication tag is wrong"):
        unseal(parse_sealed(blob), KEY)


def test_every_list_of_a_node_comes_back_equal():
    """Phases compare them with new tuples, and would save the record in every run."""
    lists = {each.name: ("a",) for each in fields(NodeRecord) if each.default == ()}
    record = Record(cluster="shop").with_node("cp-1", **lists)
    assert {"successors", "revoked_guests"} <= set(lists)
    assert parse_record(dump_record(record)).node("cp-1") == record.node("cp-1")
