"""Registers `sloth kube` in the Typer app as one command that forwards all its arguments and completes them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import typer
from typer.core import TyperCommand

if TYPE_CHECKING:
    from typer._click.shell_completion import CompletionItem


def list_completions(words: Sequence[str], incomplete: str) -> list[tuple[str, str]]:
    """Return the subcommands or options that can come next on the command line, each with its help text."""
    from sloth.cli.kube.declare_subcommands import VERBS
    from sloth.cli.kube.parser import Parser
    from sloth.cli.kube.subcommand_lookup import find, load_subcommand_modules

    load_subcommand_modules()
    name, _ = find(words)
    if incomplete.startswith("-"):
        parser = Parser(VERBS[name]) if name in VERBS else None
        return [(each, "") for each in sorted(parser.options if parser else ()) if each.startswith(incomplete)]
    before = f"{name} " if name else ""
    found = {each.removeprefix(before).split(" ")[0]: verb.summary for each, verb in VERBS.items() if each.startswith(before)}
    return [(word, found[word]) for word in sorted(found) if word.startswith(incomplete)]


class KubeCommand(TyperCommand):
    """A command that parses nothing itself, so options and `--` reach `sloth.cli.kube.command` as they were typed."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Store the arguments unparsed."""
        ctx.args = list(args)
        return args

    def shell_complete(self, ctx: Any, incomplete: str) -> list[CompletionItem]:
        """Complete subcommands, or the options of a subcommand."""
        from typer._click.shell_completion import CompletionItem

        return [CompletionItem(word, help=text) for word, text in list_completions(ctx.args, incomplete)]


def register(app: typer.Typer, text: str) -> None:
    """Add the `kube` command to the app. `text` is the command's description in `sloth --help`."""

    @app.command("kube", cls=KubeCommand, add_help_option=False, help=text)
    def kube(ctx: typer.Context) -> None:
        from sloth.cli.kube.command import run

        raise typer.Exit(run(ctx.args))
