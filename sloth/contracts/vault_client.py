"""Sends requests to Vault or OpenBao, using the same settings as their command-line clients.

The variables, their precedence and the handling of redirects follow api/client.go in hashicorp/vault and openbao/openbao. Token
helpers follow "Token helpers" in Vault's documentation. The OpenBao client reads the same variables as the Vault client, but
prefers the variants that begin with BAO_.
"""

from __future__ import annotations

import os
import re
import ssl
import subprocess
from pathlib import Path
from typing import Any
from urllib.parse import quote

from sloth.model.secret import Secret
from sloth.model.user_interaction import PROCESS
from sloth.net.http_client import Rules, is_url_allowed, read_url
from sloth.net.tls_trust import create_tls_context

TIMEOUT = 30.0  # seconds per request
MOST = 1 << 20  # the maximum size of a response, in bytes
_TOKEN_HELPER = re.compile(r'(?:^|[{,])\s*"?token_helper"?\s*[=:]\s*"([^"]+)"', re.MULTILINE)  # in HCL or JSON


class Misconfigured(Exception):
    """Raised when a Vault setting is unusable. The arguments are the reason and a hint."""


def address() -> str:
    """Return the Vault agent's address if configured, or else the Vault server's address. Raises Misconfigured."""
    name = "AGENT_ADDR" if _get_env_setting("AGENT_ADDR") else "ADDR"
    found = _get_env_setting(name).rstrip("/")
    if found.startswith("unix://") or is_url_allowed(found):
        return found
    why = f"the address in VAULT_{name} is not https, so the token could be read on the way" if found else "VAULT_ADDR is not set"
    raise Misconfigured(why, f"export VAULT_{name}=https://vault.example.com:8200")


def token() -> Secret | None:
    """Return the user's Vault token, or None if the user has no token. Raises Misconfigured.

    A missing token is not an error, because a Vault agent may add its own token.
    """
    found = _get_env_setting("TOKEN").strip()
    if not found:
        files = [_get_env_setting("CONFIG_PATH")] if _get_env_setting("CONFIG_PATH") else ["~/.bao", "~/.vault"]
        helper = _TOKEN_HELPER.search("\n".join(map(_read_file_or_empty, files)))
        found = (
            _run_token_helper(helper[1]) if helper else _read_file_or_empty(os.environ.get("BAO_TOKEN_PATH") or "~/.vault-token")
        )
    return Secret(found) if found else None


def get(path: str, login: Secret | None) -> bytes:
    """Send a GET request and return the response body, following one redirect in case the server is a standby.

    Raises Misconfigured and the errors of `read_url`.
    """
    base = address()
    unix = base.removeprefix("unix://") if base.startswith("unix://") else ""
    url = f"{'http://localhost' if unix else base}/v1/{quote(path)}"
    values = {"Request": "true", "Token": login.reveal() if login else "", "Namespace": _get_env_setting("NAMESPACE")}
    headers = {f"X-Vault-{name}": value for name, value in values.items() if value}
    rules = Rules(
        timeout=TIMEOUT,
        redirects=0 if _get_env_setting("DISABLE_REDIRECTS").lower() in ("1", "t", "true") else 1,
        context=_build_tls_context(),
        https_proxy=_get_env_setting("PROXY_ADDR") or _get_env_setting("HTTP_PROXY"),
        unix_socket=unix,
    )
    return read_url(url, rules, headers, limit=MOST)


def _build_tls_context() -> ssl.SSLContext:
    uses_system_store = not any(map(_get_env_setting, ("CACERT", "CACERT_BYTES", "CAPATH", "TLS_SERVER_NAME")))
    context = create_tls_context() if uses_system_store else _ServerNameContext(ssl.PROTOCOL_TLS_CLIENT)
    certificate, key = _get_env_setting("CLIENT_CERT"), _get_env_setting("CLIENT_KEY")
    if bool(certificate) != bool(key):
        raise Misconfigured("only one of VAULT_CLIENT_CERT and VAULT_CLIENT_KEY is set", "set both or neither")
    try:
        if certificate:
            context.load_cert_chain(certificate, key, password="")  # the empty password prevents a prompt
        if file := _get_env_setting("CACERT"):
            context.load_verify_locations(file)
        elif text := _get_env_setting("CACERT_BYTES"):
            context.load_verify_locations(cadata=text)
        elif folder := _get_env_setting("CAPATH"):  # load each file, because OpenSSL's `capath` accepts only hashed file names
            for path in filter(Path.is_file, Path(folder).rglob("*")):
                context.load_verify_locations(path)
        elif not uses_system_store:
            context.load_default_certs()
    except OSError as error:
        raise Misconfigured(f"cannot read the certificates or the key that VAULT_… names: {error}", "vault status") from None
    return context


class _ServerNameContext(ssl.SSLContext):
    """A TLS context that uses VAULT_TLS_SERVER_NAME as the server name, if that variable is set."""

    def wrap_socket(self, *words: Any, **more: Any) -> ssl.SSLSocket:
        return super().wrap_socket(
            *words, **{**more, "server_hostname": _get_env_setting("TLS_SERVER_NAME") or more["server_hostname"]}
        )


def _run_token_helper(program: str) -> str:
    try:
        with PROCESS.user.lend_terminal():
            done = subprocess.run([program, "get"], stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT, check=True)
    except (OSError, subprocess.SubprocessError) as error:
        raise Misconfigured(f"the token helper failed: {error}", "vault token lookup") from None
    return done.stdout.decode(errors="replace").strip()


def _read_file_or_empty(path: str) -> str:
    try:
        return Path(path).expanduser().read_text("utf-8").strip()
    except (OSError, ValueError, RuntimeError):
        return ""


def _get_env_setting(name: str) -> str:
    return os.environ.get(f"BAO_{name}") or os.environ.get(f"VAULT_{name}") or ""
