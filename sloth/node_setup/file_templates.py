"""Templates for files on nodes, with `@NAME@` placeholders, and helpers for documents."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache, lru_cache
from importlib.resources import files
from typing import Any

_PLACEHOLDER = re.compile(r"@([A-Z_]+)@")


@cache
def _read_template(package: str, name: str) -> str:
    return files(package).joinpath("files", name).read_text(encoding="utf-8")


@lru_cache(maxsize=256)  # most files are alike on all nodes
def _render_template(package: str, name: str, pairs: tuple[tuple[str, str], ...]) -> str:
    raw, values = _read_template(package, name), dict(pairs)
    unused = set(values) - set(_PLACEHOLDER.findall(raw))
    if unused:
        raise KeyError(f"{name} has no placeholder for {', '.join(sorted(unused))}")
    return _PLACEHOLDER.sub(lambda found: values[found[1]], raw)


@dataclass(frozen=True)
class Texts:
    """The templates in the directory `files` of a package (`__package__` of the caller)."""

    package: str

    def text(self, name: str, **values: str) -> str:
        """Render the template `name` with every `@KEY@` replaced. Raises KeyError for a missing or unused value."""
        return _render_template(self.package, name, tuple(values.items()))


HOSTING = Texts(__package__)


def merged(*layers: Mapping[str, Any]) -> dict[str, Any]:
    """Merge mappings recursively; later ones win."""
    result: dict[str, Any] = {}
    for layer in layers:
        for key, value in layer.items():
            below = result.get(key)
            both = isinstance(below, Mapping) and isinstance(value, Mapping)
            result[key] = merged(below, value) if both else to_plain_data(value)  # type: ignore[arg-type]
    return result


def to_plain_data(value: Any) -> Any:
    """Convert mappings and tuples to dicts and lists for YAML and JSON."""
    if isinstance(value, Mapping):
        return {key: to_plain_data(inner) for key, inner in value.items()}
    if isinstance(value, (list, tuple)):
        return [to_plain_data(inner) for inner in value]
    return value
