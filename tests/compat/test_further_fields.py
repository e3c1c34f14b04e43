"""What releases store since c0d45f4c: existing hosts, operations under way, components, and what is ours at a cloud."""

import shutil

import pytest

from sloth.artifacts.lock_file import read_lock
from sloth.backup.manifest import split_signature
from sloth.model.created_resources import CreatedResources, read_created_resources
from sloth.pulumi import save_unproven_ownership
from sloth.state.file_store import StateFile
from sloth.state.passphrase import passphrase
from tests.compat.conftest import COMMITS, RELEASES
from tests.compat.test_stored import exported, released_record, within

COVERS = (
    "sloth/state/record_json.py",
    "sloth/model/saved_cluster_state.py",
    "sloth/model/created_resources.py",
    "sloth/backup/manifest.py",
)

SERVER = "hcloud:index/server:Server"


@pytest.fixture(params=[folder for folder in RELEASES if (folder / "records").exists()], ids=lambda folder: folder.name)
def release(request):
    return request.param


@pytest.fixture
def open_record(release, sloth, tmp_path, monkeypatch):
    """Import a released record, check that nothing of it is lost, and return it as the current code reads it."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SLOTH_DATA_DIR", str(tmp_path / "data"))

    def open_record(name):
        shutil.copytree(release / "records" / name, tmp_path, dirs_exist_ok=True)
        done = sloth("state", "import", "record.json", "--yes")
        assert done.exit == 0, done
        assert within({key: value for key, value in released_record().items() if key != "revision"}, exported(sloth))
        return StateFile(tmp_path / "data", "demo", lambda: passphrase(tmp_path / "data")).load()

    return open_record


def test_existing_hosts_keep_their_logins(open_record):
    record = open_record("existing-hosts")
    logins = {name: (node.host["user"], node.host["address"], node.host["port"]) for name, node in record.nodes.items()}
    assert logins == {"cp-one": ("admin", "192.0.2.1", 22), "rack-two": ("root", "192.0.2.2", 2222)}
    assert record.document["spec"]["providers"]["ssh"]["bastion"]["address"] == "198.51.100.7"


def test_a_halted_update_knows_where_it_is(open_record):
    update = open_record("halted-update").update
    assert (update.begun, update.remaining) == (("work-1",), ("work-1", "work-2"))


def test_a_killed_upgrade_keeps_its_target_and_components(open_record):
    record = open_record("killed-upgrade")
    assert record.upgrade["etcd"] == record.upgrade["to"] != record.kubernetes_version
    assert record.components[record.upgrade["to"]]["etcd"] == "3.6.16-0"


def test_ids_originals_and_pending_set_up(open_record):
    record = open_record("other-fields")
    assert record.cluster_id and record.predates_id
    assert read_created_resources(record, "hcloud") == CreatedResources.of(["work-1"], [(SERVER, "42")])
    assert not record.node("work-1").is_complete
    assert [value.reveal() for value in record.host_values.values()] == ["sample-agent-token"]


def test_the_lock_pins_components(release):
    assert read_lock(release / "stored/pins/sloth.lock").components("v1.36.3") == {"etcd": "3.6.8-0"}


def test_unproven_resources_stay_so(release):
    assert save_unproven_ownership.load_unproven_keys(release / "stored/engine", "sample-id") == {(SERVER, "43")}


def test_a_backup_tells_how_its_volumes_were_copied(release):
    [file] = (release / "stored/backup-with-volume").glob("*Z.json")
    manifest = split_signature(file.read_bytes()).manifest
    assert (manifest.volume_scope, manifest.volume_methods) == ("spec", {"default/orders": "command"})
    assert list(manifest.volume_problems) == ["default/orders"]


@pytest.mark.parametrize("release", RELEASES[COMMITS.index("da5bc58e") :], ids=lambda folder: folder.name)
def test_deployed_images_and_failed_deploys_are_kept(open_record):
    record = open_record("other-fields")
    assert (record.deployed_images["shop"].image, record.failed_deploys["shop"].down_seconds) == ("shop:2", 40)
