"""sloth names the commit of its own checkout, and never another."""

import subprocess

import pytest
from typer.testing import CliRunner

from sloth import __version__
from sloth.build_commit import COMMIT_FILE, find_commit
from sloth.cli import main
from sloth.operations.support import collect

COVERS = ("sloth/build_commit.py",)

STAMPED = "c0d45f4c" * 5


def git(root, *words):
    identity = ["-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
    return subprocess.run(["git", *identity, *words], cwd=root, check=True, capture_output=True, text=True).stdout.strip()


def commit_all(root):
    """Make the folder a repository with one commit, and return that."""
    for words in (["init"], ["add", "."], ["commit", "--allow-empty", "--message", "all"]):
        git(root, *words)
    return git(root, "rev-parse", "HEAD")


@pytest.fixture
def package(tmp_path):
    """The package in a source tree that is no repository yet."""
    for folder in ("sloth", "tools"):
        (tmp_path / "source" / folder).mkdir(parents=True)
    (tmp_path / "source/tools/build_hook.py").touch()
    return tmp_path / "source/sloth"


def test_checkout_names_its_head_whatever_git_dir_says(package, monkeypatch):
    head = commit_all(package.parent)
    monkeypatch.setenv("GIT_DIR", str(package))
    assert find_commit(package) == head


def test_checkout_without_git_names_none(package, monkeypatch):
    commit_all(package.parent)
    monkeypatch.setenv("PATH", "")
    assert find_commit(package) == ""


def test_repository_around_the_source_is_not_taken_for_sloths(package, tmp_path):
    commit_all(tmp_path)
    assert find_commit(package) == ""


def test_package_installed_into_a_repository_keeps_its_own_commit(package):
    (package.parent / "tools/build_hook.py").unlink()
    (package / COMMIT_FILE).write_text(f"{STAMPED}\n")
    commit_all(package.parent)
    assert find_commit(package) == STAMPED


@pytest.mark.parametrize("content", [b"", b"main\n", b"\xff"])
def test_damaged_stamp_names_none(package, content):
    (package / COMMIT_FILE).write_bytes(content)
    assert find_commit(package) == ""


@pytest.mark.parametrize(("commit", "told"), [(STAMPED, f"commit {STAMPED}\n"), ("", "")])
def test_version_keeps_its_stdout(monkeypatch, commit, told):
    monkeypatch.setattr(main, "find_commit", lambda: commit)
    done = CliRunner().invoke(main.app, ["--version"])
    assert (done.exit_code, done.stdout, done.stderr) == (0, f"sloth {__version__}\n", told)


@pytest.mark.parametrize(("commit", "told"), [(STAMPED, STAMPED), ("", "unknown")])
def test_support_file_names_the_commit(monkeypatch, tmp_path, commit, told):
    monkeypatch.setattr(collect, "find_commit", lambda: commit)
    assert dict(collect.list_local_files("", tmp_path, "shop"))["versions.txt"].endswith(f"\ncommit {told}\n")
