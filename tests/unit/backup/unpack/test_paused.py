"""A copy that ends with the changes of a pause gives back the volume as it was during that pause. rsync is the judge.

The volume changes only at gates around the live copy, so nothing is frozen here. tests/lab/test_pause.py has the real freezer.
"""

# ruff: noqa: F811  the fixture `node` is imported
import os
import random
import struct
import subprocess
import tempfile
import time
from pathlib import Path

import pytest

from sloth.backup.names import build_volume_filename
from sloth.backup.scripts import render_template
from sloth.errors import UsageError
from sloth.model.local_volume_types import Base
from tests.tools import missing
from tests.unit.backup.material import keys
from tests.unit.backup.unpack.conftest import BACKUP, ROWS
from tests.unit.backup.unpack.test_difference import LATER, NAMES, add_program, assert_exact, edit, node  # noqa: F401  fixture

PAUSED = 5
GATED_TAR = """
case $* in *--transform*) ;; *--sparse*) gate() { touch $SET/$1; while [ -e $SET/$1 ]; do sleep 0.01; done; }
  gate before; /bin/tar "$@"; code=$?; gate after; exit $code ;;
esac
exec /bin/tar "$@"
"""


def back_up(node, before=":", after=":", *, base=None, code=PAUSED):
    """Store a copy. `before` and `after` are functions or shell commands, which run between the listing and the pause."""
    home = Path(tempfile.mkdtemp(dir=node.home))
    for name, text in {
        "pack": render_template("pack_volume.sh"),
        "pause": render_template("pause_pods.sh"),
        "pods": "",
        "requests": "",
    }.items():
        (home / name).write_text(text)
    add_program(node, "tar", GATED_TAR)
    env = {**os.environ, "SET": str(home), "SCRATCH": f"{home}/scratch", "RESERVE": "0", "LIST": f"{node.home}/lists/volume"}
    env |= {"NEW": "2", "BASE": "1"} if base else {"NEW": "1", "BASE": "-"}
    command = ["sh", home / "pack", node.source, keys().certificate, home / "report"]
    with (home / "copy").open("wb") as output, subprocess.Popen(command, env=env, stdout=output) as pack:
        for gate, change in ((home / "before", before), (home / "after", after)):
            while not gate.exists():
                assert pack.poll() is None
                time.sleep(0.01)
            try:
                change() if callable(change) else subprocess.run(change, shell=True, cwd=node.source, check=True)
            finally:
                gate.unlink()
    (node.home / "bin/tar").unlink()
    unpacked, role = (home / "report.summary").read_text().split()
    assert (pack.returncode, role) == (code, "difference" if base else "base")
    node.stored = node.stored.with_name(build_volume_filename(LATER if base else BACKUP, 1))
    node.back_up(data=(home / "copy").read_bytes(), paused=code == PAUSED, base=base, unpacked=int(unpacked))
    return Base(file=node.copy.file, size=node.copy.size, sha256=node.copy.sha256, unpacked=1)


@pytest.mark.parametrize("seed", range(int(os.environ.get("SLOTH_TEST_SEEDS", "3"))))
def test_random_changes_during_a_base_and_a_difference_come_back_exactly(node, seed):
    if os.geteuid():
        missing("only root can change owners")
    rng, outside = random.Random(seed), node.home / "outside"
    outside.mkdir()
    (node.source / "rows").unlink()
    for name in NAMES:
        (outside / name).write_text("not of the volume")

    def change(count=15):
        for _ in range(count):
            edit(rng, node.source, outside)

    change(120)
    base = None
    for _ in range(2):
        base = back_up(node, change, change, base=base)
        node.restore()
        assert_exact(node)
        change()
    assert {path.name: path.read_text() for path in outside.iterdir()} == dict.fromkeys(NAMES, "not of the volume")


def test_directory_that_the_live_copy_has_missed_comes_back(node):
    subprocess.run("mkdir one; cp rows one/file", shell=True, cwd=node.source, check=True)
    base = back_up(node, code=0)
    back_up(node, "mv one hidden", "mv hidden one", base=base)
    node.restore()
    assert_exact(node)


def test_file_that_was_away_during_the_pause_of_the_base_is_stored_again(node):
    subprocess.run("mkdir one; cp rows one/file", shell=True, cwd=node.source, check=True)
    base = back_up(node, after="mv one hidden")
    (node.source / "hidden").rename(node.source / "one")
    back_up(node, base=base, code=0)
    node.restore()
    assert_exact(node)


def change_documents(node, base=None):
    make = "mkdir -p docs; for name in edited deleted; do cp rows docs/$name; done; test -e docs/kept || echo kept >docs/kept"
    subprocess.run(make, shell=True, cwd=node.source, check=True)
    return back_up(node, after="echo edited >docs/edited; echo added >>docs/added; rm docs/deleted", base=base)


@pytest.mark.parametrize("is_difference", [False, True])
def test_one_path_comes_from_the_pause(node, is_difference):
    base = change_documents(node)
    if is_difference:
        change_documents(node, base)
    with pytest.raises(UsageError, match="is not in the copy"):
        node.restore(member="docs/deleted")
    assert node.is_unchanged()
    for member in ("docs/kept", "docs/edited", "docs/added", "docs"):
        node.restore(member=member)
        assert subprocess.run(["diff", "-r", node.source / member, node.folder / member], check=False).returncode == 0
    assert sorted(os.listdir(node.folder)) == ["docs", "newer"]


def test_restore_needs_no_room_for_two_versions_of_a_file(node):
    back_up(node, after="echo more >>large")
    if os.geteuid() or subprocess.run(["mount", "-t", "tmpfs", "-o", "size=3m", "tmpfs", node.folder], check=False).returncode:
        pytest.skip("only root can mount a small file system")
    try:
        node.restore(inside=True)
        assert (node.folder / "large").read_bytes() == ROWS * 3 + b"more\n"
    finally:
        subprocess.run(["umount", node.folder], check=True)


def test_no_file_inherits_the_default_acl_of_the_volume(node):
    # linux/posix_acl_xattr.h: a version, then tag, rights and id for the owner, a user, group, mask and others.
    entries = [(1, 7, -1), (2, 7, 1234), (4, 5, -1), (16, 7, -1), (32, 0, -1)]
    (node.source / "directory").mkdir()
    try:
        os.setxattr(node.source, "system.posix_acl_default", b"\2\0\0\0" + b"".join(struct.pack("<HHi", *e) for e in entries))
    except OSError:
        pytest.skip("this file system has no ACLs")
    back_up(node, after="echo more >>rows; chmod 751 .")
    node.restore()
    assert_exact(node)


def test_the_recipe_of_the_reference_applies_the_changes_of_the_pause(node):
    change_documents(node)
    page = (Path(__file__).parents[4] / "docs/reference/backup.md").read_text()
    [recipe] = [block for block in page.split("```")[1::2] if ".sloth-backup-unchanged" in block]
    home = node.stored.parent
    (home / "key.pem").write_text(keys().key.reveal())
    extract = f"mkdir data; age -d -i key.pem {node.stored.name} | zstd -d | tar xi --numeric-owner -C data"
    subprocess.run(["sh", "-ec", extract + recipe], cwd=home, check=True)
    for folder in (node.source, home / "data"):  # the recipe does not keep the times of folders
        subprocess.run(["find", folder, "-type", "d", "-exec", "touch", "-d", "@0", "{}", "+"], check=True)
    assert_exact(node, home / "data")
