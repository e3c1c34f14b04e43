"""Opens authenticated connections, also through a bastion or other nodes, and waits for booting machines."""

from __future__ import annotations

import logging
import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.errors import ConnectError
from sloth.model.node import Login
from sloth.model.timeout_factor import stretched
from sloth.ssh.failures_to_errors import ConnectFailure, RelayDown, classify_failure, combine_route_errors, no_route_error
from sloth.ssh.login_and_verify_host_key import HostKeyVerifier, authenticate
from sloth.ssh.proxy_command_socket import ProxySocket
from sloth.ssh.raise_open_file_limit import raise_open_file_limit
from sloth.ssh.relay_through_nodes import RELAY_CONNECT_TIMEOUT, Relays
from sloth.ssh.remember_refused_logins import RefusedLogins
from sloth.ssh.route_race import Beaten, Contender, Race

if TYPE_CHECKING:
    from sloth.ssh.tuned_paramiko_transport import SshConnection

log = logging.getLogger(__name__)

_USER_TIMEOUT = 60_000  # milliseconds that sent data may stay unacknowledged before the kernel gives the connection up
_FAST_CONNECT_TIMEOUT = 0.5  # seconds for a TCP connection to a node's own address, before other nodes are asked too
_HEAD_START = 4.0  # seconds, likewise, for all up to its banner, such as a name or a bastion
_STAGGER = 0.5  # seconds between two ways through other nodes
_KEEPALIVE = 30  # seconds between signs of life on an idle connection, below the usual NAT timeouts


@dataclass(frozen=True, kw_only=True)
class ConnectTimeouts:
    """The time limits for connection attempts, in seconds."""

    total: float = 60.0  # for a machine that does not answer (yet)
    auth: float = 25.0  # for a booting one that answers but does not let us in yet
    dial: float = 10.0  # one TCP connection
    banner: float = 15.0  # from the TCP connection to the first line of SSH
    slow: int = 3  # a host that accepts the connection and stays silent is tried again, with this many times `banner`; 1 = not


@dataclass
class _SharedBastion:
    """A bastion connection shared by all sessions through it."""

    lock: threading.Lock = field(default_factory=threading.Lock)
    wire: SshConnection | None = None
    users: int = 0
    failed: tuple[float, ConnectError] | None = None  # when (monotonic), and why


class Connector:
    """Opens authenticated connections. Thread-safe."""

    def __init__(self, patience: ConnectTimeouts, refused: RefusedLogins | None = None) -> None:
        raise_open_file_limit()
        self._patience = patience
        self._refused = refused or RefusedLogins()
        self._bastions: dict[Login, _SharedBastion] = {}
        self._lock = threading.Lock()
        self._relays = Relays(self._open_relay)

    def connect(self, login: Login) -> SshConnection:
        """Open a verified, authenticated connection. Raises ConnectError on timeout, or at once if retrying cannot help."""
        with self._refused.attempt(login):
            return self._connect(login)

    def _connect(self, login: Login) -> SshConnection:
        if not login.address and not login.mesh_address:
            raise no_route_error(login)
        if login.address and not login.relays:
            return self._retry_until_timeout(login, partial(self._attempt, login), Contender(), time.monotonic())
        way, verified = self._find_route(login)
        unused = [verified]

        def attempt(banner: float) -> SshConnection:
            return self._attempt(way, banner, unused.pop() if unused else None)

        try:
            wire = self._retry_until_timeout(way, attempt, Contender(), time.monotonic())
        except RelayDown as cause:
            raise combine_route_errors(login, None, [cause]) from cause
        if way.address:
            self._relays.note_answer(way)
        else:
            wire.relay = way.relays[0].node
            self._count_bastion_user(login)
            log.debug("%s: reached through %s", login.node, wire.relay)
        return wire

    def _find_route(self, login: Login) -> tuple[Login, SshConnection]:
        """Return the first route on which the host shows its key, and that connection. No login has been attempted yet."""
        race: Race[tuple[Login, SshConnection]] = Race(lambda late: self._drop(late[1], late[0]))
        start = time.monotonic()
        found = race.run((partial(self._follow, way, start), seconds) for way, seconds in self._list_routes(login))
        if found is None:
            own = race.failures.pop(0) if login.address else None
            raise combine_route_errors(login, own, [race.failures[index] for index in sorted(race.failures)])
        return found

    def _list_routes(self, login: Login) -> Iterator[tuple[Login, float]]:
        """Yield each route to the host, with the seconds to wait before the next route is tried too."""
        if login.address:
            yield login, stretched(_HEAD_START)
        for way in self._relays.list_routes(login) if login.mesh_address else ():
            yield way, stretched(_STAGGER)

    def _follow(self, way: Login, start: float, contender: Contender) -> tuple[Login, SshConnection]:
        with ExitStack() as stack:
            if not way.address:  # one login to the relay serves all attempts
                stack.enter_context(self._relays.hold(way.relays[0]))
            return way, self._retry_until_timeout(way, partial(self._verified, way, turn=contender), contender, start)

    def _open_relay(self, relay: Login, cleanup: ExitStack) -> SshConnection:
        """Log in to a relay node. Try only once, because other relays are available."""
        patience = replace(self._patience, total=0.0, auth=0.0, dial=min(self._patience.dial, RELAY_CONNECT_TIMEOUT), slow=1)
        connector = Connector(patience, self._refused)
        wire = connector.connect(relay)
        cleanup.callback(connector._drop, wire, relay)
        return wire

    def _retry_until_timeout(
        self, login: Login, attempt: Callable[[float], SshConnection], contender: Contender, start: float
    ) -> SshConnection:
        """Repeat `attempt` until the login's time limit, counted from `start`, expires. `attempt` gets the banner timeout."""
        tries, slow = 0, False
        while True:
            began = time.monotonic()
            banner = stretched(self._patience.banner * (self._patience.slow if slow else 1))
            try:
                return attempt(banner)
            except (ConnectError, RelayDown, Beaten):
                raise
            except Exception as cause:
                trouble = classify_failure(cause, login, waited=time.monotonic() - began >= banner)
                pause = _retry_delay(tries, trouble, loopback=login.address == "127.0.0.1")
                tries += 1
                once_more = trouble.kind == "slow" and not slow and self._patience.slow > 1
                slow = slow or once_more
                seconds = stretched(trouble.patience(login.patience or self._patience.total, self._patience.auth))
                is_over = time.monotonic() - start + pause > seconds or not contender.may_retry
                if is_over and not once_more:
                    raise trouble.final(tries, time.monotonic() - start) from cause
                log.debug("%s: %s; trying again in %.1f s", login.node, cause, pause)
            contender.end_head_start()
            contender.pause(pause)

    def release(self, login: Login) -> None:
        """Release a session's bastion; the last session closes the bastion's connection."""
        if login.bastion is None:
            return
        shared = self._shared(login.bastion)
        with self._lock:
            shared.users -= 1
            is_last = shared.users <= 0
        # Whoever has the lock is about to be a user, or still waits for a bastion that another way has made needless.
        if not is_last or not shared.lock.acquire(blocking=False):
            return
        try:
            if shared.users <= 0 and shared.wire is not None:
                self._drop(shared.wire, login.bastion)
                shared.wire = None
        finally:
            shared.lock.release()

    def _attempt(self, login: Login, banner: float, verified: SshConnection | None = None) -> SshConnection:
        import paramiko

        wire = verified or self._verified(login, banner, Contender())
        try:
            authenticate(wire, login)
        except BaseException as cause:
            self._drop(wire, login)
            if not login.other_user or not isinstance(cause, paramiko.AuthenticationException):
                raise
            other = replace(login, user=login.other_user, other_user="")
            try:
                wire = self._verified(other, banner, Contender())  # sshd allows one user for each connection
            except (paramiko.SSHException, EOFError, OSError):
                cause.add_note(f"the host then took no connection for {other.user}: it may have banned this address for a while")
                raise cause from None
            return self._attempt(other, banner, wire)
        wire.packetizer.set_keepalive(_KEEPALIVE, wire.probe)
        return wire

    def _verified(self, login: Login, banner: float, turn: Contender) -> SshConnection:
        """Open a connection whose host has shown an accepted key. Nothing is sent before that check."""
        import paramiko

        trust = HostKeyVerifier(login)
        shown: list[str] = []
        for key_types in trust.rounds():
            try:
                wire = self._handshake(login, key_types, banner, turn)
            except paramiko.ssh_exception.IncompatiblePeer as cause:
                if "host key" not in str(cause):
                    raise
                continue
            if trust.accepts(wire.host_key_line, wire.host_certificate_line):
                return wire
            shown.append(wire.host_key_line)
            self._drop(wire, login)
        if not login.address:  # at its mesh address, only the host itself can answer: it is up
            turn.end_retries()
        raise trust.mismatch(shown or self._read_host_keys(login, banner))

    def _read_host_keys(self, login: Login, banner: float) -> list[str]:
        """Read the host's actual keys, only to show them in the error."""
        wire = self._handshake(login, (), banner, Contender())
        shown = wire.host_key_line
        self._drop(wire, login)
        return [shown]

    def _handshake(self, login: Login, key_types: tuple[str, ...], banner: float, contender: Contender) -> SshConnection:
        from sloth.ssh.tuned_paramiko_transport import SshConnection

        sock = self._dial(login, contender)
        wire = SshConnection(sock, key_types, banner)
        contender.is_answered = lambda: bool(wire.remote_version)
        try:
            contender.pause()  # a way that has lost meanwhile is not worth a handshake
            wire.handshake()
        except BaseException as cause:
            self._drop(wire, login)
            if isinstance(sock, ProxySocket) and sock.complaint and isinstance(cause, Exception):
                cause.add_note(f"ProxyCommand: {sock.complaint}")
            raise
        return wire

    def _drop(self, wire: SshConnection, login: Login) -> None:
        wire.end()
        self.release(login)

    def _dial(self, login: Login, contender: Contender) -> Any:
        if not login.address:
            return self._relays.dial(login)
        if login.direct_first:
            with suppress(OSError):
                sock = self._dial_directly(login, contender)
                self._count_bastion_user(login)
                return sock
        if login.bastion is not None:
            return self._through(login.bastion, login, self._patience.dial)
        if login.proxy_command:
            return ProxySocket(login.proxy_command)
        return self._dial_directly(login, contender)

    def _count_bastion_user(self, login: Login) -> None:
        """Count a user of the login's bastion, even if the connection bypassed it, because `release` cannot tell the route."""
        if login.bastion is not None:
            shared = self._shared(login.bastion)
            with self._lock:
                shared.users += 1

    def _dial_directly(self, login: Login, contender: Contender) -> socket.socket:
        address, seconds = (login.address, login.port), stretched(self._patience.dial)
        sock = None
        if contender.has_head_start:
            # The kernel decides whether the host is late. By our own clock, every host would be while this process is busy.
            with suppress(TimeoutError):
                sock = socket.create_connection(address, timeout=min(seconds, stretched(_FAST_CONNECT_TIMEOUT)))
        if sock is None:
            contender.end_head_start()
            sock = socket.create_connection(address, timeout=seconds)
        # Without it, small packets of ours wait for the peer's delayed acknowledgement: 40 ms for each exchange.
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if hasattr(socket, "TCP_USER_TIMEOUT"):
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, int(stretched(_USER_TIMEOUT)))
        return sock

    def _through(self, bastion: Login, login: Login, seconds: float) -> Any:
        came = time.monotonic()
        shared = self._shared(bastion)
        with shared.lock:
            if shared.failed and shared.failed[0] > came:
                raise shared.failed[1]  # while we queued; waiting as long once more, host by host, helps nobody
            wire = self._ensure_bastion_connection(bastion, shared)
            self._count_bastion_user(login)
        try:
            return wire.open_channel("direct-tcpip", (login.address, login.port), ("127.0.0.1", 0), timeout=stretched(seconds))
        except BaseException:
            self.release(login)
            raise

    def _ensure_bastion_connection(self, bastion: Login, shared: _SharedBastion) -> SshConnection:
        if shared.wire is not None and shared.wire.is_active():
            return shared.wire
        if shared.wire is not None:
            self._drop(shared.wire, bastion)
            shared.wire = None
        try:
            shared.wire = self.connect(bastion)
        except ConnectError as cause:
            shared.failed = (time.monotonic(), cause)
            raise
        return shared.wire

    def _shared(self, bastion: Login) -> _SharedBastion:
        with self._lock:
            return self._bastions.setdefault(bastion, _SharedBastion())


def _retry_delay(tries: int, trouble: ConnectFailure, *, loopback: bool = False) -> float:
    """Return the seconds until the next attempt.

    Booting machines are tried often at first. Refused logins are repeated slowly, because hosts ban frequent attempts (fail2ban:
    5 in 10 minutes).
    """
    if trouble.kind == "auth":
        return float(min(8, 2**tries))
    return float(min(3.0, 0.1 * (1.05 if loopback else 1.5) ** tries))  # a local container boots in two seconds
