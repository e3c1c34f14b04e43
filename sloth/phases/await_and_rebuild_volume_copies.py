"""Reads the groups of replicated volumes, waits for their copies, and deletes the PVCs that their controllers rebuild."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from sloth.applications.replication_status import drop_lost_slot, find_non_streaming_replicas
from sloth.errors import ConnectError, KubernetesError
from sloth.kube import Client
from sloth.kube.object_readiness import index_conditions
from sloth.kube.resource import Resource, format_object_key
from sloth.kube.threads import sleep
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import is_node_ready
from sloth.model.local_volume_types import Volume, build_unbound_claim, list_pod_claims
from sloth.model.progress_event_types import Activity
from sloth.model.replicated_volumes import COPY_OF, INSTANCE_OF, MIN_COPIES, SPOOL_OF, ReplicaGroup
from sloth.model.text_formatting import format_short_list
from sloth.model.timeout_factor import stretched
from sloth.phases.restart_pods_using_pvc import delete_claim, find_bound_claim, ignore_api_statuses, list_pods

Say = Callable[[str], None]
_DATABASES = Resource("postgresql.cnpg.io", "v1", "clusters", "Cluster", namespaced=True)
_SUPERSEDED = "sloth.dev/superseded"  # annotation of a Cluster whose data has gone back to a single server
_POLL_SECONDS = 2.0  # seconds
_FAILOVER_SECONDS = 180.0
_SWITCHOVER_SECONDS = 90.0
_START_SECONDS = 600.0  # for which a new PVC may wait for its pod's image


def read_replica_groups(client: Client, claims: Iterable[Object] | None = None, away: Collection[str] = ()) -> list[ReplicaGroup]:
    """Read the replica groups of these PVCs, or of all PVCs. Nodes in `away` do not count as Ready. Raises ApiError."""
    members: dict[tuple[str, str], list[Object]] = {}
    for claim in client.each("persistentvolumeclaims", "*", labels=COPY_OF) if claims is None else claims:
        if name := _read_labels(claim).get(COPY_OF):
            members.setdefault((claim["metadata"]["namespace"], name), []).append(claim)
    if not members:
        return []
    nodes = {node["metadata"]["name"] for node in client.each("nodes") if is_node_ready(node)}.difference(away)
    groups = [_read_group(client, namespace, name, own, nodes) for (namespace, name), own in members.items()]
    return [group for group in groups if group.wanted >= MIN_COPIES]


def _read_group(client: Client, namespace: str, name: str, claims: Sequence[Object], nodes: Collection[str]) -> ReplicaGroup:
    spool = next((format_object_key(claim) for claim in claims if SPOOL_OF in _read_labels(claim)), "")
    copies = [format_object_key(claim) for claim in claims if format_object_key(claim) != spool]
    lasting = {format_object_key(claim) for claim in claims if not claim["metadata"].get("deletionTimestamp")}.intersection(
        copies
    )
    all_pods = client.list("pods", namespace, labels=f"{COPY_OF}={name}")
    pods = [pod for pod in all_pods if _is_pod_ready(pod, nodes)]
    ready = {claim: pod["spec"]["nodeName"] for pod in pods for claim in list_pod_claims(pod) & lasting}
    started_pods = [pod for pod in all_pods if pod.get("status", {}).get("phase") == "Running"]
    started = {claim for pod in started_pods for claim in list_pod_claims(pod)}
    running = {claim for pod in started_pods if pod["spec"].get("nodeName") in nodes for claim in list_pod_claims(pod) & lasting}
    in_use = {format_object_key(claim) for claim in claims if _is_new_claim(claim)} - started | {
        claim for pod in pods for claim in list_pod_claims(pod)
    }
    group = ReplicaGroup(
        name=f"{namespace}/{name}", wanted=0, copies=copies, ready=ready, running=running, in_use=in_use, spool=spool
    )
    if not spool and not any(INSTANCE_OF in _read_labels(claim) for claim in claims):
        owners = [each["spec"] for each in client.each("statefulsets", namespace)]
        return replace(group, wanted=sum(x["replicas"] for x in owners if _read_labels(x["template"]).get(COPY_OF) == name))
    (database,) = client.look_up([(_DATABASES, namespace, name)])
    if database is None or _SUPERSEDED in (database["metadata"].get("annotations") or {}):
        return group
    status = database.get("status") or {}
    primary, target = (f"{namespace}/{status.get(key, '')}" for key in ("currentPrimary", "targetPrimary"))
    # Until the operator has a primary, the only data is in the StatefulSet's volume.
    wanted = database["spec"]["instances"] if status.get("currentPrimary") else 0
    group = replace(group, wanted=wanted, primary=primary, next_primary=target)
    return _without_idle_replicas(client, group, database, all_pods) if primary in ready else group


def _without_idle_replicas(client: Client, group: ReplicaGroup, database: Object, pods: Sequence[Object]) -> ReplicaGroup:
    try:
        found = find_non_streaming_replicas(client, database, pods)
    except (ConnectError, KubernetesError):  # any replica may be the only one with the last writes, so each stays needed
        return replace(group, is_confirmed=False)
    idle = {f"{database['metadata']['namespace']}/{name}": is_stale for name, is_stale in found.items()}
    ready = {claim: node for claim, node in group.ready.items() if claim not in idle}
    return replace(group, ready=ready, stale=[claim for claim, is_stale in idle.items() if is_stale])


def _read_labels(item: Object) -> Mapping[str, str]:
    return item.get("metadata", {}).get("labels") or {}


def _is_new_claim(claim: Object) -> bool:
    return (datetime.now(UTC) - datetime.fromisoformat(claim["metadata"]["creationTimestamp"])).total_seconds() < _START_SECONDS


def _is_pod_ready(pod: Object, nodes: Collection[str]) -> bool:
    is_running = pod["spec"].get("nodeName") in nodes and not pod["metadata"].get("deletionTimestamp")
    return is_running and index_conditions(pod).get("Ready", {}).get("status") == "True"


def with_redundancy(volume: Volume, groups: Iterable[ReplicaGroup]) -> Volume:
    """Return the volume with the redundancy that its replica group gives it, or unchanged if it is in no group."""
    for group in groups:
        if volume.bound and volume.claim in (*group.copies, group.spool):
            return replace(volume, copy_of=group.name, redundancy=group.judge(volume.claim, volume.nodes))
    return volume


def _await_groups(client: Client, is_pending: Callable[[ReplicaGroup], bool], seconds: float, say: Say) -> list[ReplicaGroup]:
    """Wait until no group is pending, and return the groups that are still pending at the timeout."""
    spent, told = 0.0, ""
    while (pending := list(filter(is_pending, read_replica_groups(client)))) and spent < seconds:
        if (text := f"waiting up to {seconds:g} s: {format_short_list(list(map(str, pending)))}") != told:
            say(Activity(text))
            told = text
        sleep(_POLL_SECONDS)
        spent += _POLL_SECONDS
    return pending


def wait_before_drain(names: Collection[str], seconds: float, forced: Collection[str], client: Client, say: Say) -> None:
    """Wait until every replica group with a Ready copy on these nodes can tolerate losing that copy.

    A group is skipped if the disruption budget of the same name is in `forced`. Raises KubernetesError or ApiError.
    """

    def is_needed(group: ReplicaGroup) -> bool:
        leaving = sum(node in names for node in group.ready.values())
        return group.name not in forced and leaving > (1 if group.is_complete else 0)

    if pending := _await_groups(client, is_needed, seconds, say):
        raise build_drain_refusal(names, {group.name: str(group) for group in pending})


def await_switchover(names: Collection[str], seconds: float, client: Client, say: Say) -> None:
    """Wait for the database operator to move the primary instances off these cordoned nodes. Raises ApiError.

    An eviction of the operator's own pod during a switchover would prolong the outage. After a timeout, the primary's disruption
    budget still protects the database.
    """
    moving: set[str] = set()

    def is_moving(group: ReplicaGroup) -> bool:
        if group.ready.get(group.primary) in names:
            moving.add(group.name)
            return True
        return group.name in moving and not group.is_complete  # the replicas stream only once the Service has the new primary

    _await_groups(client, is_moving, min(seconds, stretched(_SWITCHOVER_SECONDS)), say)


def build_drain_refusal(names: Collection[str], shortages: Mapping[str, str]) -> KubernetesError:
    """Build the error for nodes whose copies are needed. `shortages` describes each group."""
    return KubernetesError(
        "volumes/rebuilding",
        f"{format_short_list(list(shortages))} cannot spare the copies on {format_short_list(list(names))}, "
        "so the drain has not begun",
        detail="\n".join(shortages.values()),
        hint=suggest_pod_list_command(next(iter(shortages))),
    )


def suggest_pod_list_command(group: str) -> str:
    """Return the command that lists the pods of a group."""
    namespace, _, name = group.partition("/")
    return f"sloth kube get pods --namespace {namespace} --selector {COPY_OF}={name} --output wide"


def list_incomplete_groups(client: Client, _say: object = None) -> list[ReplicaGroup]:
    """List the groups that lack a copy. Raises ApiError."""
    return [group for group in read_replica_groups(client) if not group.is_complete]


def wait_for_rebuild(names: Collection[str], seconds: float, client: Client, say: Say) -> list[ReplicaGroup]:
    """Wait for the named groups that have enough nodes for their copies. Return all incomplete groups. Raises ApiError."""
    nodes = sum(is_node_ready(node) and not node["spec"].get("unschedulable") for node in client.each("nodes"))
    _await_groups(client, lambda group: group.name in names and not group.is_complete and group.wanted <= nodes, seconds, say)
    return list_incomplete_groups(client)


def delete_spare_copies(volumes: Sequence[Volume], client: Client, say: Say, *, have_disks: bool = False) -> bool:
    """Delete the spare copies among `volumes`, with their PVCs and pods. Raises SlothError.

    The copies' disks must be gone, unless the copies are stale replicas and `have_disks` is set.
    """
    dropped = [volume for volume in volumes if _delete_copy_if_spare(volume, client, say, has_disk=have_disks)]
    return bool(dropped)


def _delete_copy_if_spare(volume: Volume, client: Client, say: Say, *, has_disk: bool) -> bool:
    # The operator gives a new server the lowest free name, which must not be the name of the primary.
    def is_primary(group: ReplicaGroup) -> bool:
        return volume.claim in (group.primary, group.next_primary) and group.judge(volume.claim, volume.nodes) == "spare"

    if _await_groups(client, is_primary, stretched(_FAILOVER_SECONDS), say):
        say(f"Warning: {volume.title} stays until another copy is the primary; afterwards: sloth recover")
        return False
    claim = find_bound_claim(client, volume)
    group = next((each for each in read_replica_groups(client) if volume.claim in (*each.copies, each.spool)), None)
    if claim is None or group is None or with_redundancy(replace(volume, redundancy=""), [group]).redundancy != "spare":
        return False
    if has_disk and volume.claim not in group.stale:
        return False
    _delete_copy(volume, dict(claim), client, has_disk=has_disk)
    if group.primary and volume.claim != group.spool:
        namespace, _, primary = group.primary.partition("/")
        drop_lost_slot(client, namespace, primary, claim["metadata"]["name"])
    return True


def _delete_copy(volume: Volume, claim: Object, client: Client, *, has_disk: bool) -> None:
    delete_claim(client, volume, claim["metadata"], () if has_disk else volume.nodes)
    if SPOOL_OF in _read_labels(claim):  # no controller creates this PVC
        with ignore_api_statuses(409):
            client.create(build_unbound_claim(claim))
    else:  # a pod that was created in the meantime would wait for the deleted PVC for ever
        pending = [pod["metadata"] for pod in list_pods(client, volume) if not pod["spec"].get("nodeName")]
        for meta in pending:
            with ignore_api_statuses(404, 409):
                client.delete("pods", meta["name"], meta["namespace"], uid=meta["uid"])
    if has_disk:  # the provisioner deletes the files, and then the volume
        return
    with ignore_api_statuses(404):
        client.delete("persistentvolumes", volume.name)


def continue_with_last_copy(name: str, lost: Sequence[Volume], client: Client, say: Say) -> bool:
    """Continue with the last copy of a database or an object store. Raises KubernetesError, ApiError."""
    bound = [(volume, claim) for volume in lost if (claim := find_bound_claim(client, volume))]
    group = next((each for each in read_replica_groups(client) if each.name == name), None)
    survivor = group.find_sole_surviving_copy([volume.claim for volume, _ in bound]) if group else ""
    if not (group and survivor):
        return False
    if group.primary:
        _promote_to_primary(name, survivor, client, say)
    else:  # the survivor has no quorum until the other pods run again, and they then copy its objects
        for volume, claim in bound:
            _delete_copy(volume, dict(claim), client, has_disk=False)
    return True


def _promote_to_primary(name: str, survivor: str, client: Client, say: Say) -> None:
    """Make this copy of a database its primary, as `kubectl cnpg promote` does."""
    namespace, _, database = name.partition("/")
    status = {
        "targetPrimary": survivor.partition("/")[2],
        "targetPrimaryTimestamp": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ"),
        "phase": "Failing over",  # in a switchover, the server would wait for the last WAL of the former primary
        "phaseReason": "sloth recover --allow-data-loss",
    }
    client.patch(_DATABASES, database, {"status": status}, namespace, subresource="status")
    if _await_groups(client, lambda group: group.name == name and group.primary != survivor, stretched(_FAILOVER_SECONDS), say):
        hint = f"sloth kube logs {status['targetPrimary']} --namespace {namespace}"
        raise KubernetesError("volumes/rebuilding", f"{survivor} has not become the primary of {name}", hint=hint)
