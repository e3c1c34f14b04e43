"""Seeded series whose future is known, and how well forecasts do on them. `python -m tests.assistant.series` prints the table."""

import math
import random
import statistics
import sys
from dataclasses import dataclass, field
from itertools import combinations

from sloth.analytics.forecast_time_to_limit import HORIZON, forecast_time_to_limit
from sloth.analytics.parse_usage_history import DAY

SHAPES = ("growth", "steps", "clean-ups", "weekly rhythm", "gaps", "resized disk", "change of pace", "mixed")
NOISES = ("normal", "heavy tails", "correlated", "random walk")
TUNED, PUBLISHED = range(200), range(100_000, 100_200)  # seeds: the constants were chosen on the first only
NOW, PER_DAY = 1_800_000_000, 4


def draw_noise(rng):
    kind, size, last = rng.choice(NOISES), rng.uniform(0.05, 0.6), 0.0
    while True:
        shock = rng.gauss(0, size)
        if kind == "heavy tails":
            shock /= math.sqrt(rng.gammavariate(1.5, 2) / 3)  # Student's t with 3 degrees of freedom
        last = {"correlated": 0.9 * last + 0.44 * shock, "random walk": last + shock / 4}.get(kind, shock)
        yield last


def draw_parts(rng, shapes, days):
    """Functions of the day, which is negative in the past. Single events lie in the past only."""
    swing = rng.uniform(0, 3)
    yield lambda day: swing * (day % 1)
    if "steps" in shapes:
        at, size = rng.uniform(-days, 0), rng.uniform(3, 15)
        end = at + rng.uniform(1, 3) if rng.random() < 0.5 else math.inf  # a dump that is deleted again
        yield lambda day: size * (at <= day < end)
    if "clean-ups" in shapes and rng.random() < 0.5:
        cleaned, freed = rng.uniform(-days, 0), rng.uniform(5, 20)
        yield lambda day: freed * (day < cleaned)
    elif "clean-ups" in shapes:
        period, height, phase = rng.choice((3, 5, 7, 7, 10)), rng.uniform(4, 15), rng.uniform(0, 10)
        yield lambda day: height * ((day + phase) / period % 1 - 1)
    if "weekly rhythm" in shapes:
        busy, shift, smooth = rng.uniform(1, 6), rng.uniform(0, 7), rng.random() < 0.5
        yield lambda day: busy * (math.sin(2 * math.pi * (day + shift) / 7) / 2 if smooth else (day + shift) % 7 < 5)
    if "resized disk" in shapes:
        resized = rng.uniform(-days, 0)
        yield lambda day: 2.5 * (day >= resized)  # ext4 reserves 5 % of what was added


def draw_series(shape, seed, *, grows):
    """Points, limit, and the days until it is really reached; None if not within 180."""
    rng = random.Random(f"{shape} {seed} {grows}")
    shapes = rng.sample(SHAPES[1:6], 3) if shape == "mixed" else [shape]
    days, level, limit = rng.randint(14, 42), rng.uniform(35, 60), 85.0
    slope = before = (limit - level) / rng.uniform(15, 75) * grows
    if shape == "change of pace":
        before = slope * rng.choice((0, 0.4, 2)) if grows else rng.uniform(0.3, 1)
    turn, noise, parts = -rng.uniform(8, 13), draw_noise(rng), list(draw_parts(rng, shapes, days))
    holes = [(at := rng.uniform(-days, -1), at + rng.uniform(0.2, 4)) for _ in range(3 * ("gaps" in shapes))]
    points = []
    for step in range(-days * PER_DAY + 1, 2 * HORIZON * PER_DAY):
        day = step / PER_DAY
        value = level + slope * max(day, turn) + before * min(0, day - turn) + sum(each(day) for each in parts) + next(noise)
        if day > 0 and value >= limit:
            return points, limit, day
        if day <= 0 and not any(start < day < end for start, end in holes):
            points.append((NOW + day * DAY, value))
    return points, limit, None


def predict_sloth(points, limit):
    found = forecast_time_to_limit(points, limit, NOW)
    return (found.early, found.likely, found.late) if found.state == "filling" else None


def predict_least_squares(points, limit):
    """Over the same daily peaks, with the 95 % interval of its slope and of a new point."""
    peaks = {}
    for at, value in points:
        day = -int((NOW - at) // DAY)
        peaks[day] = max(value, peaks.get(day, value))
    slope, level = statistics.linear_regression(list(peaks), list(peaks.values()))
    spread = math.sqrt(sum((value - level - slope * day) ** 2 for day, value in peaks.items()) / (len(peaks) - 2))
    middle, squares = statistics.fmean(peaks), sum((a - b) ** 2 for a, b in combinations(peaks, 2)) / len(peaks)

    def cross(errors):
        doubt = (errors * spread * math.sqrt(1 + 1 / len(peaks) + (day - middle) ** 2 / squares) for day in range(1, 360))
        return next((day for day, each in enumerate(doubt, 1) if level + slope * day + each >= limit), 360)

    return (cross(2) - 1, likely, cross(-2)) if slope > 0 and (likely := cross(0)) <= HORIZON else None


@dataclass
class Score:
    """Of the series that fill within 90 days, how many got a range, and how many ranges held. Of flat ones, the alarms."""

    filling: int = 0
    held: int = 0
    flat: int = 0
    alarms: int = 0
    widths: list = field(default_factory=list)  # as a share of the truth

    def add(self, forecast, truth, *, grows):
        if not grows and truth is None:
            self.flat += 1
            self.alarms += forecast is not None
        elif grows and truth:
            self.filling += 1
            if forecast:
                self.held += forecast[0] <= truth <= forecast[2]
                self.widths.append((forecast[2] - forecast[0]) / truth)

    @property
    def rates(self):
        """Answered, held, median width, false alarms."""
        return (
            len(self.widths) / self.filling,
            self.held / len(self.widths),
            statistics.median(self.widths),
            self.alarms / self.flat,
        )


def score(seeds):
    """By shape, and under `all`: the scores of sloth and of least squares."""
    scores = {shape: (Score(), Score()) for shape in (*SHAPES, "all")}
    for shape, seed, grows in ((shape, seed, grows) for shape in SHAPES for seed in seeds for grows in (True, False)):
        points, limit, truth = draw_series(shape, seed, grows=grows)
        for index, predict in enumerate((predict_sloth, predict_least_squares)):
            forecast = predict(points, limit)
            for key in (shape, "all"):
                scores[key][index].add(forecast, truth, grows=grows)
    return scores


def tabulate(seeds):
    rows = ["| series | answered | range holds | width | false alarms | least squares: answered | holds | width | false alarms |"]
    rows.append("|---" * 9 + "|")
    for shape, pair in score(seeds).items():
        cells = (f"{100 * rate:.{int(at == 3)}f} %" for each in pair for at, rate in enumerate(each.rates))
        rows.append(f"| {shape} | {' | '.join(cells)} |")
    return "\n".join(rows) + "\n"


if __name__ == "__main__":
    sys.stdout.write(tabulate(TUNED if "--tuned" in sys.argv else PUBLISHED))
