"""Represents the values in another tool's files, each with its file and line."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

UNKNOWN = "\ue002"  # stands in a text for a part that only the other tool can compute
_SWITCHES = {"true": True, "yes": True, "on": True, "1": True, "false": False, "no": False, "off": False, "0": False}


@dataclass(eq=False)
class Setting:
    """A scalar, a dict of settings or a list of settings. Reading a setting does not mark it as imported: see `Draft`."""

    value: Any = None
    name: str = ""
    file: str = ""
    line: int = 0
    written: str = ""  # a scalar's text: the version `1.30` is not the number 1.3
    unknown: str = ""  # why the value cannot be used
    remark: str = ""  # for the report, if nothing else is said about it
    ignores_case: bool = False  # of its keys
    parts: list[Setting] = field(default_factory=list)  # what a text was read as; they are reported in its place
    replaced: list[Setting] = field(default_factory=list)  # earlier values of keys that a map has twice

    def __bool__(self) -> bool:
        return bool(self.unknown) or self.value not in (None, "", [], {})

    def __getitem__(self, path: str) -> Setting:
        """Return the setting at a dotted path, or an empty setting if the path does not exist."""
        found = self
        for key in path.split("."):
            spellings = {name.lower(): name for name in found.fields} if found.ignores_case else {}
            found = found.fields.get(spellings.get(key.lower(), key), Setting(unknown=found.unknown))
        return found

    def __iter__(self) -> Iterator[Setting]:
        """Yield the items of a list, or this setting itself if it is a single value."""
        if isinstance(self.value, list):
            yield from self.value
        elif self:
            yield self

    @property
    def fields(self) -> dict[str, Setting]:
        """The entries of a map."""
        return self.value if isinstance(self.value, dict) else {}

    @property
    def is_scalar(self) -> bool:
        """Whether the setting's value is neither a map nor a list."""
        return not isinstance(self.value, (dict, list))

    @property
    def text(self) -> str:
        """A known scalar as text, else ""."""
        if self.unknown or self.value is None or not self.is_scalar:
            return ""
        return self.written or (str(self.value).lower() if isinstance(self.value, bool) else str(self.value))

    @property
    def number(self) -> int | None:
        """The value as an integer, even if the value is quoted, or None if the value is not an integer."""
        return int(self.text) if re.fullmatch(r"[0-9]{1,18}", self.text) else None

    @property
    def switch(self) -> bool | None:
        """The value as a boolean, from any usual spelling such as `yes` or `off`; otherwise None."""
        return self.value if isinstance(self.value, bool) else _SWITCHES.get(self.text.strip().lower())

    def children(self) -> list[Setting]:
        """List the values of a map or list."""
        return list(self.value) if isinstance(self.value, list) else list(self.fields.values())

    def walk(self) -> Iterator[Setting]:
        """Yield this setting and all nested settings."""
        yield self
        for child in self.children():
            yield from child.walk()

    def plain(self) -> Any:
        """Return the value as plain Python data, without file and line information."""
        if isinstance(self.value, dict):
            return {key: child.plain() for key, child in self.value.items()}
        return [child.plain() for child in self.value] if isinstance(self.value, list) else self.value

    def add_part(self, value: Any, label: str = "") -> Setting:
        """Return a piece of this text, such as one flag, as a setting. The caller must add all the pieces."""
        part = build_setting(value, f"{self.name} {label}".strip(), self.file, self.line)
        for inner in part.walk():
            if isinstance(inner.value, str) and UNKNOWN in inner.value:
                inner.unknown = self.unknown or "it depends on a fact, a secret, a lookup or a filter that only Ansible has"
        self.parts.append(part)
        return part


def build_setting(value: Any, name: str, file: str, line: int) -> Setting:
    """Wrap plain data in a setting. All nested values get the same file and line."""
    if isinstance(value, dict):
        value = {str(key): build_setting(inner, f"{name}.{key}", file, line) for key, inner in value.items()}
    elif isinstance(value, (list, tuple)):
        value = [build_setting(inner, f"{name}[{index}]", file, line) for index, inner in enumerate(value)]
    return Setting(value, name, file, line)
