"""Resamples the nodes' usage history at even intervals, for graphs. The input comes from `node_setup/files/read-samples.sh`."""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Literal, NamedTuple

_INTERVAL, _MAX_INTERVAL = 300, 400  # seconds between two samples: as the timer is set, and when it is late
File = Literal["nodes", "volumes", "pods", "traffic"]
Sample = dict[str, tuple[float | None, ...]]


class Selection(NamedTuple):
    """Selects one file of the history and a period of `span` seconds. Pods and their `traffic` are read for one namespace."""

    file: File
    span: int
    step: int
    namespace: str = ""


class Restart(NamedTuple):
    """The containers of a pod restarted `times` times since the previous sample."""

    at: float
    node: str
    namespace: str
    pod: str
    times: int


@dataclass(frozen=True)
class Samples:
    """The output of each node at the time `at`, or in `unread` the reason why a node was not read.

    The output stays text, which takes far less memory than numbers.
    """

    selection: Selection
    at: float
    texts: Mapping[str, str]
    unread: Mapping[str, str]

    @property
    def nodes(self) -> list[str]:
        return sorted({*self.texts, *self.unread})

    @property
    def times(self) -> list[float]:
        return [self.at - age for age in self._ages]

    @property
    def _ages(self) -> range:
        return range(self.selection.span, -1, -self.selection.step)

    def align(self, node: str, since: float = 0, kind: Literal["sample", "traffic"] = "sample") -> Iterator[Sample | None]:
        """Yield the node's sample at each of the times, or None. Samples before `since` are left out."""
        lines = {age: rest for age, rest in self._read_lines(node, kind) if self.at - age >= since}
        ages = sorted(lines)
        for age in self._ages:
            index = bisect_left(ages, age)
            # A sample stands until the next one, unless that one was missed.
            following = ages[index - 1] if index else 0
            is_valid = index < len(ages) and (ages[index] - age < _INTERVAL or ages[index] - following < _MAX_INTERVAL)
            yield _parse_sample(lines[ages[index]]) if is_valid else None

    def list_restarts(self) -> Iterator[Restart]:
        for node in self.texts:
            for age, rest in self._read_lines(node, "restart"):
                match rest.replace("/", " ").split():
                    case [namespace, pod, times] if times.isdecimal():
                        yield Restart(self.at - age, node, namespace, pod, int(times))

    def _read_lines(self, node: str, kind: str) -> Iterator[tuple[int, str]]:
        for line in self.texts.get(node, "").splitlines():
            first, _, rest = line.partition(" ")
            age, _, rest = rest.partition(" ")
            if first == kind and age.isdecimal():
                yield int(age), rest


def _parse_sample(line: str) -> Sample:
    pairs = (word.rpartition("=") for word in line.split())
    return {key: tuple(map(_parse_number, numbers.split("/"))) for key, _, numbers in pairs}


def _parse_number(word: str) -> float | None:
    try:
        value = float(word)
    except ValueError:
        return None
    return value if math.isfinite(value) and value >= 0 else None
