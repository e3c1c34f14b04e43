"""Finds the workloads that the Pod Security Standard `restricted` would refuse, before any API server enforces it.

The API server's own dry run sees only existing pods, and names only one of the pods that fail in the same way. The rules are from
kubernetes.io, "Pod Security Standards", for Linux pods. tests/kube/addons/test_pod_security.py compares the rules with a real
server's verdict.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from sloth.kube.workloads.typed_view_base import part, parts
from sloth.model.kubernetes_version_rules import parse_version_numbers

if TYPE_CHECKING:
    from sloth.kube import Client

Map = Mapping[str, Any]
ENFORCE = "pod-security.kubernetes.io/enforce"
_KINDS = {
    "Deployment": "deployments.apps", "StatefulSet": "statefulsets.apps", "DaemonSet": "daemonsets.apps",
    "ReplicaSet": "replicasets.apps", "CronJob": "cronjobs.batch", "Job": "jobs.batch", "Pod": "pods",
}  # fmt: skip
_VOLUMES = {
    "name", "configMap", "csi", "downwardAPI", "emptyDir", "ephemeral", "image", "persistentVolumeClaim", "projected", "secret",
}  # fmt: skip
_SYSCTLS = {
    "kernel.shm_rmid_forced",
    *(f"net.ipv4.{name}" for name in ("ip_local_port_range", "ip_unprivileged_port_start", "ip_local_reserved_ports")),
    *(f"net.ipv4.tcp_{name}" for name in ("syncookies", "fin_timeout", "rmem", "wmem")),
    *(f"net.ipv4.tcp_keepalive_{name}" for name in ("time", "intvl", "probes")),
    "net.ipv4.ping_group_range",
}
_NEWER_SYSCTLS = {"net.ipv4.tcp_slow_start_after_idle": (1, 37), "net.ipv4.tcp_notsent_lowat": (1, 37)}  # allowed since
_SELINUX_TYPES = ("", "container_t", "container_init_t", "container_kvm_t", "container_engine_t")
# The capabilities that the level "baseline" lets a container add.
DEFAULT_CAPABILITIES = (
    "AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "MKNOD", "NET_BIND_SERVICE", "SETFCAP", "SETGID",
    "SETPCAP", "SETUID", "SYS_CHROOT",
)  # fmt: skip
_CONFINED = ("RuntimeDefault", "Localhost")
_APPARMOR = "container.apparmor.security.beta.kubernetes.io/"
# Of the faults under `restricted`, those that are always faults under `baseline` too.
_BASELINE = {
    "hostNetwork", "hostPID", "hostIPC", "hostPath", "hostPort", "host", "privileged", "sysctls", "appArmorProfile",
    "seLinuxOptions",
}  # fmt: skip


def find_violating_workloads(
    client: Client, exempt: Collection[str], *, default: str = "restricted", nodes: Collection[str] = ()
) -> dict[str, list[str]]:
    """Map each rejected workload (`KIND NAMESPACE/NAME`) to its violating fields. `default`: level of unlabelled namespaces.

    With `nodes`, only workloads of which a drain of these nodes would evict a pod.
    """
    spaces = [space["metadata"] for space in client.list("namespaces")]
    levels = {space["name"]: part(space, "labels").get(ENFORCE, default) for space in spaces}
    judged = {name for name, level in levels.items() if level != "privileged"}.difference(exempt)
    if not judged:
        return {}
    items = {
        f"{kind} {item['metadata']['namespace']}/{item['metadata']['name']}": item
        for kind, resource in _KINDS.items()
        for item in client.list(resource, "*")
        if item["metadata"]["namespace"] in judged
    }
    wanted = _find_evicted_workloads(items, nodes) if nodes else set(items)
    server = client.version()["gitVersion"]
    versions = {space["name"]: _get_standard_version(space, server) for space in spaces}
    found = {}
    for name, item in items.items():
        if name not in wanted or not _is_active_top_level(item):
            continue
        namespace = item["metadata"]["namespace"]
        is_baseline = levels[namespace] == "baseline"
        fields = [
            field
            for field in list_pod_violations(get_pod_template(item), versions[namespace])
            if field in _BASELINE or not is_baseline
        ]
        if fields:
            found[name] = fields
    return found


def _get_standard_version(namespace: Map, server: str) -> str:
    """Return the server's version, or an older one that the namespace pins."""
    pinned: str = part(namespace, "labels").get(f"{ENFORCE}-version", "latest")
    return server if pinned == "latest" else min(pinned, server, key=parse_version_numbers)


def _find_evicted_workloads(items: Mapping[str, Map], nodes: Collection[str]) -> set[str]:
    """Name the pods on these nodes and all their owners, except DaemonSets, whose pods stay."""
    waiting = [name for name, item in items.items() if name.startswith("Pod ") and part(item, "spec").get("nodeName") in nodes]
    found: set[str] = set()
    while waiting:
        name = waiting.pop()
        if name in found or name not in items or name.startswith("DaemonSet "):
            continue
        found.add(name)
        meta = items[name]["metadata"]
        waiting += [f"{owner['kind']} {meta['namespace']}/{owner['name']}" for owner in parts(meta, "ownerReferences")]
    return found


def _is_active_top_level(item: Map) -> bool:
    """Return whether the object has not finished and is not owned by a workload that is checked itself."""
    status = part(item, "status")
    ended = status.get("phase") in ("Succeeded", "Failed") or "completionTime" in status
    return not ended and not any(owner.get("kind") in _KINDS for owner in parts(item["metadata"], "ownerReferences"))


def get_pod_template(item: Map) -> Map:
    """Return a workload's pod template, or the object itself if it is a pod."""
    spec = part(part(part(item, "spec"), "jobTemplate"), "spec") or part(item, "spec")
    return part(spec, "template") or item


def list_pod_violations(pod: Map, version: str) -> list[str]:
    """Return the fields of a pod or template that violate the standard as of the given Kubernetes version."""
    spec = part(pod, "spec")
    found = list(_list_pod_spec_violations(spec, part(part(pod, "metadata"), "annotations"), version))
    for container in (*parts(spec, "initContainers"), *parts(spec, "containers"), *parts(spec, "ephemeralContainers")):
        found += _list_container_violations(container, spec)
    return sorted(set(found))


def list_host_access(pod: Map) -> set[str]:
    """List the settings that give a pod or template access to its node."""
    spec = part(pod, "spec")
    found = {name for name in ("hostNetwork", "hostPID", "hostIPC") if spec.get(name)}
    found |= {f"hostPath {part(volume, 'hostPath').get('path')}" for volume in parts(spec, "volumes") if "hostPath" in volume}
    for container in (*parts(spec, "initContainers"), *parts(spec, "containers"), *parts(spec, "ephemeralContainers")):
        context = part(container, "securityContext")
        if context.get("privileged"):
            found.add(f"privileged container {container.get('name')}")
        found |= {
            f"capability {name}" for name in part(context, "capabilities").get("add") or () if name not in DEFAULT_CAPABILITIES
        }
    return found


def _list_pod_spec_violations(spec: Map, annotations: Map, version: str) -> Iterator[str]:
    context = part(spec, "securityContext")
    yield from (name for name in ("hostNetwork", "hostPID", "hostIPC") if spec.get(name))
    yield from (kind for volume in parts(spec, "volumes") for kind in volume if kind not in _VOLUMES)
    yield from _list_context_violations(context, spec)
    allowed = _SYSCTLS | {name for name, since in _NEWER_SYSCTLS.items() if parse_version_numbers(version) >= since}
    if any(sysctl.get("name") not in allowed for sysctl in parts(context, "sysctls")):
        yield "sysctls"
    if any(key.startswith(_APPARMOR) and value == "unconfined" for key, value in annotations.items()):
        yield "appArmorProfile"


def _list_context_violations(context: Map, spec: Map) -> list[str]:
    """List the forbidden settings in the security context of a pod or a container."""
    linux = part(context, "seLinuxOptions")
    has_host_users = spec.get("hostUsers") is not False
    faults = {
        "runAsUser": has_host_users and context.get("runAsUser") == 0,
        "runAsNonRoot": has_host_users and context.get("runAsNonRoot") is False,
        "seccompProfile": part(context, "seccompProfile").get("type", "RuntimeDefault") not in _CONFINED,
        "appArmorProfile": part(context, "appArmorProfile").get("type", "RuntimeDefault") not in _CONFINED,
        "seLinuxOptions": linux.get("user") or linux.get("role") or linux.get("type", "") not in _SELINUX_TYPES,
    }
    return [name for name, fault in faults.items() if fault]


def _list_container_violations(container: Map, spec: Map) -> list[str]:
    own = part(container, "securityContext")
    inherited = {**part(spec, "securityContext"), **own}
    capabilities = part(own, "capabilities")
    probes = [part(container, f"{name}Probe") for name in ("liveness", "readiness", "startup")]
    actions = [*probes, *(part(part(container, "lifecycle"), name) for name in ("postStart", "preStop"))]
    faults = {
        "privileged": own.get("privileged"),
        "allowPrivilegeEscalation": own.get("allowPrivilegeEscalation") is not False,
        "capabilities": "ALL" not in (capabilities.get("drop") or ())
        or set(capabilities.get("add") or ()) - {"NET_BIND_SERVICE"},
        "procMount": own.get("procMount", "Default") != "Default",
        "runAsNonRoot": spec.get("hostUsers") is not False and not inherited.get("runAsNonRoot"),
        "seccompProfile": not inherited.get("seccompProfile"),
        "hostPort": any(port.get("hostPort") for port in parts(container, "ports")),
        "host": any(part(action, way).get("host") for action in actions for way in ("httpGet", "tcpSocket")),
    }
    return [*_list_context_violations(own, spec), *(name for name, fault in faults.items() if fault)]
