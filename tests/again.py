"""Run pytest; tests that fail are run once more, alone. Those that pass then are named at the end of the run: mend them first.

One test in thousands that a busy machine upset would otherwise cost the whole run. What fails twice is a failure.
"""

from __future__ import annotations

import json
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

MANY = 10  # so many failures are no accident
ON_NODES = ("tests/e2e/", "tests/lab/", "tests/vm/", "tests/standins/", "tests/integrations/")


def pytest(command: Sequence[str], alone: Sequence[str], run: Callable[[list[str]], int]) -> tuple[int, list[str]]:
    """The exit code, and the tests that passed at the second try only. `alone`: the command without what runs many at once."""
    with tempfile.TemporaryDirectory(prefix="sloth-failed-") as cache:
        keep = ["-o", f"cache_dir={cache}"]
        code = run([*command, *keep])
        failed = _failed(Path(cache))
        if code != 1 or not 0 < len(failed) <= MANY:
            return code, []
        print(f"\nagain, alone: {' '.join(failed)}\n", flush=True)
        code = run([*alone, *keep, *dict.fromkeys(map(_repeatable, failed))])
        return code, [] if code else failed


def _repeatable(test: str) -> str:
    """Tests on real nodes build on the earlier ones in their module."""
    return test.partition("::")[0] if test.startswith(ON_NODES) else test


def _failed(cache: Path) -> list[str]:
    path = cache / "v" / "cache" / "lastfailed"
    return sorted(json.loads(path.read_text("utf-8"))) if path.exists() else []
