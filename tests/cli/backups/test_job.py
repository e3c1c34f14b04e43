"""A manual backup with volumes is a job of the nodes: this machine follows it, and passes copies on only where it must."""

import os
from unittest.mock import Mock

import pytest

from sloth.backup.catalogue import catalogue
from sloth.backup.storage import BucketLocation, DirectoryLocation
from sloth.errors import ConnectError, StateError
from sloth.runtime.backup_job import BackupJobFollower
from sloth.ssh import read_remote_command_output
from tests.cli.conftest import next_command
from tests.kube.workloads.conftest import eventually
from tests.unit.backup.material import forge_backup, keys
from tests.unit.state.aws_server import BUCKET
from tests.unit.state.conftest import aws, aws_process  # noqa: F401  fixtures

COVERS = (
    "sloth/operations/backup/manual",
    "sloth/operations/backup/action_create.py",
    "sloth/runtime/backup_job.py",
    "sloth/backup/manual_backup.sh",
    "sloth/backup/copy_volumes.sh",
    "sloth/backup/send_relay.sh",
)

pytestmark = pytest.mark.needs("openssl", "jq")
STOP = {"hooks": [{"claims": ["*"], "stop": True}]}


def hide_place(shop):
    """Give the node another disk at the place's path."""
    other = shop.folder / "other"
    other.mkdir()
    (other / ".sloth-backups").touch()
    localize = shop.job.localize
    shop.job.localize = lambda node, text: localize(node, text).replace(str(shop.place), str(other)).replace("16777216", "65536")


def interrupt_while_held(shop, sloth):
    shop.claim("db")
    shop.configure(volumes=STOP)
    shop.job.at_hold("begin", f"until [ -e {shop.folder}/go ]; do sleep 0.05; done")

    def interrupt(_follower):
        eventually((shop.folder / "holds").exists)
        raise KeyboardInterrupt

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(BackupJobFollower, "follow", interrupt)
        done = sloth("backup", "create")
    assert done.exit_code == 130
    return done.output


def test_job_outlasts_the_command_and_the_next_one_waits_for_it(shop, world, sloth, data, monkeypatch):
    output = interrupt_while_held(shop, sloth)
    assert "cp-1 goes on with" in output and next_command(output) == "sloth backup list"
    follow = BackupJobFollower.follow
    monkeypatch.setattr(BackupJobFollower, "follow", Mock(side_effect=KeyboardInterrupt))
    assert next_command(sloth("backup", "create", "--volumes").output) == "sloth backup create --volumes"  # it has only waited
    monkeypatch.setattr(BackupJobFollower, "follow", lambda self: (shop.folder / "go").touch() or follow(self))
    name = data("backup create")["name"]
    forge_backup(shop.place, name, keys(), 1000)  # with the seal of another backup
    rows = catalogue(DirectoryLocation(shop.place), "shop", world.state.load())
    assert [(row.state, len(row.copies), row.is_manual) for row in rows] == [("whole", 1, each) for each in (True, True, False)]
    assert not list((shop.folder / "mesh").iterdir())
    assert {file.stat().st_mode & 0o777 for file in shop.place.glob(f"{name}*")} == {0o644}


def test_relayed_job_ends_with_the_command_and_releases_its_workloads(shop, sloth):
    hide_place(shop)
    interrupt_while_held(shop, sloth)
    assert not shop.job.is_running and [verb for verb, _ in shop.job.holds] == ["begin", "end"]
    assert not list(shop.place.glob("shop-*"))


def test_relayed_copy_survives_the_loss_of_each_answer(shop, data, monkeypatch):
    hide_place(shop)
    (shop.claim("db") / "rows").write_bytes(os.urandom(150_000))
    read_once, calls = read_remote_command_output.Reader.read_once, []

    def lose_every_other(self, *words):
        calls.append(read_once(self, *words))
        if len(calls) % 2:
            raise ConnectError("connect/lost", "cut", hint="sloth status")
        return calls[-1]

    monkeypatch.setattr("sloth.net.retry_node_transfer._PAUSE", 0)
    monkeypatch.setattr(read_remote_command_output.Reader, "read_once", lose_every_other)
    assert data("backup create --volumes")["volumes"][0]["unpacked"] >= 150_000
    assert data("backup verify")["state"] == "whole"
    assert not list((shop.folder / "other").glob("shop-*"))


def test_copy_that_this_machine_cannot_store_costs_no_other(shop, data, monkeypatch):
    hide_place(shop)
    shop.claim("big")
    shop.claim("small")
    store = DirectoryLocation.store_stream

    def refuse_first(place, name, pieces):
        if ".volume-1." in name:
            raise StateError("state/disk-full", "no space left", hint="df -h")
        store(place, name, pieces)

    monkeypatch.setattr(DirectoryLocation, "store_stream", refuse_first)
    made = data("backup create --volumes", 14)
    assert (made["missing_volumes"], [copy["claim"] for copy in made["volumes"]]) == (["default/big"], ["default/small"])


def test_node_gets_only_its_own_key_and_does_not_keep_it(shop, data, aws, monkeypatch):  # noqa: F811
    to = f"s3://{BUCKET}/shop?endpoint={aws.url}"
    name, secret = {"env": "AWS_ACCESS_KEY_ID"}, {"env": "AWS_SECRET_ACCESS_KEY"}
    shop.configure(to=to, accessKey=name, secretKey=secret)
    shop.claim("db")
    assert data("backup create --volumes")["state"] == "whole" and (shop.site.run / "manual/relay").exists()
    shop.configure(to=to, accessKey=name, secretKey=secret, nodeAccessKey=name, nodeSecretKey=secret)
    monkeypatch.delattr(BucketLocation, "store_stream")
    assert data("backup create --volumes")["state"] == "whole"
    shop.job.wait()
    files = [*shop.site.root.rglob("*"), *shop.folder.glob("lent*")]
    assert not [file for file in files if file.is_file() and b"aws:amz:" in file.read_bytes()]


@pytest.mark.parametrize(("free_kib", "stored_while_held"), [(10_000, 0), (100, 1), (0, 2)])
def test_workload_waits_only_for_the_copies_that_have_no_room_on_their_node(shop, data, free_kib, stored_while_held):
    (shop.claim("db") / "rows").write_bytes(os.urandom(300_000))
    shop.claim("db-log")
    shop.configure(volumes=STOP)
    shop.add_program("df", f'case $2 in */staged) echo; echo disk 99999 0 {free_kib} ;; *) exec /bin/df "$@" ;; esac')
    shop.job.at_hold("end", f"ls {shop.place} >{shop.folder}/at-release; rm -r {shop.storage.folder}/db*")
    assert len(data("backup create")["volumes"]) == 2
    assert (shop.folder / "at-release").read_text().count(".volume-") == stored_while_held
    assert data("backup verify")["state"] == "whole"
    assert os.listdir(shop.folder / "work-1/run/staged") == ["reader"]


def test_each_selected_claim_is_copied_or_named(shop, envelope):
    shop.claim("by-hand", provisioned=False)
    shop.storage.volume("anywhere", {"hostPath": {"path": "/anywhere"}})
    shop.storage.volume("server", {"nfs": {"server": "nas", "path": "/"}}, provisioned=False)
    shop.storage.volume("device", {"csi": {"driver": "csi.hetzner.cloud", "volumeHandle": "2"}, "volumeMode": "Block"})
    shop.storage.volume("share", {"nfs": {"server": "nas", "path": "/share"}})
    shop.configure(volumes={"exclude": ["*/share"]})
    code, document = envelope("backup", "create")
    assert (code, document["data"]["state"]) == (14, "partial")
    assert set(document["data"]["missing_volumes"]) == {f"default/{name}" for name in ("by-hand", "anywhere", "server", "device")}


def test_next_snapshot_does_not_displace_that_of_a_running_job(shop, data):
    hide_place(shop)
    shop.claim("db")
    shop.configure(volumes=STOP)
    shop.job.at_hold("begin", f"rm {shop.site.spool}/*")
    assert data("backup create")["state"] == "whole"


def test_backup_that_this_machine_cannot_read_is_named_at_once(shop, envelope, monkeypatch):
    def deny(*_):
        raise StateError("state/denied", "access denied", hint="sloth status")

    monkeypatch.setattr(DirectoryLocation, "head", deny)
    code, document = envelope("backup", "create")
    assert code == 0 and any("this machine cannot read" in text for text in document["warnings"])


def test_failed_preparation_is_named_and_the_snapshot_is_stored(shop, envelope):
    shop.claim("db")
    shop.add_program("toy", "exit 1")
    code, document = envelope("backup", "create", "--volumes")
    assert (code, document["data"]["missing_volumes"]) == (14, ["*"])
    assert any("list the volumes" in text for text in document["warnings"])
