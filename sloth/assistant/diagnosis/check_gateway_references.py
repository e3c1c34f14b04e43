"""Checks the references in Gateway API objects. No condition reports a broken reference until a controller handles the object."""

from __future__ import annotations

from sloth.assistant.diagnosis.cause import Cause
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.pod_context_and_fix_builders import build_cause, to_target
from sloth.assistant.object_lookup import Target
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import Map, part, parts, text

GROUP = "gateway.networking.k8s.io"


async def list_routes(reader: Reader, namespace: str, services: set[str] | None = None) -> list[Object]:
    """Return all HTTPRoutes of a namespace, or only the routes that send to, or are named after, one of `services`."""
    if not any(each.group == GROUP for each in await reader.client.resources(fresh=False)):
        return []
    routes = await reader.list(f"httproutes.{GROUP}", namespace)
    if services is None:
        return routes
    return [route for route in routes if services & {text(each, "name") for each in (route["metadata"], *_list_backends(route))}]


def _list_backends(route: Object) -> list[Map]:
    return [each for rule in parts(part(route, "spec"), "rules") for each in parts(rule, "backendRefs")]


async def check_references(reader: Reader, item: Object) -> list[Cause]:
    spec, causes = part(item, "spec"), []
    if wanted := text(spec, "gatewayClassName"):
        classes = await reader.list_names(f"gatewayclasses.{GROUP}")
        if classes is not None and wanted not in classes:
            causes.append(build_cause(item, "gateway-class", f"its GatewayClass {wanted} is not found"))
    for parent in parts(spec, "parentRefs"):
        if parent.get("kind", "Gateway") == "Gateway":
            causes += await _check_reference(reader, item, parent, "Gateway")
    for backend in _list_backends(item):
        if backend.get("kind", "Service") == "Service":
            causes += await _check_reference(reader, item, backend, "Service")
    return causes


async def _check_reference(reader: Reader, route: Object, reference: Map, kind: str) -> list[Cause]:
    home = text(route["metadata"], "namespace")
    resource, code = ("services", "route-backend") if kind == "Service" else (f"gateways.{GROUP}", "route-parent")
    target = Target(resource, text(reference, "namespace") or home, text(reference, "name"))
    label = f"{kind} {target.namespace}/{target.name}"
    listed = await reader.try_list(resource, target.namespace)
    found = next((each for each in listed or () if each["metadata"]["name"] == target.name), None)
    if found is None:
        return [] if listed is None else [build_cause(route, code, f"its {label} is not found")]
    ports = [each["port"] for each in parts(part(found, "spec"), "ports")]
    if ports and reference.get("port") not in ports:
        summary = f"it sends to port {reference.get('port')} of {label}, which has {', '.join(map(str, ports))}"
        return [build_cause(route, code, summary)]
    listeners = parts(part(found, "spec"), "listeners")
    allowed = {part(part(each, "allowedRoutes"), "namespaces").get("from", "Same") for each in listeners}
    if allowed == {"Same"} and target.namespace != home:
        return [build_cause(route, code, f"its {label} allows only routes of its own namespace")]
    return [build_cause(route, "backend", f"it uses the {label}", leads=(to_target(found),), weight="passing")]
