"""Finds growth in the last hours that will soon reach a limit. Daily peaks would mistake such growth for a one-time jump."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from statistics import median

from sloth.analytics.parse_usage_history import DAY, HOUR, Point

# For how long it has grown, and how far ahead that is believed.
_WINDOWS = ((HOUR, 12 * HOUR), (3 * HOUR, 2 * DAY), (8 * HOUR, 4 * DAY), (DAY, 7 * DAY))
_PARTS = 6  # of a window; each must lie above the one before, which a single step does not
_EVEN = 0.25  # the slowest part, as a share of the usual pace
_RECENT = HOUR / 2
_LOOKBACK = 15 * DAY  # has two weekly clean-ups


@dataclass(frozen=True)
class Runaway:
    """Fast growth of a series: the limit is reached in `hours` if the series keeps growing by `per_day`."""

    hours: float
    per_day: float


def find_runaway_growth(points: Sequence[Point], limit: float, now: float) -> Runaway | None:
    """Return the recent growth that reaches `limit` soonest among all time windows, or None. `points` must be sorted by time."""
    if not points or points[-1][0] < now - _RECENT:
        return None
    end, used = points[-1]
    found = []
    for window, horizon in _WINDOWS:
        start = bisect_left(points, (end - window,))
        pace = _measure_growth_rate(points[start:], window)
        if not pace or limit - used > pace * horizon:
            continue
        earlier = [value for at, value in points[:start] if at > now - _LOOKBACK]
        if not _is_recurring_peak(earlier, used, used - points[start][1]):
            found.append(Runaway(max(0.0, (limit - used) / pace - (now - end)) / HOUR, pace * DAY))
    return min(found, key=lambda runaway: runaway.hours, default=None)


def _measure_growth_rate(points: Sequence[Point], window: float) -> float:
    """Return the growth per second, or 0 unless the series grew throughout the window."""
    parts: list[list[Point]] = [[] for _ in range(_PARTS)]
    for at, value in points:
        parts[min(_PARTS - 1, int((points[-1][0] - at) * _PARTS / window))].append((at, value))
    if not all(parts):
        return 0
    middles = [(median(at for at, _ in part), median(value for _, value in part)) for part in reversed(parts)]
    paces = [(after[1] - before[1]) / (after[0] - before[0]) for before, after in pairwise(middles)]
    pace = median(paces)
    was_cleaned = points[-1][1] < middles[-2][1]
    return 0 if was_cleaned or pace <= 0 or min(paces) < _EVEN * pace else pace


def _is_recurring_peak(earlier: Sequence[float], used: float, rise: float) -> bool:
    """Return whether the series has fallen back from about this level at least twice, as with a nightly dump or busy hours."""
    returns, is_high = 0, False
    for value in earlier:
        if value >= used - rise / 4:
            is_high = True
        elif is_high and value <= used - 3 * rise / 4:
            returns, is_high = returns + 1, False
    return returns >= 2
