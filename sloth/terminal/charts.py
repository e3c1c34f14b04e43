"""Draws small charts as plain lines of text. The charts need no colour, and have an ASCII form."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass

_ROWS, _COLUMNS = 6, 56


@dataclass(frozen=True)
class ChartSymbols:
    """The characters with which a chart is drawn. `levels` range from an empty cell to a full cell."""

    levels: str
    expected: str
    limit: str
    axis: str


BLOCKS, ASCII = ChartSymbols(" ▁▂▃▄▅▆▇█", "░", "╌", "│"), ChartSymbols(" _#", ":", "-", "|")


def choose_chart_symbols(encoding: str | None) -> ChartSymbols:
    """Return the chart characters that a stream with this encoding can show."""
    return BLOCKS if (encoding or "").lower().replace("-", "") == "utf8" else ASCII


def draw_bar(share: float, signs: ChartSymbols, width: int = 24) -> str:
    """Draw a horizontal bar that fills the fraction `share`, from 0 to 1, of `width`."""
    return signs.levels[-1] * round(width * share)


def draw_columns(
    points: Sequence[tuple[float, float]], limit: float, expected: tuple[float, float] | None, signs: ChartSymbols
) -> tuple[list[str], float, float]:
    """Draw a column chart. Return its rows, top first, and the values at the top and bottom.

    `expected` is a later point to which the chart is extrapolated.

    A column shows the peak of its time, or else the last value. The limit is a line.
    """
    times, values = [at for at, _ in points], [value for _, value in points]
    start, end = times[0], expected[0] if expected else times[-1]
    top = max(limit, *values)
    bottom = max(0.0, min(values) - (top - min(values)) / 4)
    height = (top - bottom) / _ROWS or 1
    rows = [signs.axis] * _ROWS
    for column in range(_COLUMNS):
        since, until = (start + (end - start) * each / _COLUMNS for each in (column, column + 1))
        first, last = bisect_right(times, since), bisect_right(times, until)
        is_future = expected is not None and since > times[-1]
        value = max(values[first:last], default=values[last - 1])
        if expected and is_future:
            value += (expected[1] - value) * (until - times[-1]) / (end - times[-1])
        for row in range(_ROWS):
            filled = min(1.0, max(0.0, (value - bottom) / height - row))
            sign = (
                (signs.expected if filled >= 0.5 else " ") if is_future else signs.levels[round(filled * (len(signs.levels) - 1))]
            )
            is_limit = row == min(_ROWS - 1, int((limit - bottom) / height))
            rows[row] += signs.limit if sign == " " and is_limit else sign
    return [each.rstrip() for each in reversed(rows)], top, bottom


def draw_axis(left: str, right: str) -> str:
    """Return the line that labels the left and right end of a column chart."""
    return f" {left}{right:>{_COLUMNS - len(left)}}"
