"""A base and a difference together give back the volume exactly. rsync is the judge."""

import os
import random
import re
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from sloth.backup.integrity import read_damage_report
from sloth.backup.names import build_volume_filename
from sloth.errors import ConnectError, KubernetesError, StepError, UsageError
from sloth.model.local_volume_types import Base
from tests.tools import missing, system
from tests.unit.backup.material import CHANGED, keys, pack_command
from tests.unit.backup.unpack.conftest import BACKUP, ROWS

LATER = "shop-20300102T000000Z"
NAMES = (
    "a",
    "a ",
    "b",
    "a b",
    "a.b",
    "-r",
    "*",
    "[ab]",
    "a\\b",
    "\\141",
    "new\nline",
    "a\n.",
    "a\tb",
    "ü",
    "\udcff",
    "#",
    "x" * 120,
)


@pytest.fixture
def node(node, tmp_path, monkeypatch):
    """A volume with enough data for a base, on a node whose clock says that no file is of the last second."""
    (node.source / "large").write_bytes(ROWS * 3)
    (tmp_path / "lists").mkdir()
    add_program(node, "date", '[ "$1" != +%s ] || exec echo 4000000000; exec /bin/date "$@"')
    add_program(node, "sync", "")  # it would wait for the writes of all other tests
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:{os.environ['PATH']}")
    return node


def add_program(node, name, text):
    path = node.home / "bin" / name
    path.parent.mkdir(exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


def pack(node, new, base="-", codes=(0,)):
    """Return the copy and its role."""
    env = {**os.environ, "LIST": f"{node.home}/lists/volume", "NEW": new, "BASE": base}
    command = f"{pack_command(str(node.source), keys().certificate)} {node.home}/report"
    done = subprocess.run(["sh", "-c", command], env=env, capture_output=True, check=False)
    assert done.returncode in codes, done.stderr
    return done.stdout, (node.home / "report.summary").read_text().split()[1]


def store_base(node, way="file", codes=(0,)):
    data, role = pack(node, "1", codes=codes)
    assert role == "base"
    node.back_up(way, data=data)
    node.base = Base(file=node.copy.file, size=node.copy.size, sha256=node.copy.sha256, unpacked=1)


def store_difference(node, way="file", codes=(0,)):
    data, role = pack(node, "2", "1", codes)
    assert role == "difference"
    node.stored = node.stored.with_name(build_volume_filename(LATER, 1))
    node.back_up(way, data=data, base=node.base)


def compare(source, folder):
    """List what rsync would change in the folder."""
    rsync = [system("rsync", "rsync"), "-aHAXni", "--checksum", "--delete", "--numeric-ids"]
    # Each direction shows only the hard links of its source.
    return [subprocess.check_output([*rsync, f"{one}/", f"{other}/"]) for one, other in ((source, folder), (folder, source))]


def assert_exact(node, folder=None):
    assert compare(node.source, folder or node.folder) == [b"", b""]


def list_paths(top):
    found = [Path(folder, name) for folder, folders, files in os.walk(top) for name in (*folders, *files)]
    return sorted(path for path in found if path != top / "large")


def is_folder(path):
    return path.is_dir() and not path.is_symlink()


def clear(path):
    shutil.rmtree(path) if is_folder(path) else path.unlink(missing_ok=True)


def edit(rng, top, outside):
    """Make one random change. What is at a new path gives way, so types change too."""
    paths = list_paths(top)
    files = [path for path in paths if path.is_file() and not path.is_symlink()]
    old = rng.choice(paths or [top / "a"])
    new = rng.choice([top, *filter(is_folder, paths)]) / rng.choice(NAMES)
    kind = rng.choice(
        ["write"] * 5 + ["mkdir"] * 3 + ["rename", "link"] * 2 + ["symlink", "fifo", "delete", "patch", "own", "mark"]
    )
    if kind in ("write", "mkdir", "symlink", "fifo"):
        new = old if rng.random() < 0.2 else new
        clear(new)
        target = rng.choice([outside, "..", "a", outside / "a"])
        make = {"write": lambda: new.write_bytes(rng.randbytes(9)), "symlink": lambda: new.symlink_to(target), "mkdir": new.mkdir}
        make.get(kind, lambda: os.mkfifo(new))()
    elif kind == "delete":
        clear(old)
    elif kind == "rename" and paths and not new.is_relative_to(old) and not old.is_relative_to(new):
        clear(new)
        old.rename(new)
    elif kind == "link" and files and not (old := rng.choice(files)).is_relative_to(new):
        clear(new)
        new.hardlink_to(old)
    elif kind == "patch" and files:  # only the time of the last change shows it
        old = rng.choice(files)
        before = old.stat()
        old.write_bytes(rng.randbytes(before.st_size))
        os.utime(old, ns=(before.st_atime_ns, before.st_mtime_ns))
    elif kind == "own" and paths:
        os.lchown(old, rng.randrange(3), rng.randrange(3))
    elif kind == "mark" and (old in files or is_folder(old)):
        old.chmod(rng.choice([0o700, 0o2755, 0o444]))
        os.removexattr(old, "user.mark") if "user.mark" in os.listxattr(old) else os.setxattr(old, "user.mark", b"1")


@pytest.mark.parametrize("seed", range(int(os.environ.get("SLOTH_TEST_SEEDS", "6"))))
def test_random_changes_come_back_exactly(node, seed):
    if os.geteuid():
        missing("only root can change owners")
    rng, outside = random.Random(seed), node.home / "outside"
    outside.mkdir()
    (node.source / "rows").unlink()
    for name in NAMES:
        (outside / name).write_text("not of the volume")
    for _ in range(150):
        edit(rng, node.source, outside)
    store_base(node)
    for _ in range(2):
        for _ in range(25):
            edit(rng, node.source, outside)
        store_difference(node)
        assert node.copy.size < node.base.size / 20
        node.restore()
        assert_exact(node)
    assert {path.name: path.read_text() for path in outside.iterdir()} == dict.fromkeys(NAMES, "not of the volume")


def change_some(node, way="file"):
    for name in ("docs/kept", "docs/edited", "docs/deleted", "gone/file"):
        (node.source / name).parent.mkdir(exist_ok=True)
        (node.source / name).write_text(name)
    store_base(node, way)
    (node.source / "docs/edited").write_text("edited")
    (node.source / "docs/added").write_text("added")
    (node.source / "docs/deleted").unlink()
    shutil.rmtree(node.source / "gone")
    store_difference(node, way)


@pytest.mark.parametrize(("way", "inside"), [("url", False), ("parts", False), ("file", True)])
def test_both_files_take_each_way(node, way, inside):
    (node.folder / "newer").unlink()
    change_some(node, way)
    node.restore(inside=inside)
    os.utime(node.folder, ns=(0, node.source.stat().st_mtime_ns))
    assert_exact(node)


def test_the_recipe_of_the_reference_opens_base_and_difference(node):
    change_some(node)
    page = (Path(__file__).parents[4] / "docs/reference/backup.md").read_text()
    [recipe] = [block for block in page.split("```")[1::2] if ".sloth-backup-kept" in block]
    (node.stored.parent / "key.pem").write_text(keys().key.reveal())
    subprocess.run(["sh", "-ec", re.sub(r"\bNAME\b", LATER, recipe.replace("BASE", BACKUP))], cwd=node.stored.parent, check=True)
    for folder in (node.source, node.stored.parent / "data"):  # the recipe does not keep the times of folders
        subprocess.run(["find", folder, "-type", "d", "-exec", "touch", "-d", "@0", "{}", "+"], check=True)
    assert_exact(node, node.stored.parent / "data")


@pytest.mark.parametrize("member", ["docs", "docs/kept", "docs/edited", "docs/added"])
def test_one_path_comes_from_either_file(node, member):
    change_some(node)
    node.restore(member=member)
    assert subprocess.run(["diff", "-r", node.source / member, node.folder / member], check=False).returncode == 0
    assert sorted(os.listdir(node.folder)) == ["docs", "newer"]


@pytest.mark.parametrize("member", ["docs/deleted", "gone", "never"])
def test_path_that_was_deleted_since_the_base_is_not_in_the_copy(node, member):
    change_some(node)
    with pytest.raises(UsageError, match="is not in the copy"):
        node.restore(member=member)
    assert node.is_unchanged()


def test_path_with_a_hard_link_elsewhere_in_the_base(node):
    for name in ("one", "two"):
        (node.source / name).hardlink_to(node.source / "rows")
    change_some(node)
    for name in ("one", "two"):
        node.restore(member=name)
        assert (node.folder / name).read_bytes() == ROWS


def test_damaged_base_is_noted_at_its_own_backup(node):
    change_some(node)
    base = node.stored.with_name(node.base.file)
    base.write_bytes(base.read_bytes()[:-1] + bytes([base.read_bytes()[-1] ^ 1]))
    with pytest.raises(KubernetesError, match="does not match"):
        node.restore()
    assert node.is_unchanged() and node.is_noted() and not read_damage_report(node.place, LATER)


def test_difference_is_refused_with_a_base_that_lacks_its_files(node):
    change_some(node)
    difference = node.copy
    (node.source / "docs/kept").unlink()
    node.stored = node.stored.with_name(node.base.file)
    store_base(node)
    node.copy = replace(difference, base=node.base)
    with pytest.raises(StepError) as caught:
        node.restore()
    assert "the base lacks files" in caught.value.detail and node.is_unchanged()


@pytest.mark.parametrize("role", ["base", "difference"])
def test_next_run_takes_up_either_transfer(node, role):
    change_some(node, "url")

    def cut_line(step):
        if f"role={role}" in getattr(step, "run", ""):
            raise ConnectError("connect/lost", "cut", hint="sloth status")

    node.after = cut_line
    with pytest.raises(ConnectError):
        node.restore()
    node.after = lambda _step: None
    node.restore()
    assert_exact(node)
    assert len([path for path, _ in node.requests if node.base.file in path]) == 3  # two probes and one download


def around_tar(node, before, after=":"):
    """Change the volume between its listing and its packing."""
    add_program(
        node,
        "tar",
        f'case $* in *--sparse*) ;; *) exec /bin/tar "$@" ;; esac\ncd {node.source}; {before}; /bin/tar "$@"; {after}',
    )


@pytest.mark.parametrize(
    ("before", "after", "later"),
    [
        ("touch late", ":", "rm late"),
        ("mv one hidden", "mv hidden one", ":"),
        ("mv one x; mv two one; mv x two", ":", "mv one x; mv two one; mv x two"),
    ],
)
def test_changes_during_the_base_spoil_no_difference(node, before, after, later):
    subprocess.run("mkdir one two; echo 1 >one/file; echo 2 >two/file", shell=True, cwd=node.source, check=True)
    around_tar(node, before, after)
    store_base(node, codes=(CHANGED,))
    (node.home / "bin/tar").unlink()
    subprocess.run(later, shell=True, cwd=node.source, check=True)
    store_difference(node)
    node.restore()
    assert_exact(node)


def test_link_that_replaces_a_folder_during_the_difference_is_never_followed(node):
    outside = node.home / "outside"
    outside.mkdir()
    (outside / "edited").write_text("not of the volume")
    change_some(node)
    around_tar(node, f"rm -r docs; ln -s {outside} docs")
    store_difference(node, codes=(CHANGED,))
    node.restore()
    assert_exact(node)
    assert os.listdir(outside) == ["edited"]


@pytest.mark.parametrize(
    ("change", "role"),
    [
        ("rm ../lists/*", "base"),
        ("touch large", "base"),
        ("rm large; head -c 500000 /dev/zero >small", "base"),
        ("head -c 3000000 /dev/zero >more", "base"),
        ("rm large", "full"),
        ("rm -r ../lists", "full"),
    ],
)
def test_copy_is_a_full_one_in_doubt_or_if_a_difference_saves_little(node, change, role):
    store_base(node)
    subprocess.run(change, shell=True, cwd=node.source, check=True)
    assert pack(node, "2", "1")[1] == role


def test_file_of_the_last_second_is_stored_again(node):
    add_program(node, "date", f"echo {int((node.source / 'rows').stat().st_ctime) + 1}")
    store_base(node)
    assert pack(node, "2", "1")[1] == "base"
