"""Recognizes options of another program that sloth would read as its own, as in `sloth app psql -c 'select 1'`."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from typing import Any

from sloth.model.common_command_options import YAML_SUFFIXES


def has_forwarded_arguments(command: Any) -> bool:
    """Return whether the command passes the words after `--` on to another program."""
    return any(each.param_type_name == "argument" and "--" in (each.metavar or "") for each in command.params)


def is_meant_for_program(option: str, value: str) -> bool:
    """Return whether `value` is impossible for sloth's own short `option`, and so must be meant for the other program."""
    if option == "-c":
        return not re.fullmatch(r"[-\w.:@/]*", value)
    if option == "-f":
        return value.endswith(".sql") or not (value == "-" or value.endswith(YAML_SUFFIXES) or os.path.exists(value))
    return option == "-o" and value not in ("text", "json")


def find_misread_option(command: Any, words: Sequence[str]) -> str:
    """Return a short option of sloth that was probably meant for the other program, or "".

    Such an option has a value that sloth cannot use, or stands between the program's words, as in `grep -v TEXT FILE`.
    """
    if not has_forwarded_arguments(command):
        return ""
    known = {name: each for each in command.params for name in each.opts if name.startswith("-")}
    names = 0 if "--node" in known else 1  # of a node or an application, before the program
    arguments, inside, left = 0, "", list(words)
    while left:
        word = left.pop(0)
        if not word.startswith("-"):
            if inside:
                return inside
            arguments += 1
        elif option := known.get(word):
            value = "" if option.is_flag or not left else left.pop(0)
            if value and is_meant_for_program(word, value):
                return word
            inside = inside or (word if len(word) == 2 and arguments > names else "")
    return ""
