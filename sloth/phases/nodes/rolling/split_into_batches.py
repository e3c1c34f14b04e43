"""Divides the workers into batches, starting with a single canary node."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from math import ceil
from types import MappingProxyType

from sloth.errors import UsageError
from sloth.model.durations import parse_duration
from sloth.model.spec import ClusterSpec

MayBegin = Callable[[str], bool]  # called before each node's batch; returning False ends the run there
_SIZE = re.compile(r"(?:([1-9][0-9]?|100)%|([1-9][0-9]{0,3}))\Z")


@dataclass(frozen=True, kw_only=True)
class RolloutSettings:
    """The settings for a rolling operation, taken from `spec.upgrade` and the command-line overrides."""

    batch: str = "25%"
    canary: bool = True
    pause: int = 0  # seconds
    may_begin: MayBegin | None = None
    tell: Callable[[str], None] | None = None  # receives the messages about Jobs that a batch terminates


def resolve_rollout_settings(spec: ClusterSpec, *, canary: bool | None = None, batch: str = "") -> RolloutSettings:
    """Apply the overrides to `spec.upgrade`. Raises UsageError for an invalid batch."""
    batch = batch or spec.upgrade.batch
    compute_batch_size(batch, 1)
    pause = ceil(parse_duration(spec.upgrade.pause))
    return RolloutSettings(batch=batch, canary=spec.upgrade.canary if canary is None else canary, pause=pause)


def compute_batch_size(batch: str, workers: int) -> int:
    """Return the number of workers per batch, which is at least one.

    `batch` is a number, or a percentage of all workers such as `25%`, which is rounded up. Raises UsageError for any other value.
    """
    found = _SIZE.match(batch)
    if not found:
        raise UsageError(
            "upgrade/batch",
            f"invalid batch `{batch}`: use a percentage of the workers or a number",
            hint="--batch 25% or --batch 2",
        )
    return max(1, ceil(workers * int(found[1]) / 100) if found[1] else int(found[2]))


def compute_max_unavailable(share: str, nodes: int) -> int:
    """Return how many of the `nodes` may be unavailable, which is at least one.

    `share` is a number, or a percentage such as `10%`, which is rounded down. Raises UsageError.
    """
    found = _SIZE.match(share)
    return max(1, nodes * int(found[1]) // 100) if found and found[1] else compute_batch_size(share, nodes)


@dataclass(frozen=True, kw_only=True)
class PoolLimit:
    """A pool's limit on unavailable nodes."""

    name: str
    limit: int  # how many nodes may be unavailable for any reason
    away: tuple[str, ...] = ()  # nodes that are already unavailable for reasons other than this upgrade
    alone: bool = False  # a batch may contain at most one node in total from the pools that have this flag

    @property
    def room(self) -> int:
        """Return how many nodes can be upgraded now. It is at least one, so that a broken node cannot block the upgrade."""
        return max(1, self.limit - len(self.away))


def split_into_batches(
    todo: Sequence[str], workers: int, batch: str, *, canary: bool, pools: Mapping[str, PoolLimit] = MappingProxyType({})
) -> list[tuple[str, ...]]:
    """Split the remaining nodes into ordered batches. `workers` is the total number of workers.

    `pools` maps each node to its pool, which limits the pool's nodes per batch. The canary is the first worker of the whole
    upgrade, so there is no canary if some workers are already done.
    """
    alone = 1 if canary and len(todo) == workers and workers > 1 else 0
    rest, step = todo[alone:], compute_batch_size(batch, workers)
    groups = [tuple(todo[:alone])] if alone else []
    while rest:
        groups.append(_pick_next_batch(rest, step, pools))
        rest = [name for name in rest if name not in groups[-1]]
    return groups


def _pick_next_batch(rest: Sequence[str], step: int, pools: Mapping[str, PoolLimit]) -> tuple[str, ...]:
    group: list[str] = []
    used: Counter[str] = Counter()
    for name in rest:
        pool = pools.get(name)
        if pool and pool.alone and any(pools[other].alone for other in group if other in pools):
            continue
        if len(group) < step and (pool is None or used[pool.name] < pool.room):
            group.append(name)
            used[pool.name if pool else ""] += 1
    return tuple(group)
