"""Defines the `sloth ui` command, which shows all clusters in the browser."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cached_property
from pathlib import Path
from typing import Annotated, Any

import typer
from typer.main import get_group

from sloth.cli.check_ui_libraries import require_web_extra
from sloth.model.common_command_options import Options, Outcome
from sloth.model.user_interaction import PROCESS, User
from sloth.runtime.cli_command import ClusterCommand, subcommand


def _team_option(name: str, text: str, metavar: str | None = None) -> Any:
    return typer.Option(name, help=text, metavar=metavar, show_default=False, rich_help_panel="For a team")


Demo = Annotated[bool, typer.Option("--demo", help="Show a simulated cluster; needs no Docker and touches nothing.")]
Port = Annotated[int | None, typer.Option("--port", min=0, max=65535, help="Port on the loopback. Default: 8642, or a free one.")]
Browser = Annotated[bool, typer.Option("--browser/--no-browser", help="Open the page in a browser.")]
ReadOnly = Annotated[bool, typer.Option("--read-only", help="Refuse every change, shell and forwarded port.")]
Listen = Annotated[
    str | None, _team_option("--listen", "Serve a team at this address, with TLS and log-in: `:8443`.", "HOST:PORT")
]
Share = Annotated[
    list[str] | None, _team_option("--share", "Share this cluster; repeatable. Default: those that sloth created.", "NAME")
]
Url = Annotated[str, _team_option("--url", "The address that browsers use, if it has another host or a path.", "URL")]
Certificate = Annotated[Path | None, _team_option("--tls-cert", "Certificate chain, PEM. Default: a self-signed one.", "FILE")]
Key = Annotated[Path | None, _team_option("--tls-key", "The certificate's key, PEM.", "FILE")]
NoTls = Annotated[bool, _team_option("--no-tls", "Serve plain HTTP to a proxy that provides TLS at --url.")]
Oidc = Annotated[
    Path | None, _team_option("--oidc", "The fields of spec.access.oidc, for clusters that sloth did not create.", "FILE")
]


class _CommandWithGroups(ClusterCommand):
    """A command that also has subcommand groups.

    A Typer group would accept the command's options before a subcommand and then drop them.
    """

    @cached_property
    def commands(self) -> Mapping[str, Any]:
        from sloth.cli import ui_account_commands

        return get_group(ui_account_commands.build_command_groups()).commands

    def make_context(self, info_name: str | None, args: list[str], parent: Any = None, **extra: Any) -> Any:
        if args and args[0] in self.commands:
            own = super().make_context(info_name, [], parent, **extra)
            return self.commands[args[0]].make_context(args[0], args[1:], own, **extra)
        return super().make_context(info_name, args, parent, **extra)


def register(app: typer.Typer) -> None:
    """Register the `sloth ui` command."""

    @subcommand(app, "ui", cls=_CommandWithGroups)
    def ui(
        options: Options,
        *,
        demo: Demo = False,
        port: Port = None,
        browser: Browser = True,
        read_only: ReadOnly = False,
        listen: Listen = None,
        share: Share = None,
        url: Url = "",
        certificate: Certificate = None,
        key: Key = None,
        no_tls: NoTls = False,
        oidc: Oidc = None,
    ) -> Outcome:
        """Open all clusters in the browser, and serve the HTTP API."""
        require_web_extra()
        from sloth.cli.ui_start import serve_ui
        from sloth.web.startup import TeamSettings

        PROCESS.user = User()  # a request must not wait for an answer in the server's terminal
        team = TeamSettings(listen, url, not no_tls, certificate, key, tuple(share or ()), oidc)
        serve_ui(options, team, demo=demo, port=port, browser=browser, read_only=read_only)
        return Outcome("")
