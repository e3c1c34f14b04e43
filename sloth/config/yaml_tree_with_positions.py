"""Represents YAML as a tree that records the file position of every key and value. Uses only the standard library."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple, TypeAlias

Path: TypeAlias = tuple[str | int, ...]  # ("spec", "pools", 0, "name")


class Mark(NamedTuple):
    """A position in a file; line and column start at 1."""

    file: str
    line: int
    column: int

    def __str__(self) -> str:
        return f"{self.file}:{self.line}:{self.column}"


@dataclass(frozen=True, kw_only=True)
class Tree:
    """One YAML value: a scalar, a dict of trees, or a list of trees."""

    value: Any
    mark: Mark
    key: Mark | None = None  # where its key is, for values of a mapping
    text: str = ""  # a plain (unquoted) scalar as it was written

    def plain(self) -> Any:
        """The data without marks."""
        if isinstance(self.value, dict):
            return {name: child.plain() for name, child in self.value.items()}
        if isinstance(self.value, list):
            return [child.plain() for child in self.value]
        return self.value

    def children(self) -> Iterator[tuple[str | int, Tree]]:
        """Yield each key or index with its subtree. A scalar has no children."""
        if isinstance(self.value, dict):
            yield from self.value.items()
        elif isinstance(self.value, list):
            yield from enumerate(self.value)

    def walk(self, path: Path = ()) -> Iterator[tuple[Path, Tree]]:
        """Yield this tree and all its descendants with their paths, parents first."""
        yield path, self
        for name, child in self.children():
            yield from child.walk((*path, name))


def build_tree(data: Any, mark: Mark) -> Tree:
    """Build a tree from data that did not come from a file. Every value gets the position `mark`."""
    if isinstance(data, Mapping):
        return Tree(value={str(name): build_tree(child, mark) for name, child in data.items()}, mark=mark, key=mark)
    if isinstance(data, (list, tuple)):
        return Tree(value=[build_tree(item, mark) for item in data], mark=mark, key=mark)
    return Tree(value=data, mark=mark, key=mark)


class PositionIndex:
    """Finds the position of a path in the merged spec."""

    def __init__(self, tree: Tree) -> None:
        self.trees: Mapping[Path, Tree] = dict(tree.walk())

    def of(self, path: Path) -> Mark:
        """Return the position of the value at `path`, or of the nearest ancestor that exists."""
        while path not in self.trees:
            path = path[:-1]
        return self.trees[path].mark

    def locate_key(self, path: Path) -> Mark:
        """Return the position of the key at `path` (of the value, for a list item), or of the nearest existing ancestor."""
        while path not in self.trees:
            path = path[:-1]
        tree = self.trees[path]
        return tree.key or tree.mark

    def text(self, path: Path) -> str:
        """Return the source text of the unquoted scalar at `path`, or "" if the value is quoted or is not a scalar."""
        return self.trees[path].text if path in self.trees else ""


def format_path(path: Path) -> str:
    """Format a path as `spec.pools[0].name`, the form that messages and plugins use."""
    text = ""
    for part in path:
        if isinstance(part, int):
            text += f"[{part}]"
        else:
            text += f"{'.' if text else ''}{part}"
    return text or "the document"


def parse_path(text: str) -> Path:
    """Parse text such as `spec.pools[0].image` into a path. Returns () if the text is invalid."""
    if text.split(".", maxsplit=1)[0] not in ("spec", "metadata"):
        return ()
    return tuple(int(part) if part.isdigit() else part for part in text.replace("[", ".").replace("]", "").split("."))
