"""Run pytest; tests that fail are run once more, alone. Those that pass then are named at the end of the run: mend them first.

One test in thousands that a busy machine upset would otherwise cost the whole run. What fails twice is a failure.

pytest's exit code does not say whether every test ran, so this module is also a plugin that keeps a tally.
"""

from __future__ import annotations

import json
import os
import shlex
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path

from pytest import Config, Session, TestReport, hookimpl

from tests.runner import progress
from tests.runner.suites import ROOT

MANY = 10  # so many failures are no accident
ON_NODES = ("tests/e2e/", "tests/lab/", "tests/vm/", "tests/standins/", "tests/integrations/")


@dataclass(eq=False)
class Tally:
    """The tests of one run of pytest. One whose teardown failed is also among the passed or skipped."""

    collected: list[str] = field(default_factory=list)
    passed: list[str] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)
    failed: list[str] = field(default_factory=list)
    failed_otherwise: bool = False  # in the collection, or at the floor of the coverage

    def not_run(self) -> set[str]:
        """As after `--exitfirst`, or when too many workers have crashed."""
        return set(self.collected).difference(self.passed, self.skipped, self.failed)

    def pytest_collection_finish(self, session: Session) -> None:
        self.collected = [item.nodeid for item in session.items]

    @hookimpl(optionalhook=True)
    def pytest_xdist_node_collection_finished(self, ids: Sequence[str]) -> None:
        self.collected = list(ids)

    def pytest_runtest_logreport(self, report: TestReport) -> None:
        if report.when == "call" or not report.passed:
            getattr(self, report.outcome).append(report.nodeid)

    def pytest_sessionfinish(self, session: Session) -> None:
        self.failed_otherwise = session.testsfailed > len(self.failed)
        session.config.cache.set("tally", asdict(self))


@dataclass(eq=False)
class Heartbeat:
    """Tells the runner of each setup, test and teardown that has ended."""

    file: int

    def pytest_runtest_logreport(self) -> None:
        os.write(self.file, b".")


def pytest_configure(config: Config) -> None:
    if not hasattr(config, "workerinput"):
        config.pluginmanager.register(Tally())
        if progress.VARIABLE in os.environ:
            config.pluginmanager.register(Heartbeat(os.open(os.environ[progress.VARIABLE], os.O_WRONLY | os.O_APPEND)))


def once(command: Sequence[str], run: Callable[[list[str]], int]) -> tuple[int, Tally]:
    """The exit code is 0 only if every test ran."""
    with tempfile.TemporaryDirectory(prefix="sloth-failed-") as cache:
        code = run([*command, "-o", f"cache_dir={cache}", "-o", f"pythonpath={shlex.quote(str(ROOT))}", "-p", __name__])
        path = Path(cache) / "v" / "tally"
        tally = Tally(**json.loads(path.read_text("utf-8"))) if path.exists() else Tally()
    if not tally.collected or tally.not_run():
        print("\npytest ended before all tests had run", flush=True)
        return code or 1, tally
    return code, tally


def pytest(command: Sequence[str], alone: Sequence[str], run: Callable[[list[str]], int]) -> tuple[int, list[str]]:
    """The exit code, and the tests that passed at the second try only. `alone`: the command without what runs many at once."""
    code, first = once(command, run)
    failed = sorted(set(first.failed))
    repeated = dict.fromkeys(map(_repeatable, failed))
    can_pass = not first.failed_otherwise and all(_repeatable(test) in repeated for test in first.not_run())
    if code != 1 or not can_pass or not 0 < len(failed) <= MANY:
        return code, []
    print(f"\nagain, alone: {' '.join(failed)}\n", flush=True)
    code, second = once([*alone, *repeated], run)
    if code or set(failed).difference(second.passed, first.skipped):  # a skip does not make up for a failure
        return code or 1, []
    return 0, failed


def _repeatable(test: str) -> str:
    """Tests on real nodes build on the earlier ones in their module."""
    return test.partition("::")[0] if test.startswith(ON_NODES) else test
