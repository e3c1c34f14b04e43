"""Run pytest; tests that fail are run once more, alone. Those that pass then are named at the end of the run: mend them first.

One test in thousands that a busy machine upset would otherwise cost the whole run. What fails twice is a failure.
"""

from __future__ import annotations

import json
import os
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

MANY = 10  # so many failures are no accident
UNSTEADY = "SLOTH_UNSTEADY"  # a file that gathers the names over several calls of make: .ci/run prints it last


def pytest(command: Sequence[str], alone: Sequence[str], env: Mapping[str, str], cwd: Path) -> tuple[int, list[str]]:
    """The exit code, and the tests that passed at the second try only. `alone`: the command without what runs many at once."""
    with tempfile.TemporaryDirectory(prefix="sloth-failed-") as cache:
        keep = ["-o", f"cache_dir={cache}"]
        code = subprocess.run([*command, *keep], cwd=cwd, env=env, check=False).returncode
        failed = _failed(Path(cache))
        if code != 1 or not 0 < len(failed) <= MANY:
            return code, []
        print(f"\nagain, alone: {' '.join(failed)}\n", flush=True)
        code = subprocess.run([*alone, *keep, *dict.fromkeys(map(_repeatable, failed))], cwd=cwd, env=env, check=False).returncode
        return code, [] if code else failed


def _repeatable(test: str) -> str:
    """Tests on real nodes build on the earlier ones in their module."""
    return test.partition("::")[0] if test.startswith(("tests/e2e/", "tests/lab/", "tests/vm/")) else test


def _failed(cache: Path) -> list[str]:
    path = cache / "v" / "cache" / "lastfailed"
    return sorted(json.loads(path.read_text("utf-8"))) if path.exists() else []


def remember(tests: Sequence[str]) -> None:
    """For `.ci/run`, which calls make more than once."""
    if tests and (path := os.environ.get(UNSTEADY)):
        with Path(path).open("a", encoding="utf-8") as file:
            file.writelines(f"{test}\n" for test in tests)


def tell(tests: Sequence[str]) -> None:
    """Loudly: a run that is green must not hide them."""
    if tests:
        print(
            "\n".join(("", "!" * 100, "Passed at the second try only; mend these before new work:", *tests, "!" * 100)),
            flush=True,
        )
