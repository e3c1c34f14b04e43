"""Obtains and caches API tokens of a managed cluster, for sloth's own client and for kubectl's exec plugin."""

from __future__ import annotations

import hashlib
import json
import os
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

import msgspec

from sloth.contracts.managed_service_helpers import revealed
from sloth.files.atomic_write import replace_file
from sloth.files.directory_helpers import private
from sloth.kube.connection import Connection, ExecPlugin
from sloth.kube.faults import ApiError
from sloth.managed.saved_pool_layout import find_service_and_cloud
from sloth.model.managed_cluster_types import Token
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec

_EXPIRY_MARGIN = 120.0  # seconds before its end that a token is no longer handed out
_FRESH_TOKEN_AGE = 60.0  # seconds for which a token counts as new


@dataclass(frozen=True)
class TokenCache:
    """Caches the last token in the cluster's directory, as a new token takes a second and kubectl asks on every call."""

    folder: Path
    spec: Callable[[], ClusterSpec] = field(repr=False)

    @property
    def _file(self) -> Path:
        return self.folder / "token.json"

    def get(self) -> Token:
        """Return the cached token, or else request a new token. Raises CredentialsError."""
        return self.kept() or self.new()

    def kept(self) -> Token | None:
        whose = _hash_credentials(self.spec())
        with suppress(OSError, ValueError, KeyError, TypeError):
            kept = json.loads(self._file.read_bytes())
            if kept["whose"] == whose and kept["expires"] - _EXPIRY_MARGIN > time.time():
                return Token(value=Secret(kept["token"]), expires=kept["expires"])
        return None

    def new(self) -> Token:
        spec = self.spec()
        service, cloud = find_service_and_cloud(spec)
        whose, token = _hash_credentials(spec), service.token(cloud, spec)
        with suppress(OSError):  # only slower
            private(self.folder)
            text = json.dumps({"whose": whose, "token": token.value.reveal(), "expires": token.expires})
            replace_file(self._file, text.encode())
        return token

    def forget(self) -> None:
        with suppress(OSError):
            self._file.unlink()

    def serve(self, connection: Connection) -> Connection:
        """Return a copy of the connection whose exec entry is handled in this process."""
        return replace(connection, plugin=_InProcessExecPlugin(command="sloth", tokens=self)) if connection.plugin else connection


def _hash_credentials(spec: ClusterSpec) -> str:
    """Hash the variables and files that select the principal. Another login often rewrites a file and changes no variable."""
    service, cloud = find_service_and_cloud(spec)
    prefixes = tuple(f"{each.variable.partition('_')[0]}_" for each in cloud.credentials)
    own = {name: value for name, value in os.environ.items() if name.startswith(prefixes)}
    digest = hashlib.sha256(json.dumps([revealed(cloud.environment(spec)), own], sort_keys=True).encode())
    for variable, usual in service.token_files.items():
        path = os.path.expanduser(os.environ.get(variable) or usual)
        with suppress(OSError):
            digest.update(Path(path).read_bytes() if os.path.isfile(path) else b"")  # a pipe can be read only once
    return digest.hexdigest()


class _InProcessExecPlugin(ExecPlugin, frozen=True, kw_only=True):
    tokens: TokenCache
    issued: list[float] = msgspec.field(default_factory=list)  # when this connection got new tokens

    def answer(self, *, refused: bool) -> tuple[Secret, float]:
        """Return a token and its expiry time.

        If the server rejected an old token, the token is replaced, because its session may have ended. If the server rejected a
        new token, the token belongs to the wrong principal, and ApiError is raised.
        """
        if refused:
            self.tokens.forget()
            if self.issued and time.monotonic() - self.issued[-1] < _FRESH_TOKEN_AGE:
                summary = "the cluster does not accept the principal of these cloud credentials"
                raise ApiError("kube/unauthorized", summary, hint="sloth status", status=401, reason="Unauthorized")
        if (token := self.tokens.kept()) is None:
            token = self.tokens.new()
            self.issued.append(time.monotonic())
        return token.value, token.expires
