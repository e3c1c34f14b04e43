"""Forecasts when a metric reaches its limit. The result is a range of days, or the reason why no forecast is possible.

The daily peaks are modelled as a linear trend plus a periodic pattern plus a few level shifts. The slope is the Theil-Sen
estimate: the median slope over all pairs of days that have the same position in the period. docs/reference/analytics.md describes
the method.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import combinations, pairwise
from statistics import fmean, median
from typing import Literal

from sloth.analytics.parse_usage_history import DAY, SPAN, Point
from sloth.analytics.runaway_growth import find_runaway_growth

MIN_DAYS, HORIZON = 7, 90
MAX_FORECAST_DAYS = 4 * HORIZON  # a later end of a range is given as this
_MAX_PERIOD = 14  # days
_MAD = 1.4826  # standard deviations of a normal distribution
_STEP, _SURE, _RANGE = 5.0, 3.0, 1.8  # standard errors: of a step, of a trend, and to each side of a range
_MIN_SLOPE_ERROR = 0.015  # of the slope: no real growth is steadier
Days = dict[int, float]  # by day, 0 for the last 24 hours and negative before


@dataclass(frozen=True, kw_only=True)
class Forecast:
    """A forecast of when a resource reaches its limit.

    `state` is `filling` if the days until the limit are estimated, `full` at the limit, `steady` if the limit is more than 90
    days away, or `unknown`.

    For runaway growth, `hours` is the time until the limit at the rate of the last few hours.
    """

    state: Literal["filling", "full", "steady", "unknown"]
    why: str = ""
    early: int | None = None
    likely: int | None = None
    late: int | None = None
    per_day: float | None = None
    hours: float | None = None


@dataclass(frozen=True)
class _Trend:
    """A trend of daily peaks: a day's peak is `level`, plus the day's entry in `rhythm`, plus `slope` for each day from now.

    `noise` is the variance of a day's peak around the trend. `drift` is the variance that the level gains per day.
    """

    days: Days
    slope: float
    rhythm: list[float]
    level: float
    noise: float
    drift: float

    @property
    def slope_error(self) -> float:
        middle = fmean(self.days)
        return math.sqrt(self.noise / sum((day - middle) ** 2 for day in self.days) + self.drift / len(self.days))


def forecast_time_to_limit(points: Sequence[Point], limit: float, now: float) -> Forecast:
    """Forecast when a series reaches `limit`, from both the daily peaks and the last hours. The earlier date wins.

    `points` must be sorted by time.
    """
    if points and points[-1][0] > now - DAY and points[-1][1] >= limit:
        return Forecast(state="full")
    by_days, runaway = _forecast_from_daily_peaks(find_daily_peaks(points, now), limit), find_runaway_growth(points, limit, now)
    if not runaway:
        return by_days
    days = runaway.hours / 24
    if days >= 1 and by_days.likely is not None and by_days.likely <= days + 1:
        return by_days  # it is no news, and the days give a range
    late = int(days) + 1
    return Forecast(state="filling", early=int(days), likely=late, late=late, per_day=runaway.per_day, hours=runaway.hours)


def _forecast_from_daily_peaks(peaks: Days, limit: float) -> Forecast:
    if len(peaks) < MIN_DAYS:
        return Forecast(state="unknown", why=f"too little history: {len(peaks)} of {MIN_DAYS} days")
    if max(peaks) < -4:
        return Forecast(state="unknown", why=f"no samples in the last {-max(peaks)} days")
    period = _find_period(peaks, limit)
    days, unsettled = _remove_level_shifts(peaks, period, limit)
    return _extrapolate_trend(_fit_recent_trend(days, period), limit, unsettled)


def _extrapolate_trend(line: _Trend, limit: float, unsettled: float) -> Forecast:
    sure = _SURE * (1 + 4 / len(line.days))  # few days also say little about the noise
    if line.slope <= sure * line.slope_error:
        if line.level + max(line.rhythm) + HORIZON * (line.slope + _RANGE * line.slope_error) < limit:
            return Forecast(state="steady", why="no clear growth")
        return Forecast(state="unknown", why="it varies too much to see a trend")
    early = _find_crossing_day(line, limit - max(0.0, unsettled), _RANGE)
    likely, late = _find_crossing_day(line, limit, 0), _find_crossing_day(line, limit - min(0.0, unsettled), -_RANGE)
    if likely > HORIZON:
        return Forecast(state="steady", why=f"not full within {HORIZON} days", per_day=line.slope)
    return Forecast(state="filling", early=max(0, early - 1), likely=likely, late=late, per_day=line.slope)


def find_daily_peaks(points: Sequence[Point], now: float) -> Days:
    """Return the peak of each day, because peaks are what fills a disk.

    A day that is mostly a gap may have missed its peak and is skipped, unless all days have so few samples.
    """
    days: dict[int, list[Point]] = {}
    for point in points:
        if now - SPAN < point[0] <= now + 60:
            days.setdefault(-int(max(0.0, now - point[0]) // DAY), []).append(point)
    covered = {day: some[-1][0] - some[0][0] for day, some in days.items()}
    enough = 0.75 * median(covered.values()) if days else 0
    return {day: max(value for _, value in days[day]) for day in sorted(days) if covered[day] >= enough}


def _find_unexpected_changes(peaks: Days, period: int) -> Days:
    """Return by how much each day's change differs from the usual change on that day of the period."""
    changes = {day: peaks[day] - peaks[day - 1] for day in peaks if day - 1 in peaks}
    overall = median((peaks[b] - peaks[a]) / (b - a) for a, b in pairwise(peaks))
    usual = [median([x for day, x in changes.items() if day % period == phase] or [overall]) for phase in range(period)]
    return {b: peaks[b] - peaks[a] - sum(usual[day % period] for day in range(a + 1, b + 1)) for a, b in pairwise(peaks)}


def _find_period(peaks: Days, limit: float) -> int:
    """Return the period of the peaks in days, or 1 if they are not periodic. A week needs less evidence than other periods."""

    def rate(period: int) -> float:
        changes = {day: peaks[day] - peaks[day - 1] for day in peaks if day - 1 in peaks}
        pairs = [(changes[day], changes[day - period]) for day in changes if day - period in changes]
        if len(pairs) < max(5, period - 1):
            return math.inf
        # Against days that are not a period apart. The two largest differences may come from one step.
        alike = sorted(abs(a - b) for a, b in pairs)[: -2 if len(pairs) > 2 * period else None]
        others = sorted(abs(a - b) for a, b in combinations(changes.values(), 2))
        others = others[: len(others) * len(alike) // len(pairs)]
        return (fmean(alike) + limit * 1e-4) / (fmean(others) + limit * 1e-4) * (0.6 if period == 7 else 1 + period / 20)

    score, period = min((rate(each), each) for each in range(2, _MAX_PERIOD + 1))
    return period if score < 0.42 else 1


def _remove_level_shifts(peaks: Days, period: int, limit: float) -> tuple[Days, float]:
    """Return the peaks as if all sudden level shifts had happened before the first day, and a correction for recent shifts.

    The correction is the change of the level if a recent shift is reverted. Recurring shifts are kept, because they are part of
    the resource's normal growth or cleanup.
    """
    surprises, before = _find_unexpected_changes(peaks, period), dict((b, a) for a, b in pairwise(peaks))
    least = max(
        _STEP * _MAD * median(abs(each) for each in surprises.values() if each or period == 1) if any(surprises.values()) else 0,
        limit / 200,
    )
    steps = {day: each for day, each in surprises.items() if abs(each) > least * math.sqrt(day - before[day])}
    days, lasting = dict(peaks), dict(steps)
    for (start, up), (end, down) in pairwise(steps.items()):
        if start in lasting and end - start <= 4 and abs(up + down) < max(least, abs(up) / 4):
            del lasting[start], lasting[end]
            days = {day: value for day, value in days.items() if not start <= day < end}
    drops = [day for day, each in lasting.items() if each < 0]
    calm = max(b - a for a, b in pairwise([min(peaks), *drops, 1]))
    if len(lasting) > 2 or len(drops) > 1 or (drops and calm <= _MAX_PERIOD) or len(days) < MIN_DAYS - 2:
        return (days if len(days) >= MIN_DAYS - 2 else peaks), 0.0
    days = {day: value + sum(each for at, each in lasting.items() if at > day) for day, value in days.items()}
    return days, -sum(each for at, each in lasting.items() if at > -4 and each > 0)


def _fit_recent_trend(days: Days, period: int) -> _Trend:
    """Fit the longest trend whose slope the last days confirm, because growth may have begun or ended recently."""
    order, least = list(days), max(MIN_DAYS, 2 * period)
    recent = _fit_trend({day: days[day] for day in order[-least:]}, period)
    # While it is where it was before, a steep last week may be the rise between two clean-ups.
    if recent.slope > 0 and recent.level + max(recent.rhythm) - 3 * recent.slope < max(
        (days[day] for day in order[:-least]), default=-math.inf
    ):
        whole = _fit_trend(days, period)
        if whole.slope < recent.slope:
            return whole
    for start in range(0, len(order) - least, 4):
        line = _fit_trend({day: days[day] for day in order[start:]}, period)
        noise = min(line.noise + line.drift / 2, 4 * (recent.noise + recent.drift))
        error = math.sqrt(12 * noise / least**3 + recent.drift / least)
        has_ended = line.slope > 0 and recent.slope < line.slope / 3
        if abs(line.slope - recent.slope) <= max((1.5 if has_ended else 3.5) * error, 0.15 * abs(line.slope)):
            return line
    return recent


def _fit_trend(days: Days, period: int) -> _Trend:
    slopes = [(days[b] - days[a]) / (b - a) for a, b in combinations(days, 2) if (b - a) % period == 0]
    if len(slopes) < 3:
        return _fit_trend(days, 1)
    slope = median(slopes)
    flat = {day: value - slope * day for day, value in days.items()}
    middle = median(flat.values())
    rhythm = [median([x for day, x in flat.items() if day % period == phase] or [middle]) for phase in range(period)]
    rest = {day: value - rhythm[day % period] for day, value in flat.items()}

    def vary(lags: range) -> float:
        squares = [(rest[day] - rest[day - lag]) ** 2 / (1 - lag / span) for lag in lags for day in rest if day - lag in rest]
        return (fmean(squares) if squares else 2 * fmean(x * x for x in rest.values())) * len(rest) / max(1, len(rest) - period)

    # Days that are k apart differ by 2 noise + k drift, in variance.
    span = max(days) - min(days) + 1
    lag = max(3, span // 4)
    near, far = vary(range(1, 2)), vary(range(lag - 1, lag + 2))
    drift = max((far - near) / (lag - 1), near / span)
    return _Trend(days, slope, rhythm, median(list(rest.values())[-3:]), max(near - drift, near / 4) / 2, drift)


def _find_crossing_day(line: _Trend, limit: float, errors: float) -> int:
    """Return the first day whose peak reaches `limit`, assuming that peaks lie `errors` standard errors above the trend."""
    slope_error = math.hypot(line.slope_error, _MIN_SLOPE_ERROR * line.slope)
    for day in range(1, MAX_FORECAST_DAYS):
        error = math.sqrt(line.noise + line.drift * day + (slope_error * day) ** 2)
        # Noise can only bring the day nearer: the first peak that crosses counts.
        luck = math.sqrt(line.noise) * (errors > 0)
        if line.level + line.rhythm[day % len(line.rhythm)] + line.slope * day + errors * error + luck >= limit:
            return day
    return MAX_FORECAST_DAYS
