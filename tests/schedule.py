"""Which suites run, in which order, and for how long at most."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from tests.ledger import Entry
from tests.suites import Suite

MINUTE = 60
LAST_END = 70 * MINUTE  # apart from `make test`, no suite starts that is expected to end later
BUDGET = 73 * MINUTE  # one that still runs then is stopped; `make setup` and its cleaning up take the rest of 75 minutes
ROTATION = 12 * MINUTE
ROTATION_PAUSE = timedelta(hours=6)
SHORTEST_LIMIT = 10 * MINUTE


@dataclass(frozen=True)
class Turn:
    """The decision about one suite."""

    suite: Suite
    reason: str
    runs: bool = True
    optional: bool = False  # it is stopped at the end of the budget, which is no failure


@dataclass(frozen=True)
class Schedule:
    """The decisions are generated one by one, since each depends on the time that the earlier suites took."""

    suites: Sequence[Suite]
    entries: Mapping[str, Entry]
    digests: Mapping[str, str | None]
    built: Collection[str]  # suites that have passed on this machine
    elapsed: Callable[[], float]

    def expected(self, suite: Suite) -> float:
        """Seconds, as far as they are known."""
        last = self.entries[suite.name].seconds if suite.name in self.entries else 0
        return last + (0 if suite.name in self.built else suite.builds * MINUTE)

    def limit(self, suite: Suite) -> float:
        """Seconds after which it has failed."""
        return max(3 * self.expected(suite), SHORTEST_LIMIT) if suite.name in self.entries else suite.limit * MINUTE

    def is_current(self, suite: Suite) -> bool:
        """Whether it has passed with today's inputs."""
        return suite.name in self.entries and self.entries[suite.name].digest == self.digests[suite.name]

    def always(self) -> Iterator[Turn]:
        """What `make test` runs."""
        return (Turn(suite, "always") for suite in self.suites if suite.kind == "always")

    def due(self) -> Iterator[Turn]:
        """Suites whose inputs changed, as far as the budget goes. Those of the rotation come last."""
        for suite in self.suites:
            if suite.kind == "due":
                current = self.is_current(suite)
                yield Turn(suite, "inputs unchanged", runs=False) if current else self._if_it_fits(suite, "inputs changed")
        for suite in self._oldest_first():
            if suite.kind == "rotation" and not self.is_current(suite):
                yield self._if_it_fits(suite, "inputs changed")

    def rotation(self, done: Collection[str]) -> Iterator[Turn]:
        """The suites that passed longest ago, but for those that are `done`. One that is longer than the rotation runs alone."""
        started, first = self.elapsed(), True
        for suite in self._oldest_first():
            if suite.name in done:
                continue
            if not first and self.elapsed() - started + self.expected(suite) > ROTATION:
                return
            turn = self._if_it_fits(suite, f"last passed {self.entries[suite.name].ended:%Y-%m-%d}")
            first = first and not turn.runs
            yield turn

    def has_rotated(self, now: datetime) -> bool:
        """Whether a suite of the rotation has passed in the last hours. A date from a wrong clock must not pause it for years."""
        passes = [self.entries[suite.name].ended for suite in self._oldest_first() if suite.kind == "rotation"]
        return any(abs(now - ended) < ROTATION_PAUSE for ended in passes)

    def _oldest_first(self) -> list[Suite]:
        """A suite joins the rotation once it has passed."""
        joined = (suite for suite in self.suites if suite.kind != "always" and suite.name in self.entries)
        return sorted(joined, key=lambda suite: self.entries[suite.name].ended)

    def _if_it_fits(self, suite: Suite, reason: str) -> Turn:
        if self.elapsed() + self.expected(suite) > LAST_END:
            return Turn(suite, f"{reason}, but it would end after minute {LAST_END // MINUTE}", runs=False)
        return Turn(suite, reason, optional=True)
