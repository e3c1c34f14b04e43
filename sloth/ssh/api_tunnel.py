"""Tunnels the Kubernetes API through one SSH connection to a control-plane node, with one channel per API connection.

Opens no port on this machine. TLS is end to end between client and API server; the node only forwards bytes.
"""

from __future__ import annotations

import contextlib
import socket
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import paramiko

    from sloth.ssh.tuned_paramiko_transport import SshConnection

import logging
from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING

from sloth.contracts.kubernetes_api_protocol import SERVER_NAME, ApiEndpoint
from sloth.errors import ConnectError
from sloth.model.node import Login
from sloth.model.timeout_factor import stretched
from sloth.ssh.connect import Connector, ConnectTimeouts
from sloth.ssh.route_race import Contender, Race
from sloth.ssh.share_connections import SharedConnection, SharedLogins

if TYPE_CHECKING:
    import socket

    import paramiko

    from sloth.ssh.tuned_paramiko_transport import SshConnection

log = logging.getLogger(__name__)

QUICK_TIMEOUTS = ConnectTimeouts(
    total=4.0, auth=2.0, dial=4.0, slow=1
)  # nothing is booting here, and there may be another control plane
_HEAD_START = 1.5  # seconds before the next node is tried too
_FORBIDDEN = 1  # RFC 4254, 5.1: administratively prohibited
_LINGER = 15.0  # seconds that the connection outlives its last channel


class SshRoute:
    """A thread-safe SSH tunnel to the API server, which connects on first use.

    If a node does not respond or its connection is lost, the tunnel switches to the next node. `endpoints` is called once, in the
    thread that needs the endpoints. `report` receives a message when a node is skipped. `explain` may add to the error that is
    raised if no node accepts the login.
    """

    server_name = SERVER_NAME

    def __init__(
        self,
        endpoints: Callable[[], Sequence[ApiEndpoint]],
        report: Callable[[str], None] = log.info,
        patience: ConnectTimeouts = QUICK_TIMEOUTS,
        *,
        explain: Callable[[ConnectError], None] = lambda _error: None,
        shared: SharedLogins | None = None,
    ) -> None:
        self._explain, self._shared = explain, shared or SharedLogins()
        self._find, self._report = endpoints, report
        self._connector = Connector(patience)
        self._lock = threading.Lock()  # for the one connection
        self._count = threading.Lock()  # for the number of its channels
        self._endpoints: tuple[ApiEndpoint, ...] = ()
        self._before: ApiEndpoint | None = None  # the last one that was connected to
        self._lost = ""  # what happened to the connection before this one
        self._link: SharedConnection | None = None
        self._users: dict[SshConnection, int] = {}

    @property
    def _wire(self) -> SshConnection | None:
        link = self._link
        return link.wire if link else None

    @property
    def node(self) -> str:
        """The connected node; empty if there is none."""
        return self._endpoints[0].login.node if self._wire is not None else ""

    def dial(self, seconds: float) -> socket.socket:
        """Open a connection to an API server. Raises ConnectError, ConnectionRefusedError, and the errors of `find`."""
        import paramiko

        lost: BaseException | None = None
        for _ in range(2):  # a connection that was lost unnoticed shows now
            wire, endpoint = self._ensure_connection()
            try:
                return self._open_api_channel(wire, endpoint, seconds)
            except ConnectionRefusedError:
                raise
            except (paramiko.SSHException, EOFError, OSError) as cause:
                lost = cause
                self._handle_lost_connection(wire, endpoint)
        raise ConnectError(
            "kube/route-lost",
            "the SSH connection to the control plane keeps breaking",
            detail=str(lost) or type(lost).__name__,
            hint="sloth health",
        ) from lost

    def failed(self, why: str) -> None:
        """Ignore an API server that is starting or stopping: the client retries."""
        log.info("no TLS through %s: %s", self.node, why)

    def close(self) -> None:
        """Close the SSH connection with all its channels, unless the connection is shared."""
        with self._lock:
            self._release_link()

    def _open_api_channel(self, wire: SshConnection, endpoint: ApiEndpoint, seconds: float) -> socket.socket:
        import paramiko

        refused: list[str] = []
        for target in endpoint.targets:
            try:
                channel = wire.open_channel("direct-tcpip", target, ("127.0.0.1", 0), timeout=seconds)
            except paramiko.ChannelException as cause:
                if cause.code == _FORBIDDEN:
                    raise _forwarding_forbidden_error(endpoint.login, cause) from cause
                refused.append(f"{target[0]} port {target[1]}: {cause.text}")
            except paramiko.SSHException as cause:
                # Paramiko keeps one reason for a whole connection: of two refusals at once, one comes without it.
                if str(cause) != "Unable to open channel." or not wire.is_active():
                    raise
                refused.append(f"{target[0]} port {target[1]}: refused")
            else:
                with self._count:
                    self._users[wire] = self._users.get(wire, 0) + 1
                return Bridge(wire, channel, lambda: self._over(wire)).near
        if len(self._endpoints) > 1:
            self._handle_lost_connection(wire, endpoint)  # the mesh may be broken there
        # Not final: it may just be starting.
        raise ConnectionRefusedError(f"no API server responds on {endpoint.login.node} ({', '.join(refused)})")

    def _ensure_connection(self) -> tuple[SshConnection, ApiEndpoint]:
        """The SSH connection; opens one if necessary. Raises ConnectError."""
        with self._lock:
            if self._wire is not None and (not self._wire.is_active() or self._wire.silence > DEAD_CONNECTION_SECONDS):
                self._rotate_to_next_node(f"{self._endpoints[0].login.node}: the SSH connection was lost")
            if not self._endpoints:
                self._endpoints = tuple(self._find())
            if self._link is None:
                self._link = self._connect_to_first_node()
            return self._link.wire, self._endpoints[0]

    def _connect_to_first_node(self) -> SharedConnection:
        """Log in to the first node that accepts; skipped nodes move to the end of the list. Raises ConnectError.

        Each node has a head start on the next, so a silent one costs no timeout.
        """
        race: Race[tuple[ApiEndpoint, SharedConnection]] = Race(self._release_late_link)
        won = race.run((partial(self._log_in, endpoint), stretched(_HEAD_START)) for endpoint in self._endpoints)
        if won is not None:
            return self._adopt_winner(*won, race.failures)
        failures = [error for _, error in sorted(race.failures.items()) if isinstance(error, ConnectError)]
        for error in race.failures.values():
            if not isinstance(error, ConnectError):
                raise error
        no_route = ConnectError(
            "kube/no-route",
            "no control-plane node accepts the SSH login",
            detail="\n".join(f"{error.summary} ({error.code})" for error in failures),
            hint="sloth status",
        )
        failure = failures[0] if len(failures) == 1 else no_route
        self._explain(failure)
        raise failure

    def _log_in(self, endpoint: ApiEndpoint, _turn: Contender) -> tuple[ApiEndpoint, SharedConnection]:
        return endpoint, self._shared.connect(endpoint.login, self._connector)

    def _release_late_link(self, late: tuple[ApiEndpoint, SharedConnection]) -> None:
        self._shared.release(late[1])

    def _adopt_winner(self, endpoint: ApiEndpoint, link: SharedConnection, failures: Mapping[int, Exception]) -> SharedConnection:
        """Move the node that won the race to the front of the list, and report why the nodes before it were skipped."""
        position = self._endpoints.index(endpoint)
        reasons = [_describe_skip(skipped, failures.get(index)) for index, skipped in enumerate(self._endpoints[:position])]
        if endpoint is not self._before:
            for why in filter(None, reasons or [self._lost]):
                self._report(f"{why}: connecting through {endpoint.login.node}")
        self._before, self._lost = endpoint, ""
        self._endpoints = (*self._endpoints[position:], *self._endpoints[:position])
        return link

    def _handle_lost_connection(self, wire: SshConnection, endpoint: ApiEndpoint) -> None:
        with self._lock:
            if self._wire is wire:
                self._rotate_to_next_node(f"{endpoint.login.node}: the SSH connection was lost")

    def _rotate_to_next_node(self, why: str) -> None:
        """Move this node to the end of the list. Needs the lock."""
        self._lost = why
        self._release_link(has_failed=True)
        self._endpoints = (*self._endpoints[1:], *self._endpoints[:1])

    def _release_link(self, *, has_failed: bool = False) -> None:
        link, self._link = self._link, None
        if link is not None:
            self._shared.release(link, has_failed=has_failed)

    def _over(self, wire: SshConnection) -> None:
        """Count a closed channel. Some time after the last channel has closed, the SSH connection is closed too."""
        with self._count:
            self._users[wire] -= 1
            idle = not self._users[wire]
        if idle:
            timer = threading.Timer(_LINGER, self._close_if_idle, (wire,))
            timer.daemon = True
            timer.start()

    def _close_if_idle(self, wire: SshConnection) -> None:
        with self._lock, self._count:
            if self._users.get(wire):
                return
            self._users.pop(wire, None)
            if self._wire is wire:
                self._release_link()


def _describe_skip(endpoint: ApiEndpoint, failure: Exception | None) -> str:
    return (
        f"{failure.summary} ({failure.code})"
        if isinstance(failure, ConnectError)
        else f"{endpoint.login.node} has not responded yet"
    )


def _forwarding_forbidden_error(login: Login, cause: paramiko.ChannelException) -> ConnectError:
    return ConnectError(
        "kube/route-forbidden",
        f"{login.node}: its SSH server does not forward connections",
        detail=cause.text,
        where=login.node,
        hint=f"set `AllowTcpForwarding yes` in /etc/ssh/sshd_config on {login.node} and reload sshd",
    )


_BLOCK = 64 * 1024  # bytes


_TICK = 15.0  # seconds between looks at the connection while nothing comes or goes


DEAD_CONNECTION_SECONDS = 75.0  # seconds of silence after which an SSH connection counts as dead; a living one answers every 30 s


class Bridge:
    """Copies data between an SSH channel and a socket pair. When either side ends, both are closed and `over` is called once."""

    def __init__(self, wire: SshConnection, channel: paramiko.Channel, over: Callable[[], None]) -> None:
        self._wire, self._channel, self._over = wire, channel, over
        self.near, self._far = socket.socketpair()
        self._left = 2  # threads
        self._lock = threading.Lock()
        channel.settimeout(_TICK)
        for work in (self._copy_channel_to_socket, self._copy_socket_to_channel):
            threading.Thread(target=self._run_copy_loop, args=(work,), name="ssh-bridge", daemon=True).start()

    def _run_copy_loop(self, work: Callable[[], None]) -> None:
        import paramiko

        try:
            # What breaks here is seen by whoever has the near end: its connection is over.
            with contextlib.suppress(OSError, EOFError, paramiko.SSHException):
                work()
        finally:
            self._end()

    def _copy_channel_to_socket(self) -> None:
        while True:
            try:
                data = self._channel.recv(_BLOCK)
            except TimeoutError:
                self._check_alive()
                continue
            if not data:
                return
            self._far.sendall(data)

    def _copy_socket_to_channel(self) -> None:
        while data := self._far.recv(_BLOCK):
            view = memoryview(data)
            while view:
                try:
                    sent = self._channel.send(view.tobytes())
                except TimeoutError:
                    self._check_alive()
                    continue
                if not sent:
                    return
                view = view[sent:]

    def _check_alive(self) -> None:
        """Raise EOFError if the host was silent for so long that the connection counts as dead."""
        if self._wire.silence > DEAD_CONNECTION_SECONDS:
            raise EOFError

    def _end(self) -> None:
        """Close both sides, which also ends the other thread. Buffered data can still be read."""
        import paramiko

        with contextlib.suppress(OSError):
            self._far.shutdown(socket.SHUT_RDWR)
        with contextlib.suppress(OSError, EOFError, paramiko.SSHException):
            self._channel.close()
        with self._lock:
            self._left -= 1
            last = not self._left
        if last:
            self._far.close()
            self._over()
