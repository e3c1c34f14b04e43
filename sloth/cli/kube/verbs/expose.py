"""`sloth kube expose`: a service for the pods of a workload."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Any, Literal

from sloth.cli.kube.arguments import Argument, Option, verb
from sloth.cli.kube.selection import Selection
from sloth.cli.kube.target import KubeTarget
from sloth.cli.kube.verbs.label import pairs
from sloth.cli.kube.writing import Object, Writing, name_of
from sloth.errors import UsageError
from sloth.model.options import Outcome

What = Annotated[list[str] | None, Argument("KIND/NAME", "Deployment, pod, service or another owner of pods.")]
Port = Annotated[str, Option("--port", metavar="PORT", help="Port of the service. Default: the ports of the containers.")]
TargetPort = Annotated[str, Option("--target-port", metavar="PORT", help="Port of the pods, by number or name. Default: --port.")]
Name = Annotated[str, Option("--name", metavar="NAME", help="Name of the service. Default: that of the object.")]
Type = Annotated[Literal["", "ClusterIP", "NodePort", "LoadBalancer"], Option("--type", help="Type of the service.")]
Protocol = Annotated[Literal["", "TCP", "UDP", "SCTP"], Option("--protocol", help="Protocol of the port. Default: TCP.")]
Labels = Annotated[str, Option("--labels", metavar="A=B,C=D", help="Labels of the service. Default: those of the object.")]
ClusterIp = Annotated[str, Option("--cluster-ip", metavar="ADDRESS", help="Fixed cluster IP, or None for a headless service.")]
External = Annotated[str, Option("--external-ip", metavar="ADDRESS", help="Also accept traffic for this address.")]
Affinity = Annotated[Literal["", "None", "ClientIP"], Option("--session-affinity", help="Send a client to the same pod.")]
_HINT = "sloth kube expose --help"


@verb("expose", "sloth kube expose deploy/web --port 80 --target-port 8080", many=True)
def expose(
    target: KubeTarget,
    what: What = None,
    *,
    port: Port = "",
    target_port: TargetPort = "",
    name: Name = "",
    kind: Type = "",
    protocol: Protocol = "",
    labels: Labels = "",
    address: ClusterIp = "",
    external: External = "",
    affinity: Affinity = "",
    selection: Selection,
    writing: Writing,
) -> Outcome:
    """Create a service for the pods of a workload."""
    done = []
    more: Object = {
        "type": kind,
        "clusterIP": address,
        "externalIPs": [external] if external else None,
        "sessionAffinity": affinity,
    }
    with writing.client(target) as client:
        for item in selection.objects(target, client, what or (), _HINT):
            ports = _ports(item, port, target_port, protocol)
            spec = {"selector": _selector(item), "ports": ports, **{key: value for key, value in more.items() if value}}
            metadata: Object = {"name": name or item["metadata"]["name"]}
            found = pairs(labels.split(","), _HINT)[1] if labels else item["metadata"].get("labels")
            metadata |= {"labels": found} if found else {}
            service: Object = {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}
            space = item["metadata"].get("namespace")
            new = service if writing.dry_run == "client" else client.create(service, space, dry_run=writing.on_server)
            done.append((new, "exposed"))
    return writing.outcome(done)


def _selector(item: Object) -> Mapping[str, str]:
    """The labels of its pods. Raises UsageError."""
    if item["kind"] == "Pod":
        found, rules = item["metadata"].get("labels"), None
    else:
        selector = (item.get("spec") or {}).get("selector") or {}
        found, rules = selector.get("matchLabels", selector), selector.get("matchExpressions")
    if not found or rules:
        why = "a service cannot select by expressions" if rules else "it has no labels to select its pods by"
        raise UsageError(
            "kube/target", f"cannot expose {name_of(item)}: {why}", hint="write the service, then `sloth kube apply -f FILE`"
        )
    return dict(found)


def _ports(item: Object, port: str, target_port: str, protocol: str) -> list[Object]:
    """The port that is named, else all of the containers or of the service. Raises UsageError."""
    given = [(int(each), protocol or "TCP") for each in port.split(",") if each.isdecimal()] if port else _known(item)
    if not given or (port and len(given) != len(port.split(","))):
        raise UsageError("kube/target", f"{name_of(item)} names no port: use --port NUMBER", hint=_HINT)
    ports = []
    for at, (number, kind) in enumerate(given, 1):
        there: Any = int(target_port) if target_port.isdecimal() else target_port or number
        named = {"name": f"port-{at}"} if len(given) > 1 else {}
        ports.append({**named, "port": number, "protocol": protocol or kind, "targetPort": there})
    return ports


def _known(item: Object) -> list[tuple[int, str]]:
    spec = item.get("spec") or {}
    if item["kind"] == "Service":
        return [(each["port"], each.get("protocol", "TCP")) for each in spec.get("ports") or ()]
    containers = (spec if item["kind"] == "Pod" else (spec.get("template") or {}).get("spec") or {}).get("containers") or ()
    return [(each["containerPort"], each.get("protocol", "TCP")) for one in containers for each in one.get("ports") or ()]
