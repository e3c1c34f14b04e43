"""Positions in the text of a spec file, for edits that leave the rest as it is."""

from __future__ import annotations

import re

from sloth.config.tree import Mark

_BREAK = re.compile(r"\r\n|[\n\r\x85\u2028\u2029]")  # as PyYAML counts lines (yaml/reader.py)


def offset(document: str, mark: Mark) -> int:
    return line_start(document, mark.line) + mark.column - 1


def line_start(document: str, line: int) -> int:
    """Start of a line (from 1); the end of the text after the last."""
    start = 0
    for _ in range(line - 1):
        found = _BREAK.search(document, start)
        if found is None:
            return len(document)
        start = found.end()
    return start


def line_ending(document: str) -> str:
    found = _BREAK.search(document)
    return found[0] if found else "\n"
