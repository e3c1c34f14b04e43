"""Splits the command lines in imported files into settings, so that each flag is imported or reported separately."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable

from sloth.operations.importing.setting_with_file_and_line import Setting

Flags = list[tuple[str, Setting]]
_FLAG = re.compile(r"--([a-z][a-z0-9-]*)(?:=(.*))?", re.DOTALL)


def split_flags(lines: Iterable[Setting]) -> Flags:
    """Split command lines such as `--a=1 --b 2 --c` into flags. A flag's value may be in the next item of `lines`."""
    flags: Flags = []
    words = [(word, line) for line in lines for word in _split_words(line)]
    while words:
        word, line = words.pop(0)
        found = _FLAG.fullmatch(word)
        if not found:
            line.add_part("?", "(a word)").remark = line.unknown or "it is not a long flag"
            continue
        name, value = found.groups()
        last_line = line
        # A token may begin with dashes, and would then be reported as a flag's name.
        if value is None and words and (name.endswith(("token", "password")) or not words[0][0].startswith("-")):
            value, last_line = words.pop(0)
        part = line.add_part("true" if value is None else value, f"--{name}")
        if last_line is not line:
            last_line.parts.append(part)
        flags.append((name, part))
    return flags


def _split_words(line: Setting) -> list[str]:
    if not isinstance(line.value, str):
        return []
    try:
        words = shlex.split(line.value.replace("\\\n", " "))
    except ValueError:
        line.remark = "a quotation mark is not closed"
        return []
    if not words:
        line.add_part(None)
    return words


def split_assignments(items: Iterable[Setting]) -> Flags:
    """Split items such as `max-pods=200`, with or without dashes."""
    flags: Flags = []
    for item in items:
        text = item.value if isinstance(item.value, str) else ""  # the name may be known where the value is not
        if found := _FLAG.fullmatch(f"--{text.lstrip('-')}"):
            flags.append((found[1], item.add_part("true" if found[2] is None else found[2], found[1])))
    return flags
