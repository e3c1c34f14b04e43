"""`nodes replace --keep-volumes` loses no data, wherever it is cut off. A toy node's volume is one fact of its disk."""

import hashlib
import re
import subprocess
import time
from dataclasses import replace

import pytest

from sloth.backup.names import build_volume_filename, make_kept_volume_name
from sloth.backup.query_node_volumes import list_kept_volumes
from sloth.backup.state_entries import get_keyring, with_keys
from sloth.errors import Interrupted, StateError
from sloth.model.local_volume_types import VolumeCopy
from sloth.runtime.open_backup_files import KeptVolumeBackups
from tests.cli.volumes.test_guard import failure, machine
from tests.unit.backup.material import keys, pack_command
from tests.unit.commands import toy
from tests.unpacking import let_toys_unpack

COVERS = (
    "sloth/cluster/back_up_replaced_node_volumes.py",
    "sloth/phases/volumes/restore_on_replacement_nodes.py",
    "sloth/phases/unfinished_operations.py",
    "sloth/backup/query_node_volumes.py",
    "sloth/runtime/open_backup_files.py",
    "sloth/runtime/volume_backups.py",
)

REPLACE = ("nodes", "replace", "work-1", "--keep-volumes", "--yes")


HANDLERS = [
    (r"sh -c '# Prints a process of each container .*", lambda host, _: host.facts.get("users", "")),
    (r"mkdir -p \S+ && echo yes >(\S+) && sync \S+", lambda host, match: host.write(match[1], "yes")),
    (r"test -d \S+ && cat (\S+) 2>/dev/null", lambda host, match: "yes" if host.has(match[1]) else 1),
]


@pytest.fixture(autouse=True)
def orders(world, storage, monkeypatch):
    """All nodes share one folder, so the fact is written to it for a copy, and read from what a node has unpacked."""
    folder = storage.folder / "orders"

    def copy_volume(_context, volume, place, keys):
        """Stand in for the job, which tests/cli/backups/test_kept_copies.py runs."""
        [node], file = volume.nodes, build_volume_filename(make_kept_volume_name("demo"), 1)
        (folder / "data").write_text(world.host(node).facts.get("data", "nothing"))
        packed = subprocess.check_output(["sh", "-c", pack_command(volume.path, keys.certificate)])
        (folder / "data").unlink()
        place.write(file, packed)
        measured = {"size": len(packed), "sha256": hashlib.sha256(packed).hexdigest(), "taken": int(time.time())}
        return VolumeCopy(volume=volume.name, claim=volume.claim, node=node, path=volume.path, file=file, **measured)

    def take_data(host, step):
        if step.title == "end the transfer" and (folder / "data").exists():
            host.facts["data"] = (folder / "data").read_text()
            (folder / "data").unlink()

    let_toys_unpack(monkeypatch, take_data)
    monkeypatch.setattr(toy, "HANDLERS", [*HANDLERS, *toy.HANDLERS])
    for host in world.living().values():
        host.handlers[:0] = [(re.compile(pattern, re.DOTALL), handler) for pattern, handler in HANDLERS]
    monkeypatch.setattr("sloth.runtime.back_up_single_volume.back_up_volume", copy_volume)
    monkeypatch.setattr("sloth.cluster.back_up_replaced_node_volumes.generate_backup_keys", lambda _: keys())
    storage.local("orders", "work-1")
    world.host("work-1").facts["data"] = "orders"


def cut_off(world, envelope, when):
    """Run the command until `when(what was just done)`."""

    def tick(what):
        if when(what):
            world._tick = lambda _: None
            raise Interrupted("run/interrupted", "cut off", hint="sloth up")

    world._tick = tick
    assert envelope(*REPLACE)[0] != 0


def is_kept(world, old):
    waiting = list_kept_volumes(world.state.load())
    return machine(world, "work-1") != old and world.host("work-1").facts.get("data") == "orders" and not waiting


@pytest.mark.parametrize("step", ["record the volume backup", "evict work-1", "install runtime", "unpack /", "work-1: join"])
def test_repeated_command_finishes_with_the_data(world, envelope, step):
    old = machine(world, "work-1")
    cut_off(world, envelope, lambda what: step in what)
    code, document = envelope(*REPLACE)
    assert (code, document["warnings"]) == (0, []), document
    assert is_kept(world, old)


def test_computer_without_the_private_backup_key_keeps_volumes(world, envelope):
    old, public = machine(world, "work-1"), replace(keys(), certificate="AAAA", key=None)
    world.state.save(with_keys(world.state.load(), public))
    assert envelope(*REPLACE)[0] == 0 and is_kept(world, old)
    assert get_keyring(world.state.load()) == (public,)


def test_half_cleaned_node_does_not_replace_the_whole_copy(world, envelope):
    old = machine(world, "work-1")
    cut_off(world, envelope, lambda what: "evict work-1" in what)
    world.host("work-1").facts["data"] = "the rest"
    assert envelope(*REPLACE)[0] == 0 and is_kept(world, old)


def test_up_does_not_leave_the_copy_without_its_node(world, envelope):
    old = machine(world, "work-1")
    cut_off(world, envelope, lambda _: machine(world, "work-1") is None)
    assert envelope("up", "--yes")[0] == 0 and is_kept(world, old)


def test_container_that_survives_the_drain_keeps_the_node(world, envelope):
    old = machine(world, "work-1")
    world.host("work-1").facts["users"] = "4711"
    assert failure(envelope(*REPLACE))[1] == "volumes/not-copied" and machine(world, "work-1") == old
    del world.host("work-1").facts["users"]
    assert envelope(*REPLACE)[0] == 0


def test_full_disk_is_no_reason_to_give_the_copy_up(world, envelope, monkeypatch):
    def full(*_):
        raise StateError("state/disk-full", "no space left", hint="df -h")

    old = machine(world, "work-1")
    with monkeypatch.context() as patch:
        patch.setattr(KeptVolumeBackups, "open", full)
        assert failure(envelope(*REPLACE, "--lose-volumes"))[1] == "state/disk-full"
    assert envelope("up", "--yes")[0] == 0 and is_kept(world, old)


def test_order_is_named_at_a_cloud(sloth, monkeypatch):
    assert "deletes work-1 first" not in sloth(*REPLACE, "--dry-run").output
    monkeypatch.setattr("sloth.model.saved_cluster_state.Record.is_at_cloud", lambda *_: True)
    assert "deletes work-1 first" in sloth(*REPLACE).output
