"""The suites that try the README's claims before a release, and which of them have passed on the present source."""

from __future__ import annotations

import hashlib
import re
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from tests.runner.execute import Result
from tests.runner.suites import Suite, paths

MAX_MINUTES = 330
# docs/testing.md names the claims of each.
RELEASE_SET = (
    *paths("", "first-run ssh kube/guards web/application web/cluster micro/cluster mesh/homes providers/cluster"),
    *paths("e2e/", "quick-start guards bucket-backup quorum clouds"),
    *paths("short/", "adoption assistant clouds eks providers supervisors"),
    *paths("long/", "app-commands app-credential app-isolation autoscaler autoscaling control-plane-swap emergency-restores"),
    *paths("long/", "kills moving-in newcomer pipeline real-hosts released-pipeline server-move site-health"),
    *paths("long/", "default-backups team unattended unreachable-node upstream window"),
)
# The page whose commands a suite types. An edit of any other page outdates no pass.
TYPED_PAGES = {
    "first-run": "README.md",
    "e2e/quick-start": "docs/quick-start.md",
    "micro/cluster": "docs/guide/services-tutorial.md",
}


def digest_files(root: Path) -> dict[str, bytes]:
    """Return a digest of each file of the checkout, committed or not; nothing if Git cannot list them."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    listed = subprocess.run(command, cwd=root, capture_output=True, text=True, check=False)
    digests = {}
    for name in sorted(listed.stdout.split("\0")):
        if (root / name).is_file():
            content = (root / name).read_bytes()
            if name == "sloth/__init__.py":  # `make release` sets the version after the set has run
                content = re.sub(rb"(?m)^__version__ = .*", b"", content)
            digests[name] = hashlib.sha256(name.encode() + b"\0" + content).digest()
    return digests


def is_tried_by(suite: Suite, file: str) -> bool:
    """Return whether the file is source, a test of this suite, or the page that it types."""
    if file.endswith(".md"):
        return file == TYPED_PAGES.get(suite.name)
    return not file.startswith("tests/") or file.startswith(suite.tests)


class Passes:
    """The passes on the source as it is now. Each is a file with its number of skipped tests, so parts can run at once."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._files = digest_files(root)

    def locate(self, suite: Suite) -> Path:
        """Return the file of a suite's pass, which is named after all that the suite tries."""
        tried = b"".join(digest for file, digest in self._files.items() if is_tried_by(suite, file))
        return self._root / "build/release-set" / suite.name / hashlib.sha256(tried).hexdigest()

    def record(self, suite: Suite, result: Result) -> None:
        """Keep a suite's last result, unless the source has changed while it ran."""
        file = self.locate(suite)
        if result.verdict != "passed":
            file.unlink(missing_ok=True)
        elif self._files and file == Passes(self._root).locate(suite):
            with suppress(OSError):  # the other suites still run, and this one stays missing
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_text(str(len(result.skips)))

    def list_missing(self, suites: Sequence[Suite]) -> list[Suite]:
        """Return those that have not passed."""
        return [suite for suite in suites if not self.locate(suite).is_file()]

    def describe(self, suites: Sequence[Suite]) -> str:
        """Say what is missing of these suites, and which passes had skipped tests."""
        missing = self.list_missing(suites)
        lines = [f"release set: {len(suites) - len(missing)} of {len(suites)} suites have passed on this source"]
        partial = [suite.name for suite in suites if suite not in missing and self.locate(suite).read_text() != "0"]
        if partial:
            lines.append(f"with skipped tests: {' '.join(partial)}")
        if missing:
            minutes = sum(suite.minutes for suite in missing)
            lines.append(f"missing, about {minutes} minutes: {' '.join(suite.name for suite in missing)}")
        if not self._files:
            lines.append("no pass is kept, because `git ls-files` fails here")
        return "\n".join(lines)
