"""Every command says the same of a backup, and `prune` leaves a good copy of everything."""

import hashlib
import json
import shutil
from dataclasses import replace

import pytest

from sloth.backup.generate_keys_and_sign import append_signature, generate_backup_keys
from sloth.backup.names import MARK, parse_backup_time
from sloth.backup.state_entries import with_keys
from sloth.backup.storage import DirectoryLocation
from sloth.errors import StateError
from tests.unit.backup.material import keys
from tests.unpacking import pack_in_earlier_format

COVERS = (
    "sloth/operations/backup/action_prune.py",
    "sloth/operations/backup/command_prune.py",
    "sloth/operations/backup/prune_damage_check.py",
    "sloth/operations/backup/prune_unattended.py",
    "sloth/operations/backup/action_list.py",
    "sloth/operations/backup/command_list.py",
    "sloth/operations/backup/action_show.py",
    "sloth/operations/backup/command_show.py",
    "sloth/operations/backup/action_verify.py",
    "sloth/operations/backup/command_verify.py",
    "sloth/operations/backup/phase_verify.py",
    "sloth/operations/backup/print_command_output.py",
    "sloth/backup/integrity.py",
    "sloth/backup/pruning.py",
    "sloth/backup/defer_lowered_retention.py",
    "sloth/backup/detect_vanished_backups.py",
    "sloth/runtime/volume_backups.py",
)

pytestmark = pytest.mark.needs("openssl")


def flip_byte(path):
    content = bytearray(path.read_bytes())
    content[-40] ^= 1
    path.write_bytes(content)


@pytest.fixture
def states(data, gauges):
    """Collect what all commands say of the newest backup."""

    def collect():
        shown, status = data("backup show"), data("status", None)
        finding = next(finding for finding in status["findings"] if finding["area"] == "backup")
        assert (finding["severity"] == "healthy") == (shown["state"] == "whole")
        metrics = gauges()
        assert (metrics["sloth_backup_timestamp_seconds"] == parse_backup_time(shown["name"])) == (shown["state"] == "whole")
        [measured] = [name.split()[1] for name, value in metrics.items() if name.startswith("sloth_backup_state") and value]
        listed = data("backup list")["backups"][0]["state"]
        pruned = data("backup prune --dry-run")["states"][shown["name"]]
        said = finding["summary"].split()[2].rstrip(":").replace("complete", "whole")
        return {shown["state"], listed, pruned, status["backup"]["state"], said, measured}

    return collect


def test_failed_copy_is_partial_everywhere(shop, data, states, gauges, sloth):
    shutil.rmtree(shop.claim("orders"))
    name = data("backup create --volumes", 14)["name"]
    assert states() == {"partial"}
    metrics = gauges()
    assert metrics["sloth_run_success backup"] == metrics["sloth_backup_claim_timestamp_seconds default/orders"] == 0
    assert "default/orders was not copied: " in sloth("backup", "show", name).stdout
    assert all(len(line) <= 80 for line in sloth("backup", "list").stdout.splitlines()[:2])
    data("backup create --no-volumes")
    assert f"{name} is partial" in str(data("health", None)["findings"])


@pytest.mark.parametrize("suffix", [".volume-1.tar.gz.cms", ".tar.gz.cms"])
def test_failed_verification_is_remembered_until_the_file_is_repaired(shop, data, states, suffix):
    shop.claim("orders")
    path = shop.place / (data("backup create --volumes")["name"] + suffix)
    flip_byte(path)
    data("backup verify", 15)
    assert states() == {"damaged"}
    shown = data("backup show")
    assert bool(shown["problem"]) != bool(shown["damaged_volumes"])  # the other part can still be restored
    flip_byte(path)
    data("backup verify")
    assert states() == {"whole"}


@pytest.mark.parametrize("suffix", [".volume-1.tar.gz.cms", ".tar.gz.cms"])
def test_prune_reads_what_it_relies_on(shop, data, suffix):
    shop.configure(keep={"last": 1})
    shop.claim("orders")
    oldest, good, bad = (data("backup create --volumes")["name"] for _ in range(3))
    flip_byte(shop.place / (bad + suffix))
    assert data("backup prune --yes")["deleted"] == [oldest]
    assert {row["name"]: row["state"] for row in data("backup list")["backups"]} == {good: "whole", bad: "damaged"}


def test_replaced_backup_is_not_verified_by_an_older_one(shop, data, envelope, states):
    data("backup create")
    manifest = shop.place / f"{data('backup create')['name']}.json"
    manifest.write_bytes(append_signature(manifest.read_bytes().splitlines()[0] + b" \n", keys().signing_key))
    assert "was replaced" in envelope("backup", "verify")[1]["errors"][0]["summary"]
    assert states() == {"damaged"}


def test_last_copy_of_a_deleted_claim_goes_only_by_name(shop, data):
    shop.configure(keep={"last": 1})
    shop.claim("orders")
    first = data("backup create --volumes")["name"]
    shop.storage.client.delete("pv", "pv-orders")
    data("backup create --volumes")
    assert data("backup prune --yes")["last_copies"] == {first: ["default/orders"]}
    done = data("backup prune --yes --forget default/orders")
    assert (done["deleted"], done["forgotten"]) == ([first], ["default/orders"])


def test_copies_that_an_earlier_release_stored_behind_a_greeting(shop, data):
    packed = pack_in_earlier_format(shop.claim("orders"), keys().certificate)
    manifest = shop.place / f"{data('backup create --volumes')['name']}.json"
    fields = json.loads(manifest.read_text().splitlines()[0])
    del fields["volume_scope"]
    (shop.place / "shop.inventory").unlink()
    [copy] = fields["volumes"]
    for rest, state, code in ((packed, "partial", 0), (b"", "damaged", 15)):
        content = b"0 updates\n" + rest
        (shop.place / copy["file"]).write_bytes(content)
        copy.update(size=len(content), sha256=hashlib.sha256(content).hexdigest(), in_use=True)
        manifest.write_bytes(append_signature(json.dumps(fields).encode() + b"\n", keys().signing_key))
        shop.change_machine()
        [row] = data("backup list")["backups"]
        assert (row["state"], row["size"]) == (state, fields["archive_size"] + len(content))
        assert "changed while" in row["notes"][0] and ("10 bytes" in row["notes"][-1]) == bool(rest)
        data("backup verify", code)
    data("backup create")


def test_place_that_cannot_be_read_is_unknown(shop, data, gauges):
    data("backup create")
    (shop.place / MARK).unlink()
    data("backup create", None)
    assert data("status", None)["backup"]["state"] == "unknown"
    metrics = gauges()
    assert (metrics["sloth_backup_state unknown"], metrics["sloth_run_success backup"]) == (1, 0)


def test_backups_without_their_key_are_not_called_damaged(shop, world, data, sloth):
    size = data("backup create")["archive_size"]
    world.state.save(replace(world.state.load(), backup={}))
    assert [(row["state"], row["size"]) for row in data("backup list")["backups"]] == [("unknown", size)]
    text = sloth("backup", "list").stdout
    assert "damaged" not in text and "sloth state import --backup-keys FILE" in text


def test_backup_of_a_namesake_is_never_pruned_or_called_damaged(shop, world, data, sloth):
    shop.configure(keep={"last": 1})
    theirs = [data("backup create")["name"] for _ in range(2)]
    world.state.save(with_keys(replace(world.state.load(), backup={}), generate_backup_keys("shop")))
    assert data("status", None)["backup"] is None
    text = sloth("backup", "prune", "--yes").stdout
    assert f"{theirs[1]} is unknown" in text and "damaged" not in text
    assert len(data("backup list")["backups"]) == 2


def test_backups_of_a_node_displace_a_manual_one_only_with_consent(shop, data, sloth):
    shop.configure(keep={"last": 1})
    data("up")
    older, manual, false = (data("backup create")["name"] for _ in range(3))
    genuine, forged = (json.loads((shop.place / f"{name}.json").read_bytes().splitlines()[0]) for name in (manual, false))
    line = json.dumps({**forged, "seal": genuine["seal"]}).encode() + b"\n"
    (shop.place / f"{false}.json").write_bytes(append_signature(line, keys().signing_key))
    (shop.place / "shop.inventory").unlink()
    shop.change_machine()
    assert data("backup prune --yes")["deleted"] == [older]
    assert f"false: {manual}" in sloth("backup", "prune", "--unattended").stdout
    assert data("backup prune --allow-data-loss")["deleted"] == [manual]


def test_new_backups_do_not_hide_a_vanished_copy(shop, data, sloth):
    shop.configure(keep={"last": 1})
    data("up")
    shop.claim("orders")
    lost = data("backup create --volumes")["name"]
    for file in shop.place.glob(f"{lost}*"):
        file.unlink()
    for _ in range(2):
        assert f"{lost} has vanished" in sloth("backup", "create", "--no-volumes").stdout
    assert "1 backup vanished" in sloth("status").stdout
    assert "backup/prune-doubt" in sloth("backup", "prune", "--unattended").stderr
    assert "1 backup will be deleted" in sloth("backup", "prune", "--yes").stderr
    assert "vanished" not in sloth("status").stdout


def test_backup_dated_in_the_future_is_the_newest_for_no_command(shop, data):
    shop.claim("orders")
    shop.clock += 86400
    data("backup create --volumes")
    shop.clock -= 86400
    name = data("backup create --volumes")["name"]
    [volume] = data("volumes list")["volumes"]
    assert {volume["backup"], data("backup show")["name"], data("status", None)["backup"]["name"]} == {name}


def test_status_says_whether_a_restore_elsewhere_would_work(shop, sloth, tmp_path, monkeypatch):
    assert "backup" not in sloth("status").stdout
    assert "the only key" in sloth("backup", "create").stdout
    assert "restore without this machine: at risk; the only key" in sloth("status", "--verbose").stdout
    (tmp_path / "phrase").write_text("a long passphrase")
    assert sloth("state", "export", "shop.sloth", "--passphrase-file", "phrase").exit_code == 0
    assert "complete; restore without this machine: ready" in sloth("status").stdout
    monkeypatch.setattr("sloth.files.detect_network_file_system.list_mounts", lambda: [(tmp_path.resolve(), "ext4")])
    assert "complete; only on this machine" in sloth("status").stdout


def test_key_that_may_not_read_still_makes_backups(shop, data, monkeypatch):
    data("backup create")
    (shop.place / "shop-0.lineage").touch()
    read = DirectoryLocation.read

    def refuse(place, name):
        if name != MARK:
            raise StateError("state/denied", "access denied", hint="sloth doctor")
        return read(place, name)

    monkeypatch.setattr(DirectoryLocation, "read", refuse)
    assert data("backup create")["state"] == "whole"
