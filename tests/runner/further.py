"""CI's further tests: the toy files outside the gate that cover the commits, for as long as there is time."""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import replace
from pathlib import Path

from tests.runner.changes import list_changed_files, list_unreleased_changes
from tests.runner.execute import STOP_CLEANUP, Result, execute
from tests.runner.selection import select_tests
from tests.runner.suites import Suite

NAME = "further"
MAX_SECONDS = 15 * 60
DEADLINE = "SLOTH_TEST_DEADLINE"  # in seconds since 1970


def list_files(root: Path, base: str | None) -> list[Suite]:
    """Return a suite for each test file, the most urgent first. Raises NoBaseError."""
    changes = [list_changed_files(root, base)] if base else list_unreleased_changes(root)
    tests = {test.path: test for files in changes for test in select_tests(files).tests if test.suite.kind == "long"}
    # Without the suite's variables, a test of kills tries a sample of its moments.
    return [replace(test.suite, name=path, tests=(path,), without=(), workers=1, env={}) for path, test in tests.items()]


def count_seconds_left() -> float:
    """Return how long tests may run from now on."""
    until_deadline = float(os.environ.get(DEADLINE) or "inf") - time.time()
    return min(MAX_SECONDS, until_deadline) - STOP_CLEANUP


def run_files(files: Sequence[Suite], root: Path, seconds: float, *, repeat: bool = True) -> Result:
    """Run two files at a time. One that has not ended after these seconds is interrupted, and is no failure."""
    started, stop = time.monotonic(), threading.Event()

    def run_file(file: Suite) -> Result:
        return Result("timed out") if seconds <= 0 or stop.is_set() else execute(file, root, None, repeat=repeat, stop=stop)

    with ThreadPoolExecutor(2) as pool:
        try:
            runs = {file.name: pool.submit(run_file, file) for file in files}
            wait(runs.values(), seconds)
        finally:  # also after Ctrl-C
            stop.set()
    ended = {name: run.result() for name, run in runs.items() if run.result().verdict != "timed out"}
    failures = [f"{name} {' '.join(result.failures)}" for name, result in ended.items() if result.verdict == "failed"]
    return Result(
        "failed" if failures else "passed" if ended else "skipped",
        seconds=round(time.monotonic() - started),
        tests=sum(result.tests for result in ended.values()),
        skips=[reason for result in ended.values() for reason in result.skips],
        unsteady=[test for result in ended.values() for test in result.unsteady],
        failures=failures,
        reason=f"{len(ended)} of {len(files)} files ran",
        left_out=[name for name in runs if name not in ended],
    )
