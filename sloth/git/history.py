"""Reads the history of the checkout that a spec is in, without contacting a remote."""

from __future__ import annotations

import io
import os
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from sloth.errors import SlothError
from sloth.files.data_and_cache_directories import is_in_git_checkout
from sloth.git.process import run_git, run_git_unchecked

_MAX_COMMITS = 10_000
_MAX_VERSIONS = 100


@dataclass(frozen=True)
class History:
    """The commits of the current branch. File names are relative to `folder`. All methods raise SlothError."""

    folder: Path
    commits: Sequence[str]  # abbreviated, HEAD first; in a shallow clone, HEAD's parents count too
    committed_at: int  # Unix seconds, of HEAD
    is_shallow: bool

    def list_changes(self, names: Sequence[str], since: float, *, anywhere: bool = False) -> list[str]:
        """List the commits that have changed the named files since the time `since`, oldest first.

        With `anywhere`, commits that are no longer reachable from HEAD count too, such as the commits before a reset.
        """
        words = ["--full-history", "--reverse", f"--max-age={int(since)}", "--reflog" if anywhere else "HEAD"]
        return [abbreviate(each) for each in run_git(self.folder, "rev-list", *words, "--", *names).split()[:_MAX_VERSIONS]]

    def is_amended(self, commit: str) -> bool:
        """Return whether the branch has an amended version of a dropped commit. Amending keeps the author and author time."""
        found = run_git_unchecked(self.folder, "rev-list", "--max-count=1", "--format=%ct %at %ae", commit, "--").stdout
        seconds, _, author = os.fsdecode(found).strip().partition("\n")[2].partition(" ")
        if not author:
            return False
        return author in run_git(
            self.folder, "rev-list", f"--max-age={int(seconds) + 1}", "--format=%at %ae", "HEAD", "--"
        ).split("\n")

    def read_files(self, commit: str, names: Sequence[str]) -> dict[str, bytes]:
        """Return the content of each file in `names` that exists in `commit`."""
        wanted = "".join(f"{commit}:./{name}\n" for name in names).encode()
        stream = io.BytesIO(run_git_unchecked(self.folder, "cat-file", "--batch", given=wanted).stdout)
        found: dict[str, bytes] = {}
        for name in names:
            if head := re.fullmatch(rb"[0-9a-f]+ (\w+) (\d+)\n", stream.readline()):
                content = stream.read(int(head[2]) + 1)[:-1]
                found |= {name: content} if head[1] == b"blob" else {}
        return found

    def is_same_project(self, other: History) -> bool:
        """Return whether both histories belong to the same directory of the same repository."""
        prefixes = {run_git(each.folder, "rev-parse", "--show-prefix") for each in (self, other)}
        remotes = {
            run_git_unchecked(each.folder, "remote", "get-url", "origin").stdout.rpartition(b"@")[2] for each in (self, other)
        }
        return len(prefixes) == 1 and (not set(self.commits).isdisjoint(other.commits) or (len(remotes) == 1 and all(remotes)))


def read_history(folder: Path | None) -> History | None:
    """Read the history of the checkout that contains `folder`. Returns None without a checkout or commit, or if Git fails."""
    with suppress(SlothError):
        if folder:
            commits = run_git(folder, "rev-list", "--topo-order", f"--max-count={_MAX_COMMITS}", "HEAD", "--").split()
            # `rev-list` hides the parents of a shallow clone's commit, but the commit itself names them.
            header = run_git(folder, "cat-file", "commit", "HEAD").partition("\n\n")[0]
            commits += re.findall(r"(?m)^parent (\w+)$", header)
            (seconds,) = re.findall(r"(?m)^committer .* (\d+) \S+$", header)
            is_shallow = run_git(folder, "rev-parse", "--is-shallow-repository") == "true"
            return History(folder, list(dict.fromkeys(map(abbreviate, commits))), int(seconds), is_shallow)
    return None


def explain_unreadable(folder: Path | None) -> str:
    """Say why Git cannot read the checkout that the directory is in. Return "" if it can, or if there is no checkout."""
    try:
        if folder and is_in_git_checkout(folder):
            run_git(folder, "rev-parse", "--git-dir")
    except SlothError as error:
        return f"The checkout's history cannot be read: {error.detail or error.summary}"
    return ""


def abbreviate(commit: str) -> str:
    return commit[:12]
