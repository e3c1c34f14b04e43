"""Determines which pods could escape from a drill cluster, whose node is a container on this machine's kernel.

The rule is implemented twice: in Python, to list such pods, and as the admission policy that rejects such pods. A test compares
the two implementations.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping
from typing import Any

from sloth.kube.pod_security_violations import DEFAULT_CAPABILITIES, get_pod_template, list_host_access
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.typed_view_base import Map, part, parts
from sloth.model.local_volume_types import parse_persistent_volume
from sloth.phases.volumes.migration.find_pods_using_pvcs import list_claim_consumers

POLICY = "sloth-drill"
PROBE = "sloth-drill-probe"  # the policy refuses a Role of this name, which shows that it is in force
# They act only on the pod's own processes, and on a network that leads nowhere.
_HARMLESS_CAPABILITIES = ("IPC_LOCK", "NET_ADMIN", "NET_RAW", "SYS_NICE", "SYS_RESOURCE")
_LOCK = "/run/xtables.lock"  # an empty file of the node, which the default addon for NetworkPolicies mounts
_GROUPS = ("initContainers", "containers", "ephemeralContainers")
_KUBE_PROXY = ("kube-system", "DaemonSet", "kube-proxy")  # the restore replaces it with the copy's own
_IS_EXEMPT = (
    "request.userInfo.username.startsWith('system:node:') || "  # a kubelet creates only the mirrors of its static pods
    "(request.namespace == '{}' && object.metadata.?ownerReferences.orValue([]).exists(o, o.kind == '{}' && o.name == '{}'))"
).format(*_KUBE_PROXY)


def is_host_path(volume: Map) -> bool:
    """Tell whether a PersistentVolume may be any folder or device of the node, and so a disk of this machine."""
    found = parse_persistent_volume(volume, disposable=True)
    return bool(found and found.path and not found.can_be_backed_up)


def explain_escape_risk(item: Map, host_claims: Collection[str]) -> str:
    """Return why a pod or workload is held back, or "" if it is not. `host_claims` are the PVCs of host-path volumes."""
    owner = controller(dict(item)) or {"kind": item["kind"], "name": item["metadata"]["name"]}
    if (item["metadata"]["namespace"], owner["kind"], owner["name"]) == _KUBE_PROXY:
        return ""
    pod = get_pod_template(item)
    ways = list_host_access(pod) - {
        "hostNetwork",
        f"hostPath {_LOCK}",
        *(f"capability {name}" for name in _HARMLESS_CAPABILITIES),
    }
    for container in (each for group in _GROUPS for each in parts(part(pod, "spec"), group)):
        if part(container, "securityContext").get("procMount") == "Unmasked":
            ways.add("procMount Unmasked")
    claims = {claim for user in list_claim_consumers([], [item], ()) for claim in user.claims}
    ways |= {f"the host's path of PVC {claim}" for claim in claims.intersection(host_claims)}
    return f"held back, because it could reach this machine: {', '.join(sorted(ways))}" if ways else ""


def build_policy(host_claims: Collection[str]) -> list[dict[str, Any]]:
    """Return the ValidatingAdmissionPolicy and its binding."""
    capabilities = json.dumps([*DEFAULT_CAPABILITIES, *_HARMLESS_CAPABILITIES])
    claim = "request.namespace + '/' + v.persistentVolumeClaim.claimName"
    of_container = {
        "is privileged": "c.?securityContext.?privileged.orValue(false)",
        "adds capabilities": f"c.?securityContext.?capabilities.?add.orValue([]).exists(name, !(name in {capabilities}))",
        "unmasks /proc": "c.?securityContext.?procMount.orValue('') == 'Unmasked'",
    }
    refused = {
        "has hostPID or hostIPC": "object.spec.?hostPID.orValue(false) || object.spec.?hostIPC.orValue(false)",
        "has a hostPath": f"object.spec.?volumes.orValue([]).exists(v, has(v.hostPath) && v.hostPath.path != '{_LOCK}')",
        "has a PVC of a host's path": (
            f"object.spec.?volumes.orValue([]).exists(v, has(v.persistentVolumeClaim) && {claim} in variables.claims)"
        ),
        **{
            what: " || ".join(f"object.spec.?{group}.orValue([]).exists(c, {test})" for group in _GROUPS)
            for what, test in of_container.items()
        },
    }
    rules = [
        _build_resource_rule("", "pods", "CREATE"),
        _build_resource_rule("", "pods/ephemeralcontainers", "UPDATE"),
        {**_build_resource_rule("rbac.authorization.k8s.io", "roles", "CREATE"), "resourceNames": [PROBE]},
    ]
    policy = {
        "failurePolicy": "Fail",
        "matchConstraints": {"resourceRules": rules},
        "matchConditions": [{"name": "not-exempt", "expression": f"!({_IS_EXEMPT})"}],
        "variables": [{"name": "claims", "expression": json.dumps(["", *sorted(host_claims)])}],
        "validations": [
            {"expression": "request.resource.resource == 'pods'", "message": "the policy is in force"},
            *(
                {"expression": f"!({test})", "message": f"the drill holds back a pod that {what}"}
                for what, test in refused.items()
            ),
        ],
    }
    binding = {"policyName": POLICY, "validationActions": ["Deny"]}
    return [
        _build_admission_object("ValidatingAdmissionPolicy", policy),
        _build_admission_object("ValidatingAdmissionPolicyBinding", binding),
    ]


def _build_resource_rule(group: str, resource: str, operation: str) -> dict[str, Any]:
    return {"apiGroups": [group], "apiVersions": ["v1"], "resources": [resource], "operations": [operation]}


def _build_admission_object(kind: str, spec: Mapping[str, Any]) -> dict[str, Any]:
    return {"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": POLICY}, "spec": spec}
