"""Describes Services, Ingresses and NetworkPolicies."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime

from sloth.kube.describing.description_blocks import Text, flatten
from sloth.kube.describing.related_objects import SERVICE_NAME, RelatedObjects
from sloth.kube.selectors_patches_and_pages import format_label_selector
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import Map, part, parts


def describe_service(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Add addresses, and each port with the endpoints behind it."""
    spec, slices = part(item, "spec"), around.of("endpointslices")
    waiting = [endpoint for each in slices for endpoint in parts(each, "endpoints") if not _is_ready(endpoint)]
    out.fields(
        [
            ("Type", spec.get("type")),
            ("Addresses", spec.get("clusterIPs") or spec.get("clusterIP")),
            ("External name", spec.get("externalName")),
            ("External addresses", [*(spec.get("externalIPs") or ()), *_list_balancer_addresses(item)]),
            ("Selector", spec.get("selector") or "none"),
            ("Affinity", spec.get("sessionAffinity")),
            ("Traffic policy", spec.get("externalTrafficPolicy")),
            ("Not ready", [" ".join(each.get("addresses") or ()) for each in waiting]),
        ]
    )
    rows: list[list[object]] = [["PORT", "PROTOCOL", "TARGET", "NODE PORT", "ENDPOINTS"]]
    for port in parts(spec, "ports"):
        name = f"{port['port']} {port.get('name', '')}".rstrip()
        protocol = f"{port.get('protocol', 'TCP')} {port.get('appProtocol', '')}".rstrip()
        behind = "unknown" if around.unread else _format_endpoints(slices, port)
        rows.append([name, protocol, port.get("targetPort", port["port"]), port.get("nodePort"), behind])
    out.table("Ports", rows)
    addresses = ("clusterIP", "clusterIPs", "externalName", "externalIPs")
    out.rest("Other settings", spec, *addresses, "type", "selector", "sessionAffinity", "externalTrafficPolicy", "ports")


def describe_ingress(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Add every host and path with the endpoints behind it."""
    spec = part(item, "spec")
    out.fields([("Class", spec.get("ingressClassName")), ("Addresses", _list_balancer_addresses(item))])
    rows: list[list[object]] = [["HOST", "PATH", "MATCH", "BACKEND", "ENDPOINTS"]]
    for rule in parts(spec, "rules"):
        for path in parts(part(rule, "http"), "paths") or [{"backend": spec.get("defaultBackend")}]:
            backend = _describe_backend(part(path, "backend"), around)
            rows.append([rule.get("host", "*"), path.get("path"), path.get("pathType"), *backend])
    if spec.get("defaultBackend"):
        rows.append(["everything else", "", "", *_describe_backend(spec["defaultBackend"], around)])
    out.table("Routes", rows)
    out.table("TLS", [["SECRET", "HOSTS"], *([each.get("secretName"), each.get("hosts")] for each in parts(spec, "tls"))])
    out.rest("Other settings", spec, "ingressClassName", "rules", "defaultBackend", "tls")


def describe_network_policy(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Add the traffic that a NetworkPolicy allows. An empty field can mean all or nothing, so each is spelled out."""
    spec = part(item, "spec")
    types = spec.get("policyTypes") or ["Ingress"]
    out.fields([("Applies to", _format_peer({"podSelector": spec.get("podSelector")}))])
    for direction, side in (("Ingress", "from"), ("Egress", "to")):
        rules = parts(spec, direction.lower())
        if direction not in types:
            out.fields([(direction, "not restricted by this policy")])
            out.tree(f"{direction} rules without effect", rules)
        elif not rules:
            out.fields([(direction, "denied, unless another policy allows it")])
        else:
            rows = [
                [peer, [_format_policy_port(port) for port in parts(rule, "ports")] or "all"]
                for rule in rules
                for peer in [*map(_format_peer, parts(rule, side))] or ["anywhere"]
            ]
            out.table(f"{direction} is allowed", [[side.upper(), "PORTS"], *rows])
    out.rest("Other settings", spec, "podSelector", "policyTypes", "ingress", "egress")


def _format_peer(peer: Map) -> str:
    if block := part(peer, "ipBlock"):
        return f"{block['cidr']} except {', '.join(block['except'])}" if block.get("except") else str(block["cidr"])
    pods, namespaces = (format_label_selector(peer.get(key) or {}) for key in ("podSelector", "namespaceSelector"))
    scope = "this namespace"
    if "namespaceSelector" in peer:
        scope = f"namespaces with {namespaces}" if namespaces else "all namespaces"
    return f"pods with {pods} in {scope}" if pods else f"all pods in {scope}"


def _format_policy_port(port: Map) -> str:
    end = f" to {port['endPort']}" if "endPort" in port else ""
    return f"{port.get('port', 'all')}{end}/{port.get('protocol', 'TCP')}"


def _list_balancer_addresses(item: Map) -> list[str]:
    entries = parts(part(part(item, "status"), "loadBalancer"), "ingress")
    return [" ".join(entry[key] for key in ("ip", "hostname", "ipMode") if entry.get(key)) for entry in entries]


def _describe_backend(backend: Map, around: RelatedObjects) -> tuple[str, str]:
    """Return the name and the endpoints of an Ingress backend."""
    if "service" not in backend:
        return " ".join(flatten(part(backend, "resource"))) or "the controller's default", ""
    name, given = backend["service"]["name"], part(backend["service"], "port")
    wanted = given.get("name") or given.get("number")
    title = f"{name}:{wanted}"
    if around.unread:
        return title, "unknown"
    spec = next((each["spec"] for each in around.of("services") if each["metadata"]["name"] == name), None)
    if spec is None:
        return title, "Service not found"
    if spec.get("externalName"):
        return title, spec["externalName"]
    port = next((each for each in parts(spec, "ports") if wanted in (each.get("name"), each["port"])), None)
    slices = [each for each in around.of("endpointslices") if part(each["metadata"], "labels").get(SERVICE_NAME) == name]
    return title, _format_endpoints(slices, port) if port else "the Service has no such port"


def _is_ready(endpoint: Map) -> bool:
    return part(endpoint, "conditions").get("ready") is not False


def _format_endpoints(slices: Iterable[Map], service_port: Map) -> str:
    found = [
        f"[{address}]:{port.get('port')}" if ":" in address else f"{address}:{port.get('port')}"
        for each in slices
        for port in parts(each, "ports")
        if (port.get("name") or "") == service_port.get("name", "")
        for endpoint in filter(_is_ready, parts(each, "endpoints"))
        for address in endpoint.get("addresses") or ()
    ]
    return ", ".join(found) or "none is ready"
