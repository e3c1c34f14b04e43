"""Renders the text of a pull request. Everything that comes from a cluster or a file is put into a code block."""

from __future__ import annotations

import re
from collections.abc import Sequence

from sloth.model.markdown_quoting import format_code_block, format_inline_code
from sloth.model.redaction import redact
from sloth.model.text_formatting import make_printable

BEGIN, END = "<!-- sloth plan -->", "<!-- end of sloth plan -->"
_LONGEST_LINE, _LONGEST_TITLE = 300, 120
_MAX_BLOCK_BYTES = 12_000  # bytes; GitHub takes 65,536 characters in all


def render_body(cluster: str, base: str, sections: Sequence[tuple[str, Sequence[str]]]) -> str:
    """Render the body of a pull request. Sections without lines are omitted."""
    lines = [
        BEGIN,
        f"The plan for {format_inline_code(cluster)}, compared with the running cluster. "
        f"`sloth reconcile` applies it from {format_inline_code(base)}.",
    ]
    for title, rows in sections:
        lines += ["", f"### {title}", "", *format_code_block(_truncate_rows(rows))] if rows else []
    return "\n".join([*lines, "", END])


def replace_plan(old: str, body: str) -> str:
    """Replace the plan in a pull request's body, and keep the text that people wrote around the plan."""
    found = re.search(rf"^{BEGIN}\r?$.*^{END}\r?$", old, re.MULTILINE | re.DOTALL)
    return f"{old[: found.start()]}{body}{old[found.end() :]}" if found else f"{old}\n\n{body}".lstrip()


def sanitize_title(title: str) -> str:
    """Shorten a title, and neutralize mentions, references and CI directives, which forges also read in titles and commits."""
    line = make_printable(" ".join(redact(title).split()))
    line = re.sub(r"(?<![\w.])@|[#!](?=\d)|\[(?=[^\]]*\b(?:ci|skip)\b)", "\\g<0>\u200b", line, flags=re.IGNORECASE)
    return line if len(line) <= _LONGEST_TITLE else f"{line[: _LONGEST_TITLE - 1]}…"


def _truncate_rows(rows: Sequence[str]) -> list[str]:
    """Truncate the rows for a code block, and indent them: GitLab runs a line that begins with a slash as a quick action."""
    shown: list[str] = []
    size = 0
    for row in rows:
        line = f" {make_printable(redact(row))[:_LONGEST_LINE]}"
        if (size := size + len(line.encode()) + 1) > _MAX_BLOCK_BYTES:
            return [*shown, f" … and {len(rows) - len(shown)} more lines"]
        shown.append(line)
    return shown
