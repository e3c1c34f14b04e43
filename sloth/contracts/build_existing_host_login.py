"""Builds SSH logins for hosts that sloth did not create, namely existing hosts and bastions."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from sloth.contracts.parse_known_hosts import keys_of
from sloth.contracts.read_user_ssh_config import DEFAULT_KEYS, find_files
from sloth.contracts.resolve_secret_references import resolve
from sloth.model.node import Identities, Login

_KNOWN_HOSTS = "~/.ssh/known_hosts"
_USER: dict[str, Any] = {"type": "string", "pattern": "^[A-Za-z0-9_][A-Za-z0-9_.@-]{0,254}$", "x-rule": "a login name"}
_KEY_TYPES = "ssh-ed25519|ssh-rsa|ecdsa-sha2-nistp(256|384|521)"

BASTION_FIELDS: dict[str, Any] = {
    "address": {
        "type": "string",
        "description": "IP address or DNS name of the jump host.",
        "pattern": "^[A-Za-z0-9]([-A-Za-z0-9.]{0,251}[A-Za-z0-9])?$|^[0-9a-fA-F:]+$",
        "examples": ["198.51.100.7"],
        "x-rule": "an IP address or a DNS name",
    },
    "user": {**_USER, "description": "Login name on the jump host. Default: `user`.", "examples": ["jump"]},
    "port": {"$ref": "#/$defs/port", "title": "SSH port", "description": "Port of the jump host.", "default": 22},
    "hostKey": {
        "type": "string",
        "description": "Public host key of the jump host, or its SHA256 fingerprint.",
        "pattern": rf"^(SHA256:[A-Za-z0-9+/]{{43}}=?|({_KEY_TYPES}) [A-Za-z0-9+/]{{32,}}={{0,2}}( .*)?)$",
        "examples": ["SHA256:uNiVztksCsDhcc0u9e8BrSLw+eXJdGzz8kHJQ6Y+hR8"],
        "x-rule": "a public key as in a .pub file, or a fingerprint as printed by `ssh-keygen -lf`",
    },
}


def key_fields(options: Mapping[str, Any]) -> dict[str, Any]:
    """Convert the spec's SSH `key` option to arguments for `Login`. If the option is unset, the user's own keys are used."""
    reference = options.get("key") or {}
    if "file" in reference:  # pass the path instead of the content, because the key may need an SSH agent
        return {"key": None, "key_file": reference["file"]}
    return {"key": resolve(reference) if reference else None, "key_file": ""}


def trusted_host_keys(options: Mapping[str, Any], address: str, port: int, expected: str) -> tuple[str, ...]:
    """Return the `expected` host key if given, or else the host's keys from the file in the `knownHosts` option."""
    if expected:
        return (expected,)
    file = Path(options.get("knownHosts") or _KNOWN_HOSTS).expanduser()
    try:
        return keys_of(file.read_text(encoding="utf-8", errors="replace"), address, port)
    except OSError:
        return ()


def bastion_login(given: Mapping[str, Any], options: Mapping[str, Any]) -> Login:
    """Build the login to a bastion. `options` may have `user`, `key` and `knownHosts`. Raises CredentialsError."""
    address, port = str(given["address"]), int(given.get("port", 22))
    return Login(
        node=f"bastion {address}",
        address=address,
        port=port,
        user=str(given.get("user") or options.get("user") or "root"),
        host_keys=trusted_host_keys(options, address, port, str(given.get("hostKey", ""))),
        identities=Identities(files=find_files(DEFAULT_KEYS)),
        **key_fields(options),
    )
