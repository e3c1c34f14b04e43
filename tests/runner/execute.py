"""Run one suite in a new home, for as long as it makes progress."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Literal
from xml.etree import ElementTree

from tests.runner import again, progress
from tests.runner.homes import memory, new_home
from tests.runner.services import OFFLINE
from tests.runner.suites import Suite

BIN = Path(sys.executable).parent
TEST_LIMIT = 900  # seconds for one test, as in pyproject.toml
CLEANUP = 90  # seconds for fixtures to delete their clusters
STOP_CLEANUP = 10  # the same for toy tests whose time is up
# Linux then sends a suite Ctrl-C when the runner is killed.
ENDS_WITH_RUNNER = ("setpriv", "--pdeathsig", "INT") if shutil.which("setpriv") else ()

Verdict = Literal["passed", "failed", "timed out", "skipped"]


@dataclass(frozen=True)
class Result:
    """A suite counts as skipped if all its tests were."""

    verdict: Verdict
    seconds: int = 0
    tests: int = 0
    skips: Sequence[str] = ()  # the reason of each skipped test
    unsteady: Sequence[str] = ()  # passed at the second try only
    failures: Sequence[str] = ()  # of the first try, each with its error's first line
    reason: str = ""  # why the suite did not run
    left_out: Sequence[str] = ()  # files for which there was no time


@dataclass(frozen=True)
class Shell:
    """Runs commands until they end, make no progress for `limit` seconds, or `stop` is set."""

    root: Path
    env: Mapping[str, str]
    limit: float | None
    wrapper: Sequence[str] = ()
    stop: threading.Event | None = None

    def __call__(self, command: list[str]) -> int:
        print("+ " + " ".join(command), flush=True)
        program = [*self.wrapper, *ENDS_WITH_RUNNER, str(BIN / command[0]), *command[1:]]
        with subprocess.Popen(program, cwd=self.root, env=self.env, stdin=subprocess.DEVNULL, start_new_session=True) as process:
            try:
                code = self._wait(process, is_pytest=command[0] == "pytest")
            except (subprocess.TimeoutExpired, KeyboardInterrupt):
                _interrupt(process, STOP_CLEANUP if self.stop else CLEANUP)
                raise
            if code:  # after a crash, no fixture has stopped its servers
                _kill(process)
            return code

    def _wait(self, process: subprocess.Popen[bytes], *, is_pytest: bool) -> int:
        def measure() -> int:
            # A test that hangs often polls, so its processor time is no progress.
            return Path(self.env[progress.VARIABLE]).stat().st_size if is_pytest else progress.count_cpu_ticks(process.pid)

        while self.stop and process.poll() is None:
            if self.stop.wait(0.1):
                raise subprocess.TimeoutExpired(process.args, 0)
        return process.wait() if self.limit is None else progress.wait_while_progressing(process, measure, self.limit)


def execute(suite: Suite, root: Path, limit: float | None, *, repeat: bool = True, stop: threading.Event | None = None) -> Result:
    """Run a suite. `limit`: the seconds without progress after which it is ended. `stop` ends it in place of a limit."""
    started = time.monotonic()
    place = memory() if suite.in_memory else None
    with new_home() as env, tempfile.TemporaryDirectory(prefix="sloth-", dir=place, ignore_cleanup_errors=True) as files:
        env |= {**suite.env, **({"TMPDIR": files} if place else {})}
        env[progress.VARIABLE] = f"{files}/progress"
        Path(env[progress.VARIABLE]).touch()
        shell = Shell(root, env, limit, OFFLINE if "offline" in suite.needs else (), stop)
        report = Path(files) / "junit.xml"
        try:
            if suite.commands:
                code, unsteady = max(shell(list(command)) != 0 for command in suite.commands), []
            else:
                env.pop("PYTHONDONTWRITEBYTECODE", None)  # else every worker compiles the tests and pytest's plugins again
                env.pop("PYTEST_ADDOPTS", None)  # with `-k` there, a part of the suite would pass for the whole
                code, unsteady = _pytest(suite, report, shell, repeat)
        except subprocess.TimeoutExpired:
            # The report of a stopped suite may be half written.
            return Result("timed out", round(time.monotonic() - started), failures=() if stop else _failures(report))
        tests, skips = _count(report)
        failures = _failures(report) if code else []
    verdict: Verdict = "failed" if code else "skipped" if 0 < tests == len(skips) else "passed"
    return Result(verdict, round(time.monotonic() - started), tests, skips, unsteady, failures)


def _pytest(suite: Suite, report: Path, shell: Shell, repeat: bool) -> tuple[int, list[str]]:
    parallel = ["-n", str(suite.workers), "--dist", "loadfile"] if suite.workers > 1 else []
    ignored = [f"--ignore={path}" for path in suite.without]
    # Fixtures build on a new machine, within the time of their first test.
    timeout = [f"--timeout={TEST_LIMIT + 3 * 60 * suite.builds}"] if suite.builds else []
    command = [
        "pytest",
        "-q",
        "--durations=10",
        f"--junitxml={report}",
        *timeout,
        *parallel,
        *suite.options,
        *ignored,
        *suite.tests,
    ]
    if not repeat:
        return again.once(command, shell)[0], []
    # With the suite's own choice of tests; a few tests alone would miss the floor of the coverage.
    alone = ["pytest", "-q", *suite.options, "--dist=no", "--no-cov", f"--timeout={TEST_LIMIT}", *timeout]
    return again.pytest(command, alone, shell)


def _count(report: Path) -> tuple[int, list[str]]:
    """Return the number of tests, and the reason of each skip."""
    found = ElementTree.parse(report).find("testsuite") if report.exists() else None
    if found is None:
        return 0, []
    return int(found.attrib["tests"]), [skip.get("message", "") for skip in found.iter("skipped")]


def _failures(report: Path) -> list[str]:
    cases = ElementTree.parse(report).iter("testcase") if report.exists() else ()
    return [
        f"{case.get('name')}: {problem.get('message', '')}".splitlines()[0]
        for case in cases
        for problem in case
        if problem.tag in ("failure", "error")
    ]


def _interrupt(process: subprocess.Popen[bytes], seconds: float) -> None:
    """As Ctrl-C does, so that fixtures clean up; then by force."""
    try:
        with suppress(ProcessLookupError, subprocess.TimeoutExpired):
            os.killpg(process.pid, signal.SIGINT)
            process.wait(seconds)
    finally:
        _kill(process)


def _kill(process: subprocess.Popen[bytes]) -> None:
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
