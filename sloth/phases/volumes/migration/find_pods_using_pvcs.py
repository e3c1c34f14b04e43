"""Finds the pods that use PVCs, including pods that a workload has not created yet."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from sloth.analytics.apply_limit_ranges_to_pods import LimitRanges
from sloth.analytics.node_and_pod_model import Amounts, sum_pod_resources
from sloth.model.local_volume_types import list_pod_claims
from sloth.phases.restart_pods_using_pvc import has_ended

Object = Mapping[str, Any]


@dataclass(frozen=True, kw_only=True)
class User:
    """A pod or a pod template, with the PVCs that it uses and the fields that decide where it can be scheduled."""

    title: str
    namespace: str
    labels: Mapping[str, str]
    spec: Object
    claims: frozenset[str]
    node: str = ""  # the node that the pod runs on
    is_ending: bool = False

    @cached_property
    def requests(self) -> Amounts:
        """Return the requests that the scheduler counts for the pod. In a template, a missing request defaults to the limit."""
        return {**sum_pod_resources(LimitRanges().add_defaults(self.spec), "requests"), "pods": 1}

    @property
    def priority(self) -> int:
        """Return the pod's priority. A template has only a priority class, which is assumed to be above the default."""
        return int(self.spec.get("priority", bool(self.spec.get("priorityClassName"))))


def list_claim_consumers(pods: Iterable[Object], workloads: Iterable[Object], claims: Collection[str]) -> list[User]:
    """List the existing pods, plus the future pods of `workloads` whose PVCs no existing pod uses. Other kinds are ignored."""
    users = [_build_consumer(pod, "Pod", pod, node=pod["spec"].get("nodeName", "")) for pod in pods if not has_ended(pod)]
    for item in sorted(workloads, key=lambda item: item.get("kind") != "Pod"):
        taken = {claim for user in users for claim in user.claims}
        users += [user for user in _predict_workload_pods(item, claims) if user.claims - taken]
    return users


def _predict_workload_pods(item: Object, claims: Collection[str]) -> Iterator[User]:
    kind = item.get("kind", "")
    if kind == "Pod" and not has_ended(item):
        yield _build_consumer(item, kind, item)
    elif kind in ("Deployment", "DaemonSet", "Job"):
        yield _build_consumer(item, kind, item["spec"].get("template", {}))
    elif kind == "CronJob":
        yield _build_consumer(item, kind, item["spec"]["jobTemplate"]["spec"]["template"])
    elif kind == "StatefulSet":
        yield from _predict_statefulset_pods(item, claims)


def _predict_statefulset_pods(item: Object, claims: Collection[str]) -> Iterator[User]:
    """Yield the future replicas of a StatefulSet, whose PVCs are named TEMPLATE-SET-ORDINAL (kubernetes.io, "StatefulSets")."""
    meta, spec = item["metadata"], item["spec"]
    stems = [f"{meta['namespace']}/{each['metadata']['name']}-{meta['name']}-" for each in spec.get("volumeClaimTemplates", ())]
    start = spec.get("ordinals", {}).get("start", 0)
    ordinals = set(range(start, start + spec.get("replicas", 1)))
    matches = (re.fullmatch(rf"{re.escape(stem)}(\d+)", claim) for stem in stems for claim in claims)
    ordinals |= {int(match[1]) for match in matches if match}
    for ordinal in sorted(ordinals):
        yield _build_consumer(item, "StatefulSet", spec.get("template", {}), more=[f"{stem}{ordinal}" for stem in stems])


def _build_consumer(owner: Object, kind: str, pod: Object, *, node: str = "", more: Iterable[str] = ()) -> User:
    meta = owner["metadata"]
    spec = dict(pod.get("spec", {}))
    if kind == "Pod":
        spec.pop("nodeName", None)  # in a pod, the scheduler set this field; in a template, the author did
    return User(
        title=f"{kind.lower()} {meta['name']}",
        namespace=meta["namespace"],
        labels=pod.get("metadata", {}).get("labels") or {},
        spec=spec,
        claims=frozenset({*list_pod_claims({"metadata": meta, "spec": spec}), *more}),
        node=node,
        is_ending=bool(meta.get("deletionTimestamp")),
    )
