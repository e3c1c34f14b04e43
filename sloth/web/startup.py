"""Start the server of `sloth ui`: for its owner on the loopback, or for a team."""

from __future__ import annotations

import asyncio
import signal
import socket
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import uvicorn

from sloth.fleet import ClusterManager
from sloth.model.common_command_options import Options
from sloth.web.app import create_app
from sloth.web.demo import start_demo
from sloth.web.listen_address_and_hostnames import (
    format_origin,
    list_local_hostnames,
    open_listening_socket,
    parse_listen_address,
    parse_public_url,
)
from sloth.web.login.find_running_ui_server import find_running_server, register_running_server
from sloth.web.login.identify_caller import Logins
from sloth.web.login.user_session_database import get_ui_directory
from sloth.web.shared_server_state import Server


@dataclass(frozen=True)
class StartupInfo:
    """Describes a started server. The owner's `address` has a ticket, and `entry` has a second ticket.

    `reused` means that another process runs the server.
    """

    address: str
    entry: str = ""
    reused: bool = False
    clusters: list[str] = field(default_factory=list)
    fingerprint: str = ""
    provider: str = ""
    warnings: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class TeamSettings:
    """The options of team mode. Without `tls`, a proxy at `url` provides TLS."""

    listen: str | None = None
    url: str = ""
    tls: bool = True
    certificate: Path | None = None
    key: Path | None = None
    share: tuple[str, ...] = ()
    oidc: Path | None = None


Announce = Callable[[StartupInfo], None]


class Runner(uvicorn.Server):
    """uvicorn with sloth's settings. It logs no requests, because addresses may hold one-time codes."""

    def __init__(self, server: Server, *, debug: bool = False, **files: Any) -> None:
        config = uvicorn.Config(
            create_app(server),
            loop="asyncio",  # not uvloop where another extra has brought it: every installation shall behave alike
            ws="wsproto",
            ws_max_size=1 << 20,
            ws_per_message_deflate=False,  # wsproto inflates a whole read, up to a thousandfold, before the size is checked
            log_config=None,
            log_level="info" if debug else "warning",
            access_log=False,
            server_header=False,
            timeout_graceful_shutdown=3,
            **files,
        )
        super().__init__(config)
        self._stopping = server.stopping

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        self._stopping.set()
        asyncio.get_running_loop().call_later(2, self._abort_connections)
        await super().shutdown(sockets)

    def _abort_connections(self) -> None:
        """Abort all open connections. TLS waits for the peer to confirm the shutdown, which an idle client never does."""
        for connection in list(self.server_state.connections):
            connection.transport.abort()


def serve_owner(
    options: Options, announce: Announce, *, demo: bool, port: int | None, cluster: str = "", read_only: bool = False
) -> None:
    """Serve the owner on loopback until a signal arrives.

    If a server with the same options is already running, only announce that server. Raises SlothError.
    """
    with _exit_cleanly_on_signals(), ExitStack() as stack:
        page = f"clusters/{asyncio.run(ClusterManager(options).find(cluster)).id}" if cluster else ""

        def announce_origin(origin: str, logins: Logins, *, reused: bool) -> None:
            first, second = (f"{origin}/{page}#ticket={logins.issue_ticket()}" for _ in range(2))
            announce(StartupInfo(first, second, reused))

        if not demo and (running := find_running_server(options, port, read_only=read_only)):
            announce_origin(running.origin, running.logins, reused=True)
            return
        listener = stack.enter_context(open_listening_socket(port))
        port = listener.getsockname()[1]
        clusters = stack.enter_context(start_demo()) if demo else ClusterManager(options)
        if not page and len(known := asyncio.run(clusters.list())) == 1:  # a list of one is not worth a click
            page = f"clusters/{known[0].id}"
        logins = Logins(get_ui_directory(clusters.options))
        server = Server(
            clusters, logins, (f"http://127.0.0.1:{port}", f"http://localhost:{port}"), demo=demo, read_only=read_only
        )
        stack.enter_context(register_running_server(clusters.options, port, logins, read_only=read_only))
        announce_origin(server.origins[0], logins, reused=False)
        Runner(server, debug=options.debug).run([listener])


def serve_team(options: Options, settings: TeamSettings, announce: Announce, *, read_only: bool = False) -> None:
    """Serve until a signal comes. Raises SlothError."""
    from sloth.web.login import server_tls_certificate as tls
    from sloth.web.login.configure_team_mode import configure_team

    port, host = parse_listen_address(settings.listen or "")
    origin, base_path = parse_public_url(settings.url) if settings.url else ("", "")
    public = [origin] if origin else []
    with _exit_cleanly_on_signals(), open_listening_socket(port, host) as listener:
        team = configure_team(options, asyncio.run(ClusterManager(options).list()), settings.share, settings.oidc)
        folder, names, files, fingerprint = get_ui_directory(options), list_local_hostnames(host), {}, ""
        if settings.tls:
            if settings.certificate:
                pair = settings.certificate, settings.key or settings.certificate
                names = [*tls.list_dns_names(tls.read_certificate(*pair)), *names]
            else:
                pair = tls.ensure_self_signed(folder, [*(urlsplit(each).hostname or "" for each in public), *names])
                fingerprint = tls.format_fingerprint(tls.read_certificate(*pair))
            files = {"ssl_certfile": pair[0], "ssl_keyfile": pair[1]}
            public += [format_origin(name, listener.getsockname()[1]) for name in names]
        clusters = ClusterManager(options, only=team.clusters)
        server = Server(clusters, Logins(folder, team), tuple(dict.fromkeys(public)), read_only=read_only, base_path=base_path)
        issuer = team.provider.spec.issuer if team.provider else ""
        warnings = list(_list_login_warnings(server.logins))
        announce(
            StartupInfo(server.url, clusters=sorted(team.clusters), fingerprint=fingerprint, provider=issuer, warnings=warnings)
        )
        Runner(server, debug=options.debug, **files).run([listener])


def _list_login_warnings(logins: Logins) -> Iterator[str]:
    _ = logins.keys.pair  # a wrong passphrase shows now, not at the first log-in
    if not logins.users.list() and not logins.provider:
        yield "nobody can log in yet: sloth ui users add NAME"
    if logins.team and logins.provider and (others := logins.team.clusters - logins.team.trusting):
        yield f"only local users see these clusters, which are not known to trust the provider: {', '.join(sorted(others))}"


@contextmanager
def _exit_cleanly_on_signals() -> Iterator[None]:
    """Let cleanup run after a signal.

    Uvicorn stops gracefully and then raises the signal again, which by default would skip all cleanup.
    """

    def stop(number: int, frame: object) -> None:
        signal.raise_signal(signal.SIGTERM)

    before = {signal.SIGTERM: signal.signal(signal.SIGTERM, signal.default_int_handler)}
    if signal.getsignal(signal.SIGHUP) is signal.SIG_DFL:  # not under nohup
        before[signal.SIGHUP] = signal.signal(signal.SIGHUP, stop)
    try:
        with suppress(KeyboardInterrupt):
            yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
