"""Converts SSH failures, such as an unreachable host, a refusal, a lost connection or a timeout, to errors with hints."""

from __future__ import annotations

import errno
import re
import socket
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from shlex import quote
from typing import Literal

from sloth.errors import ConnectError, StepError
from sloth.model.node import Login
from sloth.model.timeout_factor import with_larger_factor

Kind = Literal["boot", "slow", "auth", "final"]
# sudo-rs 0.2.8 signs with its own name, and the refusals by sudoers of the original sudo have no prefix.
_SUDO_REFUSAL = re.compile(rb"sudo(-rs)?:|is not in the sudoers file|is not allowed to (execute|run sudo)|may not run sudo")
_SUDO_ASKS = re.compile(rb"a password is required|interactive authentication is required")


class RelayDown(Exception):
    """The login to the node through which a route leads has failed."""


@dataclass(frozen=True, kw_only=True)
class ConnectFailure:
    """A failed connection attempt: the error, and the kind of failure, which decides whether to retry."""

    kind: Kind
    error: ConnectError

    def patience(self, total: float, auth: float) -> float:
        """Seconds after the first attempt during which a retry makes sense.

        A booting machine refuses or ignores connections. It may also answer before it knows our key, because sshd of some images
        starts before cloud-init has written authorized_keys. So its refusal is retried too, but not for long.
        """
        return {"boot": total, "slow": total, "auth": auth, "final": 0.0}[self.kind]

    def final(self, tries: int, seconds: float) -> ConnectError:
        """Return the error to raise after the last attempt, with the number of attempts in its detail."""
        if self.kind != "final":
            self.error.detail += f"\ntried {tries} times in {seconds:.0f} s"
        return self.error


def classify_failure(cause: Exception, login: Login, *, waited: bool = False) -> ConnectFailure:
    """Classify a network or paramiko exception. Any other exception is a defect and is raised again.

    `waited`: the attempt took all the time that a handshake may take.
    """
    import paramiko

    if waited and _is_paramiko_timeout(cause):
        return _handshake_timeout_failure(cause, login)
    if isinstance(cause, OSError) and cause.errno == errno.EMFILE:
        return _open_files_failure(login)
    meanings: tuple[tuple[tuple[type[Exception], ...], Callable[[Exception, Login], ConnectFailure]], ...] = (
        ((paramiko.AuthenticationException, paramiko.BadAuthenticationType), _auth_failure),
        ((paramiko.ChannelException,), _bastion_failure),
        ((paramiko.ssh_exception.IncompatiblePeer,), _incompatible_failure),
        ((socket.gaierror,), _dns_failure),
        ((ConnectionRefusedError,), _refused_failure),
        ((paramiko.SSHException, EOFError, ConnectionResetError, BrokenPipeError), _no_banner_failure),
        ((OSError,), _unreachable_failure),
    )
    for kinds, meaning in meanings:
        if isinstance(cause, kinds):
            trouble = meaning(cause, login)
            trouble.error.detail += "".join(f"\n{note}" for note in getattr(cause, "__notes__", ()))
            return trouble
    raise cause


def no_route_error(login: Login) -> ConnectError:
    """Build the error of a host that has no address, and is not in the mesh or has no other node to be reached through."""
    summary = f"{login.node} has no address, and no node leads to it yet"
    detail = f"it joins by `sloth nodes invite {login.node}`; `sloth up` says what is left to do"
    return ConnectError("connect/not-called", summary, detail=detail, where=login.node, hint="sloth up")


def combine_route_errors(login: Login, own: Exception | None, others: Sequence[Exception]) -> Exception:
    """Build one error for a node that no route has reached.

    `own` is the error from the node's own address. `others` are the errors from the relays.
    """
    for failure in (own, *others):
        if failure and not isinstance(failure, (ConnectError, RelayDown)):
            return failure
    wrong_keys = [each for each in (own, *others) if isinstance(each, ConnectError) and each.code == "connect/host-key-mismatch"]
    first = wrong_keys[0] if wrong_keys else own
    if not isinstance(first, ConnectError):
        first = ConnectError(
            "connect/unreachable",
            f"{login.node}: it does not respond through any other node",
            where=login.node,
            hint="sloth mesh status",
        )
    lines = [each.summary if isinstance(each, ConnectError) else f"no way through {each}" for each in others if each is not first]
    # A new one: the error of a bastion is shared by all hosts behind it.
    detail = "\n".join(filter(None, [first.detail, *dict.fromkeys(lines)]))
    return ConnectError(first.code, first.summary, detail=detail, where=first.where, hint=first.hint)


def _is_paramiko_timeout(cause: Exception) -> bool:
    """Return whether `cause` is a paramiko timeout.

    These have no class: they are plain SSHExceptions, or "Authentication timeout." (auth_handler.py).
    """
    import paramiko

    from sloth.ssh.tuned_paramiko_transport import HandshakeTimeout

    return type(cause) in (paramiko.SSHException, HandshakeTimeout) or str(cause) == "Authentication timeout."


def describe_destination(login: Login) -> str:
    """Describe the address and port of a login. A login without an address stands for one route through the mesh."""
    if not login.address and login.relays:
        return f"{login.mesh_address} port {login.port} through {login.relays[0].node}"
    return f"{login.address} port {login.port}"


def _describe_route(login: Login) -> str:
    via = f" through {login.bastion.node}" if login.bastion else " through its ProxyCommand" if login.proxy_command else ""
    return describe_destination(login) + via


def _auth_failure(cause: Exception, login: Login) -> ConnectFailure:
    error = ConnectError(
        "connect/auth-refused",
        f"{login.node}: {_describe_route(login)} rejected the login of "
        f"{' and of '.join(filter(None, (login.user, login.other_user)))}",
        detail=str(cause),
        where=login.node,
        hint=f"add the public key to ~{login.user}/.ssh/authorized_keys on {login.node}, "
        "or, for an existing host, correct providers.ssh.user and providers.ssh.key",
    )
    if login.other_user:  # both names were guesses
        error.hint = "set providers.ssh.user to the name with which you log in; if it is one of these, set providers.ssh.key"
    return ConnectFailure(kind="auth" if login.is_booting else "final", error=error)


def _bastion_failure(cause: Exception, login: Login) -> ConnectFailure:
    """Classify a channel that a bastion did not open.

    In RFC 4254, 5.1, reason 1 is "administratively prohibited" and 2 is "connect failed".
    """
    code = getattr(cause, "code", 0)
    if code == 1:
        hop = login.bastion or next(iter(login.relays), None)
        bastion = hop.node if hop else ""
        error = ConnectError(
            "connect/bastion-forbids",
            f"{login.node}: {bastion} does not forward connections",
            detail=str(cause),
            where=login.node,
            hint=f"set `AllowTcpForwarding yes` in /etc/ssh/sshd_config on {bastion} and reload sshd",
        )
        return ConnectFailure(kind="final", error=error)
    return _unreachable_failure(cause, login)


def _incompatible_failure(cause: Exception, login: Login) -> ConnectFailure:
    error = ConnectError(
        "connect/incompatible",
        f"{login.node}: the SSH server at {_describe_route(login)} has no algorithm in common with sloth",
        detail=str(cause),
        where=login.node,
        hint="update the SSH server; OpenSSH 6.7 or newer with default settings works",
    )
    return ConnectFailure(kind="final", error=error)


def _dns_failure(cause: Exception, login: Login) -> ConnectFailure:
    error = ConnectError(
        "connect/unknown-name",
        f"{login.node}: cannot resolve the name {login.address}",
        detail=str(cause),
        where=login.node,
        hint=f"getent hosts {login.address}",
    )
    return ConnectFailure(kind="boot" if getattr(cause, "errno", 0) == socket.EAI_AGAIN else "final", error=error)


def _open_files_failure(login: Login) -> ConnectFailure:
    error = ConnectError(
        "connect/too-many-files",
        f"{login.node}: cannot connect, because sloth has reached this machine's limit of open files",
        detail="sloth keeps one connection to each node",
        where=login.node,
        hint="ulimit -Hn",
    )
    return ConnectFailure(kind="final", error=error)


def _refused_failure(cause: Exception, login: Login) -> ConnectFailure:
    error = ConnectError(
        "connect/refused",
        f"{login.node}: connection refused by {_describe_route(login)}",
        detail=str(cause),
        where=login.node,
        hint="start sshd there: on the machine's console, `systemctl status ssh` shows why it is not running",
    )
    return ConnectFailure(kind="boot", error=error)


def _no_banner_failure(cause: Exception, login: Login) -> ConnectFailure:
    error = ConnectError(
        "connect/no-banner",
        f"{login.node}: the SSH handshake with {_describe_route(login)} did not complete",
        detail=str(cause) or type(cause).__name__,
        where=login.node,
        hint="try again in a minute; if the error persists, check whether another service uses that port",
    )
    return ConnectFailure(kind="boot", error=error)


def _handshake_timeout_failure(cause: Exception, login: Login) -> ConnectFailure:
    error = ConnectError(
        "connect/no-banner",
        f"{login.node}: {_describe_route(login)} accepts connections, but the SSH handshake timed out: "
        "the machine is too slow, or cut off",
        detail=str(cause) or type(cause).__name__,
        where=login.node,
        hint=with_larger_factor("sloth up"),
    )
    return ConnectFailure(kind="slow", error=error)


def _unreachable_failure(cause: Exception, login: Login) -> ConnectFailure:
    error = ConnectError(
        "connect/unreachable",
        f"{login.node}: {_describe_route(login)} does not respond",
        detail=str(cause) or type(cause).__name__,
        where=login.node,
        hint=f"check that the machine is running and that firewalls allow connections to port {login.port}",
    )
    # macOS answers so for the LAN while the terminal lacks the permission. A host that is off can give the same answer.
    if sys.platform == "darwin" and getattr(cause, "errno", 0) == errno.EHOSTUNREACH:
        error.detail += "\nmacOS also says so if the terminal lacks the permission Local Network"
        error.hint = "if the machine is running, allow your terminal in System Settings > Privacy & Security > Local Network"
    return ConnectFailure(kind="boot", error=error)


_TAIL = 2000  # characters of stderr that go into an error


def _with_stderr_tail(reason: str, err: bytes) -> str:
    tail = err.decode(errors="replace").rstrip()[-_TAIL:]
    return f"{reason}\n{tail}".rstrip()


def connection_lost_error(login: Login, doing: str, reason: str, err: bytes = b"") -> ConnectError:
    """Build the error for a connection that was lost during an operation, which may or may not have completed."""
    return ConnectError(
        "connect/lost",
        f"{login.node}: connection lost during: {doing}",
        detail=_with_stderr_tail(reason, err),
        where=login.node,
        hint="run the same command again; completed steps are skipped",
    )


def corrupted_data_error(login: Login, doing: str, *, sent: str, received: str, err: bytes) -> ConnectError:
    """Build the error for received data whose digest differs from the digest of the data that the node sent."""
    cause = f"a program that the login of {login.user} starts in the background may print into the stream"
    return ConnectError(
        "connect/garbled",
        f"{login.node}: the data changed in transit during: {doing}",
        detail=_with_stderr_tail(f"sent     sha256 {sent or 'unknown'}\nreceived sha256 {received}\n{cause}", err),
        where=login.node,
        hint=f"sloth ssh {login.node} -- sleep 10",
    )


def timeout_error(login: Login, doing: str, seconds: float, err: bytes) -> StepError:
    """Build the error for steps that did not finish within their time limit."""
    return StepError(
        "step/overdue",
        f"{login.node}: timed out after {seconds:.0f} s: {doing}",
        detail=_with_stderr_tail("", err),
        where=login.node,
        hint=f"sloth ssh {login.node} -- ps axf",
    )


def too_much_output_error(login: Login, doing: str, limit: int) -> StepError:
    """Build the error for output that exceeded its size limit."""
    return StepError(
        "step/too-much-output",
        f"{login.node}: more than {limit >> 20} MiB of output from: {doing}",
        where=login.node,
        hint=f"sloth ssh {login.node}",
    )


def is_sudo_refusal(noise: bytes) -> bool:
    return bool(_SUDO_REFUSAL.search(noise))


def missing_sudo_password_error(login: Login, evidence: str) -> ConnectError:
    """Build the error for a host on which sudo asks for a password that sloth cannot give."""
    if login.unconfirmed_key:
        return ConnectError(
            "connect/sudo-refused",
            f"{login.node}: sudo needs the password of {login.user}, and nobody has confirmed that this is your host",
            detail=f"its SSH host key is {login.unconfirmed_key}; no password was sent\n"
            "if the invitation has printed that key on your host, set it as the host's `hostKey` in the spec",
            where=login.node,
            hint="set `hostKey`, then `sloth up`",
        )
    return ConnectError(
        "connect/sudo-refused",
        f"{login.node}: sudo needs the password of {login.user}",
        detail=f"{evidence}\nsloth takes it from providers.ssh.sudoPassword or SLOTH_SUDO_PASSWORD, or asks at a terminal",
        where=login.node,
        hint="read -rs SLOTH_SUDO_PASSWORD && export SLOTH_SUDO_PASSWORD",
    )


def wrong_sudo_password_error(login: Login) -> ConnectError:
    return ConnectError(
        "connect/sudo-password",
        f"{login.node}: sudo rejected the password of {login.user}",
        detail="it was sent once, and is not sent again: repeated failures can lock the account\n"
        "correct providers.ssh.sudoPassword, the host's own sudoPassword or SLOTH_SUDO_PASSWORD, or type it anew",
        where=login.node,
        hint=f"ssh -t -p {login.port} {quote(f'{login.user}@{login.address}')} sudo -v",
    )


def sudo_refused_error(login: Login, err: bytes) -> ConnectError:
    """Build the error for a sudo that needs a password or a terminal, or that does not allow the user."""
    if _SUDO_ASKS.search(err):
        return missing_sudo_password_error(login, _with_stderr_tail("", err).strip())
    problem, rule = "may not use sudo", f"{login.user} ALL=(ALL) ALL"
    if b"must have a tty" in err:  # sudoers(5), requiretty
        problem, rule = "may use sudo only in a terminal", f"Defaults:{login.user} !requiretty"
    return ConnectError(
        "connect/sudo-refused",
        f"{login.node}: {login.user} {problem}",
        detail=_with_stderr_tail("", err),
        where=login.node,
        hint=f"as root on {login.node}: echo '{rule}' >> /etc/sudoers.d/sloth",
    )
