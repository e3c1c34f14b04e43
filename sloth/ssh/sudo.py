"""Starts a command through a sudo that may ask for a password.

The password is sent only in response to sudo's prompt, because without a prompt a shell would run the password as a command.
Accepted and rejected passwords are remembered until the process ends, so that neither a retry nor a server's next run repeats a
wrong password.
"""

from __future__ import annotations

import os
import secrets
import threading
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from shlex import join
from typing import TYPE_CHECKING, Any

from sloth.errors import ConnectError
from sloth.model import hide_secret_env_variables
from sloth.model.node import Login
from sloth.model.secret import Secret
from sloth.model.timeout_factor import stretched
from sloth.ssh.failures_to_errors import (
    connection_lost_error,
    is_sudo_refusal,
    missing_sudo_password_error,
    sudo_refused_error,
    too_much_output_error,
    wrong_sudo_password_error,
)

if TYPE_CHECKING:
    from sloth.ssh.tuned_paramiko_transport import SshConnection

PASSWORD_VARIABLE = "SLOTH_SUDO_PASSWORD"  # noqa: S105
_TIMEOUT = 90.0  # seconds for each answer of sudo, which may wait for a directory server
_MAX_NOISE = 1 << 20  # bytes
_POLL = 0.05  # seconds

_Account = tuple[str, str, int, str]  # node, address, port, user; hosts in two homes may have one address


class _SudoCache:
    """What this process has learned from sudo: which accounts need no password, and which passwords were accepted or rejected."""

    def __init__(self) -> None:
        self.unasked: set[_Account] = set()
        self.accepted: dict[_Account, Secret] = {}
        self.rejected: set[tuple[_Account, Secret]] = set()
        self.locks: dict[_Account, threading.Lock] = defaultdict(threading.Lock)
        self.typed: Secret | None = None  # the last one that a host has accepted
        self.has_given_up = False  # the user has typed a wrong password, or none
        self.terminal = threading.Lock()


_memory = _SudoCache()


class _Rejected(Exception):
    """sudo did not accept the password."""


def with_accepted_user(login: Login, wire: SshConnection) -> Login:
    """Return the login with the user name that the host has accepted."""
    if not login.other_user or wire.get_username() != login.other_user:
        return login
    return replace(login, user=login.other_user, other_user="", sudo=login.other_user != "root")


def can_sudo_prompt(login: Login) -> bool:
    """Return whether sudo may prompt for a password. If not, `sudo -n` is used, which saves a round trip."""
    if login.unconfirmed_key:  # whoever has got hold of an invitation could print a prompt
        return False
    has_source = (
        login.sudo_password or login.ask_secret or hide_secret_env_variables.get_environment_with_secrets().get(PASSWORD_VARIABLE)
    )
    return bool(login.sudo and has_source) and _account_key(login) not in _memory.unasked


def handle_sudo_refusal(login: Login, noise: bytes) -> ConnectError:
    """Return the error for a refusal of `sudo -n`. The sudo rules may have changed, so the next attempt lets sudo prompt."""
    _memory.unasked.discard(_account_key(login))
    return sudo_refused_error(login, noise)


def start_as_root(wire: SshConnection, login: Login, open_channel: Callable[[], Any], script: str, *arguments: str) -> Any:
    """Return a channel on which `sh` runs the script as root. All of sudo's own output has already been read.

    `script` is one line without single quotes, so that every login shell reads it alike. Raises ConnectError, CredentialsError.
    """

    def attempt() -> _SudoAttempt:
        return _SudoAttempt(wire, login, open_channel(), script, arguments)

    account = _account_key(login)
    with _memory.locks[account]:
        configured = login.sudo_password or hide_secret_env_variables.get_environment_with_secrets().get(PASSWORD_VARIABLE)
        if configured and any(rejected == account for rejected, _ in list(_memory.rejected)):
            _refuse_if_rejected(login, _read_configured_password(login))  # even an unanswered prompt counts as a failure
        started = attempt()
        try:
            if not started.await_prompt():
                _memory.unasked.add(account)
            elif configured:
                _send_password(started, login, _read_configured_password(login))
            else:
                started = _send_typed_password(started, login, attempt)
        except BaseException:
            started.abort()
            raise
        return started.channel


def _account_key(login: Login) -> _Account:
    return login.node, login.address, login.port, login.user


def _read_configured_password(login: Login) -> Secret:
    with _memory.terminal:  # a password manager may ask its owner, and one question is enough
        return (
            login.sudo_password.value
            if login.sudo_password
            else Secret(hide_secret_env_variables.get_environment_with_secrets()[PASSWORD_VARIABLE])
        )


def _refuse_if_rejected(login: Login, password: Secret) -> None:
    if (_account_key(login), password) in _memory.rejected:
        raise wrong_sudo_password_error(login)


def _send_password(started: _SudoAttempt, login: Login, password: Secret) -> None:
    if set("\r\n\0") & set(password.reveal()):  # sudo would take each line for a try
        raise missing_sudo_password_error(login, "the given password has more than one line")
    try:
        started.answer(password)
    except _Rejected:
        _memory.rejected.add((_account_key(login), password))
        raise wrong_sudo_password_error(login) from None
    _memory.accepted[_account_key(login)] = password


def _send_typed_password(started: _SudoAttempt, login: Login, attempt: Callable[[], _SudoAttempt]) -> _SudoAttempt:
    """Send a password that the user typed earlier, or ask for one. Other hosts get a password only after one host accepted it."""
    account = _account_key(login)
    with _memory.terminal:
        known = _memory.accepted.get(account) or _memory.typed
        if known is None or (account, known) in _memory.rejected:
            _prompt_and_send_password(started, login)
            return started
    try:
        _send_password(started, login, known)
    except ConnectError as error:
        if error.code != "connect/sudo-password":
            raise
        started.abort()
    else:
        return started
    again = attempt()  # this host has a password of its own
    try:
        if again.await_prompt():
            with _memory.terminal:
                _prompt_and_send_password(again, login)
    except BaseException:
        again.abort()
        raise
    return again


def _prompt_and_send_password(started: _SudoAttempt, login: Login) -> None:
    """Ask the user for the sudo password and send it. The caller must hold the terminal's lock."""
    if _memory.has_given_up or login.ask_secret is None:
        if any(rejected == _account_key(login) for rejected, _ in list(_memory.rejected)):
            raise wrong_sudo_password_error(login)
        raise missing_sudo_password_error(login, "none that works was typed")
    _memory.has_given_up = True
    password = Secret(login.ask_secret(f"sudo password of {login.user} on {login.node}:"))
    if not password.reveal():
        raise missing_sudo_password_error(login, "none was typed")
    _refuse_if_rejected(login, password)
    _send_password(started, login, password)
    _memory.typed, _memory.has_given_up = password, False


class _SudoAttempt:
    """One run of sudo, up to the moment at which its command has begun."""

    def __init__(self, wire: SshConnection, login: Login, channel: Any, script: str, arguments: tuple[str, ...]) -> None:
        self.channel = channel
        self._wire, self._login = wire, login
        self._out, self._err = bytearray(), bytearray()
        self._arrived = threading.Event()
        channel.in_buffer.set_event(self._arrived)
        channel.in_stderr_buffer.set_event(self._arrived)
        # Neither mark is in the command as it will be printed: a login shell may echo its commands.
        # sudo-rs puts words of its own around the prompt (its src/pam/converse.rs).
        mark = secrets.token_hex(8)
        self._prompt, self._begun = f"{mark}%{mark}".encode(), f"{mark}-begun".encode()
        # With -k, a prompt that does not come means that none will: cached credentials expire.
        sudo = ["sudo", "-k", "-H", "-S", "-p", f"{mark}%%{mark}"]
        wire.launch(channel, join([*sudo, "sh", "-c", f"printf %s-begun {mark}; {script}", "sh", *arguments]))

    def await_prompt(self) -> bool:
        """Return whether sudo asks; if not, the command has begun. Raises ConnectError."""
        outcome = self._await_outcome()
        if outcome == "ended":
            raise self._build_exit_error()
        return outcome == "prompt"

    def answer(self, password: Secret) -> None:
        """Send the password, and wait until the command starts. Raises _Rejected or ConnectError."""
        self._out.clear()
        self._err.clear()
        self.channel.sendall(os.fsencode(password.reveal()) + b"\n")
        outcome = self._await_outcome()
        self._out = self._out.replace(os.fsencode(password.reveal()), b"***")  # a terminal may have echoed it
        if outcome == "prompt" or (outcome == "ended" and b"incorrect" in self._noise):
            raise _Rejected
        if outcome == "ended":
            raise self._build_exit_error()

    def abort(self) -> None:
        """End a sudo that may be waiting for input. At the end of its input it would report a failed try to PAM."""
        import paramiko

        with suppress(paramiko.SSHException, EOFError, OSError):
            if not self.channel.closed:
                self._wire.kill(self.channel)
            self.channel.close()

    @property
    def _noise(self) -> bytes:
        return bytes(self._out + self._err)

    def _await_outcome(self) -> str:
        """Wait until the command starts, sudo prompts or the channel ends. Return `begun`, `prompt` or `ended`."""
        channel, until = self.channel, time.monotonic() + stretched(_TIMEOUT)
        while True:
            has_ended = channel.eof_received or channel.closed
            while channel.recv_ready() and len(self._out) < _MAX_NOISE:
                self._out += channel.recv(1)  # what follows the mark is the command's
                if self._out.endswith(self._begun):
                    return "begun"
            if channel.recv_stderr_ready():
                self._err += channel.recv_stderr(_MAX_NOISE)
            if len(self._out) + len(self._err) >= _MAX_NOISE:
                raise too_much_output_error(self._login, f"the login of {self._login.user}", _MAX_NOISE)
            if has_ended:
                return "ended"
            if self._prompt in self._out or self._prompt in self._err:
                return "prompt"
            if time.monotonic() > until:
                raise connection_lost_error(self._login, "sudo", f"timed out after {stretched(_TIMEOUT):.0f} s", self._noise)
            self._arrived.wait(_POLL)

    def _build_exit_error(self) -> ConnectError:
        if is_sudo_refusal(self._noise):
            return sudo_refused_error(self._login, self._noise)
        return connection_lost_error(self._login, "sudo", f"the login of {self._login.user} ended before `sh` ran", self._noise)
