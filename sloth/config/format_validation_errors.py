"""Represents the problems found in a spec, formats their values and hints, and combines several problems into one error."""

from __future__ import annotations

import difflib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from sloth.config.yaml_tree_with_positions import Mark, Path
from sloth.errors import ConfigError
from sloth.model.secret import mask

_LONGEST_SHOWN = 60  # characters of an offending value


@dataclass(frozen=True, kw_only=True)
class Finding:
    """A problem in the spec, with its path. The problem is reported only if the paths in `depends` are valid."""

    path: Path
    problem: ConfigError
    mark: Mark
    depends: tuple[Path, ...] = ()


def format_value(value: Any) -> str:
    """Format a value for a message: on one line, shortened, and without control characters."""
    if isinstance(value, bool):
        text = str(value).lower()
    elif value is None:
        text = "null"
    elif isinstance(value, dict):
        text = "{" + ", ".join(f"{key}: …" for key in list(value)[:3]) + "}"
    elif isinstance(value, list):
        text = f"a list of {len(value)}" if value else "[]"
    else:
        text = mask(str(value))  # before it is cut
    text = "".join(char if char.isprintable() else f"\\u{ord(char):04x}" for char in text[: _LONGEST_SHOWN + 1])
    return text if len(text) <= _LONGEST_SHOWN else f"{text[:_LONGEST_SHOWN]}…"


def find_similar_word(word: str, known: Iterable[Any]) -> str:
    """Return the word in `known` that is most similar to `word`, or "" if no word is similar."""
    words = {str(item).lower(): str(item) for item in known}
    found = difflib.get_close_matches(word.lower()[:80], list(words), n=1, cutoff=0.6)
    return words[found[0]] if found else ""


def format_choices(known: Sequence[Any]) -> str:
    """Format the choices as `a, b or c`."""
    words = [f"`{item}`" for item in known]
    return words[0] if len(words) == 1 else f"{', '.join(words[:-1])} or {words[-1]}" if words else "nothing"


def suggest_choice(word: str, known: Sequence[Any]) -> str:
    """Return a hint that suggests the known word most similar to `word`, or lists all known words if none is similar."""
    meant = find_similar_word(word, known)
    return f"did you mean `{meant}`?" if meant else f"use {format_choices(known)}"


def combine_problems(problems: Sequence[ConfigError], files: Sequence[str]) -> ConfigError:
    """Combine the problems into one error that lists them in file and line order. A single problem is returned unchanged."""
    if len(problems) == 1:
        return problems[0]
    named = ", ".join(files)
    return ConfigError(
        "config/invalid",
        f"{len(problems)} problems in {named}",
        detail="\n".join(f"{problem.where}: {problem.summary} ({problem.hint})" for problem in problems),
        hint="correct them, then run `sloth validate`",
        where=named,
        problems=tuple(problems),
    )


def sort_problems(findings: Iterable[Finding], files: Sequence[str]) -> list[ConfigError]:
    """Return the problems sorted by file, line and column, without duplicates."""
    rank = {name: number for number, name in enumerate(files)}
    ordered = sorted(findings, key=lambda found: (rank.get(found.mark.file, 99), found.mark.line, found.mark.column))
    unique = {(found.problem.code, found.problem.where, found.problem.summary): found.problem for found in ordered}
    return list(unique.values())
