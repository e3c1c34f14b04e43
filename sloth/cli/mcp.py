"""`sloth mcp`: serves the tools of sloth's assistant to other assistants over the Model Context Protocol."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from importlib.util import find_spec

import typer

from sloth.cli.select_assistant_cluster import Context, Kubeconfig, Namespace, choose_cluster
from sloth.model.common_command_options import Options, Outcome
from sloth.model.user_interaction import User
from sloth.runtime.cli_command import subcommand


def register(app: typer.Typer) -> None:
    """Register the `sloth mcp` command."""

    @subcommand(app, "mcp")
    def mcp(options: Options, *, context: Context = "", kubeconfig: Kubeconfig = None, namespace: Namespace = "") -> Outcome:
        """Serve tools that read and propose, over the Model Context Protocol on standard input and output."""
        import asyncio

        _require_extra()
        from sloth.assistant.mcp_server import serve_stdio
        from sloth.fleet.request_scope import open_owner_scope

        chosen, source, name = choose_cluster(options, context, kubeconfig)
        non_interactive = replace(chosen, user=User(), log_file=False)  # a question would be read from the protocol's stream
        asyncio.run(serve_stdio(partial(open_owner_scope, non_interactive, source, name, namespace)))
        return Outcome("")


def _require_extra() -> None:
    if not find_spec("mcp"):
        from sloth.errors import UsageError
        from sloth.install_hints import suggest_extra_install

        raise UsageError("assistant/extra-missing", "`sloth mcp` needs the extra `mcp`", hint=suggest_extra_install("mcp"))
