"""Reads a user's Git checkout. Nothing here writes to the checkout's files, index, objects or branches."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from sloth.errors import ConfigError
from sloth.git.process import build_git_error, run_git, run_git_unchecked

_HISTORY = 10_000  # commits
_LOGIN = r"^(core\.sshcommand$|ssh\.|credential\.|http\.)"


@dataclass(frozen=True)
class Checkout:
    """A user's Git checkout. All methods raise SlothError."""

    root: Path

    def find_remote_url(self) -> str:
        """Return the URL of `origin` or of the only remote. Without a remote, return the checkout's own directory."""
        names = run_git(self.root, "remote").split()
        if not names:
            return str(self.root)
        if "origin" not in names and len(names) > 1:
            summary = f"{self.root} has the remotes {', '.join(names)}, and none is named origin"
            raise ConfigError("git/no-repository", summary, hint="set spec.git.repository")
        address = run_git(self.root, "remote", "get-url", "--", "origin" if "origin" in names else names[0])
        return address if ":" in address.partition("/")[0] else str((self.root / Path(address).expanduser()).resolve())

    def read_login_settings(self) -> dict[str, str]:
        """Return the Git settings with which this checkout logs in to hosts.

        Users may set a key for one checkout, or with `includeIf` for a directory of checkouts.
        """
        entries = os.fsdecode(run_git_unchecked(self.root, "config", "-z", "--get-regexp", _LOGIN).stdout).split("\0")
        found = {key: value if given else "true" for key, given, value in (each.partition("\n") for each in entries) if key}
        return {key: value for key, value in found.items() if not key.endswith(".extraheader")}  # GitHub refuses two logins

    def is_shallow(self) -> bool:
        return run_git(self.root, "rev-parse", "--is-shallow-repository") == "true"

    def list_history(self) -> list[str]:
        """The commits of the current branch, newest first."""
        return (
            run_git_unchecked(self.root, "rev-list", "--topo-order", f"--max-count={_HISTORY}", "HEAD", "--")
            .stdout.decode()
            .split()
        )

    def list_files(self, paths: Sequence[str], *, tracked: bool) -> list[str]:
        """List the tracked files at or below `paths`. If `tracked` is false, list the new files that are not ignored."""
        which = ("--cached",) if tracked else ("--others", "--exclude-standard")
        return [name for name in run_git(self.root, "ls-files", "-z", *which, "--", *paths).split("\0") if name]

    def list_sparse_excluded(self, paths: Sequence[str]) -> set[str]:
        """The files that a sparse checkout lacks on purpose."""
        lines = run_git(self.root, "ls-files", "-z", "-t", "--", *paths).split("\0")
        return {line[2:] for line in lines if line.startswith("S ")}

    def store_files(self, names: Sequence[str], objects: Path) -> list[str]:
        """Write files into another repository's `objects` as `git add` would, with its line endings and filters."""
        variables = {"GIT_OBJECT_DIRECTORY": str(objects)}
        found: list[str] = []
        for start in range(0, len(names), 200):
            found += run_git(self.root, "hash-object", "-w", "--", *names[start : start + 200], variables=variables).split()
        return found


def find_checkout(folder: Path) -> Checkout | None:
    """Return the checkout that contains `folder`, or None. Raises SlothError."""
    done = run_git_unchecked(folder, "rev-parse", "--show-toplevel")
    if done.returncode and b"not a git repository" not in done.stderr:
        raise build_git_error(folder, "rev-parse", done)
    return None if done.returncode else Checkout(Path(os.fsdecode(done.stdout).removesuffix("\n")).resolve())
