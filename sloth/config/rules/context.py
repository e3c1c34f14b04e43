"""Defines the context that each validation rule receives, and through which the rule reports findings."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeAlias

from sloth.config.format_validation_errors import Finding, format_value
from sloth.config.yaml_tree_with_positions import Path, PositionIndex
from sloth.errors import ConfigError
from sloth.model.spec import ClusterSpec


@dataclass(frozen=True, kw_only=True)
class RuleContext:
    """A spec with the source positions of its fields."""

    spec: ClusterSpec
    places: PositionIndex
    effective: Mapping[str, Any] = field(default_factory=dict)  # the file with its defaults
    document: dict[str, Any] = field(default_factory=dict)  # its schema

    def find(
        self,
        code: str,
        path: Path,
        summary: str,
        hint: str,
        *,
        rule: str,
        value: Any = "",
        depends: tuple[Path, ...] = (),
        key: bool = False,
    ) -> Finding:
        """Build a finding at `path`, or at its key if `key` is true.

        The finding is dropped if a path in `depends` is itself invalid.
        """
        mark = self.places.locate_key(path) if key else self.places.of(path)
        detail = f"value: {format_value(value)}\nrule: {rule}" if value != "" else f"rule: {rule}"
        problem = ConfigError(code, summary, where=str(mark), detail=detail, hint=hint)
        return Finding(path=path, problem=problem, mark=mark, depends=depends)

    def pool_path(self, index: int, *more: str | int) -> Path:
        """Return the path of the pool at `index`, or of a field in that pool."""
        return ("spec", "pools", index, *more)

    def sizes(self) -> tuple[Path, ...]:
        """Paths that determine the number of nodes of each role."""
        fields = ("role", "count", "hosts", "provider")
        return tuple(self.pool_path(index, name) for index in range(len(self.spec.pools)) for name in fields)


Rule: TypeAlias = Callable[[RuleContext], Iterator[Finding]]
