"""`sloth explain`: an error code, or a field of the cluster spec."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Annotated, Any

import typer

from sloth.errors import UsageError
from sloth.model.options import Options, Outcome
from sloth.runtime.command import verb

What = Annotated[
    str, typer.Argument(help="Error code or field: `state/locked`, `pools.count`.", metavar="CODE|FIELD", show_default=False)
]
_ENTRY = re.compile(r"^### `(.+?)`\n(.*?)(?=^#|\Z)", re.MULTILINE | re.DOTALL)
_LINK = re.compile(r"\[([^]]+)\]\([^)]+\)")


def register(app: typer.Typer) -> None:
    """Add the verb."""

    @verb(app, "explain")
    def explain(options: Options, what: What) -> Outcome:
        """Explain an error code or a field of the cluster spec: sloth explain state/locked"""
        return explain_code(what) if "/" in what else explain_field(what)


@cache
def entries() -> Mapping[str, str]:
    """Error code -> its text on the troubleshooting page, which the package contains."""
    package = Path(__file__).parents[1]
    page = next(path for path in (package / "troubleshooting.md", package.parent / "docs/troubleshooting.md") if path.is_file())
    return {code: text.strip() for code, text in _ENTRY.findall(page.read_text("utf-8"))}


def explain_code(code: str) -> Outcome:
    """The causes of an error and the solution. Raises UsageError."""
    from sloth.config.problem import nearest

    found = entries().get(code)
    if found is None:
        meant = nearest(code, entries())
        raise UsageError(
            "usage/not-explained",
            f"no error has the code `{code}`",
            detail=f"did you mean `{meant}`?" if meant else "",
            hint=f"sloth explain {meant or 'state/locked'}",
        )
    plain = _LINK.sub(r"\1", found)
    return Outcome("Explanation", data={"code": code, "text": plain}, text=f"{code}\n\n{plain}")


def explain_field(path: str) -> Outcome:
    """Type, default and meaning of a field, and the fields in it. Raises UsageError."""
    from sloth.config.describe import describe_field

    field = describe_field(path)
    lines = [f"{field['path']} ({field['type']})", "", *([field["description"]] if field["description"] else [])]
    lines += [f"{label}: {field[key]}" for label, key in (("default", "default"), ("example", "example")) if field[key]]
    lines += _table(field["fields"])
    return Outcome("Explanation", data=field, text="\n".join(lines))


def _table(fields: Mapping[str, Any]) -> list[str]:
    width = max(map(len, fields), default=0)
    return ["", *(f"  {name:<{width}}  {text}" for name, text in fields.items())] if fields else []
