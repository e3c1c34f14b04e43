"""A new computer restores with the repository, the backup location, and one SSH key or the passphrase."""

import json
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from sloth.backup.generate_keys_and_sign import generate_backup_keys
from sloth.backup.state_entries import get_keyring, with_merged_keys
from sloth.backup.storage import DirectoryLocation
from sloth.contracts import read_user_ssh_config
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.strip_ssh_key_comment import strip_key_comment
from sloth.phases import apply_custom_host_setup
from sloth.runtime.find_backup_unlock_keys import unlock_key
from sloth.ssh.keys import KeyFile, generate_key_pair
from sloth.state import aes_gcm_file_format
from sloth.state.backup_key_file import open_with_passphrase, open_with_ssh_key, parse_key_file, update_key_file
from tests.search.volumes.shop import Shop
from tests.unit.backup.material import keys

COVERS = (
    "sloth/state/backup_key_file.py",
    "sloth/cluster/takeover/fetch_backup_keys.py",
    "sloth/runtime/find_backup_unlock_keys.py",
    "sloth/runtime/backup_export.py",
    "sloth/runtime/state_sync/store_keys_beside_backups.py",
    "sloth/runtime/state_sync/pin_control_plane_in_lock.py",
)

pytestmark = pytest.mark.needs("openssl")
OWNER, ANA, BOB = generate_key_pair("owner"), generate_key_pair("ana"), generate_key_pair("bob")
RESTORE = "backup restore --yes"
LOCK, SPEC = Path("sloth.lock"), Path("sloth.yaml")
ONLY_HERE = "the only key to the backups"


def must(shop, line):
    done = shop.run(line)
    assert done.exit_code == 0, done.output
    return " ".join(done.output.split())


def refusal(shop, line=RESTORE):
    (error,) = json.loads(shop.run(f"{line} --json").stdout)["errors"]
    assert not shop.world.living()
    return error


def put_key(pair, name="id_ed25519"):
    file = Path.home() / ".ssh" / name
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(pair.private.reveal())
    file.chmod(0o600)


def admit(shop, *lines):
    kept = [line for line in SPEC.read_text().splitlines() if "authorizedKeys" not in line]
    SPEC.write_text("\n".join([*kept, f"  host: {{authorizedKeys: {json.dumps(lines)}}}", ""]))
    return must(shop, "up --yes")


def lose_everything(shop, pair=None):
    """Leave the repository, the backup location, and a new computer with that SSH key."""
    shop.world.machines.destroy()
    for folder in ("data", "home", "cache"):
        shutil.rmtree(shop.home / folder, ignore_errors=True)
    if pair:
        put_key(pair, "work")


def read_file(shop):
    (file,) = shop.place.glob("*.keys")
    return parse_key_file(file.read_bytes())


def forge(shop, *ring):
    """Replace the key file, as anybody can who knows Ana's public key and may write to the backup location."""
    for file in shop.place.glob("*.keys"):
        file.unlink()
    record = with_merged_keys(Record(cluster=shop.world.state.load().cluster), ring)
    update_key_file(DirectoryLocation(shop.place), record, team=[strip_key_comment(ANA.public)], own=[], passphrase=None)


@pytest.fixture
def shop(monkeypatch):
    monkeypatch.setattr(aes_gcm_file_format, "_SCRYPT_COST", 1 << 4)
    monkeypatch.setattr(read_user_ssh_config, "_find_account_home", lambda: str(Path.home()))
    monkeypatch.setattr(apply_custom_host_setup, "has_setup", lambda *_: False)  # toy hosts have none
    with Shop() as made:
        assert Path.home().is_relative_to(made.home)
        put_key(OWNER)
        admit(made, ANA.public, BOB.public)
        must(made, "backup create")
        yield made


@pytest.mark.parametrize("pair", [OWNER, ANA], ids=["the operator's own key", "a key from the spec"])
def test_one_ssh_key_restores_the_cluster_with_its_state(shop, pair):
    before = shop.world.state.load()
    lose_everything(shop, pair)
    assert "The nodes were not checked" in must(shop, "backup restore --dry-run") and shop.world.state.load() is None
    must(shop, RESTORE)
    after = shop.world.state.load()
    assert shop.world.living() and get_keyring(after) == get_keyring(before) and after.cluster_id == before.cluster_id


def test_passphrase_restores_even_without_the_lock(shop, monkeypatch):
    record = shop.world.state.load()
    shutil.rmtree(shop.home / "data")
    monkeypatch.setenv("SLOTH_PASSPHRASE", "what only the team knows")
    shop.world.state.save(replace(record, revision=0))
    must(shop, "up --yes")
    lose_everything(shop)
    LOCK.unlink()
    monkeypatch.setenv("SLOTH_PASSPHRASE", "a guess")
    assert refusal(shop)["code"] == "backup/no-key"
    monkeypatch.setenv("SLOTH_PASSPHRASE", "what only the team knows")
    must(shop, RESTORE)
    assert get_keyring(shop.world.state.load()) == get_keyring(record)


def test_replaced_passphrase_no_longer_opens_the_file(shop, monkeypatch):
    record, old, new = shop.world.state.load(), "what only the team knows", "what the team knows now"
    shutil.rmtree(shop.home / "data")
    monkeypatch.setenv("SLOTH_PASSPHRASE", old)
    shop.world.state.save(replace(record, revision=0))
    must(shop, "up --yes")
    before = read_file(shop)
    monkeypatch.setenv("SLOTH_NEW_PASSPHRASE", new)
    must(shop, "certs rotate --passphrase --yes")
    assert open_with_passphrase(before, Secret(old)) == open_with_passphrase(read_file(shop), Secret(new)) == get_keyring(record)
    assert not open_with_passphrase(read_file(shop), Secret(old))
    assert read_file(shop).readers == before.readers


def test_rotation_keeps_the_old_file_if_nobody_can_open_the_new_one(shop, monkeypatch):
    [old] = shop.place.glob("*.keys")
    monkeypatch.setattr("sloth.state.backup_key_file._select_age_recipients", lambda _keys: ())
    must(shop, "certs rotate --backup-key --yes")
    assert old.exists() and len(list(shop.place.glob("*.keys"))) == 2


def test_sole_operator_gets_the_state_of_a_running_cluster_back(shop):
    admit(shop)
    must(shop, "backup create")
    before = shop.world.state.load()
    shutil.rmtree(shop.home / "data")
    must(shop, "state refresh --yes")
    assert get_keyring(shop.world.state.load()) == get_keyring(before) and shop.world.state.load().ssh_key == before.ssh_key


def test_stolen_location_opens_with_no_other_key(shop):
    secrets = [keys().key.reveal().splitlines()[1], keys().signing_key.reveal().splitlines()[1]]
    assert not any(secret.encode() in file.read_bytes() for file in shop.place.iterdir() for secret in secrets)
    assert not open_with_ssh_key(read_file(shop), generate_key_pair().private)
    lose_everything(shop, generate_key_pair())
    error = refusal(shop)
    assert error["code"] == "backup/no-key" and error["detail"].count("SHA256:") == 3


@pytest.mark.parametrize("claims_pinned_key", [False, True])
def test_forged_file_is_refused_with_any_flag(shop, claims_pinned_key):
    forged = generate_backup_keys("shop")
    forge(shop, forged, *([replace(keys(), key=forged.key)] if claims_pinned_key else []))
    lose_everything(shop, ANA)
    assert refusal(shop, f"{RESTORE} --allow-data-loss")["code"] == "backup/untrusted"
    assert shop.world.state.load() is None


def test_without_a_pin_an_ssh_key_needs_consent(shop):
    lose_everything(shop, ANA)
    LOCK.unlink()
    assert refusal(shop)["code"] == "backup/untrusted"
    must(shop, f"{RESTORE} --allow-data-loss")


def test_up_replaces_a_changed_file_without_adopting_its_readers(shop):
    (file,) = shop.place.glob("*.keys")
    stored = file.read_bytes()
    must(shop, "up --yes")
    assert file.read_bytes() == stored
    file.write_text(json.dumps(json.loads(stored) | {"operators": [strip_key_comment(generate_key_pair().public)]}))
    must(shop, "up --yes")
    assert read_file(shop).readers == {strip_key_comment(pair.public) for pair in (OWNER, ANA, BOB)}


def test_another_computer_adds_its_key_and_keeps_the_first(shop):
    put_key(second := generate_key_pair())
    must(shop, "up --yes")
    assert all(open_with_ssh_key(read_file(shop), pair.private) for pair in (OWNER, second))


def test_former_colleague_neither_reads_nor_forges_after_a_rotation(shop):
    admit(shop, ANA.public)
    assert not open_with_ssh_key(read_file(shop), BOB.private)
    must(shop, "certs rotate --backup-key --yes")
    assert open_with_ssh_key(read_file(shop), ANA.private) == get_keyring(shop.world.state.load())
    forge(shop, generate_backup_keys("shop"), keys())
    lose_everything(shop, ANA)
    assert refusal(shop)["code"] == "backup/untrusted"


def test_lock_from_before_a_rotation_still_restores(shop):
    committed = LOCK.read_bytes()
    assert "commit it" in must(shop, "certs rotate --backup-key --yes")
    must(shop, "backup create")
    ring = get_keyring(shop.world.state.load())
    lose_everything(shop, ANA)
    LOCK.write_bytes(committed)
    must(shop, RESTORE)
    assert get_keyring(shop.world.state.load()) == ring


def test_new_cluster_with_the_same_name_keeps_the_older_backups_restorable(shop):
    name = shop.ask("backup list")["backups"][0]["name"]
    lose_everything(shop, ANA)
    lock = json.loads(LOCK.read_text())
    LOCK.write_text(json.dumps({field: value for field, value in lock.items() if field != "clusters"}))
    must(shop, "up --yes")
    must(shop, "backup create")
    must(shop, f"{RESTORE} {name}")
    assert keys() in get_keyring(shop.world.state.load())


def test_only_a_sole_key_is_a_risk(shop):
    assert ONLY_HERE not in must(shop, "up --yes")
    unusable = ec.generate_private_key(ec.SECP256R1()).public_key()
    ecdsa = unusable.public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH).decode()
    said = admit(shop, OWNER.public, ecdsa, f'command="uptime" {BOB.public}')
    assert ONLY_HERE in said and "cannot open the backup key" in said and ecdsa[-12:] in said
    assert read_file(shop).readers == {strip_key_comment(OWNER.public)}


def test_location_that_refuses_the_file_is_a_warning(shop):
    (file,) = shop.place.glob("*.keys")
    file.unlink()
    file.mkdir()
    said = must(shop, "up --yes")
    assert "was not stored beside the backups" in said and ONLY_HERE in said


def test_missing_directory_is_not_created(shop):
    SPEC.write_text(SPEC.read_text().replace(str(shop.place), f"{shop.home}/unmounted/backups"))
    assert ONLY_HERE in must(shop, "up --yes") and not (shop.home / "unmounted").exists()


@pytest.mark.needs("ssh-keygen")
@pytest.mark.parametrize("options", ["-t ed25519", "-t rsa -b 3072", "-t rsa -b 2048 -m PEM"])
def test_keys_of_ssh_keygen_open_with_their_passphrase(tmp_path, options):
    class User:
        can_answer, answer = True, "wrong"

        def ask_secret(self, _question):
            return self.answer

    file, user = KeyFile(tmp_path / "key"), User()
    subprocess.run(["ssh-keygen", "-q", "-a", "1", *options.split(), "-N", "sample", "-f", file.path], check=True)
    file.read()
    record, public = with_merged_keys(Record(cluster="shop"), [keys()]), strip_key_comment((tmp_path / "key.pub").read_text())
    stored = update_key_file(DirectoryLocation(tmp_path / "place"), record, team=[public], own=[], passphrase=None)
    assert unlock_key(file, user) is None
    user.answer = "sample"
    assert open_with_ssh_key(stored, unlock_key(file, user)) == (keys(),)


def test_plan_announces_the_key_file_until_up_has_stored_it(shop):
    announcement = "on the control plane, for root only, and beside the backups"
    (note,) = shop.home.rglob("key-file-status")
    note.unlink()  # as on a computer that has run only an earlier release
    assert announcement in must(shop, "plan")
    must(shop, "up --yes")
    assert announcement not in must(shop, "plan")
