"""Which suites run, on a clock that each suite advances by its last time."""

from datetime import UTC, datetime, timedelta

from tests.execute import Result
from tests.ledger import Entry
from tests.schedule import Schedule
from tests.suites import Suite

NOW = datetime(2026, 12, 1, tzinfo=UTC)


class Loop:
    """`passes`: name -> (kind, hours since its pass or None, minutes)."""

    def __init__(self, passes, *, changed=(), minute=0, builds=0, built=(), skips=()):
        self.seconds = minute * 60
        self.results = {}
        self.outcomes = {
            name: Result("skipped" if name in skips else "passed", seconds=minutes * 60)
            for name, (_, _, minutes) in passes.items()
        }
        suites = [Suite(name, kind, builds=builds) for name, (kind, _, _) in passes.items()]
        self.entries = {
            name: Entry("old", NOW - timedelta(hours=hours), minutes * 60)
            for name, (_, hours, minutes) in passes.items()
            if hours is not None
        }
        digests = {name: "new" if name in changed else "old" for name in passes}
        self.schedule = Schedule(suites, self.entries, digests, built, lambda: self.seconds)

    def run(self, turns):
        ran = []
        for turn in turns:
            if turn.runs:
                ran.append(turn.suite.name)
                self.results[turn.suite.name] = self.outcomes[turn.suite.name]
                self.seconds += self.results[turn.suite.name].seconds
        return ran

    def rotate(self):
        return self.run(self.schedule.rotation(self.results))


def test_due_runs_changed_and_new_suites_only():
    loop = Loop({"same": ("due", 1, 1), "changed": ("due", 1, 1), "new": ("due", None, 0)}, changed={"changed"})
    assert loop.run(loop.schedule.due()) == ["new", "changed"]


def test_budget_goes_to_the_due_suite_that_has_waited_longest():
    passes = {"recent": ("due", 1, 8), "old": ("due", 9, 8)}
    loop = Loop(passes, changed=passes, minute=59)
    assert loop.run(loop.schedule.due()) == ["old"]


def test_budget_goes_to_due_suites_first():
    passes = {"long": ("rotation", 9, 5), "short": ("rotation", 1, 2), "due": ("due", 1, 8)}
    early, late = Loop(passes, changed=passes, minute=59), Loop(passes, changed=passes, minute=80)
    assert early.run(early.schedule.due()) == ["due", "short"]
    assert late.run(late.schedule.due()) == []


def test_rotation_takes_the_oldest_for_twelve_minutes():
    loop = Loop({"c": ("rotation", 1, 5), "a": ("rotation", 9, 5), "b": ("due", 5, 5)})
    assert loop.rotate() == ["a", "b"]


def test_suite_that_has_never_passed_rotates_first():
    loop = Loop({"a": ("rotation", 9, 5), "b": ("rotation", 5, 5), "new": ("rotation", None, 5)})
    assert loop.run(loop.schedule.due()) == []
    assert loop.rotate() == ["new", "a"]


def test_suite_that_can_only_skip_does_not_block_the_rotation():
    loop = Loop({"vm": ("rotation", 9, 25), "offline": ("rotation", None, 2)}, skips={"offline"})
    assert loop.rotate() == ["offline", "vm"]


def test_rotation_leaves_out_what_has_run():
    loop = Loop({"a": ("due", 9, 5), "b": ("rotation", 5, 5)})
    loop.results["a"] = Result("passed")
    assert loop.rotate() == ["b"]


def test_suite_longer_than_the_rotation_runs_alone():
    loop = Loop({"vm": ("rotation", 9, 25), "b": ("rotation", 5, 1)})
    assert loop.rotate() == ["vm"]


def test_missing_builds_count_towards_the_budget():
    loop = Loop({"cold": ("rotation", 9, 2), "warm": ("rotation", 5, 2)}, minute=60, builds=10, built={"warm"})
    assert loop.rotate() == ["warm"]


def test_rotation_pauses_after_a_recent_pass():
    assert Loop({"a": ("rotation", 5, 1), "b": ("rotation", 99, 1)}).schedule.has_rotated(NOW)
    assert not Loop({"a": ("rotation", 7, 1), "due": ("due", 1, 1)}).schedule.has_rotated(NOW)


def test_pass_dated_in_the_future_does_not_pause_the_rotation():
    assert not Loop({"a": ("rotation", -9000, 1)}).schedule.has_rotated(NOW)


def test_limit_is_three_times_the_last_pass():
    schedule = Loop({"a": ("due", 1, 7), "quick": ("due", 1, 1), "new": ("due", None, 0)}).schedule
    assert [schedule.limit(suite) / 60 for suite in schedule.suites] == [21, 10, 60]
