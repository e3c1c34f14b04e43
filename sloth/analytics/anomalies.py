"""Finds the periods in the last day during which a metric was far above its peak of the preceding week.

On public data sets, this simple threshold works better than a separate model for each hour. See docs/benchmarks.md.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from sloth.analytics.parse_usage_history import DAY, HOUR, Point

MIN_DAYS = 3
_LONGEST_GAP = 11 * 60  # samples are five minutes apart, give or take
_HISTORY = 8 * DAY + 2 * HOUR  # so that a weekly job is in it, also one that starts late


@dataclass(frozen=True, kw_only=True)
class Anomaly:
    """A period of unusually high values. `start` and `end` are Unix seconds, and `usual` is the peak of the preceding week."""

    start: float
    end: float
    peak: float
    usual: float


def count_sampled_days(points: Sequence[Point], now: float) -> int:
    """Count the days with samples within the history that is used to find anomalies."""
    return len({(now - at) // DAY for at, _ in points if now - _HISTORY < at <= now})


def find_anomalies(points: Sequence[Point], now: float, least: float) -> Iterator[Anomaly]:
    """Yield the periods in the last day whose values exceed the preceding week's peak by more than `least`."""
    if count_sampled_days(points, now) < MIN_DAYS:
        return
    usual = max(value for at, value in points if now - _HISTORY < at <= now - DAY)
    runs: list[list[Point]] = []
    for at, value in points:
        if at > now - DAY and value > usual + least:
            if not runs or at - runs[-1][-1][0] > _LONGEST_GAP:
                runs.append([])
            runs[-1].append((at, value))
    for run in runs:
        yield Anomaly(start=run[0][0], end=run[-1][0], peak=max(value for _, value in run), usual=usual)
