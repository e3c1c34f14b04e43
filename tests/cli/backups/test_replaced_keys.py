"""A restore repeats the rotations that it undoes, and brings back no revoked credential."""

import base64
import io
from dataclasses import replace

import pytest

from sloth import registry
from sloth.applications.issue_and_revoke_access_tokens import ACCOUNTS, list_accounts, revoke_tokens
from sloth.backup import read_ca_and_key_digests, rotate_restored_signing_keys
from sloth.backup.read_ca_and_key_digests import (
    AUTHORITIES,
    JOIN_TOKENS,
    PUBLISHED_AUTHORITIES,
    SIGNING_KEY,
    find_key_files,
    read_snapshot_key_entries,
)
from sloth.errors import StepError
from sloth.kube import ApiError
from sloth.micro.gateway.jwt_keys_and_signing import create_key, public_jwks
from sloth.micro.route_types_and_checks import JWT_ANNOTATION, PROJECT_LABEL
from sloth.model.secret import Secret
from sloth.operations.backup.phase_restore import FinishRestore, RestoreData
from sloth.operations.certificates import actions, flow
from tests.cli.volumes.conftest import run_shell
from tests.namespaces.test_reading import seal
from tests.unit.commands import restore_flow
from tests.unit.k3s_family.clusters import K3S

COVERS = (
    "sloth/operations/backup/revoke_old_keys_after_restore.py",
    "sloth/backup/read_ca_and_key_digests.py",
    "sloth/backup/revocations_after_restore.py",
    "sloth/backup/rotate_restored_signing_keys.py",
)

pytestmark = pytest.mark.needs("openssl")
OLD, NEW = (f"-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n" for body in ("b2xk", "bmV3"))
REPLACED = "brings back the replaced certificate authorities, so the restore ends with `sloth certs rotate --ca`"
ACCOUNT = {"apiVersion": "v1", "kind": "ServiceAccount"}


def write_entry(revision, text, key=PUBLISHED_AUTHORITIES):
    """Write etcd's entry of a short value. tests/namespaces/test_reading.py has a real one."""
    return b"\n%c%b\x10\x01\x18%c\x20\x01\x2a%c%b" % (len(key), key, revision, len(text), text.encode())


def trust(world, authorities):
    record = world.state.load()
    text = record.kubeconfig.reveal().replace("Y2E=", base64.b64encode(authorities.encode()).decode())
    world.state.save(replace(record, kubeconfig=Secret(text)))


@pytest.fixture
def back_up(shop, data, monkeypatch):
    """Make a backup of a distribution with these files, and return their folder."""

    def run(files):
        folder = shop.site.root / "pki"
        for name, text in files.items():
            (folder / name).write_text(text)
        monkeypatch.setattr(restore_flow.Saving, "backup_paths", lambda _: [str(folder / name) for name in files])
        monkeypatch.setattr(restore_flow, "HANDLERS", [(r"test -s \S+ && tr .*", run_shell), *restore_flow.HANDLERS])
        data("backup create")
        return folder

    return run


@pytest.fixture
def rotated(monkeypatch):
    """The rotations that have run. Their phases have their own tests, and the toy's keys here are not real."""
    names = []
    for name in ("authorities", "service_account_key", "join_tokens"):
        monkeypatch.setattr(flow, name, lambda *_, name=name: names.append(name) or [])
    monkeypatch.setattr(actions, "require_token_key_rotation", lambda _: None)
    return names


def note_rotation(world):
    record = world.state.load()
    world.state.save(record.with_rotation(record.rotated_at + 1))


def grant(client, holder):
    labels = {"sloth.dev/credential-of": "shop"}
    client.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": ACCOUNTS}})
    client.apply({**ACCOUNT, "metadata": {"name": f"shop.{holder}", "namespace": ACCOUNTS, "labels": labels}})


@pytest.fixture
def question(envelope):
    def read():
        [error] = envelope("backup", "restore")[1]["errors"]
        assert error["code"] == "usage/no-terminal"
        return error["detail"]

    return read


@pytest.mark.parametrize("saved", [OLD, NEW + OLD], ids=["before the rotation", "during it"])
def test_replaced_authorities_are_in_question_dry_run_and_result(world, back_up, question, sloth, envelope, rotated, saved):
    back_up({"ca.crt": saved})
    trust(world, NEW)
    assert REPLACED in question()
    assert REPLACED in sloth("backup", "restore", "--dry-run").stdout
    code, document = envelope("backup", "restore", "--yes")
    assert code == 0 and REPLACED in str(document["warnings"])
    assert rotated == ["authorities"] and "rotations_due" not in world.state.load().backup


def test_signing_key_is_named_only_when_it_differs(world, back_up, question):
    folder = back_up({"ca.crt": OLD, "sa.pub": "first\nkey\n"})
    trust(world, OLD)
    assert "certs rotate" not in question()
    (folder / "sa.pub").write_text("second\nkey\n")
    assert f"replaced {SIGNING_KEY}" in question()


def test_k3s_is_judged_by_its_snapshot_and_token(world, shop, back_up, question):
    shop.site.data.write_bytes(write_entry(5, OLD))
    folder = back_up({"server-token": "first\n"})
    trust(world, NEW)
    (folder / "server-token").write_text("K10abc::server:first")
    text = question()
    assert REPLACED in text and JOIN_TOKENS not in text
    (folder / "server-token").write_text("K10abc::server:second")
    assert f"replaced {JOIN_TOKENS}" in question()
    world.host("cp-1").files.pop(restore_flow.MEMBER)
    world.host("cp-1")._save()
    note_rotation(world)
    text = question()
    assert REPLACED in text and f"may bring back the replaced {JOIN_TOKENS}" in text


def test_sealed_signing_key_is_read_from_the_newest_value_that_the_token_opens(shop, back_up, question, monkeypatch):
    def write_sealed(revision, token, key):
        value = seal(token, {"ServiceKey": {"Content": base64.b64encode(key).decode()}})
        return write_entry(revision, value, b"/bootstrap/" + token.encode() * 12)

    shop.site.data.write_bytes(write_sealed(7, "a", b"saved") + write_sealed(5, "a", b"older") + write_sealed(3, "b", b"other"))
    present = back_up({"server-token": "a\n"}) / "service.key"
    monkeypatch.setattr(restore_flow.Saving, "token_keys_path", lambda _: str(present), raising=False)
    monkeypatch.setattr(restore_flow.Saving, "unseal_token_keys", K3S.unseal_token_keys, raising=False)
    present.write_text("saved")
    assert SIGNING_KEY not in question()
    present.write_text("newer")
    assert f"replaced {SIGNING_KEY}" in question()


@pytest.mark.parametrize("is_older", [False, True])
def test_key_file_tells_of_a_rotation_that_the_state_has_lost(world, back_up, data, rotated, is_older):
    note_rotation(world)
    back_up({"ca.crt": OLD, "sa.pub": "key"})
    if is_older:
        note_rotation(world)
    data("up")
    data("down --yes")
    data("backup restore --yes")
    assert rotated == ["authorities", "service_account_key"] * is_older


def test_failed_rotation_stays_in_status_until_it_is_repeated(world, back_up, envelope, data, rotated, monkeypatch):
    def fail(*_):
        raise StepError("step/failed", "cp-1: failed", hint="sloth health")

    back_up({"ca.crt": OLD})
    trust(world, NEW)
    with monkeypatch.context() as patch:
        patch.setattr(flow, "authorities", fail)
        code, document = envelope("backup", "restore", "--yes")
    assert code and document["data"]["from"] and document["errors"][0]["hint"] == "sloth certs rotate --ca"
    assert "brought back replaced keys" in str(data("status", None)["findings"])
    data("certs rotate --ca --yes")
    assert "brought back replaced keys" not in str(data("status", None)["findings"])


@pytest.mark.parametrize(("is_lost", "valid"), [(False, ["shop.ci"]), (True, [])])
def test_only_confirmed_credentials_survive_also_an_interrupted_restore(world, shop, data, sloth, monkeypatch, is_lost, valid):
    client, restore_data = shop.storage.client, RestoreData.run

    def restore_and_stop(phase, cluster):
        yield from restore_data(phase, cluster)
        grant(client, "ana")  # the toy's snapshot has no objects
        raise KeyboardInterrupt

    for holder in ("ana", "ci"):
        grant(client, holder)
    data("backup create")
    revoke_tokens("shop", "ana", client)
    if is_lost:
        world.machines.destroy()
    with monkeypatch.context() as patch:
        patch.setattr(RestoreData, "run", restore_and_stop)
        assert sloth("backup", "restore", "--yes").exit_code
    assert len(list_accounts(client)) == 2
    done = sloth("backup", "restore", "--yes")
    assert done.exit_code == 0 and "sloth app grant shop --user ana" in " ".join(done.output.split())
    assert list(list_accounts(client).values()) == valid


def add_signing_key(client, project):
    """Store a key as `micro deploy` does, which tests/micro/real/test_restored_keys.py runs. Return a reader of its copies."""
    key = create_key()
    meta = {"namespace": "default", "labels": {PROJECT_LABEL: project}}
    data = {"key.json": base64.b64encode(key.encode()).decode()}
    client.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {**meta, "name": f"{project}-login-key"}, "data": data})
    notes = {JWT_ANNOTATION: public_jwks(key)}
    service = {"metadata": {**meta, "name": project, "annotations": notes}, "spec": {"ports": [{"port": 80}]}}
    client.apply({"apiVersion": "v1", "kind": "Service", **service})

    def read():
        stored = base64.b64decode(client.get("secrets", f"{project}-login-key", "default")["data"]["key.json"]).decode()
        return public_jwks(stored), client.get("services", project, "default")["metadata"]["annotations"][JWT_ANNOTATION]

    return read


@pytest.mark.parametrize("is_lost", [False, True])
def test_only_confirmed_signing_keys_survive(world, shop, data, sloth, monkeypatch, is_lost):
    client, restore_data, restored = shop.storage.client, RestoreData.run, []

    def restore_with_key(phase, cluster):
        read = add_signing_key(client, "leaked")  # the toy's snapshot has no objects
        restored.extend([read, read()[0]])
        return (yield from restore_data(phase, cluster))

    read_kept = add_signing_key(client, "kept")
    kept = read_kept()
    data("backup create")
    if is_lost:
        world.machines.destroy()
    monkeypatch.setattr(RestoreData, "run", restore_with_key)
    done = sloth("backup", "restore", "--yes")
    assert done.exit_code == 0 and "default/leaked-login-key is replaced" in " ".join(done.output.split())
    read_leaked, leaked = restored[-2:]
    signing, trusted = read_leaked()
    assert signing == trusted != leaked
    assert (read_kept() != kept) == is_lost


def test_signing_key_that_cannot_be_replaced_is_an_error_after_the_restore(world, shop, data, envelope, monkeypatch):
    def refuse(*_):
        raise refusal.value

    with pytest.raises(ApiError) as refusal:
        shop.storage.client.get("secrets", "absent", "default")
    add_signing_key(shop.storage.client, "shop")
    data("backup create")
    world.machines.destroy()
    monkeypatch.setattr(rotate_restored_signing_keys, "_replace_secret", refuse)
    code, document = envelope("backup", "restore", "--yes")
    (error,) = document["errors"]
    assert code and document["data"]["from"]
    assert error["code"] == "backup/key-not-replaced" and "default/shop-login-key" in error["detail"]


def test_resumed_restore_does_not_take_the_restored_authorities_for_the_present(world, back_up, envelope, rotated, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    back_up({"ca.crt": OLD})
    trust(world, NEW)
    with monkeypatch.context() as patch:
        patch.setattr(FinishRestore, "run", interrupt)
        assert envelope("backup", "restore", "--yes")[0] != 0
    trust(world, OLD)
    code, document = envelope("backup", "restore")
    assert code == 0 and REPLACED in str(document["warnings"]) and rotated == ["authorities"]


def test_damaged_archive_keeps_its_error(world, shop, back_up, envelope):
    back_up({"ca.crt": OLD})
    trust(world, OLD)
    [archive] = shop.place.glob("*.tar.gz.cms")
    archive.write_bytes(archive.read_bytes()[::-1])
    shop.change_machine()  # which would know the file, and not choose it
    assert [error["code"] for error in envelope("backup", "restore", "--yes")[1]["errors"]] == ["backup/damaged"]


def test_newest_revision_counts_wherever_blocks_end(monkeypatch):
    monkeypatch.setattr(read_ca_and_key_digests, "_BLOCK", 200)
    entries = write_entry(3, OLD) + write_entry(9, NEW) + write_entry(4, OLD)
    for padding in range(200):
        assert read_snapshot_key_entries(io.BytesIO(bytes(padding) + entries)) == {PUBLISHED_AUTHORITIES: NEW.encode()}


def test_each_distribution_backs_up_the_files_that_are_compared():
    kubeadm, k3s, rke2 = (find_key_files(registry.distribution(name).backup_paths()) for name in ("kubeadm", "k3s", "rke2"))
    assert kubeadm == {AUTHORITIES: "/etc/kubernetes/pki/ca.crt", SIGNING_KEY: "/etc/kubernetes/pki/sa.pub"}
    assert list(k3s) == list(rke2) == [JOIN_TOKENS]
