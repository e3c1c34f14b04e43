"""Maps custom objects to the fields of built-in workloads and autoscalers, so that one rule finds concurrent PVC writers.

Sources: keda.sh, "ScaledObject specification" and "ScaledJob specification"; argoproj.github.io, "Rollout Specification".
"""

from __future__ import annotations

from sloth.kube.builtin_kinds import BY_NAME
from sloth.kube.generator_calls import Call
from sloth.kube.losses.cached_cluster_reader import Reader
from sloth.kube.losses.count_pvc_writers import count_job_pods, read_int_field
from sloth.kube.losses.object_properties import get_built_in_kind, group_of, namespace_of, spec_of, uid_of
from sloth.kube.losses.read_replica_counts import read_replicas_path
from sloth.kube.wire import Object
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.typed_view_base import Map, part

_KEDA_MAXIMUM = 100  # the default of `maxReplicaCount`
_REPLICATED = [BY_NAME[name] for name in ("deployment", "statefulset", "replicaset")]


def read_autoscaling(item: Object) -> Map:
    """Return an autoscaler's target and bounds in the form of a HorizontalPodAutoscaler, or {} for any other object."""
    spec = spec_of(item)
    if (group_of(item), item["kind"]) == ("keda.sh", "ScaledObject"):
        return {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", **part(spec, "scaleTargetRef")},
            "minReplicas": read_int_field(spec, "minReplicaCount"),
            "maxReplicas": read_int_field(spec, "maxReplicaCount", _KEDA_MAXIMUM),
        }
    is_alike = "scaleTargetRef" in spec and "maxReplicas" in spec
    return spec if is_alike or get_built_in_kind(item) == "HorizontalPodAutoscaler" else {}


def read_as_workload(reader: Reader, item: Object, referenced: Object | None) -> Call[Object]:
    """Return a custom object with `replicas` and `template`. `referenced` is the object that its `workloadRef` names."""
    spec = spec_of(item)
    if (group_of(item), item["kind"]) == ("keda.sh", "ScaledJob"):
        job = part(spec, "jobTargetRef")
        pods = read_int_field(spec, "maxReplicaCount", _KEDA_MAXIMUM) * count_job_pods(job)
        return {**item, "spec": {"replicas": pods, "template": part(job, "template")}}
    path = yield from read_replicas_path(reader, item)
    *parents, field = path.lstrip(".").split(".")
    holder: Map = item
    for key in parents:
        holder = part(holder, key)
    source = referenced or item
    if path and not part(part(spec_of(source), "template"), "spec").get("containers"):
        source = yield from _read_sole_workload(reader, item)
    templates = {key: spec_of(source).get(key) for key in ("template", "volumeClaimTemplates")}
    return {**item, "spec": {**spec, **templates, "replicas": read_int_field(holder, field)}}


def has_increased_count(before: object, after: object) -> bool:
    """Tell whether any number in a spec increases to more than one. Only the CRD says which number counts pods."""
    if isinstance(after, dict):
        earlier = before if isinstance(before, dict) else {}
        return any(has_increased_count(earlier.get(key), value) for key, value in after.items())
    return isinstance(after, int) and after > max(1, before if isinstance(before, int) else 1)


def _read_sole_workload(reader: Reader, owner: Object) -> Call[Object]:
    """Return the single workload that an operator runs for `owner`. If there are several, return {}: any of them may grow."""
    workloads = yield from reader.read_all(_REPLICATED, namespace_of(owner), whole=True)
    owned = [each for each in workloads if (controller(each) or {}).get("uid") == uid_of(owner)]
    return owned[0] if len(owned) == 1 else {}
