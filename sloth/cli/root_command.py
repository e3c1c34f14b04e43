"""Implements the top-level `sloth` command: its help, options that precede a command, and usage errors."""

from __future__ import annotations

from collections import ChainMap
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import pairwise
from typing import Any

import typer
from typer._click import exceptions as click
from typer.core import TyperGroup

from sloth.cli.find_command_in_arguments import CommandLine, is_go_style_flag, split_at_double_dash, split_command_line
from sloth.cli.lazy_groups import LazyCommands
from sloth.model.common_command_options import Options
from sloth.model.text_formatting import make_printable
from sloth.runtime.help_text import format_overview

_TYPED = "sloth.typed"
# Some of these are other options in kubectl.
_NOT_FOR_KUBE = ("--file", "--log-format", "--verbose", "--timeout-factor", "--lock-timeout")


class Root(TyperGroup):
    """Reports Typer's usage errors as sloth's own, with exit code 2."""

    def __init__(self, **settings: Any) -> None:
        super().__init__(**settings)
        self.commands = ChainMap(self.commands, LazyCommands("sloth.cli.top_level_commands"))

    def format_help(self, ctx: Any, formatter: Any) -> None:
        formatter.write(format_overview(self))

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Move the common options to after the subcommand, because the subcommand parses them."""
        ctx.meta[_TYPED] = list(args)
        line = split_command_line(self, args)
        if ctx.resilient_parsing:
            from sloth.cli.completion import prepare_completion

            return super().parse_args(ctx, prepare_completion(self, line))
        if not line.path and line.rest in (["completion", shell] for shell in ("bash", "zsh", "fish")):  # as in kubectl and Helm
            from sloth.cli.completion import render_completion_script

            typer.echo(render_completion_script(line.rest[1]))
            raise typer.Exit
        with self._report_usage_errors(ctx):
            return super().parse_args(ctx, _reorder_arguments(line))

    def invoke(self, ctx: Any) -> Any:
        with self._report_usage_errors(ctx):
            return super().invoke(ctx)

    @contextmanager
    def _report_usage_errors(self, ctx: Any) -> Iterator[None]:
        try:
            yield
        except click.UsageError as error:
            words = ctx.meta[_TYPED]
            options = Options(output="json" if _asks_for_json(words) else "text", no_color="--no-color" in words)
            if isinstance(error, click.NoArgsIsHelpError) and options.output == "text" and (error.ctx is not ctx or not words):
                typer.echo(error.message)
                if not words:
                    raise typer.Exit(error.exit_code) from None
            from sloth.cli.suggest_corrected_command import explain_usage_error
            from sloth.runtime.show_errors import report_error

            failure = explain_usage_error(self, words, error)
            if options.output == "json":  # a script that captures stdout still has the cause in its log
                typer.echo(make_printable(failure.summary), err=True)
            raise typer.Exit(report_error(failure, options)) from None


def _reorder_arguments(line: CommandLine) -> list[str]:
    if line.name == "app" and not line.rest:
        return ["app", "list", *line.common]
    if line.is_group:  # it ends in help or an error
        return [*line.path, *line.rest]
    if line.name == "kube":
        if refused := next((word for word in line.common if word in _NOT_FOR_KUBE), ""):
            raise click.UsageError(f"{refused} cannot come before `kube`, which takes --cluster NAME and kubectl's options")
        return ["kube", *("--output=json" if word == "--json" else word for word in line.common), *line.rest]
    if misread := next(filter(is_go_style_flag, split_at_double_dash(line.rest)[0]), ""):
        raise click.NoSuchOption(misread.partition("=")[0])
    return [*line.path, *line.common, *line.rest]


def _asks_for_json(words: list[str]) -> bool:
    own = split_at_double_dash(words)[0]
    spellings = {*own, *map("=".join, pairwise(own))}
    return not spellings.isdisjoint(("--json", "--output=json", "-o=json", "-ojson"))
