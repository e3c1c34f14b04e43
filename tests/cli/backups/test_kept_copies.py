"""`nodes replace --keep-volumes` makes its copies with the job of a manual backup."""

import os
from fnmatch import fnmatchcase

import pytest

from sloth.backup.append_only_bucket_policy import build_policy
from sloth.backup.catalogue import remove_unfinished
from sloth.backup.names import is_kept_volume_file
from sloth.backup.scripts import SIGNING_KEY
from sloth.backup.storage import DirectoryLocation
from sloth.errors import ConnectError, StateError
from sloth.object_store.parse_state_url import parse_url
from sloth.ssh.read_remote_command_output import Reader
from tests.search.volumes import test_cases
from tests.search.volumes.test_cases import REPLACE

COVERS = (
    "sloth/cluster/back_up_replaced_node_volumes.py",
    "sloth/runtime/back_up_single_volume.py",
    "sloth/phases/volumes/restore_on_replacement_nodes.py",
)

pytestmark = pytest.mark.needs("openssl", "jq")
shop = test_cases.shop


def test_nodes_store_the_copy_under_a_name_that_their_key_allows_and_no_cleanup_takes(shop, monkeypatch):
    monkeypatch.delattr(DirectoryLocation, "store_stream")
    shop.run(REPLACE, lambda title: "record the volume backup" in title)
    assert shop.killed and not shop.world.host("work-2").has(SIGNING_KEY), shop.history[-1]
    remove_unfinished(DirectoryLocation(shop.place), "shop")
    [copy] = shop.place.glob("*.cms")
    allowed = build_policy(parse_url("s3://b/deep"), "shop")["Statement"][0]["Resource"]
    assert any(fnmatchcase(f"arn:aws:s3:::b/deep/{copy.name}", pattern) for pattern in allowed)
    assert shop.open_by_hand(copy) == shop.files and is_kept_volume_file(copy.name, "shop")


def test_copy_of_a_node_outside_the_mesh_survives_the_loss_of_each_answer(shop, monkeypatch):
    shop.job.add_program("socat", "cat >/dev/null; exit 1")
    localize, read_once, calls = shop.job.localize, Reader.read_once, []
    shop.job.localize = lambda node, text: localize(node, text).replace("16777216", "65536")
    file, rows = f"volumes/{shop.claims()['orders'][1]}/rows", os.urandom(150_000)
    old = shop.disk("work-2")
    (old / file).write_bytes(rows)

    def lose_every_other(self, script, path):
        calls.append(script)
        answer = read_once(self, script, path)
        if len(calls) % 2:
            raise ConnectError("connect/lost", "cut", hint="sloth status")
        return answer

    def refuse(*_):
        raise StateError("state/disk-full", "no space left", hint="df -h")

    with monkeypatch.context() as patch:
        patch.setattr(DirectoryLocation, "store_stream", refuse)
        assert "state/disk-full" in shop.run(REPLACE).output and shop.disk("work-2") == old
    monkeypatch.setattr("sloth.net.retry_node_transfer._PAUSE", 0)
    monkeypatch.setattr(Reader, "read_once", lose_every_other)
    done = shop.run(REPLACE)
    assert done.exit_code == 0 and "passes through this computer" in done.output, done.output
    assert shop.disk("work-2") != old and (shop.disk("work-2") / file).read_bytes() == rows
    assert calls.count('sh "$1" part') == 6 and not list(shop.place.glob("*.cms"))
