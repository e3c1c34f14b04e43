"""Builds the login to a host: its keys, its trusted host keys and its jump hosts. The spec wins over the user's ssh_config."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from shlex import quote
from typing import Any

from sloth.api import (
    ConfigError,
    Destination,
    HostConfig,
    Login,
    Machine,
    Reference,
    bastion_login,
    default_config,
    forget_configs,
    key_fields,
    local_user,
    look_up_known_host,
    read_config,
    resolve_secret,
)

_MAX_JUMPS = 10  # a longer chain is a loop
# Going on without these would take another way than ssh does, or accept a key that it refuses.
_REFUSED = ("ProxyUseFdpass", "BindAddress", "BindInterface", "RevokedHostKeys")
# Without these, a login can only fail.
_IGNORED = ("KnownHostsCommand", "VerifyHostKeyDNS", "PKCS11Provider")


def clear_login_caches() -> None:
    """Clear the cached SSH configuration, known hosts and passwords, so that they are read again."""
    forget_configs()
    _read_text.cache_clear()
    _get_shared_secret_reference.cache_clear()


def choose_users(config: HostConfig, given: str) -> tuple[str, str]:
    """Return the login user, and a fallback user to try if the host rejects the login user.

    If no user is configured, ssh uses the local user's name, whereas a spec without a user has always meant root.
    """
    if given:
        return given, ""
    is_guess = config.user == local_user() != "root"
    return config.user, "root" if is_guess else ""


def describe_login(options: Mapping[str, Any], machine: Machine, host_key: str) -> dict[str, Any]:
    """Return the fields of `Login`. Raises ConfigError, CredentialsError."""
    reach = _build_login_fields if "name" in machine.notes else _build_legacy_login_fields
    # Without an address there is nothing to look up: its invitation has let in the cluster's key, and its host key is pinned.
    fields = (reach(options, machine) if machine.address else {"host_keys": ()}) | key_fields(options)
    fields |= {"user": machine.user, "other_user": machine.other_user, "port": machine.port, "sudo": machine.user != "root"}
    if host_key:
        fields |= {"host_keys": (host_key,), "host_authorities": ()}
    if password := machine.notes.get("sudoPassword") or options.get("sudoPassword"):
        fields["sudo_password"] = _get_shared_secret_reference(json.dumps(password, default=dict))
    if not fields["host_keys"]:
        del fields["host_keys"]  # recorded ones stay
    return fields


def describe_alias(config: HostConfig, options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the notes that let sloth reach the host after its ssh_config alias is gone. A ProxyCommand is never recorded."""
    jumps = []
    try:
        hop = None if options.get("bastion") else _find_proxy_fields(config, options).get("bastion")
    except ConfigError:  # the login reports it
        hop = None
    while hop:
        target = {"address": hop.address, "port": hop.port, "user": hop.user}
        jumps.append({**target, "hostKeys": list(hop.host_keys), "keyFiles": list(hop.identities.files)})
        hop = hop.bastion
    notes = {
        "keyFiles": list(config.identities.files),
        "hostKeys": list(_find_trusted_host_keys(config, _list_known_hosts(config, options))["host_keys"]),
        "jumps": jumps,
        "hasProxyCommand": bool(config.proxy_command),
    }
    return {key: value for key, value in notes.items() if value}


def _build_login_fields(options: Mapping[str, Any], machine: Machine) -> dict[str, Any]:
    """Build the login fields from the host's name in the spec, as long as that name resolves to this host.

    Otherwise use the host's address and the recorded notes about the alias.
    """
    notes = machine.notes
    named = {field: getattr(machine, field) for field in notes["inSpec"]}
    alias = _read_config_or_default(Destination(notes["name"], **named))
    is_same_host = (alias.address, alias.port) == (machine.address, machine.port)
    if is_same_host:
        config = alias
    else:
        config = _read_config_or_default(Destination(machine.address, machine.user, machine.port, machine.address))
    _refuse_unsupported(config)
    fields = _build_key_fields(config, _list_known_hosts(config, options))
    if bastion := options.get("bastion"):
        fields["bastion"] = _build_bastion_login(bastion, options)
    else:
        fields |= _find_proxy_fields(config, options)
    if is_same_host:
        return fields
    fields = _add_recorded_keys(fields, notes)
    if not fields.keys() & {"bastion", "proxy_command"}:
        fields["bastion"] = _restore_jump_chain(notes.get("jumps", ()), options)
        if notes.get("hasProxyCommand"):
            pinned = Destination(notes["name"], machine.user, machine.port, machine.address)
            fields["proxy_command"] = _read_config_or_default(pinned).proxy_command
    return fields


def _build_legacy_login_fields(options: Mapping[str, Any], machine: Machine) -> dict[str, Any]:
    """Build the login fields for a host that joined before sloth read ssh_config.

    The configuration may add ways to connect, but removes none.
    """
    destination = Destination(machine.address, machine.user, machine.port, machine.address)
    config, plain = _read_config_or_default(destination), default_config(destination)
    fields = _build_key_fields(config, _list_known_hosts(config, options))
    fields["host_keys"] += _find_trusted_host_keys(plain, _list_known_hosts(plain, options))["host_keys"]
    fields["host_keys"] = tuple(key for key in dict.fromkeys(fields["host_keys"]) if key not in fields["revoked_keys"])
    fields["identities"] = replace(config.identities, only=False, agent="")
    if bastion := options.get("bastion"):
        return {**fields, "bastion": bastion_login(bastion, options)}
    try:
        route = _find_proxy_fields(config, options)
    except ConfigError:
        return fields
    return {**fields, **route, "direct_first": bool(route)}


def _build_bastion_login(given: Mapping[str, Any], options: Mapping[str, Any]) -> Login:
    user = given.get("user") or options.get("user", "")
    config = _read_config_or_default(Destination(given["address"], user, given.get("port", 0)))
    login = _build_jump_login(config, options, depth=1)
    user, other_user = choose_users(config, user)
    login = replace(login, node=f"bastion {given['address']}", user=user, other_user=other_user, **key_fields(options))
    return replace(login, host_keys=(given["hostKey"],), host_authorities=()) if given.get("hostKey") else login


def _find_proxy_fields(config: HostConfig, options: Mapping[str, Any], depth: int = 0) -> dict[str, Any]:
    """Return `bastion` or `proxy_command`, if the configuration has a proxy. Raises ConfigError."""
    if config.proxy_command:
        return {"proxy_command": config.proxy_command}
    if not config.proxy_jump:
        return {}
    if depth >= _MAX_JUMPS:
        summary = f"ProxyJump for {config.name} leads in a circle"
        raise ConfigError("ssh/jump-loop", summary, hint=f"set `ProxyJump none` for {config.name} in ~/.ssh/config")
    # As ssh does it: the last jump host is reached through the others, and only the first by its own configuration.
    earlier, _, last = config.proxy_jump.rpartition(",")
    jump = read_config(replace(_parse_jump(last), jumps=earlier))
    return {"bastion": _build_jump_login(jump, options, depth + 1)}


def _parse_jump(text: str) -> Destination:
    """Read `[user@]host[:port]`, with an IPv6 address in brackets."""
    user, _, host_and_port = text.removeprefix("ssh://").rpartition("@")
    host, colon, port = host_and_port.rpartition(":")
    if not colon or not port.isdigit():
        host, port = host_and_port, "0"
    return Destination(host.strip("[]"), user, int(port))


def _build_jump_login(config: HostConfig, options: Mapping[str, Any], depth: int) -> Login:
    _refuse_unsupported(config)
    fields = _build_jump_key_fields(config, options) | _find_proxy_fields(config, options, depth)
    return Login(node=f"jump host {config.name}", address=config.address, port=config.port, user=config.user, **fields)


def _build_jump_key_fields(config: HostConfig, options: Mapping[str, Any]) -> dict[str, Any]:
    """Return a jump host's private keys and trusted host keys, from both the spec's files and ssh's files."""
    fields = _build_key_fields(config, (*_list_known_hosts(config, options), *config.known_hosts_files))
    key_file = options.get("key", {}).get("file")
    return _add_recorded_keys(fields, {"keyFiles": [str(Path(key_file).expanduser())]}) if key_file else fields


def _restore_jump_chain(jumps: Sequence[Mapping[str, Any]], options: Mapping[str, Any]) -> Login | None:
    """Rebuild the recorded chain of jump hosts. The first entry is the jump host closest to the host."""
    if not jumps:
        return None
    noted = jumps[0]
    address, port, user = noted["address"], noted["port"], noted["user"]
    config = _read_config_or_default(Destination(address, user, port, address))
    fields = _add_recorded_keys(_build_jump_key_fields(config, options), noted)
    bastion = _restore_jump_chain(jumps[1:], options)
    return Login(node=f"jump host {address}", address=address, port=port, user=user, bastion=bastion, **fields)


def _add_recorded_keys(fields: Mapping[str, Any], notes: Mapping[str, Any]) -> dict[str, Any]:
    """Add the recorded key files that exist on this machine, and the recorded host keys if no host key is known."""
    identities = fields["identities"]
    files = dict.fromkeys([*(path for path in notes.get("keyFiles", ()) if _is_file(path)), *identities.files])
    noted_keys = tuple(key for key in notes.get("hostKeys", ()) if key not in fields["revoked_keys"])
    return {**fields, "identities": replace(identities, files=tuple(files)), "host_keys": fields["host_keys"] or noted_keys}


def _build_key_fields(config: HostConfig, known_hosts: Sequence[str]) -> dict[str, Any]:
    ignored = [option for option in _IGNORED if config.get(option.lower())]
    if config.settings.get("stricthostkeychecking", ("",))[0] in ("false", "accept-new"):
        ignored.append("StrictHostKeyChecking")
    return {"identities": config.identities, "ignored_options": tuple(ignored), **_find_trusted_host_keys(config, known_hosts)}


def _list_known_hosts(config: HostConfig, options: Mapping[str, Any]) -> tuple[str, ...]:
    return (str(Path(options["knownHosts"]).expanduser()),) if options.get("knownHosts") else config.known_hosts_files


def _find_trusted_host_keys(config: HostConfig, files: Sequence[str]) -> dict[str, Any]:
    """Look up the host's trusted keys in known_hosts `files` as ssh does: by HostKeyAlias, else with the port, else without."""
    texts = [_read_text(file) for file in files]
    name = config.get("hostkeyalias") or config.address
    known = look_up_known_host(texts, name, 22 if config.get("hostkeyalias") else config.port)
    if not any(known):
        known = look_up_known_host(texts, name, 22)
    return {"host_keys": known.keys, "host_authorities": known.authorities, "revoked_keys": known.revoked, "certified_name": name}


def _refuse_unsupported(config: HostConfig) -> None:
    for option in _REFUSED:
        if config.get(option.lower()):
            raise ConfigError(
                "ssh/unsupported-option",
                f"the SSH configuration for {config.name} sets {option}, which sloth does not support",
                detail="give the host a second alias without it, and use that as its `address`",
                hint=f"ssh -G -- {quote(config.name)} | grep -i {option}",
            )


def _read_config_or_default(destination: Destination) -> HostConfig:
    """Read the SSH configuration, or return the defaults if ssh cannot read it.

    An unreadable configuration has already stopped a new host earlier, and must not lock out a host that has joined.
    """
    try:
        return read_config(destination)
    except ConfigError:
        return default_config(destination)


def _is_file(path: str) -> bool:
    try:
        return Path(path).is_file()
    except OSError:  # in a colleague's home
        return False


@cache
def _read_text(file: str) -> str:
    try:
        return Path(file).read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


@cache
def _get_shared_secret_reference(source: str) -> Reference:
    """Return one shared secret reference for all hosts with the JSON text `source`, so that a password manager is asked once."""
    return Reference(json.loads(source), partial(resolve_secret, exact=True))
