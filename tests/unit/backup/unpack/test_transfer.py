"""A copy reaches its node by any way, through breaks, and changes nothing unless it is sound."""

import os
import subprocess
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from sloth.backup import unpack_volume_on_node
from sloth.backup.decrypt_and_verify_stream import DamagedFileError, verify_chunks
from sloth.backup.scripts import render_template
from sloth.errors import ConnectError, Interrupted, SlothError
from sloth.model.node_step_types import Put
from sloth.ssh.step_batch_session import SshTransport
from tests.unit.backup.material import keys
from tests.unit.backup.unpack.conftest import ROWS, WAYS
from tests.unit.ssh.ssh_server import Server

COVERS = ("sloth/backup/decrypt_and_verify_stream.py",)


def flip(data, at):
    return data[:at] + (b"B" if data[at : at + 1] == b"A" else b"A") + data[at + 1 :]


def fail(node, **how):
    with pytest.raises(SlothError) as caught:
        node.restore(**how)
    assert node.is_unchanged()
    return caught.value.code


def cut_off(node, verb, error, skip=0):
    """Raise the error once, in place of an answer to that verb."""
    errors = [None] * skip + [error]

    def after(step):
        if f"program {verb} " in getattr(step, "run", "") and errors and errors.pop(0):
            raise error

    node.after = after


@pytest.mark.parametrize("way", WAYS)
def test_folder_comes_back_and_present_data_is_moved_aside(node, way):
    (node.source / "-rf\nlink").symlink_to("/etc/passwd")
    node.source.chmod(0o2750)
    node.back_up(way)
    aside = Path(node.restore().aside)
    assert (node.folder / "rows").read_bytes() == ROWS and os.readlink(node.folder / "-rf\nlink") == "/etc/passwd"
    assert node.folder.stat().st_mode == node.source.stat().st_mode
    assert os.listdir(aside) == ["newer"] and set(node.folder.parent.iterdir()) == {node.folder, aside}
    assert os.listdir(node.home / "jobs") == ["program"]
    assert (node.count_sent() == 0) == (way in ("url", "file"))
    assert not any(secret in f"{node.steps}{node.events}" for secret in ("signature=", "AGE-SECRET-KEY", "PRIVATE KEY"))


def test_transfer_outlives_each_ssh_connection(node, monkeypatch):
    def run(steps):
        own = [replace(step, owner=f"{os.getuid()}:{os.getgid()}") if isinstance(step, Put) else step for step in steps]
        with closing(SshTransport().open(server.login())) as session:
            return session.run(own)

    monkeypatch.setattr(unpack_volume_on_node, "JOBS", f"{node.home}/jobs")
    monkeypatch.setattr(unpack_volume_on_node, "PROGRAM", f"{node.home}/jobs/program")
    monkeypatch.setattr(unpack_volume_on_node, "render_template", lambda name: render_template(name).replace("sync -f", "sync"))
    node.back_up("parts")
    node.run = run
    with closing(Server(node.home)) as server:
        node.restore()
    assert (node.folder / "rows").read_bytes() == ROWS


def test_new_node_gets_a_private_folder_for_its_volumes(node):
    node.folder = node.home / "new/volumes/pvc-1"
    node.back_up()
    assert node.restore().aside == ""
    assert node.folder.parent.stat().st_mode & 0o777 == 0o700


def test_copy_that_was_stored_with_a_greeting_comes_back(node):
    node.back_up("earlier format", lambda data: b"0 updates \x30\x80\x06" + data + b"Goodbye\n")
    node.restore()
    assert (node.folder / "rows").read_bytes() == ROWS


def test_backup_key_opens_every_copy_without_sloth_and_a_one_time_key_no_other(node):
    def opens(key, data):
        (node.home / "key.pem").write_text(key.reveal())
        pipe = ["sh", "-c", "age -d -i key.pem | zstd -d | tar -xOf - ./rows"]
        return subprocess.run(pipe, input=data, cwd=node.home, capture_output=True, check=False).stdout == ROWS

    node.back_up()
    key = node.open().key
    node.back_up()
    other = node.stored.read_bytes()
    assert opens(keys().key, other) and not opens(key.identity, other)
    assert not opens(key.identity, key.header.reveal().encode() + other[len(key.stored_header) :])


@pytest.mark.parametrize(("way", "at"), [*((way, 70_000) for way in WAYS), *(("file", at) for at in (3, 26, 35, 99))])
def test_damage_changes_nothing_and_is_noted(node, way, at):
    node.back_up(way)
    node.stored.write_bytes(flip(node.stored.read_bytes(), at))
    assert fail(node) == "backup/damaged" and node.is_noted()


@pytest.mark.parametrize("way", ["file", "earlier format"])
def test_sound_archive_that_is_not_the_signed_one_is_refused(node, way):
    node.back_up(way, sha256="0" * 64)
    assert fail(node) == "backup/damaged"


def test_copy_that_was_cut_before_it_was_signed_is_damaged(node):
    node.back_up(change=lambda data: data[:-1000])
    assert fail(node) == "backup/damaged"


def test_download_goes_on_after_breaks_and_with_a_new_address(node):
    node.back_up("url")
    node.faults = ["cut", "cut and expire"]
    node.restore()
    assert (node.folder / "rows").read_bytes() == ROWS
    assert [first for _, first in node.requests][:4] == [0, 0, 100_001, 200_002]


@pytest.mark.parametrize("faults", [["cut", 503], ["cut", 403], ["cut", 301], [301]])
def test_bucket_that_fails_is_no_damage(node, monkeypatch, faults):
    monkeypatch.setattr(
        unpack_volume_on_node, "render_template", lambda name: render_template(name).replace("attempts=60", "attempts=1")
    )
    node.back_up("url")
    node.faults = list(faults)
    assert fail(node) == "volumes/not-read" and not node.is_noted()


def test_copy_is_passed_on_if_the_bucket_refuses_the_node(node):
    node.back_up("url")
    node.expired = 99
    node.restore()
    assert node.count_sent() == node.copy.size and any("403" in event.title for event in node.events)


def test_node_uses_its_proxy(node):
    node.back_up("url")
    (node.home / "jobs").mkdir()
    (node.home / "jobs/proxy.env").write_text(f"HTTP_PROXY=http://127.0.0.1:{node.port}\n")
    node.restore()
    assert [path[:7] for path, _ in node.requests] == ["http://"] * 2


def test_copy_that_cannot_fit_is_not_fetched(node):
    node.back_up("url", unpacked=1 << 60)
    assert fail(node) == "node/disk-full" and len(node.requests) == 1 and not node.is_noted()


@pytest.mark.parametrize("program", ["age", "zstd", "tar", "perl"])
def test_killed_program_is_no_damage(node, monkeypatch, program):
    node.back_up()
    (node.home / program).write_text("#!/bin/sh\ncat >/dev/null; kill -KILL $$\n")
    (node.home / program).chmod(0o755)
    monkeypatch.setenv("PATH", str(node.home), prepend=":")
    assert fail(node) == "volumes/not-read" and not node.is_noted()


@pytest.mark.parametrize("verb", ["feed", "follow", "swap"])
def test_step_whose_answer_was_lost_is_repeated(node, verb):
    node.back_up("parts")
    cut_off(node, verb, ConnectError("connect/lost", "lost", hint=""))
    assert os.listdir(node.restore().aside) == ["newer"]
    assert (node.folder / "rows").read_bytes() == ROWS


@pytest.mark.parametrize(("way", "verb"), [("url", "start"), ("parts", "feed")])
def test_second_run_goes_on_with_the_transfer_of_a_killed_one(node, way, verb):
    node.back_up(way)
    cut_off(node, verb, KeyboardInterrupt())
    with pytest.raises(KeyboardInterrupt):
        node.restore()
    assert os.listdir(node.folder) == ["newer"]
    node.restore()
    assert (node.folder / "rows").read_bytes() == ROWS
    assert (len(node.requests), node.count_sent()) in [(3, 0), (0, node.copy.size)]


def test_run_with_another_copy_ends_the_earlier_transfer(node):
    node.back_up("parts")
    cut_off(node, "feed", KeyboardInterrupt(), skip=1)
    with pytest.raises(KeyboardInterrupt):
        node.restore()
    (node.source / "rows").rename(node.source / "other")
    node.back_up("parts")
    node.restore()
    assert os.listdir(node.folder) == ["other"]


def test_ctrl_c_ends_the_transfer(node):
    node.back_up("parts")
    node.after = lambda _: node.count_sent() and node.stop.request()
    with pytest.raises(Interrupted):
        node.restore()
    assert node.is_unchanged()


def test_node_checks_only_a_copy_that_it_can_fetch(node):
    for way in ("parts", "url"):
        node.back_up(way)
        assert node.drive(unpack_volume_on_node.verify_volume_backup(node.open(), "work-1")) == (way == "url")
    node.copy = replace(node.copy, sha256="0" * 64)
    with pytest.raises(SlothError, match="does not match its manifest"):
        node.drive(unpack_volume_on_node.verify_volume_backup(node.open(), "work-1"))
    assert node.is_unchanged() and not node.count_sent()


def test_this_machine_checks_digest_and_header(node):
    def check(sha256=""):
        verify_chunks(node.place.pieces(node.copy.file), sha256=sha256 or node.copy.sha256, key=keys().key, title="it")

    node.back_up()
    check()
    with pytest.raises(DamagedFileError, match="does not match"):
        check("0")
    node.back_up(change=lambda data: flip(data, 99))
    with pytest.raises(DamagedFileError, match="cannot open"):
        check()
