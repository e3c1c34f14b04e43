"""Corrects the command line of a command that forwards arguments to another program, such as `ssh` and `app exec`."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from sloth.cli.find_command_in_arguments import CommandLine, index_options, split_at_double_dash
from sloth.runtime.detect_misread_options import has_forwarded_arguments, is_meant_for_program

# Docker and kubectl need these flags. sloth passes stdin on, and gives the program a terminal whenever it has one.
_TERMINAL_FLAGS = ("-i", "-t", "-it", "-ti", "--stdin", "--tty", "--interactive")


def separate_forwarded_arguments(line: CommandLine, applications: Sequence[str], is_typo: Callable[[str], bool]) -> list[str]:
    """Return the arguments after the command, with `--` inserted before the arguments for the other program.

    sloth's own options stay before `--` wherever they were typed, because they may select the cluster.
    """
    if not has_forwarded_arguments(line.command) or not any(word.startswith("-") for word in line.rest):
        return line.rest
    typed, after = split_at_double_dash(line.rest)
    known, takes_name = index_options(line.command.params), line.name != "nodes exec"
    is_psql = line.name == "app psql"  # it takes psql's options without a program's name, and psql has its own -t
    own: list[str] = []
    forwarded: list[str] = []
    while typed:
        word = typed.pop(0)
        option = known.get(word.partition("=")[0])
        if option and not (typed and is_meant_for_program(word, typed[0])) and not (word == "-v" and (forwarded or is_psql)):
            own += [word, *([typed.pop(0)] if typed and not option.is_flag and "=" not in word else [])]
        elif word in _TERMINAL_FLAGS and not forwarded and not (is_psql and word == "-t"):
            continue
        elif is_typo(word):
            return line.rest
        elif after or (word.startswith("-") and not (forwarded or is_psql)):
            own.append(word)
        elif takes_name and not forwarded and not word.startswith("-") and _can_be_target_name(line, word, applications):
            own.append(word)
            takes_name = False
        else:
            forwarded.append(word)
    return [*own, *(["--", *forwarded] if forwarded else after)]


def _can_be_target_name(line: CommandLine, word: str, applications: Sequence[str]) -> bool:
    """Return whether `word` may be a name rather than a program.

    `app run` and `app exec` need no name if the spec has only one application.
    """
    return line.name not in ("app run", "app exec") or len(applications) != 1 or word in applications
