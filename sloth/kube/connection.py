"""Defines the immutable value that holds everything a client needs: how to reach a cluster, and as which user."""

from __future__ import annotations

import os
from collections.abc import Callable
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Literal

import msgspec

from sloth.kube.route import Route
from sloth.model.secret import Secret

_KEY = os.urandom(32)
Interactive = Literal["Never", "IfAvailable", "Always"]


class ExecPlugin(msgspec.Struct, frozen=True):
    """A command that prints an ExecCredential (kubernetes.io, "Authenticating", client-go credential plugins)."""

    command: str
    args: tuple[str, ...] = ()
    env: tuple[tuple[str, str], ...] = ()
    api_version: str = "client.authentication.k8s.io/v1"
    install_hint: str = ""
    provide_cluster_info: bool = False
    cluster_config: object = None
    interactive: Interactive = "IfAvailable"

    def answer(self, *, refused: bool) -> tuple[Secret, float] | None:
        """Return a token and its expiry, in a subclass that needs no process. `refused`: the last token was rejected."""
        return None


class Oidc(msgspec.Struct, frozen=True):
    """An OpenID Connect provider that a kubeconfig names (`auth-provider: oidc`). Renewed tokens go to `user` in `file`."""

    issuer: str
    client_id: str
    client_secret: Secret | None = None
    id_token: Secret | None = None
    refresh_token: Secret | None = None
    ca: bytes = b""
    user: str = ""
    file: Path | None = None


class Impersonation(msgspec.Struct, frozen=True):
    """The user to impersonate (kubernetes.io, "User Impersonation"). The other fields require `user`."""

    user: str
    groups: tuple[str, ...] = ()
    uid: str = ""
    extra: tuple[tuple[str, tuple[str, ...]], ...] = ()

    def headers(self) -> list[tuple[str, str]]:
        """The headers, in order; groups and extra values repeat their header."""
        from urllib.parse import quote

        found = [("Impersonate-User", self.user)]
        found += [("Impersonate-Group", group) for group in self.groups]
        found += [("Impersonate-Uid", self.uid)] if self.uid else []
        for key, values in self.extra:
            found += [(f"Impersonate-Extra-{quote(key, safe='')}", value) for value in values]
        return found


@dataclass(frozen=True, slots=True)
class Connection:
    """The settings for one cluster and one user. `ca` is PEM; if empty, the system's CAs are used. `name` is for display.

    With a `route`, sockets come from it; `server` still is the URL that is asked for. A proxy is not used then.
    """

    server: str
    ca: bytes = b""
    insecure: bool = False
    tls_server_name: str = ""
    proxy: str = ""
    client_certificate: bytes = b""
    client_key: Secret | None = None
    token: Secret | None = None
    token_file: Path | None = None
    username: str = ""
    password: Secret | None = None
    plugin: ExecPlugin | None = None
    oidc: Oidc | None = None
    acting_as: Impersonation | None = None
    namespace: str = "default"
    name: str = ""
    route: Route | None = None
    patience: float = 0.0
    """Seconds without an answer after which a request counts as lost; 0: a minute."""
    renewal: str = ""
    """The command that gives other credentials when these are refused, where it is known."""
    author: str = ""
    """The author that the user agent and stored revisions name; by default the user of this computer, or the pipeline."""

    def __post_init__(self) -> None:
        """Accept plain strings for secrets, certificates and the token file."""
        converters: dict[str, Callable[[str], object]] = {
            **dict.fromkeys(("token", "password", "client_key"), Secret),
            **dict.fromkeys(("ca", "client_certificate"), str.encode),
            "token_file": Path,
        }
        for name, convert in converters.items():
            if isinstance(value := getattr(self, name), str):
                object.__setattr__(self, name, convert(value))

    def cluster_id(self) -> str:
        """Return a digest of the cluster's address and CA, for naming files about the cluster. The user is not included."""
        import hashlib  # 2 ms, like OpenSSL's digests below it

        parts = (self.server.encode(), self.ca, self.tls_server_name.encode())
        return hashlib.sha256(b"\0".join(parts)).hexdigest()[:32]

    def key(self) -> str:
        """Return a digest of all settings, which is equal for equal connections. It is valid only within this process."""
        import hashlib

        digest = hashlib.blake2b(key=_KEY, digest_size=24)
        for each in fields(self):
            value = getattr(self, each.name)
            digest.update(f"{each.name}={_reveal_secrets(value)!r}\0".encode())
        return digest.hexdigest()


def _reveal_secrets(value: object) -> object:
    """Return the value with its secrets revealed, so that different secrets give different digests."""
    if isinstance(value, Secret):
        return value.reveal()
    if isinstance(value, msgspec.Struct):
        return [(name, _reveal_secrets(getattr(value, name))) for name in value.__struct_fields__]
    return value
