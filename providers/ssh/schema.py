"""The options of provider `ssh`, as JSON Schema."""

from __future__ import annotations

from typing import Any

_USER: dict[str, Any] = {"type": "string", "pattern": "^[A-Za-z0-9_][A-Za-z0-9_.@-]{0,254}$", "x-rule": "a login name"}
_KEY_TYPES = "ssh-ed25519|ssh-rsa|ecdsa-sha2-nistp(256|384|521)"

_BASTION: dict[str, Any] = {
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
_OPTIONS: dict[str, Any] = {
    "user": {
        **_USER,
        "description": "Login name. Users other than root need passwordless sudo.",
        "default": "root",
        "examples": ["admin"],
    },
    "key": {"$ref": "#/$defs/secret", "description": "Private key. Default: the SSH agent."},
    "bastion": {
        "type": "object",
        "description": "A jump host for all other hosts.",
        "additionalProperties": False,
        "required": ["address"],
        "properties": _BASTION,
        "examples": [{"address": "198.51.100.7"}],
    },
    "knownHosts": {
        "type": "string",
        "description": "Public host keys of hosts without `hostKey`. Default: ~/.ssh/known_hosts.",
        "minLength": 1,
        "examples": ["~/.ssh/known_hosts"],
    },
}
SCHEMA = {
    "provider": {"type": "object", "additionalProperties": False, "properties": _OPTIONS},
    "pool": {"type": "object", "additionalProperties": False, "properties": {}},
}
