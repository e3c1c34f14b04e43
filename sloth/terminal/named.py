"""Shortens long lists of node names."""

from __future__ import annotations

import re
from collections.abc import Sequence

_RUNS = 3  # of consecutive names that are shown
_NUMBERED = re.compile(r"(.*-)(\d+)")


def summarize_names(nodes: Sequence[str], plural: str = "nodes") -> str:
    """`cp-1, work-1 … work-497 (498 nodes)`: consecutive numbers are combined; at most three such groups are shown."""
    names = list(dict.fromkeys(nodes))
    runs = _runs(names)
    words = [f"{run[0]} … {run[-1]}" if len(run) > 2 else ", ".join(run) for run in runs[:_RUNS]]
    if len(runs) > _RUNS:
        words.append("…")
    return ", ".join(words) + (f" ({len(names)} {plural})" if len(names) > 2 else "")


def sort_names(nodes: Sequence[str]) -> list[str]:
    """Sort by pool and number: `work-9` comes before `work-10`."""
    return sorted(nodes, key=lambda name: (name.rpartition("-")[0], len(name), name))


def _runs(names: Sequence[str]) -> list[list[str]]:
    runs: list[list[str]] = []
    before: tuple[str, int] | None = None
    for name in names:
        found = _NUMBERED.fullmatch(name)
        key = (found[1], int(found[2])) if found else None
        if key and before and key == (before[0], before[1] + 1):
            runs[-1].append(name)
        else:
            runs.append([name])
        before = key
    return runs
