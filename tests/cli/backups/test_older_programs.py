"""A manual backup works on nodes with the programs of an earlier release, whose schedule keeps working afterwards."""

import re
import subprocess
from pathlib import Path

import pytest

from sloth.backup import install_node_programs, scripts
from sloth.backup.names import MARK
from sloth.backup.remove_systemd_timer import OWN, SEND
from tests.tools import missing

COVERS = ("sloth/backup/install_node_programs.py", "sloth/backup/scripts.py", "sloth/operations/backup/phase_create.py")

pytestmark = pytest.mark.needs("openssl", "socat", "jq")
RELEASES = {"0.2.0": "be9a9850c", "0.3.0": "a13c5b60d", "0.5.0": "f8e909c17"}
PROGRAMS = {
    "cp-1": {"send": "send_folder.sh", "volumes": "copy_volumes.sh", "select.jq": "select_volumes.jq"},
    "work-1": {"serve": "serve_volume.sh", "pack": "pack_volume.sh"},
}


def read_released(release, name, **values):
    command = ["git", "-C", Path(__file__).parent, "show", f"{RELEASES[release]}:sloth/backup/{name}"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        missing(f"this clone lacks release {release}: git fetch --unshallow")
    return re.sub(r"@([A-Z]+)@", lambda found: values[found[1]], done.stdout)


@pytest.mark.parametrize("release", RELEASES)
def test_updated_sender_keeps_its_location_and_proxy(release):
    bucket = read_released(release, "send_s3.sh", URL="'https://s3.example/a b'")
    proxy = read_released(release, "use_proxy.sh")
    folder = read_released(release, "send_folder.sh", FOLDER="'/mnt/a to=b'", MARK=MARK)
    assert scripts.rebuild_upload_script(bucket) == scripts.render_s3_upload("https://s3.example/a b")
    assert scripts.rebuild_upload_script(proxy + bucket) == scripts.render_s3_upload("https://s3.example/a b", proxy=True)
    assert scripts.rebuild_upload_script(folder) == scripts.send_to_folder("/mnt/a to=b")


@pytest.mark.parametrize("release", ["0.3.0", "0.5.0"])
def test_schedule_keeps_its_location_and_selection_after_a_manual_backup(shop, world, data, release):
    shop.claim("orders")
    shop.claim("cache")
    shop.configure(schedule="@daily", volumes={"exclude": ["*/cache"]})
    data("up")
    values = {
        "KUBECTL": "toy kubectl",
        "PORT": str(install_node_programs.VOLUMES_PORT),
        "ADDRESS": "127.0.0.1",
        "ABSENT": "absent",
    }
    for node, programs in PROGRAMS.items():
        for name, source in programs.items():
            text = read_released(release, source, NODE=node, FOLDER=str(shop.place), MARK=MARK, **values)
            world.host(node).write(f"{OWN}/{name}", text, mode=0o700)
    shop.start_worker()
    elsewhere = shop.folder / "elsewhere"
    shop.configure(schedule="@daily", volumes={}, to=f"file://{elsewhere}")
    assert len(data("backup create")["volumes"]) == 2
    assert world.host("cp-1").text(SEND) == scripts.send_to_folder(str(shop.place))

    done = shop.fire_timer()
    assert done.ok, done.err
    shop.configure(schedule="@daily", volumes={})
    assert data("backup show")["volumes"] == ["default/orders"]
    assert data("backup verify")["state"] == "whole"
