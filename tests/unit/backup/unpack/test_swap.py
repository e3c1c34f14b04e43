"""A mount point, or one path of a volume, gets its data back, and nothing that was there is deleted."""

import os
import subprocess
from pathlib import Path

import pytest

from sloth.backup.unpack_volume_on_node import normalize_member
from sloth.errors import StepError, UsageError
from tests.tools import missing
from tests.unit.backup.unpack.conftest import ROWS
from tests.unit.backup.unpack.test_transfer import fail

ODD = "-[a]* \\n'$(x)\n"


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


@pytest.fixture
def mounted(node):
    """The folder is a file system of 1 MiB."""
    if os.geteuid() or subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", node.folder], check=False).returncode:
        missing("only root can mount a file system")
    write(node.folder, {"newer": "newer"})
    yield node
    subprocess.run(["umount", node.folder], check=True)


def test_mount_point_gets_content_owner_and_mode(mounted):
    node = mounted
    write(node.source, {".hidden": "old", ".sloth-before-1/left": "", ".sloth-unpacking/left": ""})
    write(node.folder, {".hidden": "new", "lost+found/#12": "saved"})
    (node.source / "lost+found").mkdir()
    os.chown(node.source, 70, 71)
    node.source.chmod(0o2750)
    node.back_up()
    aside = Path(node.restore(inside=True).aside)
    assert set(os.listdir(node.folder)) == {"rows", ".hidden", "lost+found", aside.name}
    assert set(os.listdir(aside)) == {"newer", ".hidden"} and (node.folder / "lost+found/#12").exists()
    top = node.folder.stat()
    assert (top.st_uid, top.st_gid, top.st_mode & 0o7777) == (70, 71, 0o2750)


@pytest.mark.parametrize("way", ["url", "earlier format"])
def test_disk_that_fills_up_is_no_damage(mounted, way):
    write(mounted.source, {f"log-{number}": "x" * 500_000 for number in range(9)})
    mounted.back_up(way)
    assert fail(mounted, inside=True) == "node/disk-full" and not mounted.is_noted()


def test_swap_that_was_cut_off_keeps_the_earlier_data_together(node):
    older = ".sloth-before-20200101T000000Z"
    write(node.folder, {".sloth-before-unfinished/newer": "first", ".sloth-unpacking/1/rows": "half", f"{older}/a": ""})
    node.back_up()
    swapped = node.restore(inside=True)
    assert sorted(file.read_text() for file in Path(swapped.aside).iterdir()) == ["first", "newer"]
    assert swapped.older == (older,) and (node.folder / "rows").read_bytes() == ROWS


@pytest.mark.parametrize(("way", "inside"), [("file", False), ("file", True), ("earlier format", False)])
def test_one_path_comes_back_and_the_rest_stays(node, way, inside):
    write(node.source, {f"{ODD}/{ODD}/file": "old", f"{ODD}/other": "old"})
    write(node.folder, {f"{ODD}/{ODD}/file": "new", f"{ODD}/other": "new"})
    node.back_up(way)
    aside = Path(node.restore(member=f"{ODD}/{ODD}", inside=inside).aside)
    found = [file.read_text() for file in (node.folder / ODD / ODD / "file", node.folder / ODD / "other", aside / ODD / "file")]
    assert found == ["old", "new", "new"] and not (node.folder / "rows").exists()


def test_missing_folders_above_a_path_are_created_as_they_were(node):
    write(node.source, {"a/b/file": "old", "a/b/other": "old"})
    (node.source / "a").chmod(0o2751)
    node.back_up()
    assert node.restore(member="a/b/file").aside == ""
    assert os.listdir(node.folder / "a/b") == ["file"]
    assert all((node.folder / name).stat().st_mode == (node.source / name).stat().st_mode for name in ("a", "a/b"))


@pytest.mark.parametrize("name", ["rows", "twin"])
def test_either_name_of_a_hard_link_comes_back(node, name):
    os.link(node.source / "rows", node.source / "twin")
    node.back_up()
    node.restore(member=name)
    assert (node.folder / name).read_bytes() == ROWS and set(os.listdir(node.folder)) == {"newer", name}


@pytest.mark.parametrize(("way", "member"), [("file", "row*"), ("file", "link/rows"), ("earlier format", "newer")])
def test_path_that_is_not_in_the_copy_changes_nothing(node, way, member):
    (node.source / "link").symlink_to(node.source)
    node.back_up(way)
    assert fail(node, member=member) == "volumes/path" and not node.is_noted()


def test_links_in_the_volume_are_not_followed(node):
    outside = node.home / "outside"
    write(node.home, {"source/a/file": "old", "outside/file": "the host's"})
    for name in ("a", ".sloth-unpacking", ".sloth-before-unfinished"):
        (node.folder / name).symlink_to(outside)
    node.back_up()
    for how in ({"member": "a/file"}, {"inside": True}):
        with pytest.raises(StepError) as caught:
            node.restore(**how)
        assert "is a link" in caught.value.detail
    assert Path(node.restore(member="a").aside, "a").is_symlink()
    assert [file.read_text() for file in outside.iterdir()] == ["the host's"]


@pytest.mark.parametrize("path", ["", "/", ".", "..", "a/../b", "a\0"])
def test_path_must_name_something_within_the_volume(path):
    with pytest.raises(UsageError):
        normalize_member(path)
    assert normalize_member("/./a//..b/") == "a/..b"


@pytest.mark.parametrize("how", [{}, {"inside": True}, {"member": "db"}, {"member": "db/log"}])
def test_disk_below_the_replaced_data_is_refused(mounted, how):
    node, disk = mounted, mounted.folder / "db/log"
    disk.mkdir(parents=True)
    write(node.source, {"db/log/1": "older"})
    node.back_up()
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", disk], check=True)
    try:
        with pytest.raises(StepError) as caught:
            node.restore(**how)
        assert "a disk is mounted" in caught.value.detail and not node.is_noted()
        assert disk.is_mount() and sorted(os.listdir(node.folder)) == ["db", "newer"]
        node.restore(member="rows")  # beside it
    finally:
        for point in filter(Path.is_mount, list(node.folder.rglob("log"))):
            subprocess.run(["umount", point], check=True)
    assert (node.folder / "rows").read_bytes() == ROWS


def test_without_nosymfollow_only_a_restore_beside_running_pods_is_refused(node, tmp_path, monkeypatch):
    write(tmp_path / "bin", {"unshare": "#!/bin/sh\nexit 32\n", "id": "#!/bin/sh\necho 0\n"})  # mount(8): 32 is a failure
    for program in (tmp_path / "bin").iterdir():
        program.chmod(0o755)
    node.back_up()
    monkeypatch.setenv("PATH", str(tmp_path / "bin"), prepend=os.pathsep)
    with pytest.raises(StepError) as caught:
        node.restore(inside=True, member="rows")
    assert "nosymfollow" in caught.value.detail and node.is_unchanged() and not node.is_noted()
    node.restore(inside=True)
    assert (node.folder / "rows").read_bytes() == ROWS
