"""Reads secrets from the key-value engine of HashiCorp Vault or OpenBao, version 1 and 2.

Sources: Vault's API documentation, "KV secrets engine" version 1 and 2 (API) and "/sys/internal/ui/mounts".
"""

from __future__ import annotations

import json
import shlex
from typing import Any

from sloth.contracts.vault_client import Misconfigured, address, get, token
from sloth.errors import CredentialsError
from sloth.model.secret import Secret
from sloth.net.http_client import StatusError


def read(place: str) -> str:
    """Read the secret at `PATH#KEY`, where PATH is the path that `vault kv get` accepts. Raises CredentialsError."""
    path, _, key = place.partition("#")
    path = path.strip("/")
    if not path or not key or ".." in path.split("/"):
        raise _build_vault_error(
            place, "it is not PATH#KEY", "write `vault: secret/cloud#token`: the path of `vault kv get`, and a key of it"
        )
    try:
        return _read_key(place, path, key, token())
    except Misconfigured as error:
        raise _build_vault_error(place, *error.args) from None


def _read_key(reference: str, path: str, key: str, login: Secret | None) -> str:
    mount = _get_json(reference, f"sys/internal/ui/mounts/{path}", login).get("data") or {}
    versioned = (mount.get("options") or {}).get("version") == "2"
    inner = str(mount.get("path", "")).rstrip("/")
    if versioned and path.startswith(f"{inner}/"):
        path = f"{inner}/data/{path.removeprefix(inner + '/')}"
    found = _get_json(reference, path, login).get("data") or {}
    values = (found.get("data") or {}) if versioned else found
    if key not in values:
        known = ", ".join(sorted(values)) or "none"
        raise _build_vault_error(reference, f"it has no key `{key}`, but: {known}", "correct the key behind `#` in the spec")
    return values[key] if isinstance(values[key], str) else json.dumps(values[key])


def _get_json(reference: str, path: str, login: Secret | None) -> dict[str, Any]:
    """Send a GET request and return the decoded JSON response. Raises CredentialsError or Misconfigured."""
    try:
        found = json.loads(get(path, login))
    except StatusError as error:
        if login is None and error.status in (400, 403):
            raise _build_vault_error(
                reference, "VAULT_TOKEN, the token helper and ~/.vault-token have no token", "vault login"
            ) from None
        raise _convert_http_error(reference, error) from None
    except (OSError, ValueError, RecursionError) as error:
        raise _build_vault_error(reference, f"{address()}: {error}", "vault status") from None
    if not isinstance(found, dict):
        raise _build_vault_error(reference, f"{address()} does not respond like Vault", "vault status")
    return found


def _convert_http_error(reference: str, error: StatusError) -> CredentialsError:
    """Convert an HTTP error from Vault to a CredentialsError.

    The body has the form `{"errors": ["permission denied"]}`. A path without a secret returns 404 and an empty list.
    """
    try:
        reasons = "; ".join(map(str, json.loads(error.body)["errors"]))
    except (ValueError, KeyError, TypeError, RecursionError):
        reasons = ""
    why = reasons or {404: "there is no secret at this path"}.get(error.status)
    return _build_vault_error(
        reference,
        f"HTTP {error.status}: {why}" if why else str(error),
        f"vault kv get {shlex.quote(reference.partition('#')[0])}",
    )


def _build_vault_error(reference: str, why: str, hint: str) -> CredentialsError:
    return CredentialsError("credentials/vault", f"cannot read `{reference}` from Vault", detail=why, hint=hint)
