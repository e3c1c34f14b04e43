"""Logs in to a host and verifies the host's key.

A host key is accepted only if the login lists the key or has a CA for the key.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Sequence
from fnmatch import fnmatchcase
from typing import TYPE_CHECKING

from sloth.errors import ConnectError
from sloth.model.node import Login
from sloth.model.strip_ssh_key_comment import strip_key_comment
from sloth.model.timeout_factor import stretched
from sloth.ssh.failures_to_errors import describe_destination
from sloth.ssh.identities import Keyring, describe_ignored_options
from sloth.ssh.keys import fingerprint, format_public_key

if TYPE_CHECKING:
    from sloth.ssh.tuned_paramiko_transport import SshConnection

_AUTH_TIMEOUT = 20.0  # seconds for one key


def authenticate(wire: SshConnection, login: Login) -> None:
    """Log in with the first accepted key. Raises paramiko.AuthenticationException, ConnectError if there is no key."""
    import paramiko

    wire.auth_timeout = max(stretched(_AUTH_TIMEOUT), wire.banner_timeout)  # a host that was slow to greet is slow here, too
    keyring = Keyring(login)
    refusal = ""
    with contextlib.closing(keyring.offer()) as keys:
        for key in keys:
            try:
                further_methods = wire.auth_publickey(login.user, key)
            except paramiko.BadAuthenticationType as cause:
                raise _other_auth_method_error(login, cause.allowed_types) from cause
            except paramiko.AuthenticationException as cause:
                if not wire.is_active() or str(cause) == "Authentication timeout.":  # the host has had enough (MaxAuthTries)
                    raise
                refusal = str(cause)
            except (paramiko.SSHException, EOFError, OSError) as cause:
                # After a refused key, the host hangs up because it has had enough.
                raise (paramiko.AuthenticationException(refusal) if refusal else cause) from None
            else:
                if not further_methods:
                    return
                if "publickey" not in further_methods:
                    raise _other_auth_method_error(login, further_methods)
                refusal = "the host wants a further key"
    if not refusal:
        raise keyring.explain_absence()
    raise paramiko.AuthenticationException("\n".join([refusal, *keyring.skipped, *describe_ignored_options(login)]))


def _other_auth_method_error(login: Login, methods: Sequence[str]) -> ConnectError:
    return ConnectError(
        "connect/auth-refused",
        f"{login.node}: the host wants {' or '.join(methods) or 'another method'} for {login.user}; sloth logs in only with keys",
        where=login.node,
        hint=f"set `AuthenticationMethods publickey` for {login.user} in /etc/ssh/sshd_config on {login.node} and reload sshd",
    )


# Host-key algorithms by the type that a public key line begins with. `ssh-rsa` as an algorithm means SHA-1 and is not offered.
ALGORITHMS = {
    "ssh-ed25519": ("ssh-ed25519",),
    "ecdsa-sha2-nistp256": ("ecdsa-sha2-nistp256",),
    "ecdsa-sha2-nistp384": ("ecdsa-sha2-nistp384",),
    "ecdsa-sha2-nistp521": ("ecdsa-sha2-nistp521",),
    "ssh-rsa": ("rsa-sha2-512", "rsa-sha2-256"),
}
_CERTIFICATES = tuple(f"{name}-cert-v01@openssh.com" for names in ALGORITHMS.values() for name in names)


class HostKeyVerifier:
    """Verifies host keys against the public keys or fingerprints that one login accepts."""

    def __init__(self, login: Login) -> None:
        self._login = login
        self._keys = frozenset(strip_key_comment(key) for key in login.host_keys if not key.startswith("SHA256:"))
        self._prints = frozenset(fingerprint(key) for key in login.host_keys)

    def rounds(self) -> Sequence[tuple[str, ...]]:
        """Return the sets of host key algorithms to offer, one set per connection, until the host shows an accepted key.

        With whole keys one round is enough: offering only their types makes the host show one of them. A fingerprint does not
        reveal its type, so each is tried.
        """
        known = {key.split()[0] for key in self._keys}
        first = tuple(name for kind, names in ALGORITHMS.items() if kind in known for name in names)
        bare_prints = self._prints - {fingerprint(key) for key in self._keys}
        rest = [names for kind, names in ALGORITHMS.items() if kind not in known] if bare_prints else []
        algorithm_sets = [first, *rest] if first else rest
        return [_CERTIFICATES, *algorithm_sets] if self._login.host_authorities else algorithm_sets

    def accepts(self, shown: str, certificate: str = "") -> bool:
        """Return whether the host key `shown`, with its optional `certificate`, is accepted for this host."""
        if strip_key_comment(shown) in self._login.revoked_keys:
            return False
        if certificate and self._is_certified(shown, certificate):
            return True
        return strip_key_comment(shown) in self._keys or fingerprint(shown) in self._prints

    def _is_certified(self, shown: str, text: str) -> bool:
        """Check a host certificate (OpenSSH: PROTOCOL.certkeys)."""
        from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
        from cryptography.hazmat.primitives.serialization import SSHCertificate, SSHCertificateType, load_ssh_public_identity

        try:
            certificate = load_ssh_public_identity(text.encode())
            if not isinstance(certificate, SSHCertificate):
                return False
            certificate.verify_cert_signature()
        except (ValueError, InvalidSignature, UnsupportedAlgorithm):
            return False
        name = self._login.certified_name.lower().encode()
        principals = certificate.valid_principals
        return (
            certificate.type == SSHCertificateType.HOST
            and format_public_key(certificate.signature_key()) in self._login.host_authorities
            and format_public_key(certificate.public_key()) == strip_key_comment(shown)
            and certificate.valid_after <= time.time() < certificate.valid_before
            and not certificate.critical_options
            and (not principals or any(fnmatchcase(name, each.replace(b"[", b"[[]")) for each in principals))
        )

    def mismatch(self, shown: Sequence[str]) -> ConnectError:
        """Build the error for a host whose keys `shown` are not accepted."""
        login = self._login
        if login.address and set(map(fingerprint, shown)) & set(map(fingerprint, login.twin_keys)):
            return _other_network_error(login)
        expected = [fingerprint(key) for key in login.host_keys]
        expected += [f"one that {fingerprint(key)} has certified for {login.certified_name}" for key in login.host_authorities]
        verdict, hint = ("not the expected one", _HINT) if expected else ("unknown", _HINT_UNKNOWN)
        if any(strip_key_comment(key) in login.revoked_keys for key in shown):
            verdict, hint = "revoked", "do not connect; ask whoever marked it @revoked in known_hosts"
        seen = ", ".join(f"{fingerprint(key)} ({key.split()[0]})" for key in shown) or "none usable"
        lines = [f"expected host key: {', '.join(expected) or 'unknown'}", f"seen: {seen}", *describe_ignored_options(login)]
        return ConnectError(
            "connect/host-key-mismatch",
            f"{login.node}: the SSH host key of {describe_destination(login)} is {verdict}",
            detail="\n".join(lines),
            where=login.node,
            hint=hint,
        )


def _other_network_error(login: Login) -> ConnectError:
    """Build the error for an address at which another known node responds. That is no attack: the host is only unreachable."""
    return ConnectError(
        "connect/unreachable",
        f"{login.node}: {describe_destination(login)} does not respond in this network, where another node has that address",
        where=login.node,
        hint="check that the machine is running, then run the same command in its network",
    )


_HINT = (
    "nothing was sent to the host; run ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub on its console: if it "
    "prints this fingerprint, the host was reinstalled: for a host of the spec, set the fingerprint as its `hostKey`; "
    "if not, do not connect"
)


_HINT_UNKNOWN = (
    "compare the fingerprint with the machine's console (ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub), "
    "then set it as the host's hostKey, or log in once with ssh"
)
