"""Routes connections to a node's mesh address through other nodes. A relay only forwards bytes, so SSH stays end to end."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from ipaddress import IPv4Address
from typing import TYPE_CHECKING, Any

from sloth.errors import ConnectError
from sloth.model.node import Login
from sloth.model.timeout_factor import stretched
from sloth.ssh.failures_to_errors import RelayDown
from sloth.ssh.remember_refused_logins import REFUSAL_BACKOFF

if TYPE_CHECKING:
    from sloth.ssh.tuned_paramiko_transport import SshConnection

Open = Callable[[Login, ExitStack], "SshConnection"]  # logs in, and leaves the closing to the stack

RELAY_CONNECT_TIMEOUT = 4.0  # seconds for a TCP connection to a relay, and for one from there to the node
_SSHD_PORT = 22
_SPARES = 2  # nodes that have answered in this run, besides those that a login names
_UNREACHABLE_BACKOFF = 10.0  # seconds for which a relay that did not answer is left alone
_MAX_SESSIONS = 8  # sshd allows ten on a connection (MaxSessions)
_SEGMENT = 536  # bytes that fit every path of IPv4 (RFC 879)
_CONNECTED = b"starting data transfer loop"  # what `socat -d -d` says then


@dataclass
class _Relay:
    """The connection to one relay, which all routes through that relay share."""

    connecting: threading.Lock = field(default_factory=threading.Lock)
    wire: SshConnection | None = None
    cleanup: ExitStack = field(default_factory=ExitStack)
    users: int = 0
    sessions: threading.Semaphore = field(default_factory=lambda: threading.Semaphore(_MAX_SESSIONS))
    failure: str = ""
    rests_until: float = 0.0


class Relays:
    """Connects to a relay when it is first needed, and disconnects after its last user. Thread-safe."""

    def __init__(self, open_wire: Open) -> None:
        self._open = open_wire
        self._lock = threading.RLock()  # a channel that is collected as garbage closes itself
        self._relays: dict[Login, _Relay] = {}
        self._spares: dict[str, Login] = {}

    def note_answer(self, login: Login) -> None:
        """Keep a directly reached node as a spare relay, because all relays that the logins name may be unreachable."""
        with self._lock:
            if login.node in self._spares or len(self._spares) < _SPARES:
                self._spares[login.node] = replace(login, mesh_address="", relays=(), patience=0.0, waits_once=False)

    def list_routes(self, login: Login) -> Iterator[Login]:
        """Yield a login without an address for each relay and port. This is lazy, as more nodes may respond meanwhile."""
        inside = replace(login, address="", bastion=None, proxy_command="", direct_first=False)
        for relay in self._list_relays(login):
            # The login's port may be one that a router forwards, or that a container publishes.
            for port in dict.fromkeys((login.port, _SSHD_PORT)):
                yield replace(inside, port=port, relays=(relay,))

    def _list_relays(self, login: Login) -> Iterator[Login]:
        yield from sorted(login.relays, key=lambda relay: self._get_relay(relay).wire is None)
        tried = {login.node, *(relay.node for relay in login.relays)}
        with self._lock:
            spares = [spare for name, spare in self._spares.items() if name not in tried]
        yield from spares

    @contextmanager
    def hold(self, login: Login) -> Iterator[_Relay]:
        """Keep the relay's connection open during the block. This does not open the connection."""
        relay = self._get_relay(login)
        with self._lock:
            relay.users += 1
        try:
            yield relay
        finally:
            with self._lock:
                relay.users -= 1
                if not relay.users:
                    relay.wire = None
                    relay.cleanup.close()

    def dial(self, way: Login) -> Any:
        """Open a channel to the sshd at the mesh address. Raises RelayDown, OSError and paramiko's errors."""
        with ExitStack() as stack:
            relay = stack.enter_context(self.hold(way.relays[0]))
            wire = self._connect(way.relays[0], relay)
            channel: Any = None
            if relay.sessions.acquire(blocking=False):
                stack.callback(relay.sessions.release)
                channel = _dial_with_small_segments(wire, way)
            if channel is None:
                target = (way.mesh_address, way.port)
                channel = wire.open_channel("direct-tcpip", target, ("127.0.0.1", 0), timeout=stretched(RELAY_CONNECT_TIMEOUT))
            stack.callback(channel.close)
            channel.close = stack.pop_all().close
            return channel

    def _connect(self, login: Login, relay: _Relay) -> SshConnection:
        with relay.connecting:
            if relay.wire is not None and relay.wire.is_active():
                return relay.wire
            if time.monotonic() < relay.rests_until:
                raise RelayDown(relay.failure)
            relay.wire = None
            relay.cleanup.close()
            try:
                relay.wire = self._open(login, relay.cleanup)
            except ConnectError as error:
                relay.failure = error.summary
                relay.rests_until = time.monotonic() + (
                    REFUSAL_BACKOFF if error.code == "connect/auth-refused" else _UNREACHABLE_BACKOFF
                )
                raise RelayDown(relay.failure) from error
            return relay.wire

    def _get_relay(self, login: Login) -> _Relay:
        with self._lock:
            return self._relays.setdefault(login, _Relay())


def _dial_with_small_segments(wire: SshConnection, way: Login) -> Any:
    """Connect to the node through socat on the relay, or return None if socat cannot run. Raises OSError.

    A forwarded connection has full-size segments. It would stall on a path that has narrowed, and only SSH can repair that.
    """
    import paramiko

    try:
        channel = wire.open_session(timeout=stretched(RELAY_CONNECT_TIMEOUT))
    except paramiko.ChannelException:
        return None
    tcp_options = f"mss={_SEGMENT},nodelay,connect-timeout={stretched(RELAY_CONNECT_TIMEOUT):.0f}"
    target = f"TCP4:{IPv4Address(way.mesh_address)}:{way.port},{tcp_options}"
    with ExitStack() as stack:
        stack.callback(channel.close)
        channel.settimeout(stretched(2 * RELAY_CONNECT_TIMEOUT))
        # SSH skips the lines before its banner, so what the login shell prints only has to end with a line break.
        wire.launch(channel, f"echo; exec socat -d -d - {target}")
        said = _read_until_connected(channel)
        if _CONNECTED in said:
            stack.pop_all()
            return channel
    errors = [line.partition(b"] E ")[2] for line in said.splitlines() if b"] E " in line]
    if errors:
        raise OSError(errors[-1].decode(errors="replace").rpartition(": ")[2])
    return None


def _read_until_connected(channel: Any) -> bytes:
    """Read socat's stderr up to its connection, its end or the channel's timeout."""
    said = b""
    with suppress(TimeoutError):
        while _CONNECTED not in said and (piece := channel.recv_stderr(4096)):
            said = said[-4096:] + piece
    return said
