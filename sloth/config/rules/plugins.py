"""Runs the spec checks of the providers and the distribution that the spec uses."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from sloth import registry
from sloth.config.problem import Finding
from sloth.config.rules.context import RuleContext
from sloth.config.tree import Path, as_path
from sloth.errors import ConfigError, SlothError


def plugins(context: RuleContext) -> Iterator[Finding]:
    """Run the checks of every provider in use, and of the distribution.

    A plugin refers to a place by its path in the spec: `spec.pools[0].size`, or with the pool's name, `spec.pools[work].size`.
    """
    spec = context.spec
    for name in sorted({pool.provider for pool in spec.pools}):
        yield from _placed(context, registry.provider(name).check(spec), ("spec", "providers", name))
    yield from _placed(context, registry.distribution(spec.kubernetes.distribution).check(spec), ("spec", "kubernetes"))


def _placed(context: RuleContext, problems: Sequence[SlothError], otherwise: Path) -> Iterator[Finding]:
    for problem in problems:
        path = _numbered(context, as_path(problem.where)) or otherwise
        mark = context.places.of(path)
        placed = ConfigError(problem.code, problem.summary, detail=problem.detail, hint=problem.hint, where=str(mark))
        yield Finding(path=path, problem=placed, mark=mark)


def _numbered(context: RuleContext, path: Path) -> Path:
    """The path with a pool's index instead of its name."""
    if path[:2] == ("spec", "pools") and len(path) > 2:
        names = [pool.name for pool in context.spec.pools]
        if path[2] in names:
            return (*path[:2], names.index(str(path[2])), *path[3:])
    return path


def new_findings(found: list[Finding], said: list[Finding]) -> list[Finding]:
    """Return the plugins' findings in `found`, except findings about keys that `said` already reports."""
    refused = {(finding.path[:3], finding.path[-1:]) for finding in said}
    return [finding for finding in found if (finding.path[:3], finding.path[-1:]) not in refused]
