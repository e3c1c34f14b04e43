"""Reads and checks values that the spec may contain or refer to: URLs and certificate authorities."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any
from urllib.parse import quote, unquote, unquote_to_bytes

from sloth.config.schema_formats import extract_certificates
from sloth.contracts.resolve_secret_references import resolve
from sloth.errors import CredentialsError
from sloth.model.secret import Secret, learn

_PROXY = re.compile(r"(https?)://(?:(.*)@)?([A-Za-z0-9][-A-Za-z0-9_.]*|\[[0-9a-fA-F:]+\])(?::([0-9]{1,5}))?/?")
_WEBHOOK = re.compile(r"https?://(?![/?#])[!-~]+")
# `HOST:PORT/a@b` is a valid URL, so a password that begins with digits and `/` cannot be recognized.
_UNENCODED_LOGIN = re.compile(r"https?://(?!([\w.-]+|\[[0-9a-fA-F:]+\])(:[0-9]+)?[/?])[^][/?#]*[][/?#].*@")
# An `@` in a parameter, as in `/TOPIC?email=a@b`, ends no login.
_UP_TO_PARAMETER = re.compile(r"https?://[^][/?#]*@([\w.-]+|\[[0-9a-fA-F:]+\])(:[0-9]+)?/[^?#@]*\?[\w.-]+=")
_PORTS = {"http": "80", "https": "443"}


def read_proxy_url(source: str | Mapping[str, Any]) -> Secret:
    """Return the proxy URL percent-encoded and with a port, so that containerd and apt read it alike. Raises CredentialsError."""
    found = _PROXY.fullmatch(_resolve_text(source).strip())
    if not found or not 0 < int(found[4] or 1) < 1 << 16:
        raise CredentialsError(
            "credentials/proxy-url",
            f"`spec.network.proxy.url`: {json.dumps(source)} is not the address of a proxy",
            hint="use http://HOST:PORT or http://USER:PASSWORD@HOST:PORT",
        )
    scheme, login, host, port = found.groups("")
    user, colon, password = login.partition(":")
    for form in (password, unquote(password), _percent_encode(password)):
        learn(form)
    login = f"{_percent_encode(user)}{colon}{_percent_encode(password)}@" if login else ""
    return Secret(f"{scheme}://{login}{host}:{port or _PORTS[scheme]}", known=False)


def read_webhook_url(source: Mapping[str, Any]) -> Secret:
    """Read an address of `spec.notify`. Raises CredentialsError."""
    url = _resolve_text(source).strip()
    if not _WEBHOOK.fullmatch(url):
        summary = f"`spec.notify`: {json.dumps(source)} is not a URL"
        raise CredentialsError("credentials/notify-url", summary, hint="use the whole address, such as https://ntfy.sh/TOPIC")
    if _UNENCODED_LOGIN.match(url) and not _UP_TO_PARAMETER.match(url):
        summary = f"`spec.notify`: in {json.dumps(source)}, it is unclear where the login ends and the host begins"
        hint = "percent-encode the password (# is %23, / is %2F, ? is %3F, [ is %5B, ] is %5D), and any @ after the host (%40)"
        raise CredentialsError("credentials/notify-url", summary, hint=hint)
    return Secret(url)


def read_certificates(source: str | Mapping[str, Any], field: str = "spec.network.certificateAuthorities") -> Secret:
    """Return the PEM certificates that `source` contains or refers to. Raises CredentialsError."""
    if found := extract_certificates(_resolve_text(source)):
        return Secret(found, known=False)
    raise CredentialsError(
        "credentials/certificate",
        f"`{field}`: {json.dumps(source)} is not a PEM certificate",
        hint="openssl x509 -in FILE -out company-ca.pem",
    )


def _resolve_text(source: str | Mapping[str, Any]) -> str:
    return source if isinstance(source, str) else resolve(source).reveal()


def _percent_encode(text: str) -> str:
    return quote(unquote_to_bytes(text), safe="")
