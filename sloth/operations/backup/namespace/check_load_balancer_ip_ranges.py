"""Finds the Services of a restore whose load balancers would allow more clients than their source ranges say."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from sloth.kube import Client
from sloth.kube.wire import Object
from sloth.operations.backup.namespace.build_restore_manifests import kind_of
from sloth.operations.backup.namespace.plan_restore import Entry
from sloth.security.find_ignored_source_ranges import GROUPS_SINCE, find_ignored_ranges

_NOT_YET = "9999-01-01T00:00:00Z"  # the creation time of a Service that has yet to be created


def flag_ignored_source_ranges(client: Client, entries: Sequence[Entry], addons: Collection[str]) -> None:
    """Flag the Services to be written whose source ranges the cluster's current addons would ignore. Raises ApiError."""
    services = [entry for entry in entries if kind_of(entry.saved) == "Service" and entry.action in ("create", "overwrite")]
    since = _read_groups_start_time(client) if services and GROUPS_SINCE[0] in addons else ""
    for entry in services:
        created = entry.live["metadata"]["creationTimestamp"] if entry.live else _NOT_YET
        service: Object = {**entry.manifest, "metadata": {**entry.manifest["metadata"], "creationTimestamp": created}}
        for found in find_ignored_ranges([service], addons, since):
            entry.ignores_ranges = True
            entry.note = f"allows clients outside its source ranges: {found.why}"


def _read_groups_start_time(client: Client) -> str:
    mark = client.look_up([(client.resource("configmaps"), *GROUPS_SINCE)])[0]
    return str(mark["metadata"]["creationTimestamp"]) if mark else ""
