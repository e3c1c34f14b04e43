"""Keeps the CPU and memory usage of the last half hour, from the nodes' history and from samples taken while a page was open."""

from __future__ import annotations

from array import array
from collections import deque
from collections.abc import Mapping
from typing import Literal, NamedTuple

from sloth.analytics.parse_usage_history import NodeHistory

Source = Literal["metrics", "machines", "requests"]
STEP, SPAN = 4.0, 1800.0  # seconds
_NODES_STEP = 300  # seconds between the samples that nodes keep
MOST_VALUES = 50_000  # of nodes and times together: a large cluster has a shorter history


class Reading(NamedTuple):
    """The used and the total cores and bytes. A value is 0 if it is unknown."""

    cpu: float
    memory: float
    cpu_total: float
    memory_total: float


class Sample(NamedTuple):
    """The readings at one time. `values` holds the fields of a Reading for each entry of `names`, which samples share."""

    at: float
    names: Mapping[str, int]
    values: array[float]

    def read(self, name: str) -> Reading | None:
        index = self.names.get(name)
        return None if index is None else Reading(*self.values[4 * index : 4 * index + 4])

    def sum_readings(self) -> Reading:
        return Reading(*(sum(self.values[start::4]) for start in range(4)))


class History:
    """Samples of one source, oldest first."""

    def __init__(self) -> None:
        self.source: Source = "metrics"
        self.samples: deque[Sample] = deque()

    def add(self, source: Source, at: float, readings: Mapping[str, Reading]) -> None:
        """Append a sample. A different source starts a new history, because requests and usage do not belong on one line."""
        if source != self.source:
            self.source = source
            self.samples.clear()
        if self.samples and at <= self.samples[-1].at:
            return
        names: Mapping[str, int] = {name: index for index, name in enumerate(readings)}
        if self.samples and names == self.samples[-1].names:
            names = self.samples[-1].names
        self.samples.append(Sample(at, names, array("d", (value for each in readings.values() for value in each))))
        self._trim()

    def fill(self, past: Mapping[str, NodeHistory]) -> None:
        """Add the nodes' own samples for periods without live samples, at the times for which all nodes have a sample."""
        last = self.samples[-1]
        taken = [each.at for each in self.samples]
        for at in (last.at - ago for ago in range(_NODES_STEP, int(SPAN), _NODES_STEP)):
            used = [[_find_value_before(past.get(name), key, at) for key in ("cpu", "memory")] for name in last.names]
            values = [x for index, pair in enumerate(used) for x in (*pair, *last.values[4 * index + 2 : 4 * index + 4])]
            if min(values) >= 0 and all(abs(each - at) >= _NODES_STEP for each in taken):
                self.samples.append(Sample(at, last.names, array("d", values)))
        self.samples = deque(sorted(self.samples, key=lambda each: each.at))
        self._trim()

    def _trim(self) -> None:
        at, names = self.samples[-1].at, self.samples[-1].names
        while self.samples[0].at < at - SPAN or (len(self.samples) - 1) * len(names) > MOST_VALUES:
            self.samples.popleft()


def _find_value_before(node: NodeHistory | None, key: str, at: float) -> float:
    """Return the node's last value before the time `at`, or -1 if the history has a gap there."""
    points = node.series[key].points if node and key in node.series else []
    return next((value for time, value in reversed(points) if at - 1.1 * _NODES_STEP < time <= at), -1)
