"""Implements `sloth help`, which explains a command, an error code, a field of the spec or a provider."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any

import typer
from typer.main import get_command

from sloth.cli.explain_code_or_spec_field import explain_code, explain_field, is_code
from sloth.cli.find_command_in_arguments import split_command_line
from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.help_text import format_command_help, format_full_help, format_overview

Topic = Annotated[
    list[str] | None, typer.Argument(metavar="[WORD]...", help="Such as `nodes add`, `state/locked`, `pools.count` or `local`.")
]
All = Annotated[bool, typer.Option("--all", "-a", help="List every command, and the common options.")]


def register(app: typer.Typer) -> None:
    """Register the command."""

    @subcommand(app, "help")
    def help_(options: Options, words: Topic = None, *, everything: All = False) -> Outcome:
        """Explain a command, an error code, a field of the spec or a provider.

        Where a field has the name of a command, write it in full: `spec.backup`.
        """
        from sloth.cli import main  # which loads this module

        root = get_command(main.app)
        if not words:
            return _as_outcome(format_full_help(root) if everything else format_overview(root))
        line = split_command_line(root, words)
        if line.name == "kube":
            return _as_outcome(_format_kube_help(line.rest))
        if not line.rest:
            return _as_outcome(format_command_help(line.command, line.name))
        return _explain_topic(root, words)


def _as_outcome(text: str) -> Outcome:
    return Outcome("Help", data={"text": text}, text=text)


def _format_kube_help(words: Sequence[str]) -> str:
    from sloth.cli.kube.declare_subcommands import VERBS
    from sloth.cli.kube.help import format_subcommand_help, overview
    from sloth.cli.kube.parser import Parser
    from sloth.cli.kube.subcommand_lookup import find

    name, _ = find(words)
    return format_subcommand_help(Parser(VERBS[name])) if name in VERBS else overview(name)


def _explain_topic(root: Any, words: list[str]) -> Outcome:
    from sloth import registry
    from sloth.addon_manager.definition import TEMPLATES
    from sloth.cli.providers import show_provider
    from sloth.cli.suggest_corrected_command import guess_command
    from sloth.config.format_validation_errors import find_similar_word

    topic, providers = ".".join(words), registry.names("providers")
    if topic in providers:
        return show_provider(topic)
    try:
        return explain_code(topic) if is_code(topic) else explain_field(topic)
    except UsageError as error:
        if {".", "/"} & set(words[0]):
            raise
        if topic in (*registry.names("addons"), *TEMPLATES):
            hint = f"sloth addons show {topic}"
        elif meant := guess_command(root, words).name or find_similar_word(topic, providers):
            hint = f"sloth help {meant}"
        else:
            hint = error.hint if error.detail.startswith("did you mean") else "sloth help --all"
        summary = f"`{' '.join(words)}` is no command, error code, field or provider"
        raise UsageError("usage/not-explained", summary, hint=hint) from None
