"""Finds the changes that let a second pod write to a PVC.

ReadWriteOnce limits a volume to one node, not to one pod (kubernetes.io, "Persistent Volumes", Access Modes).
Only its author knows whether a program can share its files, so this loss is announced and needs no consent.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from sloth.kube.builtin_kinds import BY_NAME
from sloth.kube.generator_calls import Call
from sloth.kube.losses.cached_cluster_reader import Reader
from sloth.kube.losses.count_pvc_writers import (
    POD_KINDS,
    REPLACING_AT_ONCE,
    count_writers,
    is_multi_node_writable,
    overlaps_in_rollout,
    overlaps_in_schedule,
    read_grace_period,
    read_int_field,
)
from sloth.kube.losses.normalize_custom_workloads import has_increased_count, read_as_workload, read_autoscaling
from sloth.kube.losses.object_properties import is_custom, namespace_of, spec_of
from sloth.kube.losses.write_and_loss_types import Loss, Write, make_loss
from sloth.kube.merge_patch import apply_merge_patch
from sloth.kube.resource import Resource, format_object_title
from sloth.kube.wire import Object
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.typed_view_base import Map, part, text

WITH_PODS = [BY_NAME[kind.lower()] for kind in POD_KINDS]
_AUTOSCALERS = Resource("autoscaling", "v2", "horizontalpodautoscalers", "HorizontalPodAutoscaler", namespaced=True)
_CLAIMS = BY_NAME["pvc"]
IN_DRAIN = "a drain starts the replacement of its pod on another node while that pod shuts down"
_STARTING_ROLLOUT = ("template", "restartAt")  # the second is of Argo Rollouts
_REMEDIES = {"Deployment": "; the strategy Recreate avoids that", "DaemonSet": "; `maxSurge: 0` avoids that"}
_MAX_NAMED = 3


class _Overlap(NamedTuple):
    """The reason why several pods may write to one PVC. `is_first`: the PVC has exactly one writer so far."""

    claim: str
    why: str
    is_first: bool


def find_second_writers(writes: Sequence[Write]) -> Call[list[Loss]]:
    """Find only the second writers of changes that are made together."""
    search = WriterSearch(writes)
    losses = []
    for write in writes:
        losses += yield from search.judge(write)
    return list(dict.fromkeys(losses))


def find_restart_writers(workloads: Sequence[Object]) -> Call[list[Loss]]:
    """Find the second writers of a `rollout restart` of these workloads."""
    restart = {"spec": {"template": {"metadata": {"annotations": {"kubectl.kubernetes.io/restartedAt": "now"}}}}}
    return find_second_writers(
        [Write("change", item, apply_merge_patch(item, restart)) for item in workloads if count_writers(item)]
    )


def describe_second_writer(claim: str, namespace: str, why: str) -> Loss:
    """Return the warning of a second writer on a claim."""
    item = {"kind": _CLAIMS.kind, "metadata": {"name": claim, "namespace": namespace}}
    return make_loss("writer", item, f"may get a second writer, which can corrupt its data: {why}", needs_consent=False)


class WriterSearch:
    """Finds the second writers of changes that are made together. Reads nothing for a built-in workload without PVCs."""

    def __init__(self, writes: Sequence[Write]) -> None:
        self._reader = Reader()  # its own: what it cannot read must not make a change need consent
        self._planned = [item for item in map(_get_resulting_object, writes) if item]
        self._writers: dict[str, dict[str, list[Object]]] = {}  # by namespace and claim

    def judge(self, write: Write) -> Call[list[Loss]]:
        """Return a loss for each PVC to which this change lets several pods write."""
        if is_custom(write.live):
            if not namespace_of(write.live):
                return []
            write = yield from self._convert_to_workload_write(write)
        result = _get_resulting_object(write)
        live = None if write.action == "create" else write.live
        namespace = namespace_of(write.live)
        if result is None:
            overlaps = yield from self._judge_deletion(write)
        elif read_autoscaling(result):
            overlaps = yield from self._judge_autoscaler(live, result, namespace)
        else:
            overlaps = yield from self._judge_growth(live, result, namespace)
            overlaps += _judge_replacement(write, result)
            overlaps += _judge_schedule(live, result)
        losses = {}
        for overlap in overlaps:
            is_at_risk = yield from self._is_at_risk(overlap, namespace)
            if is_at_risk and overlap.claim not in losses:
                losses[overlap.claim] = describe_second_writer(overlap.claim, namespace, overlap.why)
        return list(losses.values())

    def _convert_to_workload_write(self, write: Write) -> Call[Write]:
        """Convert the change of a custom object into the change of a workload, if the object can start pods."""
        result = _get_resulting_object(write)
        if result is None or read_autoscaling(result):
            return write
        spec = spec_of(result)
        if not (
            count_writers(result)
            or spec.keys() & {"workloadRef", "jobTargetRef"}
            or has_increased_count(spec_of(write.live), spec)
        ):
            return write
        before = yield from self._read_as_workload(write.live)
        if write.action == "create":
            return replace(write, live=before)
        after = yield from self._read_as_workload(result)
        return replace(write, live=before, result=after)

    def _read_as_workload(self, item: Object) -> Call[Object]:
        referenced = yield from self._read_target(part(spec_of(item), "workloadRef"), namespace_of(item))
        return (yield from read_as_workload(self._reader, item, referenced))

    def _read_target(self, reference: Map, namespace: str) -> Call[Object | None]:
        """Return the workload or custom object that a reference names."""
        kind, name = _get_kind_and_name(reference)
        resource = BY_NAME[kind.lower()] if kind in POD_KINDS else None
        if is_custom(dict(reference)):
            resource = yield from self._reader.find_kind(dict(reference))
        if resource is None or not name:
            return None
        return (yield from self._read_planned_or_live(resource, name, namespace))

    def _is_at_risk(self, overlap: _Overlap, namespace: str) -> Call[bool]:
        """Tell whether an overlap endangers the PVC. A shared PVC counts only when sharing begins; an unreadable one always."""
        claim = yield from self._read_planned_or_live(_CLAIMS, overlap.claim, namespace)
        modes = spec_of(claim or {}).get("accessModes")
        if not isinstance(modes, list):
            return True
        return "ReadWriteOncePod" not in modes and (overlap.is_first or "ReadWriteMany" not in modes)

    def _judge_growth(self, live: Object | None, result: Object, namespace: str) -> Call[list[_Overlap]]:
        before = count_writers(live) if live else {}
        after = count_writers(result)
        overlaps = [
            _Overlap(claim, f"{format_object_title(result)} runs {count} pods on it", before.get(claim) == 1)
            for claim, count in after.items()
            if count > before.get(claim, 1)
        ]
        gained = [claim for claim in after if claim not in before]
        if not gained:
            return overlaps
        for claim in gained:
            others = yield from self._list_other_writers(result, claim, namespace)
            if others:
                why = f"{format_object_title(result)} mounts it beside {', '.join(sorted(others)[:_MAX_NAMED])}"
                overlaps.append(_Overlap(claim, why, sum(others.values()) == 1))
            elif BY_NAME["pods"] in self._reader.unreadable:
                overlaps.append(
                    _Overlap(claim, f"{format_object_title(result)} mounts it, and other pods cannot be read", is_first=False)
                )
        for autoscaler in (yield from self._reader.read_all([_AUTOSCALERS], namespace, whole=True)):
            if _get_kind_and_name(part(spec_of(autoscaler), "scaleTargetRef")) == _get_kind_and_name(result):
                overlaps += _judge_autoscaler_maximum(autoscaler, result)
        return overlaps

    def _judge_autoscaler(self, live: Object | None, result: Object, namespace: str) -> Call[list[_Overlap]]:
        before = read_autoscaling(live) if live else {}
        after = read_autoscaling(result)
        reference = part(after, "scaleTargetRef")
        grows = any(read_int_field(after, field) > read_int_field(before, field) for field in ("minReplicas", "maxReplicas"))
        if reference == before.get("scaleTargetRef") and not grows:
            return []
        target = yield from self._read_target(reference, namespace)
        if target and is_custom(target):
            target = yield from self._read_as_workload(target)
        return _judge_autoscaler_maximum(result, target) if target else []

    def _judge_deletion(self, write: Write) -> Call[list[_Overlap]]:
        """Find the overlaps when a controller replaces a deleted pod. Without a grace period, no controller can wait for it."""
        pod = write.live
        if write.action != "delete" or pod["kind"] != "Pod" or part(pod, "status").get("phase") not in ("Running", "Unknown"):
            return []
        owner = controller(pod)
        is_forced = write.is_forced or read_grace_period(pod) == 0
        if not owner or not (is_forced or owner.get("kind") in REPLACING_AT_ONCE):
            return []
        state = "may still run" if is_forced else "shuts down"
        why = IN_DRAIN if write.drains else f"the replacement of {format_object_title(pod)} starts while that pod {state}"
        overlaps = []
        for claim in count_writers(pod):
            is_reached = not write.drains or (yield from self._is_claim_multi_node(claim, namespace_of(pod)))
            if not is_reached:
                continue
            writers = yield from self._list_writers(claim, namespace_of(pod))
            is_alone = sum(each["kind"] == "Pod" for each in writers) <= 1
            if is_alone or not write.drains:
                overlaps.append(_Overlap(claim, why, is_alone))
        return overlaps

    def _is_claim_multi_node(self, name: str, namespace: str) -> Call[bool]:
        """Tell whether a second node can mount a PVC that is in use. An unreadable PVC counts as mountable."""
        claim = yield from self._read_planned_or_live(_CLAIMS, name, namespace)
        if claim is None:
            return True
        volume = None
        if volume_name := text(spec_of(claim), "volumeName"):
            volume = yield from self._read_planned_or_live(BY_NAME["pv"], volume_name, "")
        return is_multi_node_writable(volume or claim)

    def _list_other_writers(self, item: Object, claim: str, namespace: str) -> Call[dict[str, int]]:
        """Count pods by the title of their topmost workload, which stays the same while pods come and go."""
        writers = yield from self._list_writers(claim, namespace)
        family = {_get_kind_and_name(item), _get_kind_and_name(controller(item) or {})}
        others = [each for each in writers if _get_kind_and_name(each) not in family]
        owners = {_get_kind_and_name(item), *map(_get_kind_and_name, others)}
        return {
            format_object_title(each): count_writers(each)[claim]
            for each in others
            if _get_kind_and_name(controller(each) or {}) not in owners
        }

    def _list_writers(self, claim: str, namespace: str) -> Call[list[Object]]:
        """List the objects that write to a PVC.

        Objects that the same plan stops are included, because nothing waits for their pods to end.
        """
        if namespace not in self._writers:
            live = yield from self._reader.read_all(WITH_PODS, namespace, whole=True)
            self._writers[namespace] = {}
            for item in (*live, *(each for each in self._planned if namespace_of(each) == namespace)):
                for name in count_writers(item):
                    self._writers[namespace].setdefault(name, []).append(item)
        return self._writers[namespace].get(claim, [])

    def _read_planned_or_live(self, kind: Resource, name: str, namespace: str) -> Call[Object | None]:
        """Return an object as the changes leave it."""
        for item in self._planned:
            if _get_kind_and_name(item) == (kind.kind, name) and namespace_of(item) == namespace:
                return item
        if "/" in name or "%" in name or name in (".", ".."):  # the server accepts such a reference, but no such object
            return None
        return (yield from self._reader.read_one(kind, name, namespace))


def _judge_autoscaler_maximum(autoscaler: Object, target: Object) -> list[_Overlap]:
    now = count_writers(target)
    largest = apply_merge_patch(target, {"spec": {"replicas": read_int_field(read_autoscaling(autoscaler), "maxReplicas")}})
    return [
        _Overlap(claim, f"{format_object_title(autoscaler)} runs up to {count} pods on it", now.get(claim) == 1)
        for claim, count in count_writers(largest).items()
        if count > now.get(claim, 1)
    ]


def _judge_schedule(live: Object | None, result: Object) -> list[_Overlap]:
    """Find the PVCs on which a CronJob's runs newly overlap, or overlap under a changed schedule."""
    if not overlaps_in_schedule(result):
        return []
    before = count_writers(live) if live else {}
    is_as_before = live and overlaps_in_schedule(live) and spec_of(live).get("schedule") == spec_of(result).get("schedule")
    why = f"{format_object_title(result)} can start a run before the last one has ended; `concurrencyPolicy: Forbid` avoids that"
    return [
        _Overlap(claim, why, before.get(claim) == 1) for claim in count_writers(result) if not (is_as_before and claim in before)
    ]


def _judge_replacement(write: Write, result: Object) -> list[_Overlap]:
    """Find the PVCs with a single pod on which a rollout or a recreation lets the old and the new pod overlap."""
    live = write.live
    after = count_writers(result)
    claims = [claim for claim, count in count_writers(live).items() if count == 1 and claim in after]
    if write.action == "create" or not claims:
        return []
    why = f"{format_object_title(live)} starts its new pod before the old one has ended"
    if write.action == "change":
        rolls = spec_of(live).get("paused") or any(
            spec_of(live).get(key) != spec_of(result).get(key) for key in _STARTING_ROLLOUT
        )
        if not (rolls and overlaps_in_rollout(result)):
            return []
        why += _REMEDIES.get(live["kind"], "")
    elif live["kind"] in ("Pod", "StatefulSet", "CronJob") or write.propagation == "Foreground":
        return []  # the new pod waits: for its name, its schedule or the deletion
    return [_Overlap(claim, why, is_first=True) for claim in claims]


def _get_resulting_object(write: Write) -> Object | None:
    return write.live if write.action == "create" else write.result


def _get_kind_and_name(item: Map) -> tuple[str, str]:
    """Return kind and name of an object, or of a reference to one."""
    named = part(item, "metadata") or item
    return text(item, "kind"), text(named, "name") or text(named, "generateName")
