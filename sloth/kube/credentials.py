"""Provides a connection's authentication headers and client certificate, from tokens, token files, OIDC or exec plugins.

Sources: kubernetes.io, "Authenticating" (client-go credential plugins: input and output formats, interactive mode);
KEP-541 (external credential providers: a 401 makes the credential invalid).
"""

from __future__ import annotations

import base64
import json
import os
import sys
import threading
import time
from collections.abc import Callable, Mapping
from datetime import datetime
from typing import TYPE_CHECKING, Any

import msgspec

from sloth.errors import CredentialsError
from sloth.kube.connection import Connection, ExecPlugin, Oidc
from sloth.kube.faults import ApiError
from sloth.kube.pem import describe_validity_problem
from sloth.model import hide_secret_env_variables
from sloth.model.secret import Secret
from sloth.model.user_interaction import PROCESS

if TYPE_CHECKING:
    from sloth.kube.locked_oidc_renewal import OidcTokenRenewal

_NEW_KUBECONFIG_HINT = "get a new kubeconfig; for a cluster made by sloth: `sloth kubeconfig --merge`"
_TOKEN_FILE_TTL = 60.0  # seconds until a token file is looked at again, as client-go does
_RENEWAL_MARGIN = 30.0  # seconds before its expiry that a plugin's credential is renewed
_PLUGIN_TIME = 120.0  # seconds for a plugin: people may have to type something


class Given(msgspec.Struct, frozen=True):
    """The credential that an exec plugin returned."""

    token: Secret | None = None
    certificate: bytes = b""
    key: Secret | None = None
    expires: float | None = None  # POSIX seconds


class Credentials:
    """The current headers and client certificate of one connection. Thread-safe: one plugin run serves all who wait."""

    def __init__(self, connection: Connection, now: Callable[[], float] = time.time) -> None:
        self._connection, self._now = connection, now
        self._lock = threading.Lock()
        self._given: Given | None = None
        self._file_token: Secret | None = None
        self._file_at = 0.0
        self._renewal = _create_oidc_renewal(connection.oidc, now) if connection.oidc else None

    def headers(self, refused: Mapping[str, str] | None = None) -> dict[str, str]:
        """Return the Authorization header, if any. If `refused` got a 401, renew the token. Raises CredentialsError."""
        connection = self._connection
        if refused is not None:
            self._check_certificate()
        with self._lock:
            if connection.plugin:
                return _build_bearer_header(self._get_plugin_credential(refused).token)
            if self._renewal:
                return _build_bearer_header(
                    self._renewal.token(lambda token: refused is not None and _build_bearer_header(token) == {**refused})
                )
            if connection.token_file:
                return _build_bearer_header(self._read_token_file(refused))
        if connection.token:
            return _build_bearer_header(connection.token)
        if connection.username and connection.password:
            pair = f"{connection.username}:{connection.password.reveal()}".encode()
            return {"Authorization": f"Basic {base64.b64encode(pair).decode()}"}
        return {}

    def certificate(self) -> tuple[bytes, Secret] | None:
        """The client certificate chain and its key, PEM."""
        given = self._given if self._connection.plugin else None
        if given and given.certificate and given.key:
            return given.certificate, given.key
        if self._connection.client_certificate and self._connection.client_key:
            return self._connection.client_certificate, self._connection.client_key
        return None

    def _check_certificate(self) -> None:
        """Raise ApiError if the cause or fix of a rejected certificate is known. The server says only `Unauthorized`."""
        shown = None if self._connection.plugin else self.certificate()
        why = describe_validity_problem(shown[0], self._now()) if shown else ""
        if why or (shown and self._connection.renewal):
            raise ApiError(
                "kube/unauthorized",
                f"the client certificate {why or 'is not accepted'}",
                detail="the API server responded with Unauthorized",
                hint=self._connection.renewal or _NEW_KUBECONFIG_HINT,
                status=401,
                reason="Unauthorized",
            )

    def _read_token_file(self, refused: Mapping[str, str] | None) -> Secret:
        path = self._connection.token_file
        if self._file_token is None or refused is not None or self._now() - self._file_at >= _TOKEN_FILE_TTL:
            try:
                text = path.read_text().strip() if path else ""
            except OSError as error:
                if self._file_token is None:
                    raise CredentialsError(
                        "kube/no-token", f"cannot read the token file {path}", detail=str(error), hint=f"ls -l {path}"
                    ) from error
                text = ""  # being replaced right now: the last one may still do
            if text and (self._file_token is None or text != self._file_token.reveal()):
                self._file_token = Secret(text, quotable=False)
            self._file_at = self._now()
        if self._file_token is None:
            raise CredentialsError("kube/no-token", f"the token file {path} is empty", hint=f"ls -l {path}")
        return self._file_token

    def _get_plugin_credential(self, refused: Mapping[str, str] | None) -> Given:
        given = self._given
        stale = given is None or (given.expires is not None and self._now() >= given.expires - _RENEWAL_MARGIN)
        # With another token, another thread has renewed it meanwhile.
        rejected = given is not None and refused is not None and _build_bearer_header(given.token) == {**refused}
        if stale or rejected or given is None:
            plugin = self._connection.plugin
            if plugin and (own := plugin.answer(refused=rejected and not stale)):
                given = self._given = Given(token=own[0], expires=own[1])
            else:
                given = self._given = run_plugin(plugin, self._connection) if plugin else Given()
        return given


def _create_oidc_renewal(oidc: Oidc, now: Callable[[], float]) -> OidcTokenRenewal:
    from sloth.kube.locked_oidc_renewal import OidcTokenRenewal

    return OidcTokenRenewal(oidc, now)


def _build_bearer_header(token: Secret | None) -> dict[str, str]:
    return {"Authorization": f"Bearer {token.reveal()}"} if token else {}


def run_plugin(plugin: ExecPlugin, connection: Connection) -> Given:
    """Run an exec plugin and parse the credential that it prints. Raises CredentialsError."""
    import subprocess

    terminal = sys.stdin is not None and sys.stdin.isatty()
    if plugin.interactive == "Always" and not terminal:
        raise _build_plugin_error(plugin, "it needs a terminal to ask for input")
    interactive = terminal and plugin.interactive != "Never"
    # With its input from a pipe, a plugin still shows what to open in a browser.
    shown = interactive or (plugin.interactive != "Never" and sys.stderr is not None and sys.stderr.isatty())
    env = {
        **(hide_secret_env_variables.get_environment_with_secrets() if _is_sloth_plugin(plugin) else os.environ),
        **dict(plugin.env),
        "KUBERNETES_EXEC_INFO": json.dumps(build_exec_info(plugin, connection, interactive=interactive)),
    }
    try:
        with PROCESS.user.lend_terminal():
            done = subprocess.run(
                [plugin.command, *plugin.args],
                env=env,
                stdin=None if interactive else subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=None if shown else subprocess.PIPE,
                timeout=_PLUGIN_TIME,
                check=False,
            )
    except FileNotFoundError as error:
        raise _build_plugin_error(plugin, "the command was not found") from error
    except subprocess.TimeoutExpired as error:  # its text has the arguments, and among them may be a secret
        raise _build_plugin_error(
            plugin, f"no response in {_PLUGIN_TIME:g} s\n{_decode_stderr_tail(error.stderr)}".strip()
        ) from None
    except OSError as error:
        raise _build_plugin_error(plugin, str(error)) from error
    if done.returncode:
        raise _build_plugin_error(plugin, f"exit code {done.returncode}\n{_decode_stderr_tail(done.stderr)}")
    return read_credential(done.stdout, plugin)


def _decode_stderr_tail(stderr: bytes | None) -> str:
    return (stderr or b"")[-2000:].decode(errors="replace")


def build_exec_info(plugin: ExecPlugin, connection: Connection, *, interactive: bool) -> dict[str, Any]:
    """The ExecCredential that the plugin gets in its environment."""
    spec: dict[str, Any] = {"interactive": interactive}
    if plugin.provide_cluster_info:
        about = {
            "server": connection.server,
            "tls-server-name": connection.tls_server_name,
            "insecure-skip-tls-verify": connection.insecure,
            "certificate-authority-data": base64.b64encode(connection.ca).decode(),
            "proxy-url": connection.proxy,
            "config": plugin.cluster_config,
        }
        spec["cluster"] = {key: value for key, value in about.items() if value}
    return {"apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": spec}


def read_credential(text: bytes, plugin: ExecPlugin) -> Given:
    """Parse the plugin's output. Raises CredentialsError, which never quotes the output."""
    try:
        found = json.loads(text)
        status = found["status"]
        if found["apiVersion"] != plugin.api_version:
            raise _build_plugin_error(plugin, f"it responds in version {found['apiVersion']}, not {plugin.api_version}")
        token, key = status.get("token"), status.get("clientKeyData")
        expires = status.get("expirationTimestamp")
        given = Given(
            token=Secret(token, quotable=False) if token else None,
            certificate=(status.get("clientCertificateData") or "").encode(),
            key=Secret(key) if key else None,
            expires=datetime.fromisoformat(expires.replace("Z", "+00:00")).timestamp() if expires else None,
        )
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError):
        raise _build_plugin_error(plugin, "its output is not an ExecCredential with a status") from None
    if not given.token and not (given.certificate and given.key):
        raise _build_plugin_error(plugin, "it gave neither a token nor a certificate with its key")
    return given


def _build_plugin_error(plugin: ExecPlugin, why: str) -> CredentialsError:
    name = os.path.basename(plugin.command)
    return CredentialsError(
        "kube/exec-plugin",
        f"the credential plugin {name} returned no credentials",
        detail=why,
        hint=plugin.install_hint or f"{name} --help",
    )


def _is_sloth_plugin(plugin: ExecPlugin) -> bool:
    """Return whether the plugin is sloth itself, which opens the state to get a managed cluster's token."""
    return os.path.basename(plugin.command) == "sloth" or plugin.args[:3] == ("-P", "-m", "sloth")
