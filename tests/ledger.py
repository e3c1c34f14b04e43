"""tests/passed.txt: when each suite last passed, and with which inputs. Only the runner writes it."""

from __future__ import annotations

import fcntl
import hashlib
import subprocess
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
        return _parse(self.path.read_text("utf-8")) if self.path.exists() else {}

    def digest(self, suite: Suite) -> str | None:
        """Of the suite's inputs; None while they have changes that are not committed.

        It covers contents, not history, so it survives a rebase.
        """
        if self._git("status", "--porcelain", "--", *suite.watched()):
            return None
        return hashlib.sha256(self._git("ls-tree", "-r", "HEAD", "--", *suite.watched())).hexdigest()[:16]

    def record(self, name: str, entry: Entry) -> None:
        """Replace the suite's line. Another runner may be doing the same."""
        with self.path.open("a+", encoding="utf-8") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            file.seek(0)
            entries = _parse(file.read()) | {name: entry}
            file.truncate(0)
            file.write(HEADING)
            file.writelines(f"{key} {each.digest} {each.ended:{TIME}} {each.seconds}\n" for key, each in sorted(entries.items()))

    def _git(self, *words: str) -> bytes:
        return subprocess.run(["git", *words], cwd=self.root, capture_output=True, check=True).stdout


def _parse(text: str) -> dict[str, Entry]:
    """A merge may leave two lines for one suite (.gitattributes): the later pass counts."""
    rows = sorted((line.split() for line in text.splitlines() if line and not line.startswith("#")), key=lambda row: row[2])
    return {
        name: Entry(digest, datetime.strptime(ended, TIME).replace(tzinfo=UTC), int(seconds))
        for name, digest, ended, seconds in rows
    }
