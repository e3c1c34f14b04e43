"""tests/passed.txt: when each suite last passed, and with which inputs. Only the runner writes it."""

from __future__ import annotations

import fcntl
import hashlib
import subprocess
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from tests.suites import Suite

HEADING = "# suite, digest of its inputs, end of the run (UTC), seconds. Written by tests/run.py: commit it, never edit it.\n"
TIME = "%Y-%m-%dT%H:%M"


@dataclass(frozen=True)
class Entry:
    """The last pass of one suite."""

    digest: str
    ended: datetime
    seconds: int


class Ledger:
    """The ledger of one checkout."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.path = root / "tests" / "passed.txt"

    def entries(self) -> dict[str, Entry]:
        """By the suite's name."""
        if not self.path.exists():
            return {}
        with self.path.open(encoding="utf-8") as file:
            fcntl.flock(file, fcntl.LOCK_SH)
            return _parse(file.read())

    def digest(self, suite: Suite) -> str | None:
        """Of the suite's inputs; None while they have changes that are not committed, and outside a repository.

        It covers contents, not history, so it survives a rebase.
        """
        try:
            if self._git("status", "--porcelain", "--untracked-files=all", "--", *suite.watched()):
                return None
            return hashlib.sha256(self._git("ls-tree", "-r", "HEAD", "--", *suite.watched())).hexdigest()[:16]
        except subprocess.CalledProcessError:
            return None

    def record(self, name: str, entry: Entry, known: Collection[str]) -> None:
        """Replace the suite's line, and drop those of suites that are not `known`. Another runner may be doing the same."""
        with self.path.open("a+", encoding="utf-8") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            file.seek(0)
            entries = {key: each for key, each in _parse(file.read()).items() if key in known} | {name: entry}
            file.truncate(0)
            file.write(HEADING)
            file.writelines(f"{key} {each.digest} {each.ended:{TIME}} {each.seconds}\n" for key, each in sorted(entries.items()))

    def _git(self, *words: str) -> bytes:
        """The same output with anyone's settings. It takes no lock, which would fail a commit made at that moment."""
        command = ["git", "--no-optional-locks", "-c", "core.quotePath=true", *words]
        return subprocess.run(command, cwd=self.root, capture_output=True, check=True).stdout


def _parse(text: str) -> dict[str, Entry]:
    """A merge may leave two lines for one suite (.gitattributes): the later pass counts."""
    return dict(sorted(_passes(text), key=lambda row: row[1].ended))


def _passes(text: str) -> Iterator[tuple[str, Entry]]:
    """Other lines, such as the markers of a conflict, are left out: at worst a suite runs again."""
    for line in text.splitlines():
        with suppress(ValueError):
            name, digest, ended, seconds = line.split()
            yield name, Entry(digest, datetime.strptime(ended, TIME).replace(tzinfo=UTC), int(seconds))
