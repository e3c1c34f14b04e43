"""Finds the command in a command line, even if common options precede the command."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from sloth.runtime.help_text import list_common_options

_ALIASES = {"addons install": "add", "addons enable": "add"}


class CommandLine(NamedTuple):
    """The arguments after `sloth`, split into the command, the common options and the rest."""

    command: Any  # a group, or the root, if no known verb follows
    path: list[str]
    common: list[str]  # options that came before the end of `path`, under their long names
    rest: list[str]

    @property
    def name(self) -> str:
        return " ".join(self.path)

    @property
    def is_group(self) -> bool:
        return hasattr(self.command, "resolve_command")


def index_options(parameters: Iterable[Any]) -> dict[str, Any]:
    """Map every name of each option, such as `-f` and `--file`, to the option."""
    return {name: each for each in parameters for name in (*each.opts, *each.secondary_opts) if name.startswith("-")}


def split_command_line(root: Any, words: Sequence[str]) -> CommandLine:
    """Split the arguments into the command path, the common options and the rest, following the known command groups."""
    options = index_options(list_common_options(root))
    line = CommandLine(root, [], [], list(words))
    while line.rest:
        word = _ALIASES.get(f"{line.name} {line.rest[0]}", line.rest[0])
        if word in getattr(line.command, "commands", ()):
            line = CommandLine(line.command.commands[word], [*line.path, word], line.common, line.rest[1:])
            continue
        name, attached, value = word.partition("=") if word.startswith("--") else (word[:2], word[2:], word[2:])
        option = options.get(name) if line.is_group and not is_go_style_flag(word) else None
        if option is None or (option.is_flag and attached):
            break
        values = [] if option.is_flag else [value] if attached else line.rest[1:2]
        if not option.is_flag and not values:
            break
        line.common.extend([option.opts[0], *values])
        del line.rest[: 1 if attached else 1 + len(values)]
    return line


def is_go_style_flag(word: str) -> bool:
    """Return whether `word` is a Go-style long flag that would be misread as a short flag: `-out=a.json` as `-o ut=a.json`."""
    return word.partition("=")[0] in ("-out", "-output", "-config", "-cluster", "-chdir", "-file", "-force")


def split_at_double_dash(words: Sequence[str]) -> tuple[list[str], list[str]]:
    """Split the arguments into sloth's own arguments and the rest, which begins with `--`."""
    end = words.index("--") if "--" in words else len(words)
    return list(words[:end]), list(words[end:])
