"""The logins that `docker login` has stored.

Sources: docker/cli, cli/config/configfile/file.go and cli/config/credentials (which store is asked, and under which name);
docker/docker-credential-helpers, README.md (the helpers' protocol).
"""

from __future__ import annotations

import base64
import json
import os
import re
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from sloth.model.secret import Secret
from sloth.model.user_interaction import PROCESS

HUB = "docker.io"
_HUB_HOSTS = (HUB, "index.docker.io", "registry-1.docker.io")
_HUB_KEY = "https://index.docker.io/v1/"
_TOKEN_USER = "<token>"  # noqa: S105 - the user name with which a helper marks an identity token
_NOT_FOUND = "credentials not found"
_TIMEOUT = 60.0  # seconds: a keychain may ask its owner first


@dataclass(frozen=True, kw_only=True)
class Login:
    """A user's password, or without a user an identity token (an OAuth2 refresh token)."""

    username: str = ""
    secret: Secret

    def basic(self) -> Secret:
        """The credentials of HTTP's basic authentication."""
        return Secret(base64.b64encode(f"{self.username}:{self.secret.reveal()}".encode()).decode())


class LoginUnreadableError(Exception):
    """Docker's configuration or a credential helper is broken. The message never quotes the file or the helper's output."""


def normalize_registry_name(address: str) -> str:
    """Return the `HOST[:PORT]` of an address that may have a scheme and a path. Every name of Docker Hub gives `docker.io`."""
    host = re.sub(r"^\w+://", "", address).partition("/")[0].lower()  # a path may contain another URL
    return HUB if host in _HUB_HOSTS else host


def read_stored_login(registry: str) -> Login | None:
    """Return the login that Docker has stored for `registry`, or None. Raises LoginUnreadableError."""
    path = Path(os.environ.get("DOCKER_CONFIG") or Path.home() / ".docker") / "config.json"
    try:
        config = json.loads(path.read_text(encoding="utf-8").strip() or "{}")
        helper = _find_registry_entry(config.get("credHelpers"), registry, config.get("credsStore"))
        if helper:
            return _query_credential_helper(f"docker-credential-{helper}", _HUB_KEY if registry == HUB else registry)
        return _parse_auth_entry(_find_registry_entry(config.get("auths"), registry, {}))
    except (FileNotFoundError, NotADirectoryError):
        return None
    except OSError as error:
        raise LoginUnreadableError(f"cannot read {path}: {error.strerror}") from None
    except (ValueError, AttributeError, TypeError):
        raise LoginUnreadableError(f"{path} is not a valid Docker configuration") from None


def _find_registry_entry(by_address: Mapping[str, Any] | None, registry: str, default: Any) -> Any:
    entries = by_address or {}
    # Docker Desktop keeps other tokens below Docker Hub's address, so Docker's own key comes first.
    keys = [_HUB_KEY if registry == HUB else registry, *(key for key in entries if normalize_registry_name(key) == registry)]
    return next((entries[key] for key in keys if key in entries), default)


def _parse_auth_entry(entry: Mapping[str, str]) -> Login | None:
    if entry.get("identitytoken"):
        return Login(secret=Secret(entry["identitytoken"]))
    username, password = entry.get("username", ""), entry.get("password", "")
    if entry.get("auth"):
        username, _, password = base64.b64decode("".join(entry["auth"].splitlines()), validate=True).decode().partition(":")
    return Login(username=username, secret=Secret(password)) if username else None


def _query_credential_helper(program: str, address: str) -> Login | None:
    if os.sep in program:
        raise LoginUnreadableError(f"{program} is not the name of a program")
    try:
        with PROCESS.user.lend_terminal():
            done = subprocess.run([program, "get"], input=address, capture_output=True, text=True, timeout=_TIMEOUT, check=False)
    except OSError as error:
        raise LoginUnreadableError(f"cannot run {program}: {error.strerror}") from None
    except subprocess.TimeoutExpired:
        raise LoginUnreadableError(f"{program} timed out after {_TIMEOUT:.0f} s") from None
    if done.returncode:
        if _NOT_FOUND in done.stdout + done.stderr:
            return None
        raise LoginUnreadableError(f"{program} failed with exit code {done.returncode}")
    try:
        answer = json.loads(done.stdout)
        username, secret = str(answer["Username"]), str(answer["Secret"])
    except (ValueError, KeyError, TypeError):
        raise LoginUnreadableError(f"{program} did not print a login") from None
    return Login(username="" if username == _TOKEN_USER else username, secret=Secret(secret)) if secret else None
