"""Determines which routes of a cluster's Services the gateway accepts, using the gateway's own review function."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Any

import msgspec

from sloth.errors import SlothError, UsageError
from sloth.kube.object_readiness import index_conditions
from sloth.kube.resource import format_object_key
from sloth.kube.wire import Object, Request
from sloth.micro.gateway.group_pods_by_routes import Declaration, group_pods_by_version, has_per_pod_routes
from sloth.micro.gateway.resolve_route_conflicts import Table
from sloth.micro.gateway.service_discovery import build_route_table, document_path, is_claiming_routes
from sloth.micro.gateway.settings import GatewaySettings
from sloth.micro.route_types_and_checks import PROJECT_LABEL, ROUTES_ANNOTATION
from sloth.model.common_command_options import Options, Outcome
from sloth.operations.micro.deployment.build_and_find_gateway import InstalledGateway, find_gateway
from sloth.operations.micro.deployment.target_cluster import Target, TargetOptions, open_target, unless_forbidden
from sloth.operations.micro.format_gateway_routes import RouteList


def show_deployed_routes(options: Options, where: TargetOptions) -> Outcome:
    """List the routes that the cluster's gateway accepts and refuses. Raises SlothError."""
    with open_target(options, where) as target:
        installed = find_gateway(target)
        if not installed or not installed.settings:
            raise UsageError(
                "micro/no-gateway", f"{target.name} has no gateway whose settings you may read", hint="sloth micro deploy"
            )
        listed = list_deployed_routes(target, installed, where.namespace)
    return Outcome("Routes", data={"cluster": target.name, **listed.as_data()}, text=listed.format())


def list_deployed_routes(target: Target, installed: InstalledGateway, namespace: str) -> RouteList:
    """Return the routes of one namespace, or of all. Route claims from all namespaces count in either case. Raises ApiError."""
    pods = (
        None if installed.is_outdated else unless_forbidden(lambda: list(target.client.list("pods", "*", labels=PROJECT_LABEL)))
    )
    return RouteList.from_table(
        review_cluster_routes(target, installed, target.client.list("services", "*"), pods or ()), namespace
    )


def review_cluster_routes(
    target: Target, installed: InstalledGateway, found: Iterable[Object], pods: Sequence[Object] = ()
) -> Table:
    """Return the route table that the gateway derives from these Services."""
    services = [each for each in found if is_claiming_routes(each, installed.namespace)]
    guests = [each for each in services if ROUTES_ANNOTATION not in each["metadata"]["annotations"] and document_path(each)]
    documents = {
        f"{each['metadata']['namespace']}/{each['metadata']['name']}": _fetch_openapi_document(target, each) for each in guests
    }
    versions = {format_object_key(each): _list_ready_pod_versions(each, pods) for each in services if has_per_pod_routes(each)}
    return build_route_table(services, installed.settings or GatewaySettings(), installed.namespace, documents, versions)


def _list_ready_pod_versions(service: Object, pods: Sequence[Object]) -> dict[str, Declaration]:
    ready = [
        pod
        for pod in pods
        if pod["metadata"]["namespace"] == service["metadata"]["namespace"]
        and pod["metadata"]["labels"].items() >= service["spec"]["selector"].items()
        and index_conditions(pod).get("Ready", {}).get("status") == "True"
        and not pod["metadata"].get("deletionTimestamp")
    ]
    return {name: version.declaration for name, version in group_pods_by_version(service, ready).items()}


def _fetch_openapi_document(target: Target, service: Object) -> dict[str, Any] | str:
    """Fetch a Service's OpenAPI document through the API server's proxy.

    Only plain paths are followed, so that the path's author cannot misuse this user's permissions.
    """
    about, path = service["metadata"], document_path(service)
    if not re.fullmatch(r"(/[\w~-][\w.~-]*|/\.\w[\w.~-]*)*/?(\?[\w=&.-]*)?", path):
        return "this command follows only plain paths"
    ports = service["spec"].get("ports") or [{}]
    port = next((each for each in ports if each.get("name") == "http"), ports[0])
    url = f"/api/v1/namespaces/{about['namespace']}/services/{about['name']}:{port.get('name') or ''}/proxy{path}"
    try:
        return target.client.ask(Request("GET", url))
    except (SlothError, msgspec.MsgspecError) as error:
        return str(error)
