"""Refuses valid but unintended quantities: `memory: 512m` is half a byte, and `storage: 100` is a hundred bytes."""

from __future__ import annotations

import re
from collections.abc import Iterator

from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.rules.kubelet_durations import GRACE_PERIODS
from sloth.config.yaml_tree_with_positions import Path, PositionIndex, format_path
from sloth.errors import ConfigError

_QUANTITY = re.compile(r"\+?([0-9]+\.?[0-9]*|\.[0-9]+)([numkMGTPE]|[KMGTPE]i|)")
_BYTES = re.compile(r"(ephemeral-)?storage|memory|hugepages-.+|containerLogMaxSize|(\w*[mM]emory|\w+fs)\.available")
_FRACTIONS = {"m": "thousandths", "u": "millionths", "n": "billionths"}


def check_amounts(places: PositionIndex, below: Path = ()) -> Iterator[Finding]:
    """Report unintended quantities in the fields under the path `below` whose names imply bytes or CPUs."""
    for path, tree in places.trees.items():
        if GRACE_PERIODS in path:  # its keys are those of amounts, but its `1m` is a minute
            continue
        found = path and path[: len(below)] == below and _QUANTITY.fullmatch(str(tree.value))
        if found and float(found[1]) and (mistake := _explain_mistaken_amount(str(path[-1]), found[1], found[2])):
            meaning, hint = mistake
            problem = ConfigError("config/amount", f"`{format_path(path)}` is {meaning}", where=str(tree.mark), hint=hint)
            yield Finding(path=path, problem=problem, mark=tree.mark)


def _explain_mistaken_amount(name: str, number: str, unit: str) -> tuple[str, str] | None:
    """Return the actual meaning of a mistaken quantity and a hint to correct it, or None if the quantity is plausible."""
    if name == "cpu" and unit and unit not in _FRACTIONS:
        return f"{number}{unit} CPUs", f"write {number}m for thousandths of a CPU, or {number} for whole ones"
    if _BYTES.fullmatch(name) and unit in _FRACTIONS:
        return f"{number} {_FRACTIONS[unit]} of a byte", f"write {number}Mi"
    if _BYTES.fullmatch(name) and not unit and float(number) < 1 << 20:
        return f"{number} bytes", f"add a unit: {number}Mi or {number}Gi"
    return None


def check_node_amounts(context: RuleContext) -> Iterator[Finding]:
    """Check the quantities in the kubelet's settings and in the resources of autoscaled nodes."""
    yield from check_amounts(context.places, ("spec", "kubernetes", "kubelet"))
    for index, pool in enumerate(context.spec.pools):
        if pool.kubelet:
            yield from check_amounts(context.places, context.pool_path(index, "kubelet"))
        if pool.autoscale:
            yield from check_amounts(context.places, context.pool_path(index, "autoscale", "resources"))


RULES: tuple[Rule, ...] = (check_node_amounts,)
