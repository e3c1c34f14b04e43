"""Output formats beyond tables: json, yaml, name, templates and custom columns."""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.errors import UsageError
from sloth.kube.wire import Object
from sloth.model.common_command_options import Options, Outcome

if TYPE_CHECKING:
    from sloth.kube.workloads.jsonpath_template_renderer import Part

TABLES = ("text", "wide")
"""Forms that are the server's own tables."""
PLAIN = (*TABLES, "name", "json", "yaml")
TEMPLATES = (
    "go-template",
    "go-template-file",
    "jsonpath",
    "jsonpath-as-json",
    "jsonpath-file",
    "custom-columns",
    "custom-columns-file",
)
Render = Callable[[Sequence[Object], bool, bool], str]
"""Takes objects, whether a single one was named, and whether to print a header row; returns the text."""


def choose_renderer(form: str, *, strict: bool = False) -> Render | None:
    """Return the function that renders objects in the format `form`, or None for the server's tables. Raises UsageError.

    `strict`: a template fails for a missing field.
    """
    name, sign, text = form.partition("=")
    if form in TABLES or form == "name":
        return None
    if form in ("json", "yaml"):
        from sloth.cli.kube.formats.json_yaml import format_documents

        return lambda items, single, head: format_documents(items, form, single=single)
    if name not in TEMPLATES or not sign or not text:
        raise UsageError(
            "kube/output",
            f"unknown output format `{form}`",
            detail=f"{', '.join(PLAIN)}, {', '.join(f'{each}=…' for each in TEMPLATES)}",
            hint="-o json",
        )
    chosen = parse_custom_columns(form)
    if chosen is not None:
        from sloth.cli.kube.formats import custom_columns

        return lambda items, single, head: custom_columns.format_columns_table(chosen, items, head=head)
    if name.startswith("go-template"):
        from sloth.cli.kube.formats import go_template

        parsed = go_template.parse(_read_format_file(text) if name.endswith("-file") else text)
        return lambda items, single, head: go_template.render(parsed, _as_single_document(items, single), strict=strict)
    from sloth.kube.workloads.jsonpath_template_renderer import parse

    template = parse(_read_format_file(text) if name == "jsonpath-file" else text)
    return lambda items, single, head: _render_jsonpath(
        template, items, single, as_json=name == "jsonpath-as-json", strict=strict
    )


def parse_custom_columns(form: str) -> list[tuple[str, tuple[Part, ...]]] | None:
    """The columns of `custom-columns=…` and `custom-columns-file=…`; None for any other form. Raises UsageError."""
    name, _, text = form.partition("=")
    if name not in ("custom-columns", "custom-columns-file"):
        return None
    from sloth.cli.kube.formats import custom_columns

    return (
        custom_columns.parse_columns_file(_read_format_file(text))
        if name.endswith("-file")
        else custom_columns.parse_columns(text)
    )


def _read_format_file(name: str) -> str:
    try:
        return Path(name).read_text(encoding="utf-8") if Path(name).is_file() else _read_pipe(name)
    except (OSError, UnicodeDecodeError) as error:
        raise UsageError("kube/no-file", f"cannot read {name}", detail=str(error), hint=f"ls {name}") from error


@cache
def _read_pipe(name: str) -> str:
    """Read a pipe and cache the text, because a format is checked before it is used and a pipe can be read only once."""
    return Path(name).read_text(encoding="utf-8")


def _render_jsonpath(template: Sequence[Part], items: Sequence[Object], single: bool, *, as_json: bool, strict: bool) -> str:
    from sloth.kube.workloads.jsonpath_template_renderer import render

    return render(template, _as_single_document(items, single), as_json=as_json, strict=strict) + "\n" * as_json


def _as_single_document(items: Sequence[Object], single: bool) -> Object:
    from sloth.cli.kube.formats.json_yaml import as_document

    return as_document(items, single=single)


def is_verbatim_format(form: str) -> bool:
    """Return whether the format is a template, which defines the entire output, including the final line break."""
    return form.startswith(("jsonpath", "go-template"))


def build_verbatim_outcome(kind: str, text: str) -> Outcome:
    """Build an outcome that prints `text` unchanged, without adding a final line break."""

    def write(options: Options) -> None:
        sys.stdout.write(text)

    return Outcome(kind, show=write)
