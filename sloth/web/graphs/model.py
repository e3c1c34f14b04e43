"""Defines the graph models that the API returns."""

from __future__ import annotations

from typing import Literal

from pydantic import BaseModel, Field

Span = Literal["live", "hour", "day", "week"]
Unit = Literal["cores", "bytes", "count", "percent", "per-minute", "seconds"]
Values = list[float | None]


class Line(BaseModel):
    """A line in a chart, with a value for each time. Null means unknown."""

    name: str
    role: Literal["used", "partial", "request", "limit", "capacity"] = Field(
        default="used", description="`partial` is the total of the remaining nodes while some nodes are missing."
    )
    values: Values


class Chart(BaseModel):
    """A chart whose lines share a unit."""

    title: str
    unit: Unit
    lines: list[Line]


class Gap(BaseModel):
    """A period with missing samples. `text` says whose samples are missing."""

    start: float
    end: float
    text: str


class Mark(BaseModel):
    """An event that is marked in a chart."""

    at: float
    kind: Literal["rollout", "restart"]
    text: str


class Graphs(BaseModel):
    """Charts that share a time axis."""

    span: Span = Field(description="Falls back to `live` if no history is available. The first note says why.")
    times: list[float] = Field(default=[], description="Unix seconds.")
    charts: list[Chart] = []
    gaps: list[Gap] = []
    marks: list[Mark] = []
    notes: list[str] = []
    covers: str = Field(default="", description="Says which nodes the past totals include. Empty unless a node was removed.")


class NoHistory(Exception):
    """No history is available to draw. The message gives the reason, and may be shown to the caller."""
