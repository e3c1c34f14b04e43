"""Starts `sloth ui` from a terminal: checks the options, prints the server's address, and opens a browser."""

from __future__ import annotations

import logging
import sys
from contextlib import ExitStack
from dataclasses import asdict, replace

from sloth.cli.open_secret_url_in_browser import open_browser
from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.model.mask_guessable_secrets import work_for_owner
from sloth.model.redaction import redact
from sloth.runtime.execute_and_print_outcome import show_outcome
from sloth.runtime.load_spec_and_state import load
from sloth.web.startup import StartupInfo, TeamSettings, serve_owner, serve_team


def serve_ui(options: Options, team: TeamSettings, *, demo: bool, port: int | None, browser: bool, read_only: bool) -> None:
    """Serve the web UI until a signal arrives. The common options select the cluster to open or share. Raises SlothError."""
    _check_options(options, team, demo=demo, port=port)
    cluster = options.cluster
    if options.files or options.env:
        from sloth.runtime.refuse_wrong_spec import remember_unapplied_spec  # loads the engine

        loaded = load(options)
        cluster = loaded.spec.name
        remember_unapplied_spec(options, loaded)
    options = replace(options, cluster="", files=(), env="")  # the server works for all clusters
    with ExitStack() as stack:
        handler = _LogToUser(options)
        logging.root.addHandler(handler)
        stack.callback(logging.root.removeHandler, handler)

        def announce(started: StartupInfo) -> None:
            text = _describe_team_server(started) if team.listen else _describe_local_server(started)
            data = {name: value for name, value in asdict(started).items() if name not in ("entry", "warnings")}
            show_outcome(options, Outcome("WebServer", data, text, warnings=tuple(started.warnings)))
            sys.stdout.flush()
            for warning in started.warnings:
                options.user.warn(warning)
            if browser and not team.listen:
                stack.enter_context(open_browser(started.entry, wait=started.reused))

        if team.listen is None:
            serve_owner(options, announce, demo=demo, port=port, cluster=cluster, read_only=read_only)
        else:
            serve_team(options, replace(team, share=(*team.share, cluster)) if cluster else team, announce, read_only=read_only)


def _check_options(options: Options, team: TeamSettings, *, demo: bool, port: int | None) -> None:
    typed = {word.partition("=")[0] for word in options.command}
    selects = options.cluster or options.files or options.env or typed & {"--state", "--state-dir"}
    is_team, has_files = team.listen is not None, team.certificate or team.key
    for wrong, summary, hint in (
        (demo and (is_team or selects), "--demo shows only its own cluster, and only to you", "sloth ui --demo"),
        (not is_team and team != TeamSettings(), "the options for a team need --listen", "add --listen :8443"),
        (is_team and port is not None, "--port is for the loopback; --listen has its own", "remove --port"),
        (not team.tls and not team.url, "--no-tls needs the https address of the proxy", "add --url https://sloth.example.com"),
        (not team.tls and has_files, "--no-tls uses no certificate", "remove --no-tls"),
        (team.key and not team.certificate, "--tls-key needs its certificate", "add --tls-cert FILE"),
    ):
        if wrong:
            raise UsageError("web/options", summary, hint=hint)


def _describe_local_server(started: StartupInfo) -> str:
    if started.reused:
        return f"sloth ui runs already, at {started.address}\nThe address logs in one more browser."
    return f"sloth ui is at {started.address}\nThe address logs in one browser. Ctrl-C stops the server."


def _describe_team_server(started: StartupInfo) -> str:
    lines = [f"sloth ui is at {started.address}", f"Shared clusters: {', '.join(started.clusters)}"]
    if started.provider:
        lines.append(f"Log-in at {started.provider}; its client needs the redirect URI {started.address}/api/oidc/callback")
    if started.fingerprint:
        lines.append(f"The certificate is self-signed. SHA-256: {started.fingerprint}")
    return "\n".join(lines)


class _LogToUser(logging.Handler):
    """A log handler that sends the server's log to the user, so that the log follows --log-format."""

    def __init__(self, options: Options) -> None:
        super().__init__()
        self._user = options.user

    def emit(self, record: logging.LogRecord) -> None:
        with work_for_owner():
            self._user.notify(redact(self.format(record)))
