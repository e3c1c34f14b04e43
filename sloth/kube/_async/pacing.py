"""Evicts the replicas of a workload gradually: the next pod is evicted when the previous pod's replacement is Ready."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from sloth.kube.tasks import sleep
from sloth.kube.wire import Object
from sloth.kube.workloads.drain_rules import Rules, Say
from sloth.kube.workloads.eviction_pacing import REPLICATED, Replicas, find_controller_uid, is_serving, last_replica_error
from sloth.kube.workloads.find_pod_workload import find_workload, format_key
from sloth.kube.workloads.object_relations import controller
from sloth.model.progress_event_types import Activity

if TYPE_CHECKING:
    from sloth.kube._async.core import AsyncCore


class _Evictions(Protocol):
    async def ask_once(self, pods: Sequence[Object]) -> bool:
        """Ask for the eviction of these pods; return whether the server accepted all."""


@dataclass
class _Workload:
    """A controller with several replicas, and its serving pods that still have to be evicted."""

    uid: str
    title: str
    namespace: str
    wanted: int
    pods: list[Object]
    waited: float = 0.0  # seconds since its last eviction


async def evict_in_turn(
    client: AsyncCore, node: str, pods: Sequence[Object], rules: Rules, evictions: _Evictions, *, say: Say
) -> None:
    """Gradually evict the `pods` whose workloads must keep serving replicas. Raises KubernetesError, ApiError.

    A workload whose eviction the server refuses is left to the rest of the drain: its disruption budget sets the pace.
    """
    workloads = await _find_workloads(client, pods)
    while workloads:
        namespaces = sorted({workload.namespace for workload in workloads})
        listed = {namespace: await client.list("pods", namespace) for namespace in namespaces}
        for workload in workloads:
            replicas = Replicas(
                workload.wanted, [pod for pod in listed[workload.namespace] if find_controller_uid(pod) == workload.uid]
            )
            due = _take_due(node, workload, replicas, rules, say)
            if due and not await evictions.ask_once(due):
                workload.pods = []
        workloads = [workload for workload in workloads if workload.pods]
        if workloads:
            await sleep(rules.every)


def _take_due(node: str, workload: _Workload, replicas: Replicas, rules: Rules, say: Say) -> list[Object]:
    """Remove the pods that may be evicted now from the workload's list, and return them. Raises KubernetesError."""
    serving = {pod["metadata"]["uid"] for pod in replicas.serving}
    left = [pod for pod in workload.pods if pod["metadata"]["uid"] in serving]
    spare = replicas.count_evictable(workload.waited, rules.seconds)
    due, workload.pods = left[:spare], left[spare:]
    if due and len(due) == len(serving):
        say(f"Warning: {workload.title} is down from now on: no other node takes its pods")
    elif left and not due and workload.waited >= rules.seconds:
        raise last_replica_error(node, workload.title, replicas, rules.seconds)
    elif left and not due and not workload.waited:
        say(Activity(f"waiting for {workload.title}: {len(serving)} of {workload.wanted} pods are ready"))
    workload.waited = 0.0 if due else workload.waited + rules.every
    return due


async def _find_workloads(client: AsyncCore, pods: Sequence[Object]) -> list[_Workload]:
    groups: dict[tuple[str, str, str], list[Object]] = {}
    for pod in filter(is_serving, pods):
        owner = controller(pod)
        if owner and owner["kind"] in REPLICATED and owner.get("apiVersion", "v1") in ("v1", "apps/v1"):
            groups.setdefault((REPLICATED[owner["kind"]], pod["metadata"]["namespace"], owner["name"]), []).append(pod)
    owners = await client.look_up([(await client.resource(kind), namespace, name) for kind, namespace, name in groups])
    workloads = []
    for (_, namespace, _), own, item in zip(groups, groups.values(), owners, strict=True):
        wanted = (item.get("spec") or {}).get("replicas", 1) if item else 0
        if wanted > 1:
            workloads.append(_Workload(find_controller_uid(own[0]), format_key(find_workload(own[0])), namespace, wanted, own))
    return workloads
