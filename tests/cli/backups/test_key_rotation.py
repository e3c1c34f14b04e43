"""`certs rotate --backup-key`. The nodes' programs are real, and openssl judges what a key opens."""

import json
import re
from dataclasses import asdict, replace

import pytest

from sloth.backup.authenticate_files_with_hmac import with_seal
from sloth.backup.generate_keys_and_sign import append_signature, compute_fingerprint
from sloth.backup.inventory_file import StoredInventory, write_inventory
from sloth.backup.remove_systemd_timer import OWN, UNITS
from sloth.backup.scripts import CERTIFICATE
from sloth.backup.state_entries import get_current_keys, get_keyring
from sloth.backup.storage import DirectoryLocation
from sloth.backup.track_restore_lineage import Lineage
from sloth.health.backups import TIMER_PROBE, check_timer
from sloth.health.rule_input_types import View
from sloth.model.node_inspection_facts import Facts
from sloth.runtime.backup_export import find_export_gap
from tests.unit.backup.material import forge_backup, keys, list_opened
from tests.unit.commands import toy_state

COVERS = (
    "sloth/runtime/refuse_forged_backups.py",
    "sloth/runtime/backup_export.py",
    "sloth/phases/backup/key.py",
    "sloth/operations/certificates/phase_rotate_backup_key.py",
    "sloth/backup/key_rotation.py",
    "sloth/backup/manifest_trust.py",
    "sloth/backup/authenticate_files_with_hmac.py",
    "sloth/backup/generate_keys_and_sign.py",
    "sloth/backup/pruning.py",
    "sloth/operations/state/keep_new_keys_on_rollback.py",
    "sloth/operations/certificates/actions.py",
    "sloth/health/backups.py",
)

pytestmark = pytest.mark.needs("openssl", "socat", "jq")
ROTATE = "certs rotate --backup-key --yes"


@pytest.fixture
def old(shop, data):
    """A backup with a volume from before the rotation."""
    shop.configure(schedule="@daily", volumes={}, keep={"last": 1, "hourly": 0, "daily": 0, "weekly": 0})
    data("up")
    shop.start_worker()
    shop.claim("db")
    return data("backup create")["name"]


def upload(shop):
    shop.shell("work-1", "true")  # writes its files
    done = shop.fire_timer()
    assert done.ok, done.err
    return done.out.splitlines()[-1]


def list_timer_findings(shop, record):
    held = Facts.parse(shop.shell("cp-1", TIMER_PROBE).out).get("backup.key")
    facts = {"cp-1": Facts(values={"backup.key": held})}
    view = View(leases=record.leases, running=frozenset(facts), version="", now=0, facts=facts, record=record)
    return [finding.code for finding in check_timer(view)]


def test_old_key_opens_only_old_backups_whatever_is_brought_back(shop, world, data, sloth, old):
    data("state export old.json --show-secrets --yes")
    before = world.state.load()
    data(f"{ROTATE} --dry-run")
    assert get_keyring(world.state.load()) == (keys(),)
    assert "will not open new backups" in " ".join(sloth(*ROTATE.split()).output.split())
    new = get_current_keys(world.state.load())
    assert find_export_gap(world.options, world.state.load()).text.endswith("changed since: a backup key")
    data("state export new.json --show-secrets --yes")
    assert find_export_gap(world.options, world.state.load()) is None
    made = [upload(shop), data("backup create")["name"]]
    assert list_opened(shop.place, new) == sorted(made * 2)
    assert data("up")["changed"] == []
    for line in (f"state rollback {before.revision}", "state import old.json", f"backup restore {old} --allow-data-loss"):
        data(f"{line} --yes")
        assert get_keyring(world.state.load()) == (new, keys())
    data(f"backup verify {old}")
    data(f"backup verify {data('backup create')['name']}")
    assert list_opened(shop.place, keys()) == [old] * 2
    assert {row["state"] for row in data("backup list")["backups"]} == {"whole"}


def test_old_record_names_the_cause_and_changes_neither_place_nor_nodes(shop, world, data, envelope, sloth, old):
    before = world.state.load()
    data(ROTATE)
    new, rotated = data("backup create")["name"], world.state.load()
    assert (list_timer_findings(shop, rotated), list_timer_findings(shop, before)) == ([], ["backup-not-scheduled"])
    world.state.save(replace(before, revision=rotated.revision))
    toy_state.forget_copies(world)  # else it would catch up
    shop.change_machine()
    files = {path: path.read_bytes() for path in shop.place.iterdir()}
    refused = [
        f"restore {new} --yes",
        f"restore {old} --yes",
        "restore --yes",
        f"verify {new}",
        "prune --yes",
        "prune --unattended",
        "create",
        "schedule",
    ]
    for line in refused:
        code, document = envelope("backup", *line.split())
        assert code == 15 and "rotate --backup-key" in json.dumps(document["errors"]), line
    for line in ("backup list", "up"):
        done = sloth(*line.split())
        assert done.exit_code == 0 and "rotate --backup-key" in " ".join(done.output.split()), line
        assert {host.text(CERTIFICATE) for host in world.living().values()} == {get_current_keys(rotated).certificate}, line
    world.host("cp-1").write(CERTIFICATE, "")  # as on a new machine
    assert "was replaced" in json.dumps(envelope("backup", "create")[1]["errors"])
    assert {path: path.read_bytes() for path in files} == files
    data(ROTATE)  # the way on, if the newer record is lost
    data("backup create")
    assert new not in data("backup prune --yes --allow-data-loss")["deleted"]


def test_node_that_was_off_is_named_and_gives_no_volume_until_up(shop, world, data, old):
    world.refused.add("work-1")
    [silent] = data(ROTATE, 13)["silent"]
    assert "the new backup key" in silent["waiting"][0]
    world.refused.clear()
    assert "the new backup key" in json.dumps(data("health", None))
    assert "no valid signature" in shop.fire_timer().err
    assert data("up")["changed"] == ["work-1"]
    assert list_opened(shop.place, keys()) == [old] * 2
    name = upload(shop)
    assert list_opened(shop.place, get_current_keys(world.state.load())).count(name) == 2
    assert not world.state.load().node("work-1").missed
    assert old in data("backup prune --yes --allow-data-loss")["kept"]  # no export is known


def test_backups_that_the_last_export_opens_stay_until_the_next_export(shop, data, sloth, old):
    data("state export old.json --show-secrets --yes")
    data(ROTATE)
    surplus = data("backup create")["name"]
    data("backup create")
    assert data("backup prune --yes --allow-data-loss")["deleted"] == [surplus]
    assert "sloth state export" in " ".join(sloth("backup", "prune", "--unattended").output.split())
    assert list_opened(shop.place, keys()) == [old] * 2
    data("state export new.json --show-secrets --yes")
    assert data("backup prune --unattended")["deleted"] == [old]


def test_timers_get_the_key_although_the_spec_no_longer_has_them(shop, world, data, old):
    shop.configure()
    data(ROTATE)
    assert world.host("cp-1").has(f"{UNITS}/sloth-backup.timer")
    name = upload(shop)
    assert list_opened(shop.place, get_current_keys(world.state.load())) == [name] * 2


def test_rollback_to_a_former_passphrase_does_not_lose_the_new_key(shop, world, data, sloth, monkeypatch):
    before = world.state.load()
    with monkeypatch.context() as changed:
        changed.setenv("SLOTH_NEW_PASSPHRASE", "the one after the leak")
        data("certs rotate --passphrase --yes")
        changed.setenv("SLOTH_PASSPHRASE", "the one after the leak")
        data(ROTATE)
    said = sloth("state", "rollback", str(before.revision), "--yes").output
    monkeypatch.setenv("SLOTH_EXPORT_PASSPHRASE", "the one after the leak")
    data(re.search(r"state import --backup-keys \S+", said)[0])
    assert [each.certificate for each in get_keyring(world.state.load())] == [
        world.host("cp-1").text(CERTIFICATE),
        keys().certificate,
    ]


def list_superseded(data):
    return [row["name"] for row in data("backup list")["backups"] if row["superseded"]]


def test_false_backup_of_the_old_key_is_never_chosen_and_needs_consent(shop, data, envelope, old):
    data(ROTATE)
    false = forge_backup(shop.place, old, keys(), shop.clock + 100)
    data(ROTATE)  # a second rotation must not vouch for it
    data("state export new.json --show-secrets --yes")
    shop.change_machine()
    assert list_superseded(data) == [false]
    assert "overwritten" not in json.dumps(envelope("backup", "prune", "--dry-run"))
    assert data("backup prune --yes --allow-data-loss")["kept"] == [old]
    assert data("backup verify")["name"] == old
    for line in (
        "backup restore --yes",
        "backup restore --yes --namespace shop",
        "backup verify",
        "backup drill",
        "backup show --objects",
        "volumes restore default/db --yes --backup",
        "volumes restore default/db --into other --backup",
    ):
        assert [error["code"] for error in envelope(*line.split(), false)[1]["errors"]] == ["backup/untrusted"], line
    assert data("backup restore --allow-data-loss")["from"] == old


def test_backup_that_was_away_at_the_rotation_is_restored_with_consent(shop, data, sloth, old):
    away = shop.place.rename(shop.folder / "away")
    assert "--allow-data-loss" in sloth(*ROTATE.split()).output
    away.rename(shop.place)
    data(f"volumes restore default/db --backup {old} --allow-data-loss --dry-run")
    data(f"backup restore {old} --allow-data-loss --dry-run")
    assert list_superseded(data) == [old]
    data(f"backup restore {old} --allow-data-loss")
    assert list_superseded(data) == []


def test_seals_of_the_old_key_cannot_put_a_new_backup_aside(shop, world, data, old):
    data(ROTATE)
    new, key = data("backup create")["name"], compute_fingerprint(get_current_keys(world.state.load()).certificate)
    note = Lineage(id="f" * 16, cluster="shop", source=old, at=shop.clock, ended=[""], certificates=[key], until=0, later=[])
    line = json.dumps(with_seal(asdict(note), note.file, keys())).encode() + b"\n"
    (shop.place / note.file).write_bytes(append_signature(line, keys().signing_key))
    write_inventory(DirectoryLocation(shop.place), "shop", keys(), StoredInventory(pins={new: f"{'0' * 64} {key}"}))
    shop.change_machine()
    assert {(row["state"], row["superseded"]) for row in data("backup list")["backups"]} == {("whole", False)}


def test_node_with_the_old_key_makes_no_backup_even_after_an_older_one_was_restored(shop, world, data, old):
    host = world.host("cp-1")
    before = {path: file for path, file in host.files.items() if path.startswith(OWN)}
    for line in (ROTATE, f"backup restore {old} --allow-data-loss"):
        for key in shop.list_revoked():  # the snapshot lacks it
            del host.files[key]
        data(line)
        upload(shop)
        host.files.update(before)
        refused = shop.fire_timer()
        assert refused.exit == 1 and "was replaced" in refused.err
    assert list_opened(shop.place, keys()) == [old] * 2


def test_restore_with_an_old_record_makes_a_fresh_key(shop, world, data, old):
    before = world.state.load()
    data(ROTATE)
    data("backup create")
    false = forge_backup(shop.place, old, keys(), shop.clock - 100)
    world.state.save(replace(before, revision=world.state.load().revision))
    toy_state.forget_copies(world)
    for host in world.living().values():
        host.write(CERTIFICATE, "")  # as on new machines
    data(f"backup restore {old} --allow-data-loss")
    assert list_superseded(data) == [false]
    fresh, replaced = get_keyring(world.state.load())
    name = upload(shop)
    assert list_opened(shop.place, fresh).count(name) == 2
    assert set(list_opened(shop.place, replaced)) == {old, false}
