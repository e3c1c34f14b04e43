"""The revisions of a workload: ReplicaSets of a Deployment, ControllerRevisions of a StatefulSet or DaemonSet.

Annotations and labels: kubernetes.io, "Well-Known Labels, Annotations and Taints"; who keeps what where:
"Deployments" (rolling back) and "Perform a Rollback on a DaemonSet" (understanding DaemonSet revisions).
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Any

from sloth.errors import UsageError
from sloth.kube.resource import Resource
from sloth.kube.selectors_patches_and_pages import PatchKind, format_label_selector
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from sloth.kube.wire import Object
from sloth.kube.workloads.object_relations import controller

REVISION_ANNOTATION = "deployment.kubernetes.io/revision"
CAUSE = "kubernetes.io/change-cause"
HASH = "pod-template-hash"
# Annotations of the Deployment as it is now, not of the revision that comes back.
_PRESERVED_ANNOTATIONS = frozenset(
    {
        LAST_APPLIED, REVISION_ANNOTATION, "deployment.kubernetes.io/revision-history",
        "deployment.kubernetes.io/desired-replicas", "deployment.kubernetes.io/max-replicas",
        "deprecated.deployment.rollback.to",
    }
)  # fmt: skip
ROLLING = ("Deployment", "StatefulSet", "DaemonSet")


@dataclass(frozen=True, slots=True)
class Revision:
    """One revision of a workload: its number, change cause (if given), pod template, and the object that stores it."""

    number: int
    cause: str
    template: Object
    kept_in: Object
    current: bool = False


def require_rollout_kind(resource: Resource) -> Resource:
    """Return `resource` unchanged. Raises UsageError if the kind has no rollouts."""
    if resource.group != "apps" or resource.kind not in ROLLING:
        raise UsageError(
            "kube/no-rollout",
            f"a {resource.kind} has no rollouts",
            detail=f"kinds with rollouts: {', '.join(ROLLING)}",
            hint="fill in `sloth kube rollout status deploy/NAME`",
        )
    return resource


def locate_revisions(item: Object) -> tuple[str, str]:
    """Return the kind of the objects that store a workload's revisions, and the label selector that finds them."""
    return "replicasets" if item["kind"] == "Deployment" else "controllerrevisions", format_label_selector(
        item["spec"]["selector"]
    )


def list_revisions(item: Object, kept: Iterable[Object]) -> list[Revision]:
    """Return the revisions of the workload `item` among the objects in `kept`, oldest first."""
    make = _parse_replica_set if item["kind"] == "Deployment" else _parse_controller_revision
    found = [make(each, item) for each in kept if (controller(each) or {}).get("uid") == item["metadata"]["uid"]]
    found.sort(key=lambda each: each.number)
    if found and item["kind"] == "DaemonSet":  # nothing says which is the current one: it is the latest
        found[-1] = replace(found[-1], current=True)
    return found


def _parse_replica_set(each: Object, item: Object) -> Revision:
    notes = each["metadata"].get("annotations") or {}
    number = int(notes.get(REVISION_ANNOTATION) or 0)
    now = (item["metadata"].get("annotations") or {}).get(REVISION_ANNOTATION) == str(number)
    return Revision(number, str(notes.get(CAUSE, "")), _strip_hash_label(each["spec"]["template"]), each, now)


def _strip_hash_label(template: Object) -> Object:
    """Return the pod template without the hash label that a Deployment's controller adds."""
    meta = template.get("metadata") or {}
    labels = {key: value for key, value in (meta.get("labels") or {}).items() if key != HASH}
    return {**template, "metadata": {**meta, "labels": labels}}


def _parse_controller_revision(each: Object, item: Object) -> Revision:
    meta = each["metadata"]
    template: dict[str, Any] = ((each.get("data") or {}).get("spec") or {}).get("template") or {}
    bare = {key: value for key, value in template.items() if not key.startswith("$")}
    now = (item.get("status") or {}).get("updateRevision") == meta["name"]
    return Revision(int(each.get("revision") or 0), str((meta.get("annotations") or {}).get(CAUSE, "")), bare, each, now)


def select_revision(found: list[Revision], number: int, name: str) -> Revision:
    """Return the revision with this number; 0 means the revision before the latest. Raises UsageError if it is missing."""
    if number == 0:
        if len(found) < 2:
            raise _no_revision_error(name, "there is no revision before the current one", found)
        return found[-2]
    for each in found:
        if each.number == number:
            return each
    raise _no_revision_error(name, f"there is no revision {number}", found)


def _no_revision_error(name: str, why: str, found: list[Revision]) -> UsageError:
    kept = ", ".join(str(each.number) for each in found) or "none"
    return UsageError(
        "kube/no-revision", f"{name}: {why}", detail=f"revisions: {kept}", hint=f"sloth kube rollout history {name}"
    )


def is_same_template(one: Any, other: Any) -> bool:
    """Whether two pod templates are equal but for empty values, which older servers wrote (`creationTimestamp: null`)."""
    return bool(_drop_empty_values(one) == _drop_empty_values(other))


def _drop_empty_values(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: inner for key, each in value.items() if (inner := _drop_empty_values(each)) not in (None, {}, [])}
    return [_drop_empty_values(each) for each in value] if isinstance(value, list) else value


def restore_annotations(wanted: Revision, item: Object) -> dict[str, str]:
    """Return the workload's annotations after a rollback. As with kubectl, a Deployment gets those of the revision."""
    then, now = (each["metadata"].get("annotations") or {} for each in (wanted.kept_in, item))
    if item["kind"] != "Deployment":
        return dict(now)
    return {key: value for key, value in then.items() if key not in _PRESERVED_ANNOTATIONS} | {
        key: now[key] for key in now if key in _PRESERVED_ANNOTATIONS
    }


def build_rollback_patch(wanted: Revision, item: Object) -> tuple[PatchKind, Any]:
    """Return the patch that rolls a workload back to a revision, as kubectl sends it."""
    if item["kind"] != "Deployment":
        # What a ControllerRevision keeps is this very patch: the template, with `$patch: replace` in it.
        return "strategic", wanted.kept_in["data"]
    return "json", [
        {"op": "replace", "path": "/spec/template", "value": wanted.template},
        {"op": "add", "path": "/metadata/annotations", "value": restore_annotations(wanted, item)},
    ]
