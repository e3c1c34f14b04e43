"""An older record brings back no replaced key, and is not trusted on the word of only some control-plane nodes."""

import time
from dataclasses import replace
from secrets import token_hex

import pytest

from sloth.backup.state_entries import (
    UnfinishedRestore,
    get_current_keys,
    get_unfinished_restore,
    is_unchecked_import,
    with_unfinished_restore,
)
from sloth.model import missed_changes
from sloth.model.common_command_options import Options
from sloth.model.node_step_types import Do
from sloth.model.secret import Secret
from sloth.operations.certificates.actions import ROTATION_TEXTS
from sloth.runtime.connect_kubernetes_client import connection
from tests.degraded_cluster import toy
from tests.degraded_cluster.test_ssh_key import TRUST
from tests.degraded_cluster.world import AT_HOME
from tests.unit.commands import toy_api

COVERS = (
    "sloth/operations/state/keep_new_keys_on_rollback.py",
    "sloth/operations/state/actions.py",
    "sloth/cluster/check_imported_state.py",
    "sloth/cluster/refresh",
    "sloth/phases/check_state_has_encryption_keys.py",
    "sloth/phases/mesh/key.py",
    "sloth/operations/certificates/actions.py",
)

PENDING = ("authorities", "join_tokens", "service_account_key", "ssh_next")


def list_keys(record):
    """Every secret field counts, so that a new one cannot be forgotten."""
    secrets = {name: value.reveal() for name, value in vars(record).items() if isinstance(value, Secret)}
    nodes = {name: (x.mesh_public_key, x.mesh_rotations, x.ssh_key, dict(x.missed)) for name, x in record.nodes.items()}
    return secrets, nodes, get_current_keys(record).certificate


def save(world, record, **changes):
    return world.state.save(replace(record, revision=world.state.load().revision, **changes))


def roll_back(world, record):
    world.must(f"state rollback {record.revision} --yes")
    return world.state.load()


@pytest.fixture
def rotate(world, monkeypatch):
    """Run rotations, and return all their revisions. As with K3s, nodes store join tokens."""

    def make_token(*_):
        yield Do(title="tokens", run="true")
        return Secret(token_hex())

    def read_kubeconfig(self, server, cluster):
        text = (yield from read(self, server, cluster)).reveal()
        stage = world.host(server.name).facts.get("authorities")
        return Secret(f"{text}\nusers: [{{user: {{username: of-stage-{stage}}}}}]\n")

    def run(*kinds):
        history, save_record = [world.state.load()], type(world.state).save
        with monkeypatch.context() as patch:
            patch.setattr(type(world.state), "save", lambda store, record: history.append(record) or save_record(store, record))
            for kind in kinds:
                done = world.sloth(f"certs rotate --yes --{kind}".removesuffix("--certificates"))
                assert done.exit_code == (13 if world.off else 0), done.output
        return history

    read = toy.Able.kubeconfig
    monkeypatch.setattr(toy.Able, "kubeconfig", read_kubeconfig)
    for name in ("new_tokens", "take_tokens"):
        monkeypatch.setattr(toy.Able, name, make_token, raising=False)
    return run


def test_no_revision_of_any_rotation_brings_a_key_back(world, rotate):
    history = rotate(*sorted(ROTATION_TEXTS.keys() - {"passphrase"}))
    world.off.add("work-1")
    history += rotate("mesh-keys", "service-account-key")
    history = list({repr(list_keys(record)): record for record in history}.values())
    assert all(any(getattr(record, name) for record in history) for name in PENDING)
    last = world.state.load()
    for between in history:
        for earlier, later in ((history[0], between), (between, last)):
            target = save(world, earlier)
            save(world, later)
            assert list_keys(roll_back(world, target)) == list_keys(later)


@pytest.mark.parametrize("order", [1, -1])
def test_rollback_over_an_import_keeps_the_newer_keys(world, rotate, order):
    history = rotate("ca", "encryption-key", "mesh-keys")
    own, imported = [next(record for record in history if record.authorities), history[-1]][::order]
    target = save(world, own)
    save(world, imported, imported_at=int(time.time()))
    save(world, history[0], mesh_seed=Secret("of another cluster"))
    assert list_keys(roll_back(world, target)) == list_keys(history[-1])


def test_import_does_not_resume_a_finished_rotation(world, rotate):
    history = rotate("service-account-key")
    save(world, next(record for record in history if record.service_account_key))
    world.must("state export old.json --yes")
    save(world, history[-1])
    world.must("state import old.json --yes")
    assert world.state.load().service_account_key is None


@pytest.mark.parametrize("unreadable", [1, 2])
def test_unreadable_revisions_may_hide_the_end_of_a_rotation(world, monkeypatch, unreadable):
    target = save(world, world.state.load(), service_account_key=Secret("a pending key"))
    with monkeypatch.context() as patch:
        patch.setenv("SLOTH_NEW_PASSPHRASE", "one that is lost")
        world.must("certs rotate --yes --passphrase")
        patch.setenv("SLOTH_PASSPHRASE", "one that is lost")
        for _ in range(1, unreadable):
            world.must("certs rotate --yes --passphrase")
    record = roll_back(world, target)
    assert is_unchecked_import(record) == (record.service_account_key is None) == (unreadable > 1)


def test_finished_restore_stays_finished(world):
    present = world.state.load()
    target = save(world, with_unfinished_restore(present, UnfinishedRestore(name="old", begun=1, node="cp-1")))
    save(world, present)
    assert not get_unfinished_restore(roll_back(world, target))


def test_key_of_a_removed_node_is_no_peer_until_the_node_shows_it(world):
    target = world.state.load()
    save(world, target.without_node("work-1"))
    roll_back(world, target)
    world.off.add("work-1")
    assert world.sloth("up --yes").exit_code == 13
    assert not toy.is_peer(world.host("cp-1"), world.host("work-1"))
    world.bring_back()
    world.must("up --yes")
    assert toy.is_peer(world.host("cp-1"), world.host("work-1"))


def test_stage_of_the_authorities_ends_only_with_its_kubeconfig(world, rotate):
    history = rotate("ca")
    unfinished = [record for record in history if record.authorities]
    dropping = next(record for record in unfinished if '"drop"' in record.authorities.reveal())
    assert "of-stage-nodes" in dropping.kubeconfig.reveal()
    assert "of-stage-drop" in unfinished[-1].kubeconfig.reveal()
    save(world, dropping, history=history[-1].history)
    assert connection(Options()).renewal == "sloth certs rotate --ca --cluster shop"
    refusal = toy_api.Answer(401, body=b'{"kind": "Status", "reason": "Unauthorized", "code": 401}')
    world.monkeypatch.setattr(toy_api, "answered", lambda *_: refusal)
    assert '"sloth certs rotate --ca"' in world.sloth("nodes cordon work-1 --output json").stdout


def upgrade_unrecorded(world, names):
    for name in names:
        world.host(name).write(toy.VERSION, toy.NEW)


@pytest.mark.parametrize("upgraded", [["cp-3"], ["cp-1", "cp-2", "work-1", "work-2", AT_HOME]])
def test_record_is_not_trusted_before_a_silent_server_has_shown_its_version(world, upgraded):
    save(world, world.state.load(), imported_at=int(time.time()) if upgraded == ["cp-3"] else 0)
    upgrade_unrecorded(world, upgraded)
    world.off.add("cp-3")
    world.must("state refresh")
    assert "state/outdated-import" in world.sloth("up --yes --output json").stdout
    assert "cp-3 is unreachable, and may run" in world.sloth(f"{TRUST} --output json").stdout
    world.bring_back()
    assert '"sloth state refresh"' in world.sloth(f"{TRUST} --output json").stdout
    world.must("state refresh")
    assert world.state.load().upgrade == {"from": toy.OLD, "to": toy.NEW}
    world.must(TRUST)
    assert {name for name, host in world.living().items() if host.text(toy.VERSION) == toy.NEW} == set(upgraded)


def test_stopped_server_can_be_started_or_given_up(world):
    save(world, world.state.load(), imported_at=int(time.time()))
    world.machines.stop("cp-3")
    assert '"sloth start"' in world.sloth(f"{TRUST} --output json").stdout
    world.must(f"{TRUST} --replace cp-3")


def test_silent_worker_gets_the_upgrade_when_it_returns(world):
    upgrade_unrecorded(world, world.living().keys() - {"work-1"})
    world.off.add("work-1")
    world.must("state refresh")
    assert missed_changes.UPGRADE in world.state.load().node("work-1").missed
    world.bring_back()
    world.edit(toy.OLD, toy.NEW)
    world.must("up --yes")
    assert world.host("work-1").facts["upgraded"]
