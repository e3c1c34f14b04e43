"""`sloth kube` inside the Typer app: one command that hands all its words on, and completes them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import typer
from typer.core import TyperCommand

if TYPE_CHECKING:
    from typer._click.shell_completion import CompletionItem


def completions(words: Sequence[str], incomplete: str) -> list[tuple[str, str]]:
    """The next words that the command line can have, with their help: verbs, or options of the verb."""
    from sloth.cli.kube.arguments import VERBS
    from sloth.cli.kube.lookup import find, load
    from sloth.cli.kube.parser import Parser

    load()
    name, _ = find(words)
    if incomplete.startswith("-"):
        parser = Parser(VERBS[name]) if name in VERBS else None
        return [(each, "") for each in sorted(parser.options if parser else ()) if each.startswith(incomplete)]
    before = f"{name} " if name else ""
    found = {each.removeprefix(before).split(" ")[0]: verb.summary for each, verb in VERBS.items() if each.startswith(before)}
    return [(word, found[word]) for word in sorted(found) if word.startswith(incomplete)]


class KubeCommand(TyperCommand):
    """Reads no word itself: options and `--` reach `sloth.cli.kube.command` as they were typed."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Keep the words."""
        ctx.args = list(args)
        return args

    def shell_complete(self, ctx: Any, incomplete: str) -> list[CompletionItem]:
        """Verbs, or the options of a verb."""
        from typer._click.shell_completion import CompletionItem

        return [CompletionItem(word, help=text) for word, text in completions(ctx.args, incomplete)]


def register(app: typer.Typer, text: str) -> None:
    """Add the command. `text` is its line in `sloth --help`."""

    @app.command("kube", cls=KubeCommand, add_help_option=False, help=text)
    def kube(ctx: typer.Context) -> None:
        from sloth.cli.kube.command import run

        raise typer.Exit(run(ctx.args))
