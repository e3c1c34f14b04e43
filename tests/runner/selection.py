"""Select the tests of changed files, for `make quick`, CI and `make owed`.

A test file of a toy suite declares its subject, the main one first. A folder's `__init__.py` declares it for the files beside it.

    COVERS = ("sloth/runtime/state_sync", "sloth/node_setup/state_copy.py")

Suites with real parts declare theirs in tests/runner/suites.py.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path
from posixpath import basename, dirname
from typing import get_args

from tests.runner.suites import ROOT, SUITES, Kind, Suite, is_within

MAX_OWED_MINUTES = 10


@dataclass(frozen=True)
class ToyFile:
    """A test file that runs without containers, and at most with the real API server."""

    path: str
    suite: Suite
    covers: tuple[str, ...]
    text: str
    needs_server: bool = False  # all of its tests do

    @cached_property
    def imports(self) -> set[str]:
        """The files that its imports may name."""
        modules = set()
        for origin, names in re.findall(r"\nfrom (\S+) import (.*)", f"\n{self.text}"):
            modules |= {origin, *(f"{origin}.{name}" for name in re.findall(r"\w+", names))}
        return {f"{module.replace('.', '/')}.py" for module in modules}


@dataclass(frozen=True)
class Selection:
    """What covers some changed files."""

    tests: Sequence[ToyFile]  # the most specific first
    owed: Mapping[str, Suite]  # by changed file
    elsewhere: Mapping[str, Suite]  # the files that a suite with real parts covers more closely than any of `tests`
    uncovered: Sequence[str]  # by `tests`


def select_tests(changed: Iterable[str], *, with_server: bool = False) -> Selection:
    """Return the tests and suites that cover these files. Paths are relative to the checkout."""
    affordable = [suite for suite in SUITES if suite.kind == "long" and suite.minutes <= MAX_OWED_MINUTES]
    candidates = [test for test in list_toy_files() if with_server or not test.needs_server]
    turns: list[tuple[int, ToyFile]] = []
    owed, elsewhere, uncovered = {}, {}, []
    for file in changed:
        tests = sorted((test for test in candidates if _covers(test, file)), key=lambda test: _rank(test, file))
        turns += enumerate(tests)
        if not tests:
            uncovered.append(file)
        if suite := _find_closest(affordable, file):
            owed[file] = suite
        if suite := _find_closer_suite(tests, file):
            elsewhere[file] = suite
    # Each file's best test runs before any file's second best.
    ordered = {test.path: test for _, test in sorted(turns, key=lambda turn: turn[0])}
    return Selection(list(ordered.values()), owed, elsewhere, uncovered)


@cache
def list_toy_files() -> Sequence[ToyFile]:
    """Read the test files of all toy suites. None is imported, which would take minutes."""
    files = []
    for file in sorted((ROOT / "tests").rglob("test_*.py")):
        path, text = file.relative_to(ROOT).as_posix(), file.read_text("utf-8")
        suite = next((suite for suite in SUITES if suite.is_toy and suite.includes(path)), None)
        if suite:
            needs_server = bool(re.search(r"\npytestmark = .*mark\.kube\b", text))
            # Tests with the API server are slower, so they run only for the subjects that they declare themselves.
            inherited = () if needs_server else read_covers(file.with_name("__init__.py"))
            files.append(ToyFile(path, suite, read_covers(file) + inherited, text, needs_server))
    return files


def read_covers(file: Path) -> tuple[str, ...]:
    """Return the paths in a file's `COVERS`."""
    found = re.search(r"(?m)^COVERS = \(([^)]*)\)", file.read_text("utf-8")) if file.exists() else None
    return tuple(ast.literal_eval(f"[{found[1]}]")) if found else ()


def _covers(test: ToyFile, file: str) -> bool:
    """Return whether the test declares the file, or is made of it."""
    if file == test.path or is_within(file, test.covers):
        return True
    if not file.startswith("tests/"):
        return False
    if basename(file) == "conftest.py":
        return is_within(test.path, (dirname(file),))
    is_helper_beside = dirname(file) == dirname(test.path) and not basename(file).startswith("test_")
    return is_helper_beside or file in test.imports


def _rank(test: ToyFile, file: str) -> tuple[int, ...]:
    """Return the sort key of a test that covers the file: by closeness, then by cost."""
    subject = _find_subject(test.covers, file)
    return (
        test.path != file,
        -len(file if subject and file in test.imports else subject),
        basename(test.path) != f"test_{basename(file)}",
        not _split_name(test.path) <= {"test", *_split_name(file)},
        test.needs_server,
        get_args(Kind).index(test.suite.kind),
        test.covers.index(subject) if subject else 0,
        len(test.text),
    )


def _split_name(path: str) -> set[str]:
    return set(basename(path).removesuffix(".py").split("_"))


def _find_subject(covers: Iterable[str], file: str) -> str:
    """Return the longest of these paths that contains the file, or ""."""
    return max((path for path in covers if is_within(file, (path,))), key=len, default="")


def _find_closest(suites: Iterable[Suite], file: str) -> Suite | None:
    """Return the suite that declares the longest path to the file; of several, the cheapest."""
    covering = [suite for suite in suites if _find_subject(suite.covers.split(), file)]
    return min(covering, key=lambda suite: (-len(_find_subject(suite.covers.split(), file)), suite.minutes), default=None)


def _find_closer_suite(tests: Sequence[ToyFile], file: str) -> Suite | None:
    """Return the suite with real parts that covers the file more closely than these tests do."""
    suite = _find_closest(SUITES, file)
    if suite is None:
        running = (suite for suite in SUITES if suite.includes(file) and not suite.is_toy)
        return None if tests else max(running, key=lambda suite: suite.minutes, default=None)
    declared = _find_subject((path for test in tests for path in test.covers), file)
    return suite if len(_find_subject(suite.covers.split(), file)) > len(declared) else None
