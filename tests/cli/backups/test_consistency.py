"""A volume that changes during its backup is copied again, or the backup is partial. tests/lab has the real freezer."""

import io
import json
import shutil
import tarfile

import pytest

from sloth.backup.manifest import split_signature
from tests.unit.backup.material import keys
from tests.unpacking import read_copy

COVERS = (
    "sloth/backup/pause_pods.sh",
    "sloth/backup/pack_volume.sh",
    "sloth/backup/copy_volumes.sh",
    "sloth/backup/integrity.py",
)

pytestmark = pytest.mark.needs("openssl", "jq")


def write_after_live_copy(shop, command):
    tar = shutil.which("tar")
    shop.add_program("tar", f'{tar} "$@" || exit; case $* in *--transform*) ;; *--sparse*) {command} ;; esac')


def list_pods(shop, *pods):
    """Each pod is a node, a phase, and whether it mounts the PVCs `db` and `log` read-only."""
    items = [
        {
            "metadata": {"uid": f"0-{number}"},
            "status": {"phase": phase},
            "spec": {
                "nodeName": node,
                "containers": [{"volumeMounts": [{"name": name, "readOnly": is_read_only} for name in ("db", "log")]}],
                "volumes": [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in ("db", "log")],
            },
        }
        for number, (node, phase, is_read_only) in enumerate(pods)
    ]
    (shop.folder / "pods.json").write_text(json.dumps({"items": items}))


def test_files_that_a_finished_job_has_changed_are_copied_again(shop, data):
    folder = shop.claim("db")
    list_pods(shop, ("work-1", "Succeeded", False), ("work-2", "Running", True))
    write_after_live_copy(shop, f"echo later >{folder}/rows")
    name = data("backup create --volumes")["name"]
    shown = data("backup show")
    [copy] = shown["copies"]
    assert (shown["state"], copy["method"], shown["notes"]) == ("whole", "pause", [])
    assert split_signature((shop.place / f"{name}.json").read_bytes()).manifest.schema == 4
    with tarfile.open(fileobj=io.BytesIO(read_copy(shop.place / copy["file"], keys().key)), ignore_zeros=True) as archive:
        assert archive.extractfile("./.sloth-backup-paused/rows").read() == b"later\n"
    assert data("backup verify")["state"] == "whole"


def test_idle_volumes_of_one_pod_are_whole_without_a_pause(shop, data):
    shop.claim("db")
    shop.claim("log")
    list_pods(shop, ("work-1", "Running", False))
    data("backup create --volumes")
    shown = data("backup show")
    assert (shown["state"], [copy["method"] for copy in shown["copies"]]) == ("whole", ["live", "live"])


@pytest.mark.parametrize(
    ("nodes", "reason"),
    [
        (["work-1"], "its pods could not be paused"),  # the stand-in for systemd runs no second service
        (["work-1", "work-2"], "pods on several nodes write to it"),
    ],
)
def test_volume_that_cannot_be_paused_is_stored_and_the_backup_is_partial(shop, data, envelope, nodes, reason):
    folder = shop.claim("db")
    list_pods(shop, *((node, "Running", False) for node in nodes))
    write_after_live_copy(shop, f"echo later >{folder}/rows")
    code, document = envelope("backup", "create", "--volumes")
    assert (code, [error["code"] for error in document["errors"]]) == (14, ["backup/inconsistent"])
    shown = data("backup show")
    assert (shown["state"], shown["volumes"]) == ("partial", ["default/db"])
    assert shown["reasons"] == [f"default/db: files changed while they were read: {reason}"]
