"""Reads declared routes and endpoints from Kubernetes objects.

The data is untrusted, because anyone who may edit a Service can write it.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any, TypeAlias

import msgspec
from msgspec.structs import replace

from sloth.micro.gateway.group_pods_by_routes import Declaration
from sloth.micro.gateway.jwt_keys_and_signing import read_own_issuer
from sloth.micro.gateway.pod_arguments_and_mounts import with_mounted_secrets
from sloth.micro.gateway.resolve_route_conflicts import Claimant, Table, decide_claims, refuse_service
from sloth.micro.gateway.routes_as_service_annotations import apply_extra_annotations
from sloth.micro.gateway.settings import GatewaySettings
from sloth.micro.route_types_and_checks import (
    GATEWAY_ANNOTATION,
    JWT_ANNOTATION,
    OPENAPI_ANNOTATION,
    OPENAPI_PATH,
    PREFIX_ANNOTATION,
    PROJECT_LABEL,
    ROUTES_ANNOTATION,
    Refusal,
    Route,
    routes_from_openapi,
)

Object: TypeAlias = Mapping[str, Any]
Documents: TypeAlias = Mapping[str, dict[str, Any] | str]
"""By `namespace/name`: the OpenAPI document of a Service, or why it could not be fetched."""
Versions: TypeAlias = Mapping[str, Mapping[str, Declaration]]
"""By `namespace/name`, then by version: what the ready pods of a Service declare."""


def build_route_table(
    services: Iterable[Object], settings: GatewaySettings, namespace: str, documents: Documents, versions: Versions | None = None
) -> Table:
    """Decide which routes of these Services the gateway of `namespace` serves, and which it refuses."""
    claimants = []
    for service in (each for each in services if is_claiming_routes(each, namespace)):
        about = service["metadata"]
        declared = (versions or {}).get(f"{about['namespace']}/{about['name']}") or {"": _annotations(service)}
        for version, notes in declared.items():
            claimants.append(replace(read_claimant({"metadata": {**about, "annotations": notes}}, documents), version=version))
    return decide_claims(claimants, with_mounted_secrets(settings), namespace)


def is_claiming_routes(service: Object, namespace: str) -> bool:
    """Whether a Service asks the gateway of this namespace for routes."""
    notes = _annotations(service)
    return (ROUTES_ANNOTATION in notes or OPENAPI_ANNOTATION in notes) and notes.get(GATEWAY_ANNOTATION, namespace) == namespace


def document_path(service: Object) -> str:
    """Return the path of a Service's OpenAPI document, or "" if the annotation is not a valid path."""
    path = _annotations(service).get(OPENAPI_ANNOTATION, OPENAPI_PATH)
    return path if re.fullmatch(r"/[!-~]{0,500}", path) else ""


def _annotations(service: Object) -> dict[str, str]:
    return service["metadata"].get("annotations") or {}


def read_claimant(service: Object, documents: Documents) -> Claimant:
    """Read the routes and the issuer that a Service claims in its annotations."""
    metadata, notes = service["metadata"], _annotations(service)
    claimant = Claimant(name=metadata["name"], namespace=metadata["namespace"], created=metadata.get("creationTimestamp") or "")
    try:
        jwt = read_own_issuer(notes[JWT_ANNOTATION]) if JWT_ANNOTATION in notes else None
    except ValueError as error:
        return replace(claimant, refused=(refuse_service(claimant.key, str(error), f"annotation {JWT_ANNOTATION}"),))
    project = (metadata.get("labels") or {}).get(PROJECT_LABEL, "")
    claimant = replace(claimant, project=project, jwt=jwt, prefix=notes.get(PREFIX_ANNOTATION, ""))
    document = documents.get(claimant.key, "it has not been fetched yet")
    source = f"annotation {ROUTES_ANNOTATION if ROUTES_ANNOTATION in notes else OPENAPI_ANNOTATION}"
    try:
        if ROUTES_ANNOTATION in notes:
            routes, refused = _parse_routes_annotation(claimant.key, notes[ROUTES_ANNOTATION], source)
            routes = apply_extra_annotations(routes, notes)
        elif not document_path(service):
            raise ValueError("expected a path such as /openapi.json")
        elif isinstance(document, str):
            raise ValueError(f"no OpenAPI document: {document}")
        else:
            routes, refused = routes_from_openapi(claimant.key, document, document_path(service))
    except (ValueError, RecursionError, msgspec.MsgspecError) as error:
        routes, refused = [], [refuse_service(claimant.key, str(error)[:300], source)]
    return replace(claimant, routes=tuple(routes), refused=tuple(refused), openapi={} if isinstance(document, str) else document)


class _Entry(msgspec.Struct):
    """The fields of a route that suffice to block requests to it, in case its other fields are invalid."""

    method: str
    path: str
    websocket: bool = False
    source: str = ""


def _parse_routes_annotation(service: str, text: str, source: str) -> tuple[list[Route], list[Refusal]]:
    routes, refused = [], []
    entries = msgspec.json.decode(text, type=list[_Entry])
    for entry, fields in zip(entries, msgspec.json.decode(text), strict=True):
        try:
            routes.append(msgspec.convert({"source": source, **fields, "service": service}, Route))
        except msgspec.ValidationError as error:
            route = Route(service=service, **msgspec.structs.asdict(entry))
            refused.append(Refusal(replace(route, source=entry.source or source), str(error)[:300]))
    return routes, refused


def split_slices_by_pod(slices: Iterable[Object]) -> dict[str, list[Object]]:
    """Map each pod's name to copies of the EndpointSlices that contain only that pod's endpoint."""
    found: dict[str, list[Object]] = {}
    for each in slices:
        for endpoint in each.get("endpoints") or ():
            found.setdefault((endpoint.get("targetRef") or {}).get("name", ""), []).append({**each, "endpoints": [endpoint]})
    return found


def find_endpoints(service: Object, slices: Iterable[Object]) -> list[tuple[str, int]]:
    """Return the addresses of the ready pods at the port `http`, or else at the first port.

    If no pod is ready, return the terminating pods that still serve.
    """
    spec = service.get("spec") or {}
    names = [port.get("name") or "" for port in spec.get("ports") or ()]
    name = "http" if "http" in names else next(iter(names), "")
    family = next(iter(spec.get("ipFamilies") or ()), None)
    ready, serving = set(), set()
    # Kubernetes refuses loopback and link-local addresses, but not a name that looks like one.
    for each in (each for each in slices if each.get("addressType") != "FQDN"):
        port = next((port.get("port") for port in each.get("ports") or () if (port.get("name") or "") == name), None)
        if not port or not 0 < port < 2**16 or family not in (None, each.get("addressType")):
            continue
        for endpoint in each.get("endpoints") or ():
            conditions = endpoint.get("conditions") or {}
            with suppress(ValueError, IndexError):  # a host name
                address = (str(ipaddress.ip_address(endpoint["addresses"][0])), port)
                if conditions.get("ready") is not False:
                    ready.add(address)
                elif conditions.get("serving"):
                    serving.add(address)
    return sorted(ready or serving)
