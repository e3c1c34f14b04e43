"""Print as JSON what the site appends to pages of the repository: path -> Markdown. Runs in sloth's environment.

These parts change with every option and addon, so they are not checked in.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from typing import Any

from typer.main import get_command

from sloth.addon_manager.definition import catalogue
from sloth.addon_manager.reference_docs import render_reference_section
from sloth.cli.kube.declare_subcommands import VERBS
from sloth.cli.kube.help import format_subcommand_help, overview
from sloth.cli.kube.parser import Parser
from sloth.cli.main import app
from sloth.runtime.help_text import PANEL
from tools.release.manual import list_commands


def render_appendices() -> dict[str, str]:
    """Markdown by the path of the page that it continues."""
    addons = {f"addons/{each.name}/README.md": render_reference_section(each) for each in catalogue()}
    return {"docs/reference/commands.md": "\n".join([*_render_commands(), *_render_kube_verbs()]), **addons}


def _render_commands() -> Iterator[str]:
    commands = dict(list_commands(get_command(app), "sloth"))
    common = [each for each in commands["sloth status"].params if each.rich_help_panel == PANEL]
    yield f"## {PANEL}\n\nOf all commands except `sloth kube`.\n\n{_render_table(common)}"
    described = {each.help for each in common}
    for name, command in commands.items():
        own = [each for each in command.params if each.help not in described]
        yield f"## `{name}`\n\n{_escape(command.help or '')}\n\n{_render_table(own)}"


def _render_table(parameters: list[Any]) -> str:
    lines = ["| argument or option | description | default |", "|---|---|---|", *map(_render_parameter, parameters), ""]
    return "\n".join(lines) if parameters else ""


def _render_parameter(parameter: Any) -> str:
    if parameter.opts[0].startswith("-"):
        value = "" if parameter.is_flag else f" {parameter.metavar or parameter.type.name.upper()}"
        choices = "|".join(map(str, getattr(parameter.type, "choices", ())))
        words = ", ".join([*parameter.opts, *parameter.secondary_opts]) + (f" {choices}" if choices else value)
    else:
        words = parameter.metavar or parameter.name.upper()
    default = f"`{getattr(parameter.default, 'value', parameter.default)}`" if parameter.default else ""
    variable = f" Variable: `{parameter.envvar}`." if parameter.envvar else ""
    cells = (f"`{words}`", _escape(parameter.help or "") + variable, "required" if parameter.required else default)
    return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |"


def _escape(text: str) -> str:
    return " ".join(text.split()).replace("<", "&lt;")


def _render_kube_verbs() -> Iterator[str]:
    yield f"## `sloth kube`\n\n```\n{overview()}```\n"  # loads the verbs
    for name, verb in sorted(VERBS.items()):
        yield f"### `sloth kube {name}`\n\n```\n{format_subcommand_help(Parser(verb))}```\n"


if __name__ == "__main__":
    json.dump(render_appendices(), sys.stdout)
