"""The addresses at which Ingresses, HTTPRoutes and load balancers publish Services."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from fnmatch import fnmatchcase
from typing import NamedTuple

from pydantic import BaseModel, Field

from sloth.kube.resource import format_object_key
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import Map, part, parts, text

_SCHEMES = {80: "http", 443: "https"}
_LINKABLE = re.compile(r"([a-zA-Z0-9.-]+|\[[0-9a-fA-F:]+\])(:\d+)?(/[\w./~%-]*)?", re.ASCII)  # no wildcard or pattern
_TRAEFIK = "traefik.ingress.kubernetes.io/router"


class Address(BaseModel):
    """An address at which an application is published. sloth has not checked that the address responds."""

    text: str
    url: str = Field(description="Empty for a wildcard, a pattern, or a port that is not known to speak HTTP.")


class Route(NamedTuple):
    """A route to a Service, which is named `namespace/name`. `location` holds the host, port and path."""

    service: str
    scheme: str
    location: str


def describe_addresses(routes: Iterable[Route]) -> list[Address]:
    """Return one address for each location, preferring HTTPS. A path below another listed path is left out."""
    schemes = {route.location: route.scheme for route in sorted(routes, key=lambda route: route.scheme)}
    addresses = []
    for location, scheme in sorted(schemes.items()):
        if not any(location[: slash.start()] in schemes for slash in re.finditer("/", location)):
            url = f"{scheme}://{location}" if scheme and _LINKABLE.fullmatch(location) else ""
            addresses.append(Address(text=location, url=url))
    return addresses


def add_local_port(addresses: Iterable[Address], urls: Iterable[str]) -> list[Address]:
    """Add the ports from a verdict's `urls` to the addresses. A cluster on this computer needs these ports."""
    ported = {re.sub(r":\d+(?=/|$)", "", url): url for url in urls}
    return [
        Address(text=ported[address.url].removeprefix("https://"), url=ported[address.url]) if address.url in ported else address
        for address in addresses
    ]


def list_ingress_routes(ingress: Object) -> Iterator[Route]:
    """Yield the routes of an Ingress. A rule without a host responds at the ingress controller's addresses."""
    spec, namespace = part(ingress, "spec"), ingress["metadata"]["namespace"]
    default: Map = {"backend": part(spec, "defaultBackend")}
    for rule in parts(spec, "rules") or [{}]:
        for host in [rule["host"]] if rule.get("host") else _list_load_balancer_hosts(ingress):
            scheme = "https" if _has_tls(ingress, host) else "http"
            for path in (*parts(part(rule, "http"), "paths"), default):
                if name := text(part(part(path, "backend"), "service"), "name"):
                    yield Route(f"{namespace}/{name}", scheme, _join_port(host, scheme) + text(path, "path").rstrip("/"))


def _has_tls(ingress: Object, host: str) -> bool:
    notes = part(ingress["metadata"], "annotations")
    if notes.get(f"{_TRAEFIK}.tls") == "true" or "websecure" in text(notes, f"{_TRAEFIK}.entrypoints"):
        return True
    return any(fnmatchcase(host, name) for tls in parts(part(ingress, "spec"), "tls") for name in tls.get("hosts") or ["*"])


def list_load_balancer_routes(service: Object) -> Iterator[Route]:
    """Yield the ports of a Service whose load balancer has an address."""
    for host in _list_load_balancer_hosts(service):
        for port in parts(part(service, "spec"), "ports"):
            hints = (port.get("appProtocol"), _SCHEMES.get(port["port"]), port.get("name"))
            protocol = text(port, "protocol") or "TCP"
            scheme = next((str(hint) for hint in hints if hint in _SCHEMES.values() and protocol == "TCP"), "")
            suffix = "" if protocol == "TCP" else f" ({protocol})"
            yield Route(format_object_key(service), scheme, _join_port(host, scheme, port["port"]) + suffix)


def list_httproute_routes(route: Object, gateways: Mapping[str, Object]) -> Iterator[Route]:
    """Yield the routes of an HTTPRoute. `gateways` are by `namespace/name`."""
    origins = list(_list_listener_origins(route, gateways))
    for rule in parts(part(route, "spec"), "rules"):
        paths = [text(part(match, "path"), "value").rstrip("/") for match in parts(rule, "matches")] or [""]
        for backend in parts(rule, "backendRefs"):
            if backend.get("kind", "Service") == "Service" and backend.get("weight") != 0:
                yield from (
                    Route(_resolve_reference(backend, route), scheme, host + path) for scheme, host in origins for path in paths
                )


def _list_listener_origins(route: Object, gateways: Mapping[str, Object]) -> Iterator[tuple[str, str]]:
    """Yield the scheme, and the host with its port, for each listener that the route names."""
    hosts = part(route, "spec").get("hostnames") or []
    for parent in parts(part(route, "spec"), "parentRefs"):
        if parent.get("kind", "Gateway") == "Service":  # a route within a service mesh
            continue
        gateway = gateways.get(_resolve_reference(parent, route))
        if gateway is None:  # members seldom may read it
            yield from (("https", host) for host in hosts)
            continue
        for listener in parts(part(gateway, "spec"), "listeners"):
            scheme, port = text(listener, "protocol").lower(), listener.get("port", 0)
            is_named = parent.get("sectionName") in (None, listener.get("name")) and parent.get("port") in (None, port)
            if is_named and scheme in _SCHEMES.values():
                yield from ((scheme, _join_port(host, scheme, port)) for host in _match_hosts(hosts, listener, gateway))


def _match_hosts(hosts: list[str], listener: Map, gateway: Object) -> list[str]:
    """Return the hosts that both a route and a listener accept."""
    own = text(listener, "hostname")
    if not own:
        return hosts or [text(address, "value") for address in parts(part(gateway, "status"), "addresses")]
    if not hosts or any(fnmatchcase(own, host) for host in hosts):
        return [own]
    return [host for host in hosts if fnmatchcase(host, own)]


def _resolve_reference(reference: Map, route: Object) -> str:
    return f"{text(reference, 'namespace') or route['metadata']['namespace']}/{text(reference, 'name')}"


def _list_load_balancer_hosts(item: Object) -> list[str]:
    entries = parts(part(part(item, "status"), "loadBalancer"), "ingress")
    return [host for entry in entries if (host := text(entry, "hostname") or text(entry, "ip"))]


def _join_port(host: str, scheme: str, port: int = 0) -> str:
    host = f"[{host}]" if ":" in host else host
    return host if not port or _SCHEMES.get(port) == scheme else f"{host}:{port}"
