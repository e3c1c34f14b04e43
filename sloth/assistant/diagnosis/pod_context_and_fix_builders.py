"""Defines Case, a pod under diagnosis with the workload that a fix must change, and helpers that build causes and patches."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from copy import deepcopy
from dataclasses import dataclass, replace
from typing import Any

from sloth.assistant.diagnosis.cause import Cause, Evidence
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.demote_unproven_fixes import DOUBTS
from sloth.assistant.diagnosis.symptoms import find_by_name, list_containers
from sloth.assistant.object_lookup import Target, find_builtin_resource
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import list_container_statuses
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.typed_view_base import Map, part, text
from sloth.model.change import Change, DeleteObject, Mend, PatchObject
from sloth.model.severity import Severity

WORKLOADS = ("deployments.apps", "statefulsets.apps", "daemonsets.apps")
SETTLING_SECONDS = 20  # seconds in which controllers usually do their work
# Leads that are no objects of the API. The first two may get the name of a node.
MACHINES, NETWORK, DNS, CONTROL_PLANE = (Target(each, "", "") for each in ("machines", "network", "dns", "control-plane"))
KUBELET, DNS_LOGS = Target("kubelet", "", ""), Target("dns", "", "logs")
_MERGED_BY_NAME = {"containers", "initContainers", "env", "volumes", "imagePullSecrets", "schedulingGates"}
_TEMPLATES = {"CronJob": ("spec", "jobTemplate", "spec", "template"), "Pod": ()}


@dataclass(frozen=True)
class Fix:
    """A proposed change of a pod's spec. `edit` modifies the spec in place."""

    title: str
    edit: Callable[[dict[str, Any]], object]


@dataclass(frozen=True)
class Case:
    """A pod under diagnosis, with its owning workload. `pod` is the owner's template if no pod could be created.

    `events` are ordered newest first. `name` is the name of a container.
    """

    reader: Reader
    owner: Object
    pod: Map
    events: Sequence[Object] = ()
    name: str = ""

    @property
    def spec(self) -> Map:
        return part(self.pod, "spec")

    @property
    def namespace(self) -> str:
        return text(self.owner["metadata"], "namespace")

    @property
    def label(self) -> str:
        """The owner's namespace and name, such as `shop/web`."""
        return f"{self.namespace}/{self.owner['metadata']['name']}"

    @property
    def container(self) -> Map:
        return find_by_name(list_containers(self.spec), self.name)

    @property
    def status(self) -> Map:
        """The status of the container."""
        return find_by_name(list_container_statuses(self.pod), self.name)

    @property
    def who(self) -> str:
        """The container's name for messages, such as `container app` or `init container app`."""
        return f"{'init ' if find_by_name(self.spec.get('initContainers') or (), self.name) else ''}container {self.name}"

    def conclude(
        self, code: str, summary: str, evidence: Sequence[Evidence] = (), fix: Fix | Mend | None = None, **more: Any
    ) -> Cause:
        cause = build_cause(self.owner, code, summary, evidence, **more)
        if self.pod.get("kind") == "Pod":
            cause = replace(cause, pod=to_target(self.pod), container=self.name)
        if not isinstance(fix, Fix):
            return replace(cause, fix=fix)
        workload_fix = self._build_workload_patch(fix)
        advice = f"{fix.title}, where it is defined: this {self.owner['kind']} cannot be changed so in place."
        return replace(cause, fix=workload_fix, advice=cause.advice if workload_fix else advice)

    def build_container_fix(self, title: str, values: Map) -> Fix:
        """Return a Fix that merges `values` into the container. A value of None deletes its key."""
        return Fix(title, lambda spec: apply_merge_patch(find_by_name(list_containers(spec), self.name), values))

    def plan_stuck_pod_deletion(self) -> list[Change]:
        """Return the change that deletes the pod if it belongs to a StatefulSet.

        A StatefulSet does not replace a pod that never became ready (kubernetes.io, "StatefulSets", Forced rollback).
        """
        name = text(part(self.pod, "metadata"), "name")
        stuck = self.owner["kind"] == "StatefulSet" and name
        return [DeleteObject(kind="pods", name=name, namespace=self.namespace)] if stuck else []

    def _build_workload_patch(self, fix: Fix) -> Mend | None:
        kind = self.owner["kind"]
        before = part(get_pod_template(self.owner), "spec")
        after = deepcopy(dict(before))
        fix.edit(after)
        patch = _build_strategic_patch(before, after)
        # An operator would undo the change; a Job's template and most of a pod are immutable.
        if not patch or controller(self.owner) or kind == "Job" or (kind == "Pod" and not _can_patch_pod(patch)):
            return None
        for key in reversed((*_TEMPLATES.get(kind, ("spec", "template")), "spec")):
            patch = {key: patch}
        return Mend(title=fix.title, changes=(build_patch(self.owner, patch, how="strategic"), *self.plan_stuck_pod_deletion()))


def build_cause(item: Map, code: str, summary: str, evidence: Sequence[Evidence] = (), **more: Any) -> Cause:
    """Return a Cause whose subject is this object."""
    more.setdefault("doubt", DOUBTS.get(code, ""))
    return Cause(code=code, subject=str(to_target(item)), summary=summary, evidence=tuple(evidence), **more)


def build_suspicion(item: Map, code: str, summary: str, doubt: str, evidence: Sequence[Evidence] = (), **more: Any) -> Cause:
    """Return a possible cause in an object that Kubernetes may report as healthy."""
    return build_cause(item, code, summary, evidence, doubt=doubt, weight="suspicion", severity=Severity.WARNING, **more)


def to_target(item: Map) -> Target:
    group, meta = text(item, "apiVersion").rpartition("/")[0], item["metadata"]
    kind = f"{item['kind']}.{group}".rstrip(".")
    known = find_builtin_resource(kind)
    return Target(known.full_name if known else kind, meta.get("namespace", ""), meta["name"])


def build_patch(item: Map, patch: Map, **more: Any) -> PatchObject:
    target = to_target(item)
    return PatchObject(kind=target.kind, name=target.name, namespace=target.namespace, patch=patch, **({"how": "merge"} | more))


def build_patch_fix(item: Map, title: str, patch: Map) -> Mend:
    """Return a fix that changes the object with a merge patch."""
    return Mend(title=title, changes=(build_patch(item, patch),))


def get_pod_template(owner: Map) -> Map:
    """Return the pod template of a workload, or the object itself if it is a pod."""
    for key in _TEMPLATES.get(text(owner, "kind"), ("spec", "template")):
        owner = part(owner, key)
    return owner


async def find_owner(reader: Reader, item: Object) -> Object:
    """Return the topmost readable workload that owns the pod, or the pod itself."""
    while (above := controller(item)) and above.get("apiVersion") in ("apps/v1", "batch/v1"):
        found = await reader.get(to_target({**above, "metadata": above}).kind, item["metadata"]["namespace"], above["name"])
        if found is None or found["kind"] == item["kind"] or item["kind"] in ("Deployment", "CronJob"):
            break
        item = found
    return item


def apply_merge_patch(target: Any, values: Map) -> None:
    """Merge `values` into `target` in place, as a JSON merge patch does."""
    for key, value in values.items():
        if isinstance(value, dict):
            apply_merge_patch(target.setdefault(key, {}), value)
        elif value is None:
            target.pop(key, None)
        else:
            target[key] = value


def _build_strategic_patch(before: Map, after: Map) -> dict[str, Any]:
    """The strategic merge patch between two pod specs."""
    patch: dict[str, Any] = {key: None for key in before if key not in after}
    for key, new in after.items():
        old = before.get(key)
        if new == old:
            continue
        if isinstance(new, dict) and isinstance(old, dict):
            patch[key] = _build_strategic_patch(old, new)
        elif key in _MERGED_BY_NAME and old:
            patch[key] = [
                {"name": x["name"], **_build_strategic_patch(find_by_name(old, x["name"]), x)} for x in new if x not in old
            ]
            patch[key] += [{"name": x["name"], "$patch": "delete"} for x in old if not find_by_name(new, x["name"])]
        else:
            patch[key] = new
    return patch


def _can_patch_pod(patch: Map) -> bool:
    """Return whether the patch changes only mutable fields of a pod (kubernetes.io, "Pods", Pod update and replacement)."""
    others = patch.keys() - {"containers", "initContainers", "tolerations", "schedulingGates"}
    return not others and all(each.keys() == {"name", "image"} for each in list_containers(patch))
