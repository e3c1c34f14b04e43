"""Run test suites, go on after a failure, and end with a table. Leaves nothing running that it started itself."""

from __future__ import annotations

import argparse
import os
import signal
import sys
import time
import traceback
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from sloth.files.paths import cache_dir
from tests import services
from tests.execute import Result, execute
from tests.ledger import Entry, Ledger
from tests.schedule import BUDGET, MINUTE, Schedule, Turn
from tests.suites import ROOT, SUITES, Suite

SERVICES = {"docker": services.docker, "pulumi": services.pulumi}
SELECTIONS = {
    "always": "what `make test` runs",
    "due": "suites whose inputs changed since they last passed",
    "rotate": "suites that passed longest ago, for 12 minutes",
    "ci": "always, due, and the rotation unless it ran in the last six hours",
    "all": "every suite",
}
FAILURES = ("failed", "timed out")
OVERRIDES = ("SLOTH_TEST_CLOUDS", "SLOTH_TEST_DIST", "SLOTH_UNDER_TEST")  # select a part of the tests, or another build
AIMS = ((("always",), 16), (("always", "due"), 55))  # minutes


class Run:
    """One run of the suites of a checkout."""

    def __init__(self, suites: Sequence[Suite], root: Path, *, limits: bool = True, repeat: bool = True) -> None:
        started = time.monotonic()
        self.suites, self.root, self.limits, self.repeat = suites, root, limits, repeat
        self.ledger = Ledger(root)
        self.markers = cache_dir() / "test-tools" / "suites"  # of those that have passed here, so their builds are cached
        self.schedule = Schedule(
            suites,
            self.ledger.entries(),
            {suite.name: self.ledger.digest(suite) for suite in suites if suite.kind != "always"},
            {suite.name for suite in suites if (self.markers / suite.name).exists()},
            lambda: time.monotonic() - started,
        )
        self.reasons: dict[str, str] = {}
        self.results: dict[str, Result] = {}
        self._started: dict[str, bool] = {}  # services, and whether that worked

    def perform(self, selections: Sequence[str]) -> None:
        """Run each selected suite once."""
        with ExitStack() as stack:
            for selection in selections:
                for turn in self._turns(selection):
                    if turn.suite.name not in self.results:
                        self.reasons[turn.suite.name] = turn.reason
                        if turn.runs:
                            print(f"\n=== {turn.suite.name} ({turn.reason})", flush=True)
                            self.results[turn.suite.name] = self._attempt(turn, stack)

    def _attempt(self, turn: Turn, stack: ExitStack) -> Result:
        try:
            if all(self._start(need, stack) for need in turn.suite.needs):
                return self._execute(turn)
            self.reasons[turn.suite.name] += f"; needs {' and '.join(turn.suite.needs)}"
        except KeyboardInterrupt:
            self.reasons[turn.suite.name] += "; interrupted"
            raise
        except Exception as error:  # a full disk, say: the other suites still run
            traceback.print_exc()
            self.reasons[turn.suite.name] += f"; {error}"
        return Result("failed")

    def _turns(self, selection: str) -> Iterator[Turn]:
        if selection in ("always", "ci"):
            yield from self.schedule.always()
        if selection in ("due", "ci"):
            yield from self.schedule.due()
        if selection == "rotate" or (selection == "ci" and not self.schedule.has_rotated(datetime.now(UTC))):
            yield from self.schedule.rotation(self.results)
        for suite in self.suites:
            if selection in ("all", suite.name, suite.group):
                yield Turn(suite, "asked for")

    def _start(self, need: str, stack: ExitStack) -> bool:
        if need not in self._started:
            try:
                stack.enter_context(SERVICES[need]())
                self._started[need] = True
            except Exception:  # suites that do not need it still run
                traceback.print_exc()
                self._started[need] = False
        return self._started[need]

    def _execute(self, turn: Turn) -> Result:
        suite = turn.suite
        limit, left = self.schedule.limit(suite), BUDGET - self.schedule.elapsed()
        by_budget = turn.optional and left < limit
        digest = self.ledger.digest(suite)
        result = execute(suite, self.root, (left if by_budget else limit) if self.limits else None, repeat=self.repeat)
        if result.verdict == "timed out" and by_budget:
            self.reasons[suite.name] += f"; stopped at minute {BUDGET // MINUTE}"
            return replace(result, verdict="skipped")
        if result.verdict == "skipped" and suite.kind != "rotation" and os.environ.get("CI"):
            self.reasons[suite.name] += "; in CI its tests must run"
            return replace(result, verdict="failed")
        if result.verdict == "passed" and suite.kind != "always":
            self._record(suite, digest, result)
        return result

    def _record(self, suite: Suite, digest: str | None, result: Result) -> None:
        (self.markers / suite.name).mkdir(parents=True, exist_ok=True)
        if result.lacks_tools:
            self.reasons[suite.name] += "; not recorded: tests were skipped for want of a tool"
        elif overrides := list(filter(os.environ.get, OVERRIDES)):
            self.reasons[suite.name] += f"; not recorded: unset {' and '.join(overrides)} first"
        elif digest and digest == self.ledger.digest(suite):
            known = {each.name for each in self.suites}
            self.ledger.record(suite.name, Entry(digest, datetime.now(UTC), result.seconds), known)
        else:
            self.reasons[suite.name] += "; not recorded: commit its inputs first"

    def failures(self) -> int:
        """How many suites failed."""
        return sum(result.verdict in FAILURES for result in self.results.values())

    def report(self, *, every_suite: bool) -> str:
        """The table, what needs attention, and the closing line, which counts suites."""
        shown = [suite for suite in self.suites if every_suite or suite.name in self.reasons]
        rows = [("suite", "result", "seconds", "tests", "skipped", "reason"), *map(self._row, shown)]
        lines = ["{:30} {:9} {:>7} {:>6} {:>7}  {}".format(*row) for row in rows]
        if unsteady := [test for result in self.results.values() for test in result.unsteady]:
            lines += ["", "Passed at the second try only; mend these before new work:", *unsteady]
        if postponed := [suite.name for suite in shown if self._is_postponed(suite)]:
            lines += ["", f"Still due, for lack of time or tools; run `make due`: {' '.join(postponed)}"]
        for kinds, aim in AIMS:
            seconds = sum(self.results[each.name].seconds for each in shown if each.kind in kinds and each.name in self.results)
            if seconds > aim * MINUTE:
                took = f"{' + '.join(kinds)} took {seconds // MINUTE} minutes, not {aim}"
                lines += ["", f"{took}: unless this machine is new or busy, move something to the rotation."]
        lines += self._failed_lines()
        count = Counter(result.verdict for result in self.results.values())
        skipped = f", {count['skipped']} skipped" if count["skipped"] else ""
        return "\n".join(["", *lines, "", f"{count['passed']} passed, {self.failures()} failed{skipped}"])

    def _failed_lines(self) -> Iterator[str]:
        """Last of all, because a CI's page may show only the end of the output."""
        for name, result in self.results.items():
            if result.verdict in FAILURES or result.failures:  # the budget may have stopped it after a failure
                yield from ("", f"{name} {result.verdict}; run it again with `make test SUITES={name}`")
                yield from (f"  {failure[:200]}" for failure in result.failures[:3])

    def _is_postponed(self, suite: Suite) -> bool:
        result = self.results.get(suite.name, Result("skipped"))
        is_due = suite.kind == "due" and suite.name in self.reasons and not self.schedule.is_current(suite)
        return is_due and result.verdict == "skipped"

    def _row(self, suite: Suite) -> tuple[object, ...]:
        reason = self.reasons.get(suite.name) or self._state(suite)
        if result := self.results.get(suite.name):
            return suite.name, result.verdict, result.seconds, result.tests or "", result.skipped or "", reason
        return suite.name, "not run", "", "", "", reason

    def _state(self, suite: Suite) -> str:
        if suite.kind == "always":
            return "always"
        if not (entry := self.schedule.entries.get(suite.name)):
            return f"{suite.kind}: has never passed; make test SUITES={suite.name}"
        changed = "" if self.schedule.is_current(suite) else ", inputs changed since"
        return f"{suite.kind}: passed {entry.ended:%Y-%m-%d} in {entry.seconds} s{changed}"


def _interrupt_on_signals() -> None:
    """Only Ctrl-C cuts the cleaning up short: SIGTERM often comes twice, because make passes it on."""
    stopping = False

    def interrupt(number: int, _frame: object) -> None:
        nonlocal stopping
        if number == signal.SIGINT or not stopping:
            stopping = True
            raise KeyboardInterrupt

    signal.signal(signal.SIGINT, interrupt)  # a shell starts background jobs with it ignored
    signal.signal(signal.SIGTERM, interrupt)
    if signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:  # as under nohup
        signal.signal(signal.SIGHUP, interrupt)


def main(words: Sequence[str]) -> int:
    """The exit code: 1 if a suite failed, 130 after Ctrl-C."""
    choices = "; ".join(f"{name}: {meaning}" for name, meaning in SELECTIONS.items())
    parser = argparse.ArgumentParser(prog="python -m tests.run", description=__doc__)
    parser.add_argument("selections", nargs="*", metavar="SUITE", help=f"a suite or a group; {choices}. None: list the suites")
    parser.add_argument("--no-limits", action="store_true", help="no time limits, for a slow machine")
    parser.add_argument("--no-repeat", action="store_true", help="do not run failed tests a second time")
    asked = parser.parse_args(words)
    if unknown := set(asked.selections) - {*SELECTIONS, *(name for suite in SUITES for name in (suite.name, suite.group))}:
        parser.error(f"no such suite: {', '.join(sorted(unknown))}; `make suites` lists them")
    _interrupt_on_signals()
    run = Run(SUITES, ROOT, limits=not asked.no_limits, repeat=not asked.no_repeat)
    try:
        run.perform(asked.selections)
    except KeyboardInterrupt:
        print(run.report(every_suite=False), "interrupted", sep="\n")
        return 130
    print(run.report(every_suite=not asked.selections or "ci" in asked.selections))
    return int(run.failures() > 0)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
