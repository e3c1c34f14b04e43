"""Each kind of volume backup goes from the worker straight to the bucket. tests/unit/backup has the faults of that route."""

import os

import pytest

from sloth.backup import install_node_programs, scripts
from sloth.backup.remove_systemd_timer import OWN
from tests.cli.backups.database import Database
from tests.cli.backups.test_consistency import write_after_live_copy
from tests.cli.backups.test_older_programs import read_released
from tests.unit.state.aws_server import BUCKET
from tests.unit.state.conftest import aws, aws_process  # noqa: F401  fixtures

COVERS = (
    "sloth/backup/upload_parts.sh",
    "sloth/backup/send_s3.sh",
    "sloth/backup/serve_volume.sh",
    "sloth/backup/copy_volumes.sh",
)

pytestmark = pytest.mark.needs("openssl", "socat", "jq", "curl")


@pytest.fixture
def configure(shop, aws):  # noqa: F811
    keys = {"accessKey": {"env": "AWS_ACCESS_KEY_ID"}, "secretKey": {"env": "AWS_SECRET_ACCESS_KEY"}}
    return lambda **more: shop.configure(to=f"s3://{BUCKET}/shop?endpoint={aws.url}", schedule="@daily", **keys, **more)


@pytest.fixture
def folder(shop, data, configure):
    """The volume of the PVC `files`, in a cluster with a schedule."""
    configure()
    data("up")
    shop.start_worker()
    return shop.claim("files")


def forbid_relay(shop):
    """The control plane needs dd for all data that passes through it."""
    shop.add_program("dd", "exit 1")


def show_verified_copy(data):
    assert data("backup verify")["state"] == "whole"
    [copy] = data("backup show")["copies"]
    return copy


def test_timer_stores_a_full_and_a_differential_backup(shop, data, folder):
    forbid_relay(shop)
    (folder / "photo").write_bytes(os.urandom(1_200_000))
    # The file must not look new, and both backups must be of one week.
    shop.add_program(
        "date", 'case $* in "-u +%s") echo "$TAKEN" ;; +%s) echo $(($(/bin/date +%s) + 9)) ;; *) /bin/date "$@" ;; esac'
    )
    shop.clock -= shop.clock % 60
    for _ in range(2):
        done = shop.fire_timer()
        assert done.ok, done.err
    copy = show_verified_copy(data)
    assert copy["size"] < 10_000 and copy["base"]["size"] > 1_200_000


def test_manual_backup_stores_a_paused_volume(shop, data, folder):
    forbid_relay(shop)
    write_after_live_copy(shop, f"echo later >{folder}/rows")
    data("backup create")
    assert show_verified_copy(data)["method"] == "pause"


def test_manual_backup_stores_a_staged_volume(shop, data, folder, configure):
    forbid_relay(shop)
    configure(volumes={"hooks": [{"claims": ["default/files"], "stop": True}]})
    data("backup create")
    assert show_verified_copy(data)["method"] == "stop"


def test_manual_backup_stores_the_base_backup_of_a_database(shop, data, configure):
    configure()
    data("up")
    database = Database(shop, shop.stack)
    database.server.start()
    database.write("order")
    forbid_relay(shop)
    data("backup create")
    assert show_verified_copy(data)["method"] == "command"


def test_cluster_of_the_last_release_is_backed_up_by_hand_and_by_its_timer(shop, world, data, folder, aws):  # noqa: F811
    values = {
        "KUBECTL": "toy kubectl",
        "PORT": str(install_node_programs.VOLUMES_PORT),
        "ADDRESS": "127.0.0.1",
        "ABSENT": "absent",
    }
    values |= {"NODE": "work-1", "URL": f"{aws.url}/{BUCKET}/shop"}
    programs = [("cp-1", "send", "send_s3.sh"), ("cp-1", "volumes", "copy_volumes.sh"), ("work-1", "serve", "serve_volume.sh")]
    for node, name, source in programs:
        world.host(node).write(f"{OWN}/{name}", read_released("0.5.0", source, **values), mode=0o700)
    del world.host("work-1").files[f"{OWN}/upload"]
    forbid_relay(shop)
    data("backup create")
    assert show_verified_copy(data)["claim"] == "default/files"
    assert world.host("work-1").text(f"{OWN}/upload") == scripts.render_parts_upload()

    (shop.site.root / "bin/dd").unlink()
    done = shop.fire_timer()
    assert done.ok, done.err
    assert show_verified_copy(data)["file"].startswith(done.out)


def test_timer_relays_for_a_worker_of_the_last_release(shop, world, data, folder):
    world.host("work-1").write(f"{OWN}/serve", read_released("0.5.0", "serve_volume.sh", NODE="work-1"), mode=0o700)
    shop.shell("work-1", "true")
    done = shop.fire_timer()
    assert done.ok and "work-1 cannot upload to the bucket" in done.err
    assert show_verified_copy(data)["claim"] == "default/files"
