"""Builds cluster connections from typed or pasted text. The text must not refer to a program or a file on this machine."""

from __future__ import annotations

import re
from pathlib import Path
from urllib.parse import urlsplit

from sloth.errors import UsageError
from sloth.files import parse_yaml_like_go
from sloth.kube import kubeconfig, pem
from sloth.kube.connection import Connection
from sloth.model.secret import Secret

_NOT_SELF_CONTAINED = ("exec", "auth-provider", "certificate-authority", "client-certificate", "client-key", "tokenFile")
_FLATTEN = "paste the output of `kubectl config view --minify --flatten`"
_LOOPBACK = ("127.0.0.1", "::1", "localhost")


def build_token_connection(server: str, token: str, ca: str = "") -> Connection:
    """Build a connection from a server URL and a token. `ca` is PEM, and defaults to the system's CAs. Raises UsageError."""
    authority = pem.extract_certificates(ca.encode("utf-8", "replace"))
    if ca.strip() and not authority:
        raise _build_connection_error(
            "the certificate authority is not PEM", "paste it with its line `-----BEGIN CERTIFICATE-----`"
        )
    token = token.strip()
    if not re.fullmatch(r"[!-~]+", token):
        raise _build_connection_error(
            "the token is empty, or has spaces or characters outside ASCII", "paste only the token, without `Bearer`"
        )
    return _check_address(Connection(server=server.strip().rstrip("/"), ca=authority, token=Secret(token, quotable=False)))


def parse_pasted_kubeconfig(text: str, context: str = "") -> Connection:
    """Build a connection from a kubeconfig's `context`, or else its current or only context.

    Raises UsageError or KubernetesError.
    """
    data = text.encode("utf-8", "replace")
    try:
        next(
            parse_yaml_like_go.compose_documents(parse_yaml_like_go.decode_yaml_bytes(data)), None
        )  # for advice that fits pasted text
    except parse_yaml_like_go.UnreadableYaml as error:
        raise _build_connection_error(f"line {error.line} of the kubeconfig is not valid YAML: {error.why}", _FLATTEN) from None
    config = kubeconfig.merge([(kubeconfig.read(data, "that was pasted"), Path())])
    context = context or config.current or (next(iter(config.contexts)) if len(config.contexts) == 1 else "")
    if context not in config.contexts:
        known = ", ".join(config.contexts) or "none"
        raise _build_connection_error(
            f"the kubeconfig has no context `{context}`" if context else "no context was chosen", f"name one of: {known}"
        )
    names = [config.contexts[context].get(key, "") for key in ("cluster", "user", "namespace")]
    if not all(isinstance(each, str | None) for each in names):
        raise _build_connection_error(f"the context {context} is malformed", _FLATTEN)
    entries = config.clusters.get(names[0], {}), config.users.get(names[1], {})
    if outside := [key for key in _NOT_SELF_CONTAINED if any(entry.get(key) for entry in entries)]:
        hint = f"{_FLATTEN}; for a plugin, use `sloth kube clusters add`"
        raise _build_connection_error(f"the kubeconfig names a program or a file: {', '.join(outside)}", hint)
    try:
        return _check_address(config.connection(context))
    except (AttributeError, TypeError, ValueError):
        raise _build_connection_error(f"the context {context} is malformed", _FLATTEN) from None


def _check_address(connection: Connection) -> Connection:
    try:
        parts = urlsplit(connection.server)
        secure = parts.scheme == "https" or (parts.scheme == "http" and parts.hostname in _LOOPBACK)
        usable = secure and parts.hostname and parts.port != 0 and not (parts.username or parts.query or parts.fragment)
    except ValueError:
        usable = False
    if not usable or not re.fullmatch(r"[!-~]+", connection.server):
        raise _build_connection_error("the address is not an https:// URL", "write it like https://api.example.com:6443")
    return connection


def _build_connection_error(summary: str, hint: str) -> UsageError:
    return UsageError("fleet/invalid-connection", summary, hint=hint)
