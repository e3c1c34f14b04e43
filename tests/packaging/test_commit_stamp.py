"""A package names the commit that it was built from, also by way of the sdist."""

import shutil
import subprocess
import sys
import tarfile
import zipfile

from sloth.build_commit import find_commit
from sloth.files.extract_tar_safely import extract
from tests.runner.suites import ROOT
from tests.unit.test_commit import commit_all

COVERS = ("sloth/build_commit.py", "tools/build_hook.py")

# The least that the real pyproject.toml builds from, and what hides the build hook's byte code from git.
FILES = """
    pyproject.toml README.md docs/reference/errors.md docs/reference/findings.md
    requirements/micro.txt requirements/node.txt sloth/__init__.py sloth/build_commit.py tools/build_hook.py
    .gitignore
"""


def build(source, target, out):
    command = [sys.executable, "-m", "hatchling", "build", "--target", target, "--directory", out]
    subprocess.run(command, cwd=source, check=True, capture_output=True)
    return next(out.iterdir())


def read_commit(wheel):
    with zipfile.ZipFile(wheel) as archive:
        archive.extractall(wheel.parent / "site")
    return find_commit(wheel.parent / "site/sloth")


def test_wheels_of_a_checkout_and_of_its_sdist_name_the_commit(tmp_path):
    checkout = tmp_path / "checkout"
    for name in FILES.split():
        (checkout / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, checkout / name)
    head = commit_all(checkout)
    assert read_commit(build(checkout, "wheel", tmp_path / "direct")) == head
    with tarfile.open(build(checkout, "sdist", tmp_path / "sdist")) as sdist:
        extract(sdist, tmp_path / "unpacked")
    [unpacked] = (tmp_path / "unpacked").iterdir()
    assert read_commit(build(unpacked, "wheel", tmp_path / "by-sdist")) == head
    assert subprocess.check_output(["git", "status", "--porcelain"], cwd=checkout) == b""
