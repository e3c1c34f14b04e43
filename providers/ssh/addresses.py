"""Resolves a host's address, port and user from the spec, else from the state, else from the user's ssh_config.

The record keeps these `notes` beside them, for a machine that lacks the alias and for a host that has left the spec:

| `name` | the address as the spec wrote it. Hosts that joined before sloth read ssh_config have none |
| `inSpec` | which of `port` and `user` the spec named |
| `keyFiles`, `hostKeys`, `jumps`, `hasProxyCommand` | how an alias was reached |
| `sudoPassword` | the host's own reference in the spec |
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Any

from sloth.api import ConfigError, Destination, HostConfig, HostSpec, Machine, default_config, local_user, read_config

from .logins import choose_users, describe_alias

_DEFAULTS = {"port": 22, "user": "root"}
# It goes into scripts, certificates and the mesh's configuration.
_ADDRESS = re.compile(r"[A-Za-z0-9][-A-Za-z0-9.]*|[0-9a-fA-F:.]+")
_ALIAS_NOTES = ("keyFiles", "hostKeys", "jumps", "hasProxyCommand")


def find_destination(options: Mapping[str, Any], host: HostSpec, recorded: Mapping[str, Any]) -> Destination:
    """Return the destination with which to look up a host in ssh_config."""
    named = _get_login_from_spec(options, host)
    if _predates_ssh_config(host, recorded):
        named = {**_get_login_from_state(recorded), **named, "address": recorded["address"]}
    return Destination(host.address, **named)


def resolve_host(
    name: str, host: HostSpec, options: Mapping[str, Any], recorded: Mapping[str, Any], warn: Callable[[str], None]
) -> Machine:
    """Describe a host as a machine. `recorded` is empty unless sloth has worked on the host before. Raises ConfigError."""
    if not host.address:
        return _describe_invited_host(name, host, options, recorded)
    destination, is_unchanged = find_destination(options, host, recorded), _is_address_unchanged(host, recorded)
    try:
        config = read_config(destination)
    except ConfigError as error:
        if not is_unchanged:
            raise
        warn(f"ssh cannot read its configuration, so hosts are reached as recorded: {error.detail}")
        config = default_config(destination)
    address = recorded["address"] if is_unchanged else config.address
    if not _ADDRESS.fullmatch(address):
        summary = f"{name}: `{address}` is no IP address or DNS name that other nodes can use"
        raise ConfigError("ssh/no-address", summary, where=name, hint=f"set HostName for {host.address} in ~/.ssh/config")
    is_alias = config.address != host.address
    fixed = _get_login_from_state(recorded)
    if is_alias and address != recorded.get("address"):
        fixed.pop("port", None)  # another address brings its own
    fixed |= _get_login_from_spec(options, host)
    port = fixed.get("port") or config.port
    user, other_user = _choose_users(config, fixed.get("user", ""), recorded)
    is_in_place = (config.address, config.port) == (address, port)
    if is_alias and not is_in_place:
        warn(_describe_moved_alias(name, host, f"{config.address} port {config.port}", f"{address} port {port}"))
    notes = _build_spec_notes(options, host, recorded)
    if is_alias and is_in_place:
        notes |= describe_alias(config, options)
    elif is_unchanged:
        notes |= {key: value for key, value in recorded.get("notes", {}).items() if key in _ALIAS_NOTES}
    return Machine(
        name=name,
        id=f"{address}:{port}",
        address=address,
        port=port,
        user=user,
        other_user=other_user,
        private_address=host.private_address,
        endpoints=host.endpoints,
        existing=True,
        notes=notes,
    )


def _describe_invited_host(name: str, host: HostSpec, options: Mapping[str, Any], recorded: Mapping[str, Any]) -> Machine:
    """Describe an invited host, which has no address and therefore no entry in ssh_config."""
    login = {**_DEFAULTS, **_get_login_from_state(recorded), **_get_login_from_spec(options, host)}
    return Machine(
        name=name,
        id=f"invited:{name}",
        address="",
        port=login["port"],
        user=login["user"],
        private_address=host.private_address,
        endpoints=host.endpoints,
        existing=True,
        notes=_build_spec_notes(options, host, recorded),
    )


def _choose_users(config: HostConfig, fixed: str, recorded: Mapping[str, Any]) -> tuple[str, str]:
    """Return the login user, and a fallback user to try if the host rejects the first."""
    own, fallback = choose_users(config, "")
    if not fixed:
        return (fallback or own, "") if recorded else (own, fallback)  # only a new host can be asked which it is
    is_colleague = "name" in recorded.get("notes", {}) and own not in (fixed, local_user())
    return fixed, own if is_colleague else ""


def _build_spec_notes(options: Mapping[str, Any], host: HostSpec, recorded: Mapping[str, Any]) -> dict[str, Any]:
    notes: dict[str, Any] = {"sudoPassword": dict(host.sudo_password)} if host.sudo_password else {}
    if _predates_ssh_config(host, recorded):
        return notes
    return {**notes, "name": host.address, "inSpec": sorted(_get_login_from_spec(options, host))}


def _predates_ssh_config(host: HostSpec, recorded: Mapping[str, Any]) -> bool:
    """Return whether the host joined with this address before sloth read ssh_config, in which case the address is no alias."""
    return _is_address_unchanged(host, recorded) and "name" not in recorded.get("notes", {})


def _is_address_unchanged(host: HostSpec, recorded: Mapping[str, Any]) -> bool:
    """Return whether the host's address in the spec is the same as when the host was recorded."""
    return bool(recorded) and recorded.get("notes", {}).get("name", recorded["address"]) == host.address


def _get_login_from_spec(options: Mapping[str, Any], host: HostSpec) -> dict[str, Any]:
    """The port and user that the spec names."""
    named = {"port": host.port if host.has_port or host.port != 22 else 0, "user": host.user or options.get("user")}
    return {field: value for field, value in named.items() if value}


def _get_login_from_state(recorded: Mapping[str, Any]) -> dict[str, Any]:
    """Return the recorded port and user, unless they came from the spec. Removing them from the spec must have an effect."""
    if not recorded:
        return {}
    not_default = [field for field, default in _DEFAULTS.items() if recorded[field] != default]
    from_spec = recorded.get("notes", {}).get("inSpec", not_default)
    return {field: recorded[field] for field in _DEFAULTS if field not in from_spec}


def _describe_moved_alias(name: str, host: HostSpec, now: str, before: str) -> str:
    return (
        f"{name}: the alias {host.address} now names {now}, but the node stays at {before}; "
        "if the host has moved, write its new `address` and `port` into the spec"
    )
