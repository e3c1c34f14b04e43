"""Builds the commands with which a user turns off a delete protection.

Pulumi would otherwise turn the protection off by itself (terraform-provider-hcloud, "Delete Protection").
"""

from __future__ import annotations

from typing import Any

from sloth.api import LiveResource

# Token -> its command in Hetzner's CLI.
_COMMANDS = {
    "hcloud:index/server:Server": "server",
    "hcloud:index/volume:Volume": "volume",
    "hcloud:index/primaryIp:PrimaryIp": "primary-ip",
    "hcloud:index/network:Network": "network",
    "hcloud:index/loadBalancer:LoadBalancer": "load-balancer",
}


def describe_protection(token: str, item: Any) -> str:
    """Return the command that turns off a resource's delete protection, or "" if the resource is unprotected."""
    return _unprotect_command(token, int(item.id)) if token in _COMMANDS and item.delete_protection else ""


def _describe_live_protection(resource: LiveResource) -> str:
    return _unprotect_command(resource.token, int(resource.id)) if resource.properties.get("deleteProtection") else ""


def _unprotect_command(token: str, ident: int) -> str:
    command = _COMMANDS[token]
    levels = "delete rebuild" if command == "server" else "delete"  # the API changes a server's two only together
    return f"hcloud {command} disable-protection {ident} {levels}"


PROTECTIONS = dict.fromkeys(_COMMANDS, _describe_live_protection)
