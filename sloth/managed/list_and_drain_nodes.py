"""Lists, waits for and drains the nodes of a managed cluster through the Kubernetes API."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from sloth.errors import KubernetesError
from sloth.kube.workloads.object_health import is_node_ready
from sloth.managed.saved_pool_layout import find_newest_minor, parse_minor_version
from sloth.model.managed_cluster_types import GROUP_LABEL, POOL_LABEL, Member, NodePool
from sloth.model.node import CORDONED_ANNOTATION, NO_BALANCERS_LABEL
from sloth.model.spec import ClusterSpec
from sloth.model.timeout_factor import stretched
from sloth.phases.drain import DEFAULT_DRAIN_TIMEOUT, build_drain_rules, refuse_container_file_loss

if TYPE_CHECKING:
    from sloth.kube import Client

READY_TIMEOUT = 600.0  # seconds for the nodes of a pool that the cloud has created
_PAUSE = 2.0  # seconds between two looks
Say = Callable[[str], None]


def list_members(client: Client, _say: object = None) -> tuple[Member, ...]:
    """List the cluster's nodes. Raises ApiError."""
    return tuple(map(_parse_node, client.each("nodes")))


def _parse_node(node: Mapping[str, Any]) -> Member:
    meta, status = node["metadata"], node.get("status") or {}
    labels = meta.get("labels") or {}
    addresses = {each["type"]: each["address"] for each in status.get("addresses") or ()}
    return Member(
        name=meta["name"],
        pool=labels.get(POOL_LABEL, ""),
        group=labels.get(GROUP_LABEL, ""),
        zone=labels.get("topology.kubernetes.io/zone", ""),
        address=addresses.get("ExternalIP") or addresses.get("InternalIP", ""),
        version=(status.get("nodeInfo") or {}).get("kubeletVersion", ""),
        ready=is_node_ready(node),
        cordoned=bool((node.get("spec") or {}).get("unschedulable")),
        held=(meta.get("annotations") or {}).get(CORDONED_ANNOTATION, ""),
        exclusion=labels.get(NO_BALANCERS_LABEL, ""),
    )


def count_ready(members: Sequence[Member], pool: NodePool) -> int:
    return sum(member.ready for member in members if member.group == pool.name)


def list_outdated_nodes(members: Sequence[Member], pool: NodePool) -> list[str]:
    """List the pool's ready, uncordoned nodes that are older than the version that the cloud reports for the pool.

    AKS reports the requested version.
    """
    serving = [member for member in members if member.group == pool.name and member.ready and not member.cordoned]
    return [x.name for x in serving if x.version and find_newest_minor(x.version, pool.version) != parse_minor_version(x.version)]


def wait_until_ready(pools: Sequence[NodePool], client: Client, say: Say) -> None:
    """Wait until each pool has its full count of Ready nodes. Raises KubernetesError or ApiError."""
    from sloth.kube.threads import sleep

    reported = ""
    for _ in range(int(stretched(READY_TIMEOUT) / _PAUSE) + 1):
        members = list_members(client)
        late = {pool.name: (ready, pool.count) for pool in pools if (ready := count_ready(members, pool)) < pool.count}
        if not late:
            return
        if (text := ", ".join(f"{name}: {ready} of {count} nodes Ready" for name, (ready, count) in late.items())) != reported:
            say(reported := text)
        sleep(_PAUSE)
    hint = f"sloth kube describe nodes --selector {GROUP_LABEL}={next(iter(late))}"
    raise KubernetesError(
        "managed/nodes-late", f"pools are not complete after {stretched(READY_TIMEOUT):g} s: {reported}", hint=hint
    )


def drain_members(
    spec: ClusterSpec,
    members: Sequence[Member],
    client: Client,
    say: Say,
    *,
    seconds: float = 0.0,
    budgets: Collection[str] = (),
    in_turn: bool = False,
    pods: Collection[str] = (),
) -> bool:
    """Drain the nodes one at a time, each within `seconds` or its pool's timeout.

    Raises KubernetesError, which names the blocking disruption budgets.
    """
    timeouts = {pool.name: pool.drain_timeout for pool in spec.pools}
    for member in members:
        how = build_drain_rules(
            seconds or timeouts.get(member.pool, DEFAULT_DRAIN_TIMEOUT), lives=member.ready, budgets=budgets, pods=pods
        )
        how = replace(how, in_turn=in_turn)
        refuse_container_file_loss(member.name, how, client)
        try:
            client.maintenance.drain(member.name, how, refused=say)
        except KubernetesError as error:
            if error.code != "kube/not-found":  # else the cloud has deleted it meanwhile
                raise
    return True


def node_rows(members: Sequence[Member], provider: str) -> list[dict[str, Any]]:
    """Return the rows of the node table for `status` and `nodes list`."""
    return [
        {
            "name": member.name,
            "pool": member.pool,
            "role": "worker",
            "provider": provider,
            "zone": member.zone,
            "address": member.address,
            "version": member.version,
            "state": "cordoned" if member.cordoned else "joined",
            "ready": "Ready" if member.ready else "NotReady",
        }
        for member in members
    ]
