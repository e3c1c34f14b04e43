"""Asks a database's primary which replicas receive its WAL.

CloudNativePG reports a replica as Ready even if the replica will never receive WAL again.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from typing import TYPE_CHECKING

from sloth.errors import ConnectError, KubernetesError
from sloth.kube.object_readiness import index_conditions
from sloth.kube.wire import Object
from sloth.model.exclude_from_audit_log import mark_as_probes
from sloth.model.timeout_factor import stretched

if TYPE_CHECKING:
    from sloth.kube import Client

_SECONDS = 10.0
_PSQL = ("psql", "-XqAt", "--username=postgres", "--dbname=postgres", "--command")
_LOST_SLOTS = "from pg_replication_slots where wal_status = 'lost' and starts_with(slot_name, '_cnpg_')"
# The name of a slot starts with `_`, which that of a pod cannot.
_STREAMS = f"select application_name from pg_stat_replication where state = 'streaming' union select slot_name {_LOST_SLOTS}"  # noqa: S608


def select_servers(database: Object, pods: Iterable[Object]) -> dict[str, Object]:
    """Return the primary and the replicas of the operator's Cluster by name, without the pods of its Jobs."""
    return {pod["metadata"]["name"]: pod for pod in pods if _is_server(pod, database["metadata"])}


def find_non_streaming_replicas(client: Client, database: Object, pods: Iterable[Object]) -> dict[str, bool]:
    """Find the replicas that receive no WAL, and map each name to whether the replica is certain never to catch up.

    The result is empty if the primary is not Ready. `database` is the CloudNativePG Cluster. Raises ConnectError,
    KubernetesError.
    """
    meta, status = database["metadata"], database.get("status") or {}
    servers = select_servers(database, pods)
    primary = status.get("currentPrimary", "")
    if index_conditions(servers.pop(primary, {})).get("Ready", {}).get("status") != "True":
        return {}
    rows = _query_primary(client, meta["namespace"], primary, _STREAMS).splitlines()
    diverged = status.get("divergedInstances") or ()
    return {name: name in diverged or _get_slot_name(name) in rows for name in servers if name not in rows}


def drop_lost_slot(client: Client, namespace: str, primary: str, replica: str) -> None:
    """Drop a replica's lost replication slot, so that a recreated replica can stream.

    The new replica inherits the old name and slot, and the operator never repairs a slot.
    """
    query = f"select pg_drop_replication_slot(slot_name) {_LOST_SLOTS} and slot_name = '{_get_slot_name(replica)}'"
    with suppress(ConnectError, KubernetesError):  # `status` then reports the new copy
        _query_primary(client, namespace, primary, query)


def _is_server(pod: Object, database: Object) -> bool:
    labels = pod["metadata"].get("labels") or {}
    found = (pod["metadata"]["namespace"], labels.get("cnpg.io/cluster"), labels.get("cnpg.io/podRole"))
    return found == (database["namespace"], database["name"], "instance")


def _get_slot_name(replica: str) -> str:
    return re.sub("[^a-z0-9_]+", "_", f"_cnpg_{replica}")


def _query_primary(client: Client, namespace: str, primary: str, query: str) -> str:
    with mark_as_probes():
        done = client.with_timeout(stretched(_SECONDS)).exec(primary, [*_PSQL, query], namespace, container="postgres")
    if done.code:
        hint = f"sloth kube logs {primary} --namespace {namespace}"
        raise KubernetesError("addons/postgres-replicas", f"the primary {namespace}/{primary} does not respond", hint=hint)
    return done.stdout.decode(errors="replace")
