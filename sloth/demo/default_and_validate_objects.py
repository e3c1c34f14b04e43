"""Applies the defaults and validation of a Kubernetes API server on which the demo's controllers rely.

The validation covers common mistakes. Source: kubernetes/kubernetes, pkg/apis/{apps,batch,core}/v1/defaults.go and
pkg/apis/apps/validation.
"""

from __future__ import annotations

import base64
import copy
import zlib
from typing import Any

from sloth.kube.workloads.object_relations import selects
from sloth.testing.fake_kube_patch import Refused

Object = dict[str, Any]
_SURGE = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%", "maxUnavailable": "25%"}}
_DEFAULTS: dict[str, Object] = {
    "Deployment": {"replicas": 1, "revisionHistoryLimit": 10, "progressDeadlineSeconds": 600, "strategy": _SURGE},
    "ReplicaSet": {"replicas": 1},
    "StatefulSet": {"replicas": 1, "revisionHistoryLimit": 10, "updateStrategy": {"type": "RollingUpdate"}},
    "DaemonSet": {"revisionHistoryLimit": 10, "updateStrategy": {"type": "RollingUpdate"}},
    "Job": {"completions": 1, "parallelism": 1, "backoffLimit": 6},
    "Pod": {"restartPolicy": "Always"},
    "Service": {"type": "ClusterIP"},
}


def default_and_validate(item: Object, before: Object | None) -> Object:
    """Validate a Kubernetes object, and return the object with its defaults filled in. Raises Refused (422)."""
    kind, name = item["kind"], item["metadata"]["name"]
    if kind == "Secret" and isinstance(plain := item.get("stringData"), dict):
        encoded = {key: base64.b64encode(str(value).encode()).decode() for key, value in plain.items()}
        item = {key: value for key, value in item.items() if key != "stringData"} | {"data": (item.get("data") or {}) | encoded}
    if kind not in _DEFAULTS or (before and before["spec"] == item.get("spec")):
        return item
    try:
        spec = {**copy.deepcopy(_DEFAULTS[kind]), **(item.get("spec") or {})}
        problem = None if kind == "Service" else _find_problem(kind, spec, before)
    except (AttributeError, KeyError, TypeError, ValueError):
        problem = "spec", "Invalid value: a field is missing or has the wrong type"
    if problem:
        cause = {"field": problem[0], "reason": "FieldValueInvalid", "message": problem[1]}
        raise Refused(422, "Invalid", f'{kind} "{name}" is invalid: {problem[0]}: {problem[1]}', [cause])
    if kind == "Service":
        number = zlib.crc32(f"{item['metadata'].get('namespace')}/{name}".encode())
        spec.setdefault("clusterIP", f"10.96.{number % 250}.{number // 250 % 250 + 2}")
    return {**item, "spec": spec}


def _find_problem(kind: str, spec: Object, before: Object | None) -> tuple[str, str] | None:
    if not isinstance(replicas := spec.get("replicas", 0), int) or replicas < 0:
        return "spec.replicas", f"Invalid value: {replicas}: must be greater than or equal to 0"
    if kind not in ("Pod", "Job"):
        if not spec.get("selector"):
            return "spec.selector", "Required value"
        if before and before["spec"]["selector"] != spec["selector"]:
            return "spec.selector", "Invalid value: field is immutable"
        if not selects(spec["selector"], spec["template"].get("metadata", {}).get("labels") or {}):
            return "spec.template.metadata.labels", "Invalid value: `selector` does not match template `labels`"
    return _find_pod_problem("spec", spec) if kind == "Pod" else _find_pod_problem("spec.template.spec", spec["template"]["spec"])


def _find_pod_problem(path: str, pod: Object) -> tuple[str, str] | None:
    if not pod.get("containers"):
        return f"{path}.containers", "Required value"
    for index, container in enumerate(pod["containers"]):
        for field in ("name", "image"):
            if not container.get(field, "").strip():
                return f"{path}.containers[{index}].{field}", "Required value"
    return None
