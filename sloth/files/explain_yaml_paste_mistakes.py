"""Detects common paste and merge mistakes near the line at which a YAML parser fails.

The parser's own message is misleading for such mistakes.
"""

from __future__ import annotations

import re

_SIGNS = (
    (re.compile(r"^\s*```", re.MULTILINE), "a line of Markdown", "delete the lines that begin with ```"),
    (
        re.compile(r"^(?:<{7}|={7}|>{7})(?: |$)", re.MULTILINE),
        "a git merge conflict",
        "resolve it, and delete git's markers",
    ),
    (
        re.compile("[\xa0\u1680\u2000-\u200b\u202f\u205f\u3000]"),
        "a non-standard space, as copied from a web page",
        "retype the spaces in this line and the previous one",
    ),
    (re.compile(r"\{\{"), "a template that was not rendered", "render it first, or put the text in quotes"),
)


def explain_pasted_text(text: str, line: int) -> tuple[str, str] | None:
    """Return the description and fix of a common mistake in line `line` (from 0) or the previous line, or None."""
    lines = "\n".join(text.split("\n")[max(0, line - 1) : line + 1])
    return next(((what, cure) for sign, what, cure in _SIGNS if sign.search(lines)), None)
