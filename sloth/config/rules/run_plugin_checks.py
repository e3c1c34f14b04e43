"""Runs the spec checks of the providers and the distribution that the spec uses."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from sloth import registry
from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import RuleContext
from sloth.config.yaml_tree_with_positions import Path, parse_path
from sloth.errors import ConfigError, SlothError


def run_plugin_checks(context: RuleContext) -> Iterator[Finding]:
    """Run the checks of every provider in use, and of the distribution.

    A plugin refers to a place by its path in the spec: `spec.pools[0].size`, or with the pool's name, `spec.pools[work].size`.
    """
    spec = context.spec
    for name in sorted({pool.provider for pool in spec.pools}):
        yield from _convert_to_findings(context, registry.provider(name).check(spec), ("spec", "providers", name))
    yield from _convert_to_findings(
        context, registry.distribution(spec.kubernetes.distribution).check(spec), ("spec", "kubernetes")
    )


def _convert_to_findings(context: RuleContext, problems: Sequence[SlothError], otherwise: Path) -> Iterator[Finding]:
    for problem in problems:
        path = _replace_pool_name_with_index(context, parse_path(problem.where)) or otherwise
        mark = context.places.of(path)
        placed = ConfigError(problem.code, problem.summary, detail=problem.detail, hint=problem.hint, where=str(mark))
        yield Finding(path=path, problem=placed, mark=mark)


def _replace_pool_name_with_index(context: RuleContext, path: Path) -> Path:
    """Return the path with the pool's name replaced by the pool's index."""
    if path[:2] == ("spec", "pools") and len(path) > 2:
        names = [pool.name for pool in context.spec.pools]
        if path[2] in names:
            return (*path[:2], names.index(str(path[2])), *path[3:])
    return path


def drop_reported_findings(found: list[Finding], said: list[Finding]) -> list[Finding]:
    """Return the plugins' findings in `found`, except findings about keys that `said` already reports."""
    refused = {(finding.path[:3], finding.path[-1:]) for finding in said}
    return [finding for finding in found if (finding.path[:3], finding.path[-1:]) not in refused]
