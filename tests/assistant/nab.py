"""Measures anomalies and runaways on the real series of NAB. `python -m tests.assistant.nab CHECKOUT` prints the tables.

CHECKOUT is one of github.com/numenta/NAB. docs/benchmarks.md has the method and the results.
"""

import csv
import json
import sys
from bisect import bisect
from collections import Counter
from datetime import UTC, datetime
from functools import cache
from itertools import accumulate, groupby, pairwise
from math import inf
from pathlib import Path
from statistics import linear_regression, median

from sloth.analytics.anomalies import MIN_DAYS, find_anomalies
from sloth.analytics.parse_usage_history import DAY, HOUR
from sloth.analytics.runaway_growth import find_runaway_growth


class Recording:
    """A series, as a node would have kept it at any time."""

    def __init__(self, points):
        self.points, self.start, self.end = points, points[0][0], points[-1][0]
        hours = (list(hour) for _, hour in groupby(points, lambda point: point[0] // HOUR))
        self._peaks = [(hour[-1][0], max(value for _, value in hour)) for hour in hours]

    def read(self, now):
        edge = (now - DAY, inf)
        return self._peaks[: bisect(self._peaks, edge)] + self.points[bisect(self.points, edge) : bisect(self.points, (now, inf))]


def read_time(text):
    return int(datetime.fromisoformat(text).replace(tzinfo=UTC).timestamp())


def read_series(checkout):
    """Yield name, recording and labelled windows of each real series with a sample every five minutes."""
    for name, windows in json.loads((checkout / "labels/combined_windows.json").read_text()).items():
        _, *rows = csv.reader((checkout / "data" / name).read_text().splitlines())
        points = sorted({read_time(at): float(value) for at, value in rows}.items())
        if name.startswith("real") and median(b[0] - a[0] for a, b in pairwise(points)) <= 300:
            yield name, Recording(points), [tuple(map(read_time, window)) for window in windows]


def is_of_server(name):
    return any(word in name for word in ("AWS", "ec2", "cpu"))


def list_runs(points, now, find_limit, seconds=0):
    last_day = (point for point in points if point[0] > now - DAY)
    runs = (list(run) for is_above, run in groupby(last_day, lambda point: point[1] > find_limit(point[0] // HOUR)) if is_above)
    return [(run[0][0], run[-1][0]) for run in runs if run[-1][0] - run[0][0] >= seconds]


def detect_by_peak(points, now, least):
    return [(anomaly.start, anomaly.end) for anomaly in find_anomalies(points, now, least)]


def detect_by_percentile(points, now, least):
    week = sorted(value for at, value in points if now - 8 * DAY < at <= now - DAY) or [inf]
    return list_runs(points, now, lambda hour: week[int(0.99 * (len(week) - 1))] + least)


def detect_by_season(points, now, least):
    peaks = {hour: max(value for _, value in some) for hour, some in groupby(points, lambda point: point[0] // HOUR)}

    @cache
    def find_limit(hour):
        near = {ago: [peaks.get(hour - 24 * ago + shift, -inf) for shift in (-1, 0, 1)] for ago in range(1, 29)}
        days = {ago: max(some) for ago, some in near.items() if max(some) > -inf}
        if not days:
            return inf
        middle = median(days.values())
        usual = max(middle, median([peak for ago, peak in days.items() if ago % 7 == 0] or [middle]))
        return usual + max(least, 5 * 1.4826 * median(abs(peak - middle) for peak in days.values()))

    return list_runs(points, now, find_limit, 14 * 60)


def overlaps(span, others):
    return any(span[0] <= end and start <= span[1] for start, end in others)


def score_anomalies(series, detect):
    count = Counter()
    for name, recording, windows in series:
        alarms = []
        for now in range(recording.start + MIN_DAYS * DAY, recording.end + DAY, DAY):
            points = recording.read(now)
            least = 20 if "cpu_util" in name else max(value for at, value in points if at <= now - DAY) / 10
            today = detect(points, now, least)
            count.update(days=int(points[-1][0] > now - DAY), false=int(any(not overlaps(alarm, windows) for alarm in today)))
            alarms += today
        count.update(labelled=len(windows), found=sum(overlaps(window, alarms) for window in windows))
    return f"{count['found']} of {count['labelled']} | {count['false']} of {count['days']}"


def warn_by_line(points, limit, now):
    """Whether a straight line through the last six hours reaches the limit within two days."""
    last = points[bisect(points, (now - 6 * HOUR,)) :]
    if len(last) < 12:
        return False
    slope, level = linear_regression([at - now for at, _ in last], [value for _, value in last])
    return level + slope * 2 * DAY >= limit


def list_checks(recording):
    """Yield, for each hour, each trial with its points and its limit."""
    times, values = zip(*recording.points, strict=True)
    summed = Recording(list(zip(times, accumulate(values), strict=True)))
    month = 30 * DAY * summed.points[-1][1] / (summed.end - summed.start)
    for now in range(recording.start + 4 * HOUR, recording.end, HOUR):
        yield "false alarms: as they are, peaking at 80 % of the limit", recording.read(now), max(values) / 0.8, now
        points = summed.read(now)
        limit = points[-1][1] + month
        yield "false alarms: summed up like a log, with room for 30 average days", points, limit, now
        stepped = [(at, value + month / 2 * (at > now - 2 * HOUR)) for at, value in points]
        yield "false alarms: the same, and one file took half of the room 2 hours ago", stepped, limit, now
        for hours in (1, 3):
            running = [(at, value + month * max(0, at - now + hours * HOUR) / DAY) for at, value in points]
            yield f"found: the same, {hours} h into a runaway that fills it in a day", running, limit, now


def tabulate(checkout):
    series = list(read_series(checkout))
    servers, others = ([entry for entry in series if is_of_server(entry[0]) == wanted] for wanted in (True, False))
    yield f"| rule | {len(servers)} series of servers: found | days with a false alarm | {len(others)} others: found | days |"
    yield "|---" * 5 + "|"
    for title, detect in (
        ("above the week's peak (sloth)", detect_by_peak),
        ("above the 99th percentile of the week's hourly peaks", detect_by_percentile),
        ("for 15 minutes five robust deviations above the same hour of earlier days", detect_by_season),
    ):
        yield f"| {title} | {score_anomalies(servers, detect)} | {score_anomalies(others, detect)} |"
    counts = {}
    for trial, *given in (check for _, recording, _ in servers for check in list_checks(recording)):
        count = counts.setdefault(trial, Counter())
        count.update(checks=1, sloth=int(bool(find_runaway_growth(*given))), line=int(warn_by_line(*given)))
    yield f"\n| of {count['checks']:,} hourly checks | sloth | straight line |\n|---|---|---|"
    for trial, count in counts.items():
        yield f"| {trial} | {100 * count['sloth'] / count['checks']:.1f} % | {100 * count['line'] / count['checks']:.1f} % |"


if __name__ == "__main__":
    sys.stdout.write("\n".join(tabulate(Path(sys.argv[1]))) + "\n")
