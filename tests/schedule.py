"""Which suites run, in which order, and for how long at most."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from tests.execute import Result
from tests.ledger import Entry
from tests.suites import Suite

MINUTE = 60
LAST_END = 70 * MINUTE  # apart from `make test`, no suite starts that is expected to end later
BUDGET = 73 * MINUTE  # one that still runs then is stopped; `make setup` and its cleaning up take the rest of 75 minutes
ROTATION = 12 * MINUTE
ROTATION_PAUSE = timedelta(hours=6)
SHORTEST_LIMIT = 10 * MINUTE
NEVER = datetime.min.replace(tzinfo=UTC)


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
        """Suites whose inputs changed, oldest pass first, as far as the budget goes. Those of the rotation come last."""
        for suite in self._oldest_first():
            if suite.kind == "due":
                current = self.is_current(suite)
                yield Turn(suite, "inputs unchanged", runs=False) if current else self._if_it_fits(suite, "inputs changed")
        for suite in self._oldest_first():
            if suite.kind == "rotation" and suite.name in self.entries and not self.is_current(suite):
                yield self._if_it_fits(suite, "inputs changed")

    def rotation(self, results: Mapping[str, Result]) -> Iterator[Turn]:
        """The suites that passed longest ago, or never. One that is longer than the rotation runs alone.

        `results` grows as they run. A suite that can only skip stays first in line, so its time must not count.
        """
        spent = 0
        for suite in self._oldest_first():
            if suite.name in results:
                continue
            if spent and spent + self.expected(suite) > ROTATION:
                return
            last = self._last_pass(suite)
            yield self._if_it_fits(suite, "has never passed" if last == NEVER else f"last passed {last:%Y-%m-%d}")
            if (result := results.get(suite.name)) and result.verdict != "skipped" and not result.lacks_tools:
                spent += result.seconds

    def has_rotated(self, now: datetime) -> bool:
        """Whether a suite of the rotation has passed in the last hours. A date from a wrong clock must not pause it for years."""
        return any(abs(now - self._last_pass(suite)) < ROTATION_PAUSE for suite in self.suites if suite.kind == "rotation")

    def _last_pass(self, suite: Suite) -> datetime:
        return self.entries[suite.name].ended if suite.name in self.entries else NEVER

    def _oldest_first(self) -> list[Suite]:
        return sorted((suite for suite in self.suites if suite.kind != "always"), key=self._last_pass)

    def _if_it_fits(self, suite: Suite, reason: str) -> Turn:
        if self.elapsed() + self.expected(suite) > LAST_END:
            return Turn(suite, f"{reason}, but it would end after minute {LAST_END // MINUTE}", runs=False)
        return Turn(suite, reason, optional=True)
