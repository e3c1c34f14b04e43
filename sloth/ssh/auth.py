"""Authentication: the private keys to try, their order, and the accepted host keys.

Private keys are parsed once and shared by all connections. A host key that the login does not list is never accepted.
"""

from __future__ import annotations

import contextlib
import logging
from collections.abc import Generator, Iterator, Sequence
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING

from sloth.errors import ConnectError
from sloth.model.limits import stretched
from sloth.model.node import Login
from sloth.model.secret import Secret
from sloth.ssh.keys import Encrypted, KeyFile, bare, fingerprint, parse

if TYPE_CHECKING:
    import paramiko

    from sloth.ssh.transport import Wire

log = logging.getLogger(__name__)

_AUTH_TIMEOUT = 20.0  # seconds for one key


def authenticate(wire: Wire, login: Login) -> None:
    """Log in with the first accepted key. Raises paramiko.AuthenticationException, ConnectError if there is no key."""
    import paramiko

    wire.auth_timeout = max(stretched(_AUTH_TIMEOUT), wire.banner_timeout)  # a host that was slow to greet is slow here, too
    refused: paramiko.AuthenticationException | None = None
    with contextlib.closing(_identities(login)) as identities:
        for key in identities:
            try:
                wire.auth_publickey(login.user, key)
            except paramiko.AuthenticationException as cause:
                if not wire.is_active():  # the host has had enough (MaxAuthTries)
                    raise
                refused = cause
            else:
                return
    raise refused or _no_key(login, "no key is configured, and no SSH agent answers")


def _identities(login: Login) -> Generator[paramiko.PKey, None, None]:
    import paramiko

    if login.key is not None:
        yield _from_memory(login.key, login)
        return
    if login.key_file:
        named = KeyFile(Path(login.key_file).expanduser())
        yield from _from_file(named, login)
        if named.private:
            return
    with contextlib.closing(paramiko.Agent()) as agent:
        keys = agent.get_keys()
        if not login.key_file:
            yield from keys
            return
        # The key that belongs to the file, and no other: hosts count refused log-ins, and ban those who have too many.
        known = named.public or named.cure
        mine = [key for key in keys if key.asbytes() == named.public] if known else keys
        if not mine:
            raise _no_key(login, f"{login.key_file} {named.why}, and no SSH agent has it", named.cure)
        for key in mine:
            yield from named.certified(key)
            yield key


def _from_memory(key: Secret, login: Login) -> paramiko.PKey:
    try:
        return parse(key, login.node)
    except Encrypted as cause:
        raise _no_key(login, "the private key needs a passphrase") from cause


def _from_file(named: KeyFile, login: Login) -> Iterator[paramiko.PKey]:
    """The key in the file, if it is usable without a passphrase."""
    try:
        named.read()
    except OSError as cause:
        raise _no_key(login, f"{login.key_file}: {cause}") from cause
    if named.private:
        try:
            key = parse(named.private, login.node)
        except Encrypted:
            log.debug("%s: %s is encrypted, asking the agent", login.node, login.key_file)
            named.private, named.why = None, "needs a passphrase"
        else:
            yield from named.certified(key)
            yield key


def _no_key(login: Login, detail: str, hint: str = "") -> ConnectError:
    return ConnectError(
        "connect/no-key",
        f"{login.node}: no private key to log in with as {login.user}",
        detail=detail,
        where=login.node,
        hint=hint or f"ssh-add {_typed(login.key_file) if login.key_file else ''}".strip(),
    )


def _typed(path: str) -> str:
    """Quote a path for a shell. A `~` would not expand inside quotes, so it is replaced."""
    return path if quote(path.removeprefix("~")) == path.removeprefix("~") else quote(str(Path(path).expanduser()))


# Host-key algorithms by the type that a public key line begins with. `ssh-rsa` as an algorithm means SHA-1 and is not offered.
ALGORITHMS = {
    "ssh-ed25519": ("ssh-ed25519",),
    "ecdsa-sha2-nistp256": ("ecdsa-sha2-nistp256",),
    "ecdsa-sha2-nistp384": ("ecdsa-sha2-nistp384",),
    "ecdsa-sha2-nistp521": ("ecdsa-sha2-nistp521",),
    "ssh-rsa": ("rsa-sha2-512", "rsa-sha2-256"),
}


class Trust:
    """Accepted keys of one login: whole public keys, or fingerprints."""

    def __init__(self, login: Login) -> None:
        self._login = login
        self._keys = frozenset(bare(key) for key in login.host_keys if not key.startswith("SHA256:"))
        self._prints = frozenset(fingerprint(key) for key in login.host_keys)

    def rounds(self) -> Sequence[tuple[str, ...]]:
        """Algorithms to offer, one connection after the other until an accepted key is shown.

        With whole keys one round is enough: offering only their types makes the host show one of them. A fingerprint does not
        reveal its type, so each is tried.
        """
        known = {key.split()[0] for key in self._keys}
        first = tuple(name for kind, names in ALGORITHMS.items() if kind in known for name in names)
        bare_prints = self._prints - {fingerprint(key) for key in self._keys}
        rest = [names for kind, names in ALGORITHMS.items() if kind not in known] if bare_prints else []
        return [first, *rest] if first else rest

    def accepts(self, shown: str) -> bool:
        return bare(shown) in self._keys or fingerprint(shown) in self._prints

    def mismatch(self, shown: Sequence[str]) -> ConnectError:
        """The error for a host that has shown these keys."""
        login = self._login
        expected = [fingerprint(key) for key in login.host_keys]
        return ConnectError(
            "connect/host-key-mismatch",
            f"{login.node}: the SSH host key of {login.address} port {login.port} is not the expected one",
            detail=f"expected host key: {', '.join(expected) or 'unknown'}\n"
            f"seen: {', '.join(f'{fingerprint(key)} ({key.split()[0]})' for key in shown) or 'none usable'}",
            where=login.node,
            hint=_HINT if expected else _HINT_UNKNOWN,
        )


_HINT = (
    "nothing was sent to the host; run ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub on its console: if it "
    "prints this fingerprint, the host was reinstalled and its new key must be recorded; if not, do not "
    "connect"
)


_HINT_UNKNOWN = (
    "compare the fingerprint with the machine's console (ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub), "
    "then set it as the host's hostKey"
)
