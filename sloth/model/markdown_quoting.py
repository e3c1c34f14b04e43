"""Quotes text in Markdown, so that the text cannot become links, images or HTML."""

from __future__ import annotations

import re
from collections.abc import Iterable

from sloth.model.redaction import redact


def format_inline_code(text: str) -> str:
    """Format text as inline code, even if the text contains backticks."""
    one = " ".join(redact(text).split()) or " "
    fence = "`" * (max((len(run) for run in re.findall("`+", one)), default=0) + 1)
    pad = " " if one.startswith("`") or one.endswith("`") else ""
    return f"{fence}{pad}{one}{pad}{fence}"


def format_code_block(lines: Iterable[str]) -> list[str]:
    """Wrap lines in a code block whose fence is longer than any run of backticks in the lines."""
    body = list(lines)
    longest = max((len(run) for line in body for run in re.findall("`+", line)), default=0)
    fence = "`" * max(3, longest + 1)
    return [f"{fence}text", *body, fence]
