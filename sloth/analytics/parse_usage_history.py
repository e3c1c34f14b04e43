"""Defines the past resource usage of nodes and containers, and parses the history that each node stores as text."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import NamedTuple

HOUR, DAY = 3600, 86400
SPAN = 42 * DAY  # of the history that is read
Point = tuple[float, float]  # Unix seconds, value


@dataclass
class Series:
    """The values of one metric, oldest first: every sample of the last day, and hourly peaks before that.

    `total` is the latest capacity, or 0 if unknown.
    """

    points: list[Point] = field(default_factory=list)
    total: float = 0


@dataclass
class NodeHistory:
    """The usage history of one node.

    The keys of `series` are `cpu` (cores), `memory` and `etcd` (bytes), `pods`, `disk:MOUNT` (bytes), `inodes:MOUNT` and
    `pressure:WHAT` (%).

    `nodefs` and `imagefs` are the mounts that hold the data of the kubelet and of the container runtime.
    """

    series: dict[str, Series] = field(default_factory=dict)
    nodefs: str = "/"
    imagefs: str = "/"


class ContainerDay(NamedTuple):
    """One container's usage on one day, counted since 1970.

    `peak` is the kernel's memory peak, including page cache, and `working_set` is the highest sample.

    `cpu_high` is the 95th percentile, in cores; both CPU values are None before the second sample.
    """

    day: int
    namespace: str
    pod: str
    container: str
    peak: float
    working_set: float
    cpu_high: float | None
    cpu_mean: float | None


@dataclass
class History:
    """The usage history of a cluster. `claims` come from Prometheus, by NAMESPACE/NAME; nodes record them as `volume:NAME`."""

    nodes: dict[str, NodeHistory] = field(default_factory=dict)
    containers: list[ContainerDay] = field(default_factory=list)
    claims: dict[str, Series] = field(default_factory=dict)

    def merge(self, other: History) -> History:
        """Merge two histories, and keep the longer of two series.

        The sources measure differently, so a spliced series would seem to jump.
        """
        nodes = dict(self.nodes)
        for name, node in other.nodes.items():
            own = nodes[name] if name in nodes and nodes[name].series else node
            longer = {key: choose_longer_series(own.series.get(key, Series()), series) for key, series in node.series.items()}
            nodes[name] = replace(own, series=own.series | longer)
        return History(nodes, [*self.containers, *other.containers], self.claims | other.claims)


def choose_longer_series(own: Series, other: Series) -> Series:
    """Return `other` if it spans over a day more than `own` or if `own` is empty. Otherwise return `own`."""
    return other if not own.points or _measure_span(other) > _measure_span(own) + DAY else own


def _measure_span(series: Series) -> float:
    return series.points[-1][0] - series.points[0][0] if series.points else 0


def parse_histories(texts: Mapping[str, str], now: float) -> History:
    """Parse the output of `node_setup/files/read-history.sh`, given by node. Invalid lines are skipped."""
    history = History()
    for name, text in texts.items():
        node, shift = NodeHistory(), 0.0
        samples: dict[float, list[str]] = {}
        for words in map(str.split, text.splitlines()):
            with suppress(ValueError):
                match words:
                    case ["now", clock]:
                        shift = now - _read_number(clock)
                    case ["mounts", nodefs, imagefs]:
                        node.nodefs, node.imagefs = nodefs, imagefs
                    case ["node", clock, *values]:
                        samples.setdefault(_read_number(clock) + shift, []).extend(values)
                    case ["container", day, namespace, pod, container, peak, working_set, high, mean]:
                        cpu = [None if each == "-" else _read_number(each) / 1000 for each in (high, mean)]
                        sizes = _read_number(peak) * 1024, _read_number(working_set) * 1024
                        history.containers.append(ContainerDay(int(day), namespace, pod, container, *sizes, cpu[0], cpu[1]))
        for at in sorted(each for each in samples if now - SPAN <= each <= now + 60):
            _add_sample(node, at, samples[at])
        history.nodes[name] = node
    return history


def _add_sample(node: NodeHistory, at: float, values: Iterable[str]) -> None:
    for word in values:
        key, _, numbers = word.rpartition("=")
        used, _, total = numbers.partition("/")
        unit = 1024 if key in ("memory", "etcd") or key.startswith(("disk:", "volume:")) else 1
        try:
            point, size = (at, _read_number(used) * unit), _read_number(total or "0") * unit
        except ValueError:
            continue
        series = node.series.get(key) or node.series.setdefault(key, Series())
        series.points.append(point)
        series.total = size


def _read_number(word: str) -> float:
    value = float(word)
    if not (math.isfinite(value) and value >= 0):
        raise ValueError(word)
    return value
