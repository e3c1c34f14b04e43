"""Offers private keys for a login in the same order as OpenSSH: first the agent's keys, then key files.

Private keys are parsed once and shared by all connections.
"""

from __future__ import annotations

import os
import socket
import threading
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING

from sloth.errors import ConnectError
from sloth.model.node import Login
from sloth.model.secret import Secret
from sloth.ssh.keys import (
    Encrypted,
    KeyFile,
    attach_certificates,
    parse_private_key,
    sign_with_agent_certificate,
    tolerate_agent_refusal,
)

if TYPE_CHECKING:
    import paramiko

_PASSPHRASE_TRIES = 3
_NAME_A_KEY = "set spec.providers.ssh.key: {file: PATH}"
_unlocked: dict[Secret, paramiko.PKey | None] = {}  # by the text of the file; None = the user gave no passphrase
_asking = threading.Lock()


class Keyring:
    """The private keys of one login. `skipped` explains which keys could not be used."""

    def __init__(self, login: Login) -> None:
        self._login = login
        self.skipped: list[str] = []
        self._cure = ""

    def offer(self) -> Generator[paramiko.PKey, None, None]:
        """Yield the keys, each after its certificates. Raises ConnectError if the spec's key is unreadable."""
        if self._login.first_key is not None:
            yield parse_private_key(self._login.first_key, self._login.node)
        yield from self._offer_configured_keys()

    def list_public(self) -> set[bytes]:
        """Return the public part of every key that the login may offer, without asking for a passphrase."""
        quiet = Keyring(replace(self._login, ask_secret=None))
        files = [] if self._login.key else quiet._read_files()
        return {key.asbytes() for key in quiet.offer()} | {file.public for file in files}

    def _offer_configured_keys(self) -> Generator[paramiko.PKey, None, None]:
        login = self._login
        if login.key is not None:
            try:
                yield parse_private_key(login.key, login.node)
            except Encrypted:
                self.skipped.append("the private key needs a passphrase")
            return
        files = self._read_files()
        if login.key_file and files and (key := self._load_unencrypted_key(files[0])):
            yield from self._with_certificates(files[0], key)
            return
        with _open_agent(login.identities.agent) as held:
            for key in self._offer_agent_keys(held, files):
                yield tolerate_agent_refusal(
                    key, partial(self.skipped.append, f"the SSH agent did not sign with {key.fingerprint}")
                )
            files = [file for file in files if all(key.asbytes() != file.public for key in held)]
        for file in files:
            if key := self._load_unencrypted_key(file):
                yield from self._with_certificates(file, key)
        for file in files:  # last, so that nobody is asked for a key that is not needed
            if key := self._unlock_with_passphrase(file):
                yield from self._with_certificates(file, key)
            elif file.why:
                self.skipped.append(f"{file.path} {file.why}, and no SSH agent has it")
                self._cure = self._cure or file.cure or f"ssh-add {_quote_path(str(login.key_file or file.path))}"

    def explain_absence(self) -> ConnectError:
        """The error for a login that had no key to offer."""
        login = self._login
        detail = self.skipped or ["no key is configured, ~/.ssh has no default key, and no SSH agent has one"]
        if self._cure and not login.key_file:
            detail = [*detail, f"or {_NAME_A_KEY}"]
        return ConnectError(
            "connect/no-key",
            f"{login.node}: no private key to log in with as {login.user}",
            detail="\n".join([*detail, *describe_ignored_options(login)]),
            where=login.node,
            hint=self._cure or _NAME_A_KEY,
        )

    def _read_files(self) -> list[KeyFile]:
        login, files = self._login, []
        for path in (login.key_file,) if login.key_file else login.identities.files:
            file = KeyFile(Path(path).expanduser())
            try:
                file.read()
            except OSError as cause:
                self.skipped.append(f"{path}: {cause}")
            else:
                files.append(file)
        return files

    def _offer_agent_keys(self, held: Sequence[paramiko.AgentKey], files: Sequence[KeyFile]) -> Iterator[paramiko.PKey]:
        """Yield the agent's keys, first those that belong to the files."""
        login, others = self._login, list(held)
        for file in files:
            for key in (key for key in held if key.asbytes() == file.public):
                others = [other for other in others if other is not key]
                yield from self._with_certificates(file, key)
        # With a named key, no other: hosts count refused logins, and ban those who have too many.
        is_limited = login.key_file or login.identities.only
        has_unknown_key = any(file.is_encrypted and not file.public for file in files)
        if not is_limited or has_unknown_key:
            for key in others:
                yield from self._with_certificates(None, key)

    def _with_certificates(self, file: KeyFile | None, key: paramiko.PKey) -> Iterator[paramiko.PKey]:
        yield from attach_certificates(key, [*self._login.identities.certificates, *([file.certificate] if file else [])])
        yield sign_with_agent_certificate(key)

    def _load_unencrypted_key(self, file: KeyFile) -> paramiko.PKey | None:
        """The file's key, if it needs no passphrase."""
        if not file.private or file.is_encrypted:
            return None
        try:
            key = parse_private_key(file.private, self._login.node)
        except Encrypted:
            file.is_encrypted, file.why = True, "needs a passphrase"
            return None
        except ConnectError as error:
            if self._login.key_file:
                raise
            file.why = f"cannot be used ({error.detail})"
            return None
        file.why = ""
        return key

    def _unlock_with_passphrase(self, file: KeyFile) -> paramiko.PKey | None:
        """Decrypt the file's key with a passphrase from the user. Each key is asked for only once per process."""
        ask = self._login.ask_secret
        if not file.private or not file.is_encrypted or ask is None:
            return None
        with _asking:
            for _ in range(0 if file.private in _unlocked else _PASSPHRASE_TRIES):
                passphrase = ask(f"Passphrase for the key {file.path}:")
                if not passphrase:
                    break
                with suppress(ConnectError):
                    _unlocked[file.private] = parse_private_key(file.private, passphrase=Secret(passphrase))
                    break
            return _unlocked.setdefault(file.private, None)


def describe_ignored_options(login: Login) -> list[str]:
    """Return an error detail line for each option of the user's SSH configuration that sloth ignores."""
    return [f"sloth does not follow {option} of your SSH configuration" for option in login.ignored_options]


@contextmanager
def _open_agent(path: str | None) -> Iterator[Sequence[paramiko.AgentKey]]:
    """Yield the keys of the agent at this socket; none if it does not answer."""
    import paramiko.agent

    path = os.environ.get("SSH_AUTH_SOCK") if path == "" else path
    agent = paramiko.agent.AgentSSH()
    with closing(socket.socket(socket.AF_UNIX)) as connection:
        if path:
            with suppress(OSError, paramiko.SSHException):
                connection.connect(path)
                agent._connect(connection)  # type: ignore[attr-defined]  # paramiko's Agent knows only $SSH_AUTH_SOCK
        yield agent.get_keys()


def _quote_path(path: str) -> str:
    """Quote a path for a shell. A `~` would not expand inside quotes, so it is replaced."""
    return path if quote(path.removeprefix("~")) == path.removeprefix("~") else quote(str(Path(path).expanduser()))
