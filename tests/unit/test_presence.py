"""What cannot be seen is not taken for absent, on any Python."""

import errno
import os

import pytest

from sloth.artifacts.lock_file import lock_digest, read_lock
from sloth.errors import StateError
from sloth.files.path_exists import exists, is_dir, is_file
from sloth.kube.audit.files import list_rotated_files
from sloth.pulumi import remove_stale_locks, save_unproven_ownership, success_marker

COVERS = ("sloth/files/path_exists.py",)

READERS = {
    "exists": exists,
    "is_file": is_file,
    "is_dir": is_dir,
    "unproven resources": lambda path: save_unproven_ownership.load_unproven_keys(path, "id"),
    "the engine's locks": lambda path: remove_stale_locks.unlock_all_stacks(remove_stale_locks.DirectoryStorage(path), "project"),
    "stacks": success_marker.list_local_stacks,
    "pins": read_lock,
    "digest of pins": lock_digest,
    "audit log": list_rotated_files,
}


@pytest.mark.parametrize("reader", READERS)
def test_a_refused_permission_is_an_error(reader, tmp_path, monkeypatch):
    closed, real_stat = tmp_path / "closed", os.stat

    def refuse(path, **options):  # root is refused nothing; stat(2), EACCES
        if str(path).startswith(f"{closed}/"):
            raise PermissionError(errno.EACCES, "Permission denied", str(path))
        return real_stat(path, **options)

    monkeypatch.setattr(os, "stat", refuse)
    with pytest.raises((PermissionError, StateError), match="Permission denied"):
        READERS[reader](closed / "inner")


@pytest.mark.parametrize("name", [".", "file", "link", "broken", "loop", "missing", "file/below", "nul\0"])
def test_other_answers_are_those_of_pathlib(name, tmp_path):
    (tmp_path / "file").touch()
    for link, target in (("link", "file"), ("broken", "missing"), ("loop", "loop")):
        (tmp_path / link).symlink_to(target)
    path = tmp_path / name
    assert (exists(path), is_file(path), is_dir(path)) == (path.exists(), path.is_file(), path.is_dir())
