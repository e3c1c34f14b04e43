"""Ask Git which files have changed."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path


class NoBaseError(Exception):
    """Git cannot compare the checkout with that branch."""


def list_changed_files(root: Path, base: str) -> list[str]:
    """List what differs from the commit at which this branch left `base`, committed or not. A moved file counts twice."""
    start = _git(root, "merge-base", base, "HEAD").strip()
    changed = _git(root, "diff", "-z", "--name-only", "--no-renames", start, "--")
    untracked = _git(root, "ls-files", "-z", "--others", "--exclude-standard")
    return sorted(filter(None, (changed + untracked).split("\0")))


def list_edited_lines(root: Path, base: str, file: str) -> set[int]:
    """List the lines of a tracked file that differ from the commit at which this branch left `base`."""
    diff = _git(root, "diff", "--unified=0", _git(root, "merge-base", base, "HEAD").strip(), "--", file)
    hunks = re.findall(r"(?m)^@@ -\S+ \+(\d+)(?:,(\d+))?", diff)
    return {int(start) + offset for start, count in hunks for offset in range(max(1, int(count or 1)))}


def list_unreleased_changes(root: Path) -> list[list[str]]:
    """List the uncommitted files, then those of each commit, from the newest back to the last release before it."""
    release = _git(root, "rev-list", "-1", "--grep=^Release [0-9][0-9.]*$", "HEAD^@", "--").split()
    commits = _git(root, "rev-list", "--no-merges", "HEAD", "--not", *release, "--").split()
    listed = (_git(root, "diff-tree", "-r", "-z", "--root", "--name-only", "--no-commit-id", commit) for commit in commits)
    return [list_changed_files(root, "HEAD"), *(names.split("\0")[:-1] for names in listed)]


def _git(root: Path, *words: str) -> str:
    done = subprocess.run(["git", *words], cwd=root, capture_output=True, text=True, check=False)
    if done.returncode:
        raise NoBaseError(done.stderr.strip() or "they have no commit in common")
    return done.stdout
