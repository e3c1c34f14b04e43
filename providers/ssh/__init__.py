"""Provider `ssh`: existing hosts. Creates and deletes no machines."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from sloth.api import (
    ClusterSpec,
    ConfigError,
    Delivery,
    Emit,
    Login,
    Machine,
    Machines,
    PoolSpec,
    Provider,
    SlothError,
    resolve_secret,
)

from .hosts import NAME, ExistingHosts, hosts
from .known_hosts import keys_of
from .schema import SCHEMA

_KNOWN_HOSTS = "~/.ssh/known_hosts"


class SshProvider(Provider):
    """Existing hosts, reached over SSH."""

    name = NAME

    def options_schema(self) -> Mapping[str, Any]:
        """Login options, the same for all hosts; hosts are listed in their pools."""
        return SCHEMA

    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        """Files in the options must exist."""
        options = spec.providers.get(self.name, {})
        named = (("key.file", options.get("key", {}).get("file")), ("knownHosts", options.get("knownHosts")))
        return [_no_file(option, path) for option, path in named if path and not Path(path).expanduser().is_file()]

    def architecture(self, spec: ClusterSpec, pool: PoolSpec) -> str:
        return ""

    def machines(self, spec: ClusterSpec, emit: Emit, delivery: Delivery) -> Machines:
        return ExistingHosts(spec)

    def login(self, spec: ClusterSpec, machine: Machine) -> Mapping[str, Any]:
        """Fields of `Login` for one host. Raises CredentialsError if the key cannot be read."""
        options = spec.providers.get(self.name, {})
        host = dict(hosts(spec)).get(machine.name)
        keys = _host_keys(options, machine.address, machine.port, host.host_key if host else "")
        way: dict[str, Any] = {**_key(options), "user": machine.user, "port": machine.port, "sudo": machine.user != "root"}
        if keys:
            way["host_keys"] = keys
        if bastion := options.get("bastion"):
            way["bastion"] = _bastion(bastion, options)
        return way


def _key(options: Mapping[str, Any]) -> dict[str, Any]:
    """A file stays a file, because it may need an agent; without a key, the agent is used."""
    reference = options.get("key") or {}
    if "file" in reference:
        return {"key": None, "key_file": reference["file"]}
    return {"key": resolve_secret(reference) if reference else None, "key_file": ""}


def _host_keys(options: Mapping[str, Any], address: str, port: int, expected: str) -> tuple[str, ...]:
    if expected:
        return (expected,)
    file = Path(options.get("knownHosts") or _KNOWN_HOSTS).expanduser()
    try:
        return keys_of(file.read_text(encoding="utf-8", errors="replace"), address, port)
    except OSError:
        return ()


def _bastion(given: Mapping[str, Any], options: Mapping[str, Any]) -> Login:
    address, port = str(given["address"]), int(given.get("port", 22))
    return Login(
        node=f"bastion {address}",
        address=address,
        port=port,
        user=str(given.get("user") or options.get("user") or "root"),
        host_keys=_host_keys(options, address, port, str(given.get("hostKey", ""))),
        **_key(options),
    )


def _no_file(option: str, path: str) -> ConfigError:
    return ConfigError("ssh/no-file", f"spec.providers.ssh.{option}: file not found: {path}", hint=f"ls -l {path}")


PLUGIN = SshProvider()
