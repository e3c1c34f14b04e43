"""Prints prose. On a terminal, lines are wrapped between words; in a pipe, lines stay whole."""

from __future__ import annotations

import re
from collections.abc import Iterator

from rich.cells import cell_len
from rich.console import Console
from rich.text import Text

# People copy commands, so these get no line break of ours. In doubt, it is a command.
_COMMAND = re.compile(
    r"""
      `[^`]+`
    | (?<![^ (]) (?:\w+=\S+[ ])* (?:\S*/)? sloth[ ] (?!(?:cannot|could|did|does|has|is|will)[ ]) (?:'[^']*'|"[^"]*"|[^;])+
    | (?:^|(?<=[: ][ ])|(?<=run[ ])) (?:
        (?:sudo|kubectl|helm|docker|ssh|git|export|chmod|systemctl|pip|pipx|uv)[ ]
        | (?:[\w./@=-]+[ ]){1,4} --?[A-Za-z]
      ) .*
    """,
    re.VERBOSE,
)
_STEP_OR_TABLE_ROW = re.compile(r"^ *next: |\S  +[^ \[]")


def print_sentences(console: Console, text: str | Text) -> None:
    """Print the lines of a text, without markup."""
    console.print(wrap_sentences(console, Text.assemble(text)), soft_wrap=True)


def wrap_sentences(console: Console, text: Text) -> Text:
    """Return the text with the line breaks that this console needs. Forced colours do not make a pipe a terminal."""
    if not (console.is_terminal and console.file.isatty()):
        return text
    return Text("\n").join(row for line in text.split(allow_blank=True) for row in _wrap_line(line, console.width))


def _wrap_line(line: Text, width: int) -> Iterator[Text]:
    plain = line.plain
    if line.cell_len <= width or _STEP_OR_TABLE_ROW.search(plain):
        yield line
        return
    margin = " " * (len(plain) - len(plain.lstrip()))
    joined = _COMMAND.sub(lambda command: command[0].replace(" ", "_"), plain)
    indent, start, end = "", 0, 0
    for word in re.finditer(r"\S+", joined):
        is_last_command = word.end() == len(plain) and " " in plain[word.start() :] and plain[:end].endswith(":")
        is_full = cell_len(indent + plain[start : word.end()]) > width
        if (is_full or is_last_command) and plain[:end] not in ("", "warning:", "error:"):
            yield Text.assemble(indent, line[start:end])
            indent, start = f"{margin}  " if margin or is_last_command else "", word.start()
        end = word.end()
    yield Text.assemble(indent, line[start:])
