"""Man pages and shell completion, from the commands themselves: `python -m tools.release.manual FOLDER`."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from typer.main import get_command

from sloth import __version__
from sloth.cli.completion import render_completion_script
from sloth.cli.kube.declare_subcommands import VERBS
from sloth.cli.kube.help import format_subcommand_help, overview
from sloth.cli.kube.parser import Parser
from sloth.cli.main import app

SHELLS = {
    "bash": "bash-completion/completions/sloth",
    "zsh": "zsh/site-functions/_sloth",
    "fish": "fish/vendor_completions.d/sloth.fish",
}


def roff(text: str) -> str:
    """Text without a meaning to troff (groff(7), "Escape sequences" and "Control characters")."""
    text = text.replace("\\", "\\e").replace("-", "\\-")
    return "\n".join(f"\\&{line}" if line.startswith((".", "'")) else line for line in text.splitlines())


def _head(name: str, about: str) -> list[str]:
    return [f'.TH {name.upper()} 1 "" "sloth {__version__}"', ".SH NAME", f"{roff(name)} \\- {roff(about)}"]


def list_commands(command: Any, name: str) -> Iterator[tuple[str, Any]]:
    """Every verb with its full name; `kube` has a page of its own."""
    for word, each in sorted(command.commands.items()):
        if word == "kube" or each.hidden:
            continue
        if each.callback:
            yield f"{name} {word}", each
        if hasattr(each, "commands"):
            yield from list_commands(each, f"{name} {word}")


def sloth_page() -> str:
    """sloth(1)."""
    lines = _head("sloth", "create and operate highly available Kubernetes clusters")
    lines += [".SH SYNOPSIS", ".B sloth", "COMMAND [OPTIONS]"]
    for name, verb in list_commands(get_command(app), "sloth"):
        lines += [f".SH {roff(name).upper()}", roff(verb.help or "")]
        for option in verb.params:
            words = ", ".join(option.opts) if option.opts[0].startswith("-") else (option.metavar or option.name.upper())
            lines += [".TP", f".B {roff(words)}", roff(getattr(option, "help", "") or "")]
    return "\n".join([*lines, ".SH SEE ALSO", ".BR sloth\\-kube (1)", ""])


def kube_page() -> str:
    """sloth-kube(1): the help texts as they are."""
    first = overview()  # loads the verbs
    texts = {"DESCRIPTION": first, **{name.upper(): format_subcommand_help(Parser(verb)) for name, verb in sorted(VERBS.items())}}
    lines = _head("sloth-kube", "look at and change what is in a cluster")
    for title, text in texts.items():
        lines += [f".SH {roff(title)}", ".nf", roff(text), ".fi"]
    return "\n".join([*lines, ".SH SEE ALSO", ".BR sloth (1)", ""])


def write(share: Path) -> None:
    """Write everything below a folder like /usr/share."""
    texts = {"man/man1/sloth.1": sloth_page(), "man/man1/sloth-kube.1": kube_page()}
    for shell, name in SHELLS.items():
        texts[name] = render_completion_script(shell) + "\n"
    for name, text in texts.items():
        (share / name).parent.mkdir(parents=True, exist_ok=True)
        (share / name).write_text(text, "utf-8")


if __name__ == "__main__":
    write(Path(sys.argv[1]))
