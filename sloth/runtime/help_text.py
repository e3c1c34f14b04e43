"""Lays out the help of `sloth`, of a group and of a command, as plain text."""

from __future__ import annotations

import shutil
import textwrap
from collections.abc import Mapping, Sequence
from typing import Any

from sloth.model.cli_command_catalogue import MORE_SECTIONS, SECTIONS, list_ineffective_options

PANEL = "Common options"
_WIDEST_TERM = 28  # a longer one gets a line of its own
_METAVARS = {"files": "FILE", "env": "ENV", "cluster": "NAME", "state": "URL", "state_dir": "FOLDER"}
Row = tuple[str, str]


def format_overview(root: Any) -> str:
    """Return `sloth --help`: a line for each daily command, and the names of the others."""
    others = sorted(name for names in MORE_SECTIONS.values() for name in names)
    sections = _format_sections({title: list(lines.items()) for title, lines in SECTIONS.items()})
    more = _wrap(f"More, in `sloth help --all`: {', '.join(others)}", rest="  ")
    return "\n\n".join([root.help, "Usage: sloth COMMAND [OPTIONS]  |  sloth --version", *sections, more])


def format_full_help(root: Any) -> str:
    """Return `sloth help --all`: every command, and the options that may come before one."""
    commands = {title: list(lines.items()) for title, lines in SECTIONS.items()}
    commands |= {
        title: [(name, _summarize_command(root.commands[name])) for name in names] for title, names in MORE_SECTIONS.items()
    }
    options = {
        "Options": [_describe_option(option) for option in root.params],
        f"{PANEL}, before or after the command": [_describe_option(option) for option in list_common_options(root)],
    }
    return "\n\n".join([root.help, "Usage: sloth COMMAND [OPTIONS]", *_format_sections(commands), *_format_sections(options)])


def list_common_options(root: Any) -> list[Any]:
    """Return the options that every command accepts."""
    return [option for option in root.commands["status"].params if option.rich_help_panel == PANEL]


def format_command_help(command: Any, name: str) -> str:
    """Return the help of a command or group. `name`: its words after `sloth`."""
    arguments = [each for each in command.params if each.param_type_name == "argument"]
    sections: dict[str, list[Row]] = {
        "Commands": [
            (word, _summarize_command(each)) for word, each in getattr(command, "commands", {}).items() if not each.hidden
        ],
        "Arguments": [(_format_argument_name(each), each.help or "") for each in arguments],
    }
    idle = list_ineffective_options(name)
    for option in command.params:
        is_idle = option.rich_help_panel == PANEL and option.opts[0] in idle
        if option not in arguments and not option.hidden and not is_idle:
            sections.setdefault(option.rich_help_panel or "Options", []).append(_describe_option(option))
    usage = ["[OPTIONS]", *map(_format_argument_name, arguments)] if command.params else ["COMMAND", "[OPTIONS]"]
    about = [_wrap(paragraph) for paragraph in (*(command.help or "").split("\n\n"), command.epilog) if paragraph]
    return "\n\n".join([*about, " ".join(["Usage: sloth", name, *usage]), *_format_sections(sections)])


def _summarize_command(command: Any) -> str:
    return " ".join((command.help or "").split("\n\n")[0].split()).split(". ")[0].removesuffix(".")


def _format_argument_name(argument: Any) -> str:
    name = str(argument.metavar or argument.name.upper() + ("..." if argument.nargs < 0 else ""))
    return name if argument.required or name.startswith("[") else f"[{name}]"


def _describe_option(option: Any) -> Row:
    short = "".join(f"{name}, " for name in option.opts if not name.startswith("--"))
    current = next(name for name in option.opts if name.startswith("--"))  # further long names are former spellings
    term = f"{short:4}{', '.join([current, *option.secondary_opts])}"
    text = option.help or ""
    if not option.is_flag:
        choices = "|".join(map(str, getattr(option.type, "choices", ())))
        kind = option.type.name.split()[0].upper().replace("STR", "TEXT")
        term += f" {option.metavar or choices or _METAVARS.get(option.name, kind)}"
        if option.show_default and option.default:
            text += f" Default: {getattr(option.default, 'value', option.default)}."
    if option.required:
        text += " Required."
    if option.envvar:
        text += f" Variable: {option.envvar}."
    return term, text


def _format_sections(sections: Mapping[str, Sequence[Row]]) -> list[str]:
    width = max((len(term) for rows in sections.values() for term, _ in rows if len(term) <= _WIDEST_TERM), default=0)
    return ["\n".join([f"{title}:", *(_format_row(*row, width) for row in rows)]) for title, rows in sections.items() if rows]


def _format_row(term: str, text: str, width: int) -> str:
    indent = " " * (width + 4)
    if len(term) > width or not text:
        return f"  {term}\n{_wrap(text, indent, indent)}".rstrip()
    return _wrap(text, f"  {term:{width}}  ", indent)


def _wrap(text: str, first: str = "", rest: str = "") -> str:
    width = max(shutil.get_terminal_size().columns, 60)
    line = " ".join(text.split())
    return textwrap.fill(
        line, width, initial_indent=first, subsequent_indent=rest, break_long_words=False, break_on_hyphens=False
    )
