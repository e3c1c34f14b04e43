"""Splits a command line into the words that Docker Compose would pass, or hands the line to a shell."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Sequence

from sloth.files.expand_dollar_variables import DOLLAR, TextError
from sloth.model.secret import MASK

_PART = re.compile(r"""'[^']*'|"(?>\\.|[^"\\])*+"|\\.|[^'"\\]+""", re.DOTALL)
_HOLE = "\0"  # stands for `$$` or a reference while the line is examined
_NEEDS_SHELL = re.compile(r"[`&|;<>]|\$\(|\A\w+=")
_ONE_PROGRAM = re.compile(r"\A((?>\w+=[^\s'\"`(\\&|;]* +)*+)(?!(?:exec|eval|exit|\.) )([-\w./]+(?: [^&|;\n]*)?)\Z")
_OPTION_AS_COMMAND = re.compile(r"(?:\A|[\n;|]|(?<![<>])&)[ \t]*+-")
# Compose and a shell disagree about these, by the quote that encloses them.
_UNCLEAR_TEXT = {"": r"\*|(?<!\S)~|\$[\d@#?!-]|\\[nrt\n\0]", '"': r"`|\$[(\d@*#?!-]|\\", "'": "(?!)"}
_UNCLEAR_VALUE = {"": r"""['"\\`&|;<>()]""", '"': r'["\\]', "'": "'"}
_USE_LIST = "write the command as a list of words"


def split_command_line(line: str, resolve: Callable[[str], str], reveal: Callable[[str], str]) -> list[str]:
    """Split a command line into words. Only a line with shell operators runs in a shell, because not every image has a shell.

    Raises TextError.

    `resolve` replaces a reference, with a placeholder for each secret. `reveal` replaces those placeholders.
    """
    if line == MASK:  # `sloth addons show` hides a command that has a secret
        return [line]
    line = line.strip(" \t\r\n")
    masked, references = DOLLAR.sub(_HOLE, line), (found[0] for found in DOLLAR.finditer(line))
    if _PART.sub("", masked):
        raise TextError("has a quote that is not closed", _USE_LIST)
    bare = _hide_quoted(masked)
    is_script = bool(_NEEDS_SHELL.search(bare))
    _reject_ambiguous_lines(bare, is_script=is_script)
    pieces = []
    for part in _PART.findall(masked):
        quote = part[0] if part[0] in "'\"" else ""
        if not is_script and re.search(_UNCLEAR_TEXT[quote], re.sub(r'\\[\\"]', "", part)) and part != r"\*":
            advice = "put that word into single quotes, or write `[sh, -c, SCRIPT]`; do not end a line with a backslash"
            raise TextError("has a `*`, `~`, `$`, backtick or backslash that Compose and a shell read differently", advice)
        first, *rest = part.split(_HOLE)
        pieces.append(first)
        for text in rest:
            reference = next(references)
            value = resolve(reference)
            if is_script and reference != "$$" and (quote == "'" or part[0] == "\\"):
                raise TextError("has a reference that its shell would not resolve", "use double quotes, or write `$$` for a `$`")
            if not is_script:
                _reject_word_splitting(value, reveal(value), quote)
            pieces += [reference.replace("$$", "$") if is_script else value, text]  # a value never becomes a script's code
    if is_script:
        return _wrap_in_shell("".join(pieces))
    if words := shlex.split("".join(pieces)):
        return words
    raise TextError("is empty", "remove it, or set its variable")


def _hide_quoted(line: str) -> str:
    """Return the line as a shell sees its syntax: without quoted text, and with continued lines joined."""
    return "".join(" " if part == "\\\n" else "_" if part[0] in "'\"\\" else part for part in _PART.findall(line))


def _reject_ambiguous_lines(bare: str, *, is_script: bool) -> None:
    if is_script and _OPTION_AS_COMMAND.search(bare):
        advice = "end the line before it with a backslash, or put the word with `&`, `|`, `;`, `<` or `>` into quotes"
        raise TextError("needs a shell, which would run an option as a command", advice)
    if not is_script and re.search(r"\n[^-\s]", bare):
        advice = "join several commands with `&&`, or indent the further lines of one command"
        raise TextError("has a line that Compose reads as arguments, and a shell as another command", advice)


def _reject_word_splitting(value: str, revealed: str, quote: str) -> None:
    """Raise TextError if a variable's value would change the command's words.

    Compose splits the line after inserting the values, but Kubernetes inserts a secret into a finished word.
    """
    splits_secret = not quote and len(re.findall(r"\s", revealed)) > len(re.findall(r"\s", value))
    if splits_secret or re.search(_UNCLEAR_VALUE[quote], revealed):
        raise TextError("refers to a variable whose spaces, quotes or operators would change the command's words", _USE_LIST)


def _wrap_in_shell(script: str) -> list[str]:
    # A shell that stays process 1 passes no SIGTERM on.
    return ["sh", "-ec", _ONE_PROGRAM.sub(r"\1exec \2", script)]


def split_command(command: str | Sequence[str]) -> list[str]:
    """Return the words of a command whose variables sloth does not know, so that a shell must resolve them."""
    if not isinstance(command, str):
        return list(command)
    parts = _PART.findall(command.strip())
    line = "".join(part if part[0] in "'\"\\" else re.sub(r"\n[ \t]*+(?=-)", " ", part) for part in parts)
    return _wrap_in_shell(line) if _NEEDS_SHELL.search(line) or re.search(r"[$*~\n]", line) else shlex.split(line)


def convert_for_app_run(command: str | Sequence[str]) -> list[str]:
    """Convert an entry's command into arguments for `sloth app run`, which does not resolve variable references."""
    if isinstance(command, str) and _NEEDS_SHELL.search(_hide_quoted(DOLLAR.sub(_HOLE, command.strip()))):
        return _wrap_in_shell(command.strip().replace("$$", "$"))
    words = shlex.split(command) if isinstance(command, str) else list(command)
    if not any(map(DOLLAR.search, words)):
        return words
    escaped = (re.sub(r'\$\$|\$(?![{A-Za-z_])|["`\\]', lambda found: "\\" + found[0][0], word) for word in words)
    return ["sh", "-ec", "exec " + " ".join(f'"{word}"' for word in escaped)]
