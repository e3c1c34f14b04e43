"""Presents the existing hosts that the spec lists as the cluster's machines."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from sloth.api import ClusterSpec, Emit, Event, HostSpec, Machine, MachineRequest, Machines, MachinesError, read_configs

from .addresses import find_destination, resolve_host
from .logins import clear_login_caches

NAME = "ssh"
_EXAMPLE = re.compile(r"(192\.0\.2|198\.51\.100|203\.0\.113)\.\d+")  # RFC 5737; some labs use them all the same


def hosts(spec: ClusterSpec) -> Iterator[tuple[str, HostSpec]]:
    for pool in spec.pools:
        if pool.provider == NAME:
            yield from ((f"{pool.name}-{host.name}", host) for host in pool.hosts)


def find_host(spec: ClusterSpec, node: str) -> HostSpec | None:
    return next((host for name, host in hosts(spec) if name == node), None)


class ExistingHosts(Machines):
    """The fixed list of hosts in the spec. Deleting a host only forgets it; the phases remove what sloth installed."""

    def __init__(self, spec: ClusterSpec, emit: Emit) -> None:
        self._hosts: Mapping[str, HostSpec] = dict(hosts(spec))
        self._options = spec.providers.get(NAME, {})
        self._emit = emit
        self._recorded: Mapping[str, Mapping[str, Any]] = {}
        self._resolved: dict[tuple[str, HostSpec], Machine] = {}
        self._warned: set[str] = set()
        clear_login_caches()

    def recall(self, hosts: Mapping[str, Mapping[str, Any]]) -> None:
        """Store the recorded logins with which the hosts have joined."""
        self._recorded = hosts

    def apply(self, wanted: Sequence[MachineRequest]) -> Sequence[Machine]:
        return self._resolve([(request.name, request.host or self._known(request.name)) for request in wanted])

    def delete(self, names: Sequence[str]) -> None:
        """Existing hosts are left as they are."""

    def survey(self) -> Sequence[Machine]:
        """List all hosts in the spec. Whether a host is reachable becomes known only when sloth connects."""
        return self._resolve(list(self._hosts.items()))

    def destroy(self) -> None:
        """Existing hosts are left as they are."""

    def leftovers(self) -> Sequence[str]:
        return ()

    def _known(self, name: str) -> HostSpec:
        if name not in self._hosts:
            hint = "add it to `hosts` of its pool in the spec"
            raise MachinesError("ssh/no-host", f"{name}: this host is in no pool", hint=hint, where=name)
        return self._hosts[name]

    def _resolve(self, wanted: Sequence[tuple[str, HostSpec]]) -> Sequence[Machine]:
        new = {name: host for name, host in wanted if (name, host) not in self._resolved}
        named = {name: host for name, host in new.items() if host.address}
        read_configs(find_destination(self._options, host, self._recorded.get(name, {})) for name, host in named.items())
        for name, host in new.items():
            self._resolved[name, host] = resolve_host(name, host, self._options, self._recorded.get(name, {}), self._warn)
        examples = [host.address for name, host in new.items() if _EXAMPLE.fullmatch(host.address) and name not in self._recorded]
        if examples:
            self._warn(f"{examples[0]} is an example address: write the addresses of your own hosts into the spec")
        return [self._resolved[name, host] for name, host in wanted]

    def _warn(self, text: str) -> None:
        if text not in self._warned:
            self._warned.add(text)
            self._emit(Event(kind="warning", title=text))
