"""Defines `sloth ask`, which answers one question or starts a conversation."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.cli.select_assistant_cluster import Context, Kubeconfig, Namespace
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

Words = Annotated[list[str] | None, typer.Argument(help="The question. Default: a conversation.", show_default=False)]
ModelOnly = Annotated[bool, typer.Option("--model-only", help="Give every question to the model.")]
NoModel = Annotated[bool, typer.Option("--no-model", help="Give no question to the model.")]
Evidence = Annotated[bool, typer.Option("--evidence", help="Show all evidence of a diagnosis.")]


def register(app: typer.Typer) -> None:
    """Register the command."""

    # A question may have kubectl's options: `logs of web --previous`.
    @subcommand(app, "ask", context_settings={"ignore_unknown_options": True}, epilog="`sloth ask help` lists examples.")
    def ask(
        options: Options,
        words: Words = None,
        *,
        namespace: Namespace = "",
        context: Context = "",
        kubeconfig: Kubeconfig = None,
        model_only: ModelOnly = False,
        no_model: NoModel = False,
        evidence: Evidence = False,
    ) -> Outcome:
        """Ask about a cluster, or for a plan. Changes nothing."""
        from sloth.cli.ask_dialogue import Dialogue
        from sloth.errors import UsageError

        if model_only and no_model:
            raise UsageError("usage/not-together", "--model-only and --no-model cannot be combined", hint="sloth ask --no-model")
        dialogue = Dialogue(
            options, context, kubeconfig, namespace, "model" if model_only else "intents" if no_model else "both", evidence
        )
        return dialogue.answer(" ".join(words)) if words else dialogue.run_conversation()
