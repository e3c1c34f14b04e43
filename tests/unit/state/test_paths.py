"""Folders: XDG, overrides, modes, and names that are none."""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Callable
from pathlib import Path

import pytest

from sloth.errors import UsageError
from sloth.files.data_and_cache_directories import cache_dir, cluster_dir, data_dir
from sloth.files.directory_helpers import folder_exists, private

COVERS = ("sloth/files/data_and_cache_directories.py", "sloth/files/directory_helpers.py")


@pytest.fixture(autouse=True)
def _clean(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    for name in ("SLOTH_DATA_DIR", "SLOTH_CACHE_DIR", "XDG_DATA_HOME", "XDG_CACHE_HOME"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))


@pytest.mark.parametrize(("find", "fallback", "xdg", "own"), [
    (data_dir, ".local/share", "XDG_DATA_HOME", "SLOTH_DATA_DIR"),
    (cache_dir, ".cache", "XDG_CACHE_HOME", "SLOTH_CACHE_DIR"),
])  # fmt: skip
def test_what_is_nearer_wins(
    find: Callable[..., Path], fallback: str, xdg: str, own: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert find() == tmp_path / fallback / "sloth"
    monkeypatch.setenv(xdg, "relative/is/ignored")
    assert find() == tmp_path / fallback / "sloth"
    monkeypatch.setenv(xdg, "/base")
    assert find() == Path("/base/sloth")
    monkeypatch.setenv(own, "~/mine")
    assert find() == tmp_path / "mine"
    assert find(Path("/given")) == Path("/given")
    monkeypatch.chdir(tmp_path)
    assert find(Path("here")) == tmp_path / "here"


@pytest.mark.parametrize("umask", [0o000, 0o022, 0o077, 0o177, 0o777])
def test_a_private_folder_and_its_new_parents_are_for_one_user_only(tmp_path: Path, umask: int) -> None:
    before = os.umask(umask)
    try:
        made = private(tmp_path / "a" / "b" / "c")
    finally:
        os.umask(before)
    for folder in (made, made.parent, made.parent.parent):
        assert stat.S_IMODE(folder.stat().st_mode) == 0o700
    assert private(made) == made
    (made / "file").touch()
    with pytest.raises(FileExistsError):
        private(made / "file")


def test_nobody_else_makes_private_folders() -> None:
    """`mkdir(mode=0o700, parents=True)` gives the mode to the last folder only: the first one that is made has everybody's."""
    root = Path(__file__).parents[3]
    texts = [path for name in ("sloth", "providers", "distributions", "addons") for path in (root / name).rglob("*.py")]
    assert len(texts) > 400
    assert [path.name for path in texts if re.search(r"mkdir\(.*0o700", path.read_text())] == ["directory_helpers.py"]


def test_missing_and_unreadable_are_two_answers(tmp_path: Path) -> None:
    assert folder_exists(tmp_path)
    assert not folder_exists(tmp_path / "a" / "b")
    (tmp_path / "disk").symlink_to(tmp_path / "gone" / "data")
    for path in (tmp_path / "disk", tmp_path / "disk" / "a" / "b"):
        with pytest.raises(FileNotFoundError, match="target does not exist") as caught:
            folder_exists(path)
        assert caught.value.filename == str(tmp_path / "disk")
    (tmp_path / "gone" / "data").mkdir(parents=True)
    assert folder_exists(tmp_path / "disk") and not folder_exists(tmp_path / "disk" / "a")
    (tmp_path / "file").touch()
    for path in (tmp_path / "file", tmp_path / "file" / "a"):
        with pytest.raises(NotADirectoryError):
            folder_exists(path)


@pytest.mark.parametrize("name", ["", "..", "../x", "a/b", "A", "-a", "a-", "a" * 64, "ä", "a\n", "a.b"])
def test_a_name_that_would_leave_the_folder_is_refused(name: str, tmp_path: Path) -> None:
    with pytest.raises(UsageError) as caught:
        cluster_dir(tmp_path, name)
    assert caught.value.code == "usage/cluster-name"


@pytest.mark.parametrize("name", ["a", "demo-1", "0", "a" * 63])
def test_a_name_is_a_folder_below_clusters(name: str, tmp_path: Path) -> None:
    assert cluster_dir(tmp_path, name) == tmp_path / "clusters" / name
