"""Renders the effective spec as YAML. Comments mark the defaults and, if there are overlays, the origin of each value."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from sloth.config.load import Loaded
from sloth.config.yaml_tree_with_positions import Path
from sloth.files.go_safe_yaml_writer import format_yaml_line

_ORDER = ("apiVersion", "kind", "metadata", "spec", "name", "role", "provider", "count")
_COLUMN = 40  # where comments begin


def render_effective_spec(loaded: Loaded) -> str:
    """Return the spec as YAML with all defaults filled in. Loading this text gives the same spec."""
    return "".join(f"{line}\n" for line in _render_lines(loaded, loaded.raw, (), 0))


def _render_lines(loaded: Loaded, value: Any, path: Path, indent: int) -> Iterator[str]:
    pad = "  " * indent
    if isinstance(value, list):
        for index, item in enumerate(value):
            below = (*path, index)
            nested = list(_render_lines(loaded, item, below, indent + 1)) if _is_block(item) else []
            if nested:
                yield f"{pad}- {nested[0].lstrip()}"
                yield from nested[1:]
            else:
                yield _append_comment(f"{pad}- {format_yaml_line(item)}", _describe_origin(loaded, below))
        return
    for name in sorted(value, key=lambda key: _ORDER.index(key) if key in _ORDER else len(_ORDER)):
        child, below = value[name], (*path, name)
        if _is_block(child):
            yield _append_comment(f"{pad}{format_yaml_line(name)}:", "default" if below in loaded.defaulted else "")
            yield from _render_lines(loaded, child, below, indent + 1)
        else:
            yield _append_comment(f"{pad}{format_yaml_line(name)}: {format_yaml_line(child)}", _describe_origin(loaded, below))


def _is_block(value: Any) -> bool:
    return isinstance(value, (dict, list)) and bool(value)


def _describe_origin(loaded: Loaded, path: Path) -> str:
    if any(path[: length + 1] in loaded.defaulted for length in range(len(path))):
        return "default"
    mark = loaded.origins.get(path)
    return f"{mark.file}:{mark.line}" if mark and len(loaded.files) > 1 else ""


def _append_comment(line: str, comment: str) -> str:
    return f"{line:<{_COLUMN}}  # {comment}" if comment else line
