"""Path templates: which requests one matches, which of two is more specific, and which overlap."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Generic, TypeVar

from sloth.micro.route_types_and_checks import PARAMETER

T = TypeVar("T")
_ANY, _REST = "{}", "{*}"
_PLAIN = re.compile(r"[A-Za-z0-9._~/-]*")  # has one spelling in a normalised path
# No encoded control characters: in Python's routers `$` matches before a newline, so `/admin%0A` would reach `/admin`.
_VALUE = "(?:[^/?%]|%[2-9a-fA-F])+"
_VALUES = "(?:[^?%]|%[2-9a-fA-F])*"


def strip_parameter_names(path: str) -> str:
    """The template without the names of its parameters."""
    return PARAMETER.sub(lambda found: _REST if found[2] else _ANY, path)


def static_prefix(path: str) -> str:
    """Return the fixed text with which every request that matches the template starts."""
    return path[: len(path) - len(_PLAIN.sub("", path, count=1))]


def template_to_regex(path: str) -> str:
    """Convert a template to an RE2 pattern for a request's path. Encoded characters match too, since services decode them."""
    pieces = re.findall(r"\{\*?\}|.", strip_parameter_names(path))
    return "".join({_ANY: _VALUE, _REST: _VALUES}.get(piece) or _character_to_regex(piece) for piece in pieces)


def _character_to_regex(character: str) -> str:
    if _PLAIN.fullmatch(character):
        return character.replace(".", r"\.")
    encoded = "".join(f"%{byte:02x}" for byte in character.encode())
    return rf"(?:\x{ord(character):02x}|(?i:{encoded}))" if character.isascii() else f"(?i:{encoded})"


def specificity_sort_key(path: str) -> list[tuple[int, int]]:
    """Return a key that sorts specific templates first: from the left, fixed text beats a parameter, then a catch-all."""
    segments = strip_parameter_names(path).split("/")
    return [(2 if each == _REST else int(_ANY in each), -len(each.replace(_ANY, ""))) for each in segments]


def is_under_prefix(path: str, prefix: str) -> bool:
    """Whether every request that matches lies at or below this prefix."""
    return f"{path}/".startswith(f"{prefix.rstrip('/')}/")


def covers_template(general: str, special: str) -> bool:
    """Given two overlapping templates, return whether `general` certainly matches every path that `special` matches."""
    pairs = zip(strip_parameter_names(general).split("/"), strip_parameter_names(special).split("/"), strict=False)
    return all(ours in (theirs, _REST) or (ours == _ANY and theirs != _REST) for ours, theirs in pairs)


class PathIndex(Generic[T]):
    """An index of values by path template, stored as a tree of segments."""

    def __init__(self) -> None:
        self._fixed: dict[str, PathIndex[T]] = {}
        self._variable: dict[str, PathIndex[T]] = {}
        self._values: list[T] = []

    def add(self, path: str, value: T) -> None:
        """Keep a value under this template."""
        node = self
        for segment in strip_parameter_names(path).split("/"):
            node = (node._variable if "{" in segment else node._fixed).setdefault(segment, PathIndex())
        node._values.append(value)

    def find_overlapping(self, path: str) -> Iterator[T]:
        """Yield the values of all templates that can match the same request as `path`."""
        return self._search(strip_parameter_names(path).split("/"))

    def _search(self, segments: list[str]) -> Iterator[T]:
        if not segments:
            yield from self._values
            return
        first, *rest = segments
        fixed = self._fixed if "{" in first else {first: self._fixed[first]} if first in self._fixed else {}
        for segment, child in (*fixed.items(), *self._variable.items()):
            if _REST in (first, segment):
                yield from child._iter_all_values()
            elif _can_segments_overlap(first, segment):
                yield from child._search(rest)

    def _iter_all_values(self) -> Iterator[T]:
        yield from self._values
        for child in (*self._fixed.values(), *self._variable.values()):
            yield from child._iter_all_values()


def _can_segments_overlap(one: str, other: str) -> bool:
    """Return whether two segments can match the same text.

    Only the text before the first and after the last parameter is compared; in doubt, they overlap.
    """
    if _ANY not in one:
        one, other = other, one
    if _ANY not in one:
        return one == other
    (start, *_, end), theirs = one.split(_ANY), other.split(_ANY)
    if len(theirs) == 1:
        return len(other) > len(start + end) and other.startswith(start) and other.endswith(end)
    return (start.startswith(theirs[0]) or theirs[0].startswith(start)) and (end.endswith(theirs[-1]) or theirs[-1].endswith(end))
