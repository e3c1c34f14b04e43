"""A rotation of keys, as API servers live through it: at every moment each of them reads all that any of them has written."""

from hypothesis import given
from hypothesis import strategies as st

from sloth.model.secret import Secret
from sloth.model.secrets_at_rest_key_rotation import (
    IDENTITY,
    Encryption,
    advance_rotation,
    create_initial_encryption,
    merge_after_restore,
    parse,
    start_key_rotation,
    start_rotation_to_plaintext,
)

COVERS = ("sloth/model/secrets_at_rest_key_rotation.py",)

SEEDS = [Secret(f"{number:064x}", known=False) for number in range(1, 9)]


def stages(now):
    """All states up to the settled one."""
    found = [now]
    while not found[-1].settled:
        found.append(advance_rotation(found[-1]))
    return found


def begun(moves):
    """A state reached by whole rotations: to a new key (True), or to plain text (False)."""
    now, seeds = create_initial_encryption(SEEDS[0]), iter(SEEDS[1:])
    for to_key in moves:
        now = stages(start_key_rotation(now, next(seeds)) if to_key else start_rotation_to_plaintext(now))[-1]
    return now


STARTS = st.lists(st.booleans(), max_size=4).map(begun)


@given(STARTS, st.booleans(), st.data())
def test_everything_can_be_read_by_every_server_at_every_moment(start, to_key, data):
    """Servers take a stage one after the other; between two stages some have the old one and some the new one."""
    written = {start.providers[0]}  # by whom something that is stored now was written
    path = stages(start_key_rotation(start, SEEDS[-1]) if to_key else start_rotation_to_plaintext(start))
    servers = data.draw(st.integers(1, 5))
    configured = [start] * servers
    for stage in path:
        for server in data.draw(st.permutations(range(servers))):
            configured[server] = stage
            written |= {each.providers[0] for each in configured}  # anybody may write at any time
            assert all(written <= set(each.providers) for each in configured), (written, configured)
        if stage.must_rewrite:
            written = {stage.providers[0]}
    assert written == {path[-1].providers[0]}


@given(STARTS)
def test_a_rotation_ends_with_one_new_key_and_no_old_one(start):
    end = stages(start_key_rotation(start, SEEDS[-1]))[-1]
    assert end.settled
    assert end.on
    assert end.providers == (f"key{start.serial + 1}", IDENTITY)
    assert list(end.keys) == [f"key{start.serial + 1}"]


@given(STARTS)
def test_switching_off_ends_with_plain_text_and_no_key(start):
    end = stages(start_rotation_to_plaintext(start))[-1]
    assert (end.providers, dict(end.keys), end.on) == ((IDENTITY,), {}, False)


@given(STARTS, st.integers(0, 4))
def test_a_rotation_under_way_is_not_restarted(start, steps):
    path = stages(start_key_rotation(start, SEEDS[-1]))
    half = path[min(steps, len(path) - 2)]
    assert start_key_rotation(half, SEEDS[-2]) == half
    assert start_rotation_to_plaintext(half) == half


@given(STARTS)
def test_it_comes_back_from_the_record_as_it_was(start):
    for stage in stages(start_key_rotation(start, SEEDS[-1])):
        again = parse(stage.dump())
        assert again == stage
        assert {name: key.reveal() for name, key in again.keys.items()} == {
            name: key.reveal() for name, key in stage.keys.items()
        }


def test_a_key_has_32_bytes_and_is_not_in_any_text():
    import base64

    now = create_initial_encryption(SEEDS[0])
    assert base64.b64decode(now.keys["key1"].reveal()) == bytes.fromhex(SEEDS[0].reveal())
    assert now.keys["key1"].reveal() not in f"{now!r} {now.dump()}"
    assert parse(None) is None


def test_a_cluster_with_data_begins_with_plain_text_first():
    path = stages(start_key_rotation(Encryption(), SEEDS[0]))
    assert [stage.providers for stage in path] == [
        (IDENTITY, "key1"), ("key1", IDENTITY), ("key1", IDENTITY), ("key1", IDENTITY),
    ]  # fmt: skip
    assert [stage.must_rewrite for stage in path] == [False, True, False, False]


MOMENTS = st.tuples(STARTS, st.sampled_from(SEEDS), st.integers(0, 3)).map(
    lambda drawn: [drawn[0], *stages(start_key_rotation(drawn[0], drawn[1]))][drawn[2]]
)


def as_in_a_backup(now):
    """The API servers' configuration, which knows of no target."""
    return Encryption(providers=now.providers, keys=now.keys, serial=now.serial)


@given(data=MOMENTS, now=MOMENTS)
def test_restored_data_is_read_with_its_own_keys_and_written_as_now(data, now):
    """Whether the keys are of an earlier time or of another cluster, whose key of the same name is another one."""
    data = as_in_a_backup(data)
    wanted = merge_after_restore(data, now)
    assert set(data.providers) <= set(wanted.providers)
    assert all(wanted.keys[name] == key for name, key in data.keys.items())
    writer = now.target or now.providers[0]
    assert now.keys.get(writer) == wanted.keys.get(wanted.providers[0])
    end = stages(wanted)[-1]
    assert end.providers[0] == wanted.providers[0] and set(end.keys) <= {wanted.providers[0]}
    if not wanted.settled:
        assert wanted.must_rewrite
    assert merge_after_restore(data, wanted) == wanted  # a restore that was cut off begins again


@given(now=STARTS)
def test_data_of_the_same_keys_changes_nothing(now):
    assert merge_after_restore(as_in_a_backup(now), now) == now


def test_without_a_record_the_backup_says_how_secrets_are_kept():
    data = create_initial_encryption(SEEDS[0])
    assert merge_after_restore(data, None) == data
    assert merge_after_restore(None, None) is None
    assert merge_after_restore(None, data).must_rewrite  # plain text under a key that came later
