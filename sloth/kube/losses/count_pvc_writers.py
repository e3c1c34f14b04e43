"""Determines which PVCs the pods of a workload can write to, and how many of those pods run at once.

Manifests come here before a server has checked them or filled in its defaults.
"""

from __future__ import annotations

import re

from sloth.kube.losses.object_properties import group_of, is_custom, spec_of
from sloth.kube.pod_security_violations import get_pod_template
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import Map, part, parts, text
from sloth.model.local_volume_types import is_local_volume

POD_KINDS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "ReplicationController", "CronJob", "Job", "Pod")
REPLACING_AT_ONCE = ("ReplicaSet", "ReplicationController", "Job")  # they do not wait until a deleted pod has ended
_ROLLING_KINDS = (("apps", "Deployment"), ("argoproj.io", "Rollout"), ("serving.knative.dev", "Service"))
# Kubernetes enforces ReadWriteOnce when it attaches a volume, and file shares are mounted without that step.
_FILE_SHARES = ("nfs.csi.k8s.io", "smb.csi.k8s.io", "efs.csi.aws.com", "file.csi.azure.com", "filestore.csi.storage.gke.io")
_MINUTE = 60
_HOUR = 3600
_SHORTEST_DAY = 23 * _HOUR  # when summer time begins
_GRACE = 30  # the default of `terminationGracePeriodSeconds`
_MAX_ORDINALS = 1000  # a user may type any number of replicas


def count_writers(item: Object) -> dict[str, int]:
    """Return the number of pods that the object runs on each claim, without those that only read."""
    has_pods = bool(part(spec_of(item), "template")) if is_custom(item) else item["kind"] in POD_KINDS
    pods = _count_pods(item) if has_pods else 0
    if pods < 1:
        return {}
    pod_spec = part(get_pod_template(item), "spec")
    written = _list_written_volumes(pod_spec)
    templates = {text(part(each, "metadata"), "name") for each in parts(spec_of(item), "volumeClaimTemplates")}
    counts = {}
    for volume in parts(pod_spec, "volumes"):
        source = part(volume, "persistentVolumeClaim")
        if text(source, "claimName") and not source.get("readOnly") and text(volume, "name") in written - templates:
            counts[text(source, "claimName")] = pods
    if item["kind"] != "StatefulSet":
        return counts
    first = read_int_field(part(spec_of(item), "ordinals"), "start", 0)
    for template in sorted(templates & written):
        for ordinal in range(first, first + min(pods, _MAX_ORDINALS)):
            counts[f"{template}-{text(item['metadata'], 'name')}-{ordinal}"] = 1
    return counts


def overlaps_in_rollout(item: Object) -> bool:
    """Tell whether a new pod can start while the one that it replaces still runs."""
    spec = spec_of(item)
    if (group_of(item), item["kind"]) in _ROLLING_KINDS or part(spec, "strategy").get("type") == "RollingUpdate":
        # Also with `maxSurge: 0`: a pod that is shutting down does not count (kubernetes.io, "Deployments").
        return not spec.get("paused") and part(spec, "strategy").get("type") != "Recreate"
    strategy = part(spec, "updateStrategy")
    surges = part(strategy, "rollingUpdate").get("maxSurge") not in (None, 0, "0%")
    return surges and strategy.get("type") != "OnDelete"


def overlaps_in_schedule(item: Object) -> bool:
    """Tell whether a run of a CronJob can start before the last has ended. `Replace` does not wait for the pod it deletes."""
    spec = spec_of(item)
    if item["kind"] != "CronJob" or spec.get("concurrencyPolicy") == "Forbid":
        return False
    deadline = read_int_field(part(part(spec, "jobTemplate"), "spec"), "activeDeadlineSeconds", 0)
    return not deadline or deadline + read_grace_period(item) > _estimate_min_interval(text(spec, "schedule"))


def is_multi_node_writable(storage: Object) -> bool:
    """Tell whether pods on two nodes can write to a volume at once. A claim can stand in for its volume."""
    spec = spec_of(storage)
    modes = spec.get("accessModes") or ()
    if "ReadWriteOncePod" in modes or is_local_volume(spec):
        return False
    return "ReadWriteMany" in modes or "nfs" in spec or part(spec, "csi").get("driver") in _FILE_SHARES


def count_job_pods(job_spec: Map) -> int:
    """Return the number of pods that a Job runs at once."""
    parallelism = read_int_field(job_spec, "parallelism")
    return min(parallelism, read_int_field(job_spec, "completions", parallelism))


def read_grace_period(item: Object) -> int:
    """Return the seconds that the object's pods have to shut down."""
    return read_int_field(part(get_pod_template(item), "spec"), "terminationGracePeriodSeconds", _GRACE)


def read_int_field(holder: Map, field: str, default: int = 1) -> int:
    """Return a whole number, or the default for anything else."""
    value = holder.get(field)
    return value if isinstance(value, int) else default


def _count_pods(item: Object) -> int:
    """Count the pods that an object runs at once. A DaemonSet counts as one pod, since no two of its pods share a node."""
    spec = spec_of(item)
    if spec.get("suspend") or _has_ended(item):
        return 0
    if item["kind"] not in ("Job", "CronJob"):
        return read_int_field(spec, "replicas")
    return count_job_pods(part(part(spec, "jobTemplate"), "spec") or spec)


def _estimate_min_interval(schedule: str) -> int:
    """Return the minimum number of seconds between two runs of a cron schedule."""
    match schedule.split():
        case ["@hourly"]:
            return _HOUR
        case [name] if name.startswith("@"):
            return _SHORTEST_DAY
        case [minute, hour, _, _, _] if minute.isdigit():
            return _SHORTEST_DAY if hour.isdigit() else _HOUR
        case [minute, _, _, _, _] if re.fullmatch(r"\*/[1-9][0-9]?", minute):
            step = int(minute.removeprefix("*/"))
            return (60 % step or step) * _MINUTE  # the steps begin again with each hour
    return _MINUTE


def _has_ended(item: Object) -> bool:
    status = part(item, "status")
    holding = {text(each, "type") for each in parts(status, "conditions") if each.get("status") == "True"}
    return status.get("phase") in ("Succeeded", "Failed") or bool(holding & {"Complete", "Failed"})


def _list_written_volumes(pod_spec: Map) -> set[str]:
    containers = [*parts(pod_spec, "initContainers"), *parts(pod_spec, "containers")]
    uses = [use for each in containers for use in (*parts(each, "volumeMounts"), *parts(each, "volumeDevices"))]
    return {text(use, "name") for use in uses if not use.get("readOnly")}
