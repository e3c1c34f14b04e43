"""`sloth unlock` and the engine's locks: a living engine keeps its own, a dead one's go, of this cluster only."""

import json
import os
import socket
import subprocess
import time

import pytest

from sloth.errors import StateError
from sloth.pulumi import remove_stale_locks
from sloth.pulumi.remove_stale_locks import DirectoryStorage, purge_removed_stack_files, remove_dead_locks, unlock_all_stacks


@pytest.fixture
def shelf(tmp_path):
    return DirectoryStorage(tmp_path)


def lock(root, project, stack, name="a", host=None, pid=0, text=None):
    path = root / ".pulumi/locks/organization" / project / stack / f"{name}.json"
    path.parent.mkdir(parents=True, exist_ok=True)
    words = {"hostname": host or socket.gethostname(), "pid": pid, "username": "ci", "timestamp": "2026-01-01T00:00:00Z"}
    path.write_text(json.dumps(words) if text is None else text)
    return path


def dead():
    done = subprocess.Popen(["true"])
    done.wait()
    return done.pid


def test_locks_of_dead_engines_go_and_are_named(tmp_path, shelf):
    paths = [lock(tmp_path, "sloth-shop", "hcloud", pid=dead()), lock(tmp_path, "sloth-shop", "aws-1", host="elsewhere")]
    other = lock(tmp_path, "sloth-other", "hcloud", pid=dead())
    gone = unlock_all_stacks(shelf, "sloth-shop")
    assert len(gone) == 2
    assert any("ci@elsewhere" in who for who in gone)
    assert [path.exists() for path in (*paths, other)] == [False, False, True]


def test_a_living_engine_keeps_its_lock_and_nothing_else_goes(tmp_path, shelf, monkeypatch):
    monkeypatch.setattr(remove_stale_locks, "is_pulumi_running", lambda pid: pid == os.getpid())
    paths = [lock(tmp_path, "sloth-shop", "hcloud", pid=os.getpid()), lock(tmp_path, "sloth-shop", "aws", pid=dead())]
    with pytest.raises(StateError) as error:
        unlock_all_stacks(shelf, "sloth-shop")
    assert error.value.code == "engine/locked"
    assert str(os.getpid()) in error.value.summary
    assert all(path.exists() for path in paths)


@pytest.mark.parametrize("text", ["", "{", "[]", '{"pid": "x"}'])
def test_a_lock_that_cannot_be_read_is_nobodys(tmp_path, shelf, text):
    path = lock(tmp_path, "sloth-shop", "hcloud", text=text)
    assert unlock_all_stacks(shelf, "sloth-shop") == ["an unknown owner (the lock is not readable)"]
    assert not path.exists()


def test_without_any_lock_there_is_nothing_to_do(shelf):
    assert unlock_all_stacks(shelf, "sloth-shop") == []


def test_only_locks_that_are_certainly_dead_are_swept(tmp_path, shelf, monkeypatch):
    monkeypatch.setattr(remove_stale_locks, "is_pulumi_running", lambda pid: pid == os.getpid())
    kept = [
        lock(tmp_path, "sloth-shop", "hcloud", "living", pid=os.getpid()),
        lock(tmp_path, "sloth-shop", "hcloud", "fresh", host="elsewhere"),
        lock(tmp_path, "sloth-shop", "hcloud", "strange", text="{"),
        lock(tmp_path, "sloth-shop", "aws", pid=dead()),
    ]
    gone = [lock(tmp_path, "sloth-shop", "hcloud", "dead", pid=dead()), lock(tmp_path, "sloth-shop", "hcloud", host="elsewhere")]
    for path, minutes in ((gone[1], 46), (kept[1], 44), (kept[2], 99)):  # what the lock itself says is its host's clock
        os.utime(path, (time.time() - 60 * minutes,) * 2)
    assert len(remove_dead_locks(shelf, "sloth-shop", "hcloud")) == 2
    assert [path.exists() for path in (*kept, *gone)] == [True] * 4 + [False] * 2


def test_what_is_kept_of_stacks_that_are_gone_is_deleted_and_of_no_others(tmp_path, shelf):
    def put(path):
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).touch()
        return tmp_path / path

    gone = [put(f".pulumi/{kind}/sloth-shop/hcloud/a.json") for kind in ("history", "backups")]
    gone.append(put(".pulumi/stacks/sloth-shop/hcloud.json.bak"))
    others = [put(f".pulumi/{kind}/sloth-other/hcloud/a.json") for kind in ("history", "backups", "stacks")]
    assert purge_removed_stack_files(shelf, "sloth-shop") == 3
    assert [path.exists() for path in (*gone, *others)] == [False] * 3 + [True] * 3
    alive = [put(".pulumi/stacks/sloth-shop/aws.json"), put(".pulumi/history/sloth-shop/aws/a.json")]
    assert purge_removed_stack_files(shelf, "sloth-shop") == 0
    assert all(path.exists() for path in alive)
