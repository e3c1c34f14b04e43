"""Run test suites, go on after a failure, and end with a table. Leaves nothing running that it started itself."""

from __future__ import annotations

import argparse
import os
import signal
import traceback
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

from tests.runner import further
from tests.runner.changes import NoBaseError, list_changed_files
from tests.runner.execute import Result, execute
from tests.runner.release_set import RELEASE_SET, Passes
from tests.runner.selection import select_tests
from tests.runner.services import SERVICES, UnavailableError
from tests.runner.suites import ROOT, SUITES, Suite

SETS = {"test": ("test",), "gate": ("test", "gate"), "all": ("test", "gate", "long")}
FAILURES = ("failed", "timed out")
MEASURE = ("--cov", "--cov-append", "--cov-report=")
SLOWDOWN = 5  # a suite hangs if it makes no progress for this many times its usual time
MIN_LIMIT = 15  # minutes


def select(suites: Sequence[Suite], names: Sequence[str]) -> list[Suite]:
    """Return the suites of these sets, groups and names, in the table's order. `coverage` brings those that it measures."""
    chosen = {suite.name for suite in suites for name in names if _matches(suite, name)}
    if "coverage" in names:
        chosen |= {suite.name for suite in suites if suite.measured}
    selected = []
    for suite in suites:
        if suite.measured and {suite.name, "coverage"} <= chosen:
            selected.append(replace(suite, options=(*suite.options, *MEASURE)))
        elif suite.name in chosen:
            selected.append(suite)
    return selected


def _matches(suite: Suite, name: str) -> bool:
    if name == "release":
        return suite.name in RELEASE_SET
    return name in (suite.name, suite.group) or suite.kind in SETS.get(name, ())


def list_suites(suites: Sequence[Suite], owed: Mapping[str, Suite]) -> str:
    """Return the table of `make suites`, with the changed files that owe a suite in place of its subject."""
    rows = [("suite", "set", "estimate", "covers")]
    for suite in suites:
        owing = " ".join(file for file in owed if owed[file].name == suite.name)
        subject = "what its files declare" if suite.is_toy else suite.covers
        rows.append((suite.name, suite.kind, f"{suite.minutes} min", owing or subject))
    return "\n".join("{:28} {:4} {:>8}  {}".format(*row).rstrip() for row in rows)


class Run:
    """One run of the suites of a checkout."""

    def __init__(self, root: Path, *, limits: bool = True, repeat: bool = True) -> None:
        self.root = root
        self.limits = limits
        self.repeat = repeat
        self.results: dict[str, Result] = {}
        self._services: dict[str, Exception | None] = {}  # those that were tried, and why they did not start

    def perform(self, suites: Sequence[Suite]) -> None:
        """Run each suite once."""
        if any(suite.name == "coverage" for suite in suites):
            for stale in self.root.glob(".coverage*"):
                stale.unlink()
        with ExitStack() as stack:
            for suite in suites:
                print(f"\n=== {suite.name}", flush=True)
                passes = Passes(self.root) if suite.name in RELEASE_SET else None
                result = self._attempt(suite, stack)
                # Some long suites need files that cannot be installed, and then skip all their tests.
                may_skip = suite.kind == "long" and result.tests > 0
                if result.verdict == "skipped" and os.environ.get("CI") and not may_skip:
                    result = replace(result, verdict="failed", reason=result.reason or "in CI its tests must run")
                self.results[suite.name] = result
                if passes:
                    passes.record(suite, result)

    def _attempt(self, suite: Suite, stack: ExitStack) -> Result:
        limit = 60 * max(MIN_LIMIT, SLOWDOWN * (suite.minutes + suite.builds))
        try:
            for need in suite.needs:
                self._start(need, stack)
            return execute(suite, self.root, limit if self.limits else None, repeat=self.repeat)
        except UnavailableError as error:
            print(error, flush=True)
            return Result("skipped", reason=str(error))
        except Exception as error:  # a full disk, say: the other suites still run
            traceback.print_exc()
            return Result("failed", reason=str(error))

    def _start(self, need: str, stack: ExitStack) -> None:
        if need not in self._services:
            try:
                stack.enter_context(SERVICES[need]())
                self._services[need] = None
            except Exception as error:
                self._services[need] = error
        if failure := self._services[need]:
            raise failure

    def failures(self) -> int:
        """Count the suites that failed."""
        return sum(result.verdict in FAILURES for result in self.results.values())

    def report(self) -> str:
        """Return the table, what needs attention, and the closing line, which counts suites."""
        rows: list[tuple[object, ...]] = [("suite", "result", "seconds", "tests", "skipped", "")]
        for name, result in self.results.items():
            rows.append((name, result.verdict, result.seconds, result.tests or "", len(result.skips) or "", result.reason))
        lines = ["{:30} {:9} {:>7} {:>6} {:>7}  {}".format(*row).rstrip() for row in rows]
        lines += self._skipped_lines()
        if left_out := [file for result in self.results.values() for file in result.left_out]:
            lines += ["", "These cover the changes, but did not fit into the time:", *left_out]
        if unsteady := [test for result in self.results.values() for test in result.unsteady]:
            lines += ["", "Passed at the second try only; fix these before new work:", *unsteady]
        lines += self._failed_lines()
        count = Counter(result.verdict for result in self.results.values())
        skipped = f", {count['skipped']} skipped" if count["skipped"] else ""
        return "\n".join(["", *lines, "", f"{count['passed']} passed, {self.failures()} failed{skipped}"])

    def _skipped_lines(self) -> Iterator[str]:
        reasons = Counter(reason for result in self.results.values() for reason in result.skips)
        if reasons:
            yield from ("", f"Skipped tests: {reasons.total()}")
            yield from (f"{count:5}  {reason}" for reason, count in reasons.most_common())

    def _failed_lines(self) -> Iterator[str]:
        """Name the failures. They come last, because a CI's page may show only the end of the output."""
        for name, result in self.results.items():
            if result.verdict in FAILURES:
                yield from ("", f"{name} {result.verdict}; run it again with `make test SUITES={name}`")
                yield from (f"  {failure[:200]}" for failure in result.failures[:3])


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


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tests.runner", description=__doc__)
    parser.add_argument(
        "names", nargs="*", metavar="SUITE", help=f"a suite, a group, {', '.join(SETS)}, release or further; none: list them"
    )
    parser.add_argument("--no-limits", action="store_true", help="do not end a suite that makes no progress")
    parser.add_argument("--no-repeat", action="store_true", help="do not run failed tests a second time")
    parser.add_argument("--since", metavar="BRANCH", help="also the long suites that the changes since this branch owe")
    parser.add_argument("--base", metavar="COMMIT", help="`further` covers the changes since this commit, not the last release")
    parser.add_argument("--list", action="store_true", help="name the suites, and run none")
    return parser


def _report_release(suites: Sequence[Suite]) -> bool:
    """Print what is missing of the release set, if it was asked for. Return whether nothing is."""
    if not suites:
        return True
    passes = Passes(ROOT)
    print(passes.describe(suites))
    return not passes.list_missing(suites)


def main(words: Sequence[str]) -> int:
    """Return the exit code: 1 if a suite failed or the release set is incomplete, 130 after Ctrl-C."""
    parser = _parser()
    asked = parser.parse_args(words)
    if not asked.names and not asked.since:
        print(list_suites(SUITES, {}))
        return 0
    if unknown := [name for name in asked.names if name != further.NAME and not select(SUITES, [name])]:
        parser.error(f"no such suite: {', '.join(unknown)}; `make suites` lists them")
    runs_further = further.NAME in asked.names
    try:
        owed = select_tests(list_changed_files(ROOT, asked.since)).owed if asked.since else {}
        files = further.list_files(ROOT, asked.base) if runs_further else []
    except NoBaseError as error:
        base = asked.since or asked.base or "the last release"
        parser.error(f"cannot compare with {base}: {error}; name another branch, such as SINCE=origin/main")
    release = select(SUITES, ["release"]) if "release" in asked.names else []
    names = [name for name in asked.names if name != "release"]
    if release:
        names += [suite.name for suite in Passes(ROOT).list_missing(release)]
    suites = select(SUITES, [*names, *(suite.name for suite in owed.values())])
    if not suites and not release and not runs_further:
        print(f"the changes since {asked.since} owe no long suite")
        return 0
    if asked.since or asked.list:
        print(list_suites(suites, owed), *(file.name for file in files), sep="\n", flush=True)
    if asked.list or not (suites or runs_further):
        _report_release(release)
        return 0
    _interrupt_on_signals()
    run = Run(ROOT, limits=not asked.no_limits, repeat=not asked.no_repeat)
    try:
        run.perform(suites)
        if runs_further:
            print(f"\n=== {further.NAME}", flush=True)
            run.results[further.NAME] = further.run_files(files, ROOT, further.count_seconds_left(), repeat=run.repeat)
    except KeyboardInterrupt:
        _report_release(release)
        print(run.report(), "interrupted", sep="\n")
        return 130
    print(run.report())
    is_complete = _report_release(release)
    return int(run.failures() > 0 or not is_complete)
