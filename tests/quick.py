"""`make quick`: the unit tests of what is changed and not committed yet."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

import pytest

from tests.suites import ROOT, SUITES


def tests_of(changed: Iterable[str]) -> list[str]:
    """A changed test file itself; for a fixture, the tests beside it; for source, those in the folder named like its own."""
    found: set[Path] = set()
    for path in map(Path, changed):
        if path.parts[0] == "tests":
            found.update((ROOT / path.parent).glob(path.name if path.match("test_*.py") else "test_*.py"))
            continue
        names = [name for name in path.parent.parts if name not in ("sloth", "operations")]
        folders = ("/".join(names[:end]) for end in range(len(names), 0, -1))
        candidates = (ROOT / base / folder for folder in folders for base in ("tests/unit", "tests"))
        nearest = next(filter(Path.is_dir, candidates), None)
        beside = _tests_in(nearest) if nearest else []
        if any(map(_is_unit_test, beside)):
            found.update(beside)
        elif nearest:  # its tests need a server
            found.update((ROOT / "tests/unit/guards").glob("test_*.py"))
        elif path.parts[0] == "sloth":
            found.update(_tests_through_commands(path))
    return sorted(str(path.relative_to(ROOT)) for path in found if _is_unit_test(path))


def _is_unit_test(file: Path) -> bool:
    return any(suite.includes(str(file.relative_to(ROOT))) for suite in SUITES if suite.group == "unit")


def _tests_in(folder: Path) -> list[Path]:
    return list(folder.glob("test_*.py")) or list(folder.rglob("test_*.py"))


def _tests_through_commands(source: Path) -> list[Path]:
    """For source without a folder of tests: those named like it or its folder, else the tests of whole flows."""
    flows = list((ROOT / "tests/unit/app").glob("test_*.py"))
    prefixes = (f"test_{source.stem}", f"test_{source.parent.name}")
    return [path for path in (*flows, *(ROOT / "tests/cli").glob("test_*.py")) if path.name.startswith(prefixes)] or flows


def main() -> int:
    """pytest's exit code."""
    commands = (["git", "diff", "--name-only", "HEAD"], ["git", "ls-files", "--others", "--exclude-standard"])
    tests = tests_of(name for git in commands for name in subprocess.check_output(git, cwd=ROOT, text=True).splitlines())
    if not tests:
        print("no unit tests belong to the changed files")
        return 0
    parallel = ["-n", "2"] if len(tests) > 3 else []
    code = subprocess.call([sys.executable, "-m", "pytest", "-q", "-m", "not kube", *parallel, *tests], cwd=ROOT)
    return 0 if code == pytest.ExitCode.NO_TESTS_COLLECTED else code  # they all need the API server


if __name__ == "__main__":
    sys.exit(main())
