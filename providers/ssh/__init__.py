"""The `ssh` provider, which uses existing hosts and never creates or deletes machines."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from sloth.api import (
    ClusterSpec,
    ConfigError,
    Delivery,
    Emit,
    Machine,
    Machines,
    PoolSpec,
    Provider,
    SlothError,
)

from .hosts import NAME, ExistingHosts, find_host
from .logins import describe_login
from .schema import SCHEMA


class SshProvider(Provider):
    """Existing hosts, reached over SSH."""

    name = NAME
    reads_artifacts = False

    def options_schema(self) -> Mapping[str, Any]:
        """Return the schema of the login options that all hosts share. The hosts themselves are listed in their pools."""
        return SCHEMA

    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        """Check that the key file and known_hosts file in the options exist."""
        options = spec.providers.get(self.name, {})
        named = (("key.file", options.get("key", {}).get("file")), ("knownHosts", options.get("knownHosts")))
        return [_file_not_found_error(option, path) for option, path in named if path and not Path(path).expanduser().is_file()]

    def architecture(self, spec: ClusterSpec, pool: PoolSpec) -> str:
        return ""

    def machines(self, spec: ClusterSpec, emit: Emit, delivery: Delivery) -> Machines:
        return ExistingHosts(spec, emit)

    def login(self, spec: ClusterSpec, machine: Machine) -> Mapping[str, Any]:
        """Return the `Login` fields for a host. Raises ConfigError, or CredentialsError if the key cannot be read."""
        host = find_host(spec, machine.name)
        return describe_login(spec.providers.get(self.name, {}), machine, host.host_key if host else "")


def _file_not_found_error(option: str, path: str) -> ConfigError:
    return ConfigError("ssh/no-file", f"spec.providers.ssh.{option}: file not found: {path}", hint=f"ls -l {path}")


PLUGIN = SshProvider()
