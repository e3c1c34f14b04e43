"""Implements `sloth explain`, which explains the code of an error or a finding, or a field of the cluster spec."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Annotated, Any

import typer

from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

What = Annotated[
    str,
    typer.Argument(help="Code or field: `state/locked`, `disk-full`, `pools.count`.", metavar="CODE|FIELD", show_default=False),
]
_ENTRY = re.compile(r"^### `(.+?)`\n(.*?)(?=^#|\Z)", re.MULTILINE | re.DOTALL)
_LINK = re.compile(r"\[([^]]+)\]\([^)]+\)")


def register(app: typer.Typer) -> None:
    """Register the command."""

    @subcommand(app, "explain")
    def explain(options: Options, what: What) -> Outcome:
        """Explain the code of an error or a finding, or a field of the spec: sloth explain state/locked"""
        return explain_code(what) if is_code(what) else explain_field(what)


def is_code(what: str) -> bool:
    """Return whether `what` is an error or finding code rather than a spec field. Top-level fields have no hyphen."""
    return "/" in what or what in read_finding_entries() or ("-" in what and "." not in what)


@cache
def read_error_entries() -> Mapping[str, str]:
    """Map each error code to its text on the troubleshooting page."""
    return _read_entries("reference/errors.md")


@cache
def read_finding_entries() -> Mapping[str, str]:
    """Map each finding code to its text in the reference."""
    return _read_entries("reference/findings.md")


def _read_entries(page: str) -> dict[str, str]:
    """Read a page of the docs, which the package contains."""
    package = Path(__file__).parents[1]
    path = next(path for path in (package / Path(page).name, package.parent / "docs" / page) if path.is_file())
    return {code: text.strip() for code, text in _ENTRY.findall(path.read_text("utf-8"))}


def explain_code(code: str) -> Outcome:
    """Explain the causes of an error or a finding, and the solution. Raises UsageError."""
    from sloth.config.format_validation_errors import find_similar_word

    known = {**read_error_entries(), **read_finding_entries()}
    found = known.get(code)
    if found is None:
        meant = find_similar_word(code, known)
        raise UsageError(
            "usage/not-explained",
            f"no {'error' if '/' in code else 'finding'} has the code `{code}`",
            detail=f"did you mean `{meant}`?" if meant else "",
            hint=f"sloth explain {meant or 'state/locked'}",
        )
    plain = _LINK.sub(r"\1", found)
    return Outcome("Explanation", data={"code": code, "text": plain}, text=f"{code}\n\n{plain}")


def explain_field(path: str) -> Outcome:
    """Explain a spec field: its type, default, meaning and subfields. Raises UsageError."""
    from sloth.config.describe_field import describe_field

    field = describe_field(path)
    lines = [f"{field['path']} ({field['type']})", "", *([field["description"]] if field["description"] else [])]
    lines += [f"{label}: {field[key]}" for label, key in (("default", "default"), ("example", "example")) if field[key]]
    lines += _format_field_table(field["fields"])
    return Outcome("Explanation", data=field, text="\n".join(lines))


def _format_field_table(fields: Mapping[str, Any]) -> list[str]:
    width = max(map(len, fields), default=0)
    return ["", *(f"  {name:<{width}}  {text}" for name, text in fields.items())] if fields else []
