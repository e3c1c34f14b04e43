"""Builds the Kubernetes objects of a project's services and of their broker."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from sloth.kube.wire import Object
from sloth.micro import route_types_and_checks
from sloth.micro.brokers.broker_protocol import HANDLERS_VARIABLE, OWNER_VARIABLE, SOLE_OWNER, format_handlers
from sloth.micro.gateway.group_pods_by_routes import Declaration, build_pod_annotations, build_service_annotations
from sloth.micro.gateway.routes_as_service_annotations import build_route_annotations
from sloth.micro.gateway.settings import GatewaySettings
from sloth.micro.registries.kubernetes_rbac_rules import ROLE_RULES
from sloth.operations.micro.deploy_settings import Workload
from sloth.operations.micro.deployment.broker_objects import create_broker, create_mover_init_container, format_broker_url
from sloth.operations.micro.deployment.common_workload_objects import SERVICE_PORT, Home, create_probes
from sloth.operations.micro.deployment.cron_jobs import create_cron_jobs
from sloth.operations.micro.deployment.network_policies import (
    TRUST_GATEWAY,
    create_policy,
    get_prefix_owner_variable,
    list_allowed_callers,
    refuse_unprotected_trust,
    trusts_only_gateway_certs,
)
from sloth.operations.micro.deployment.read_project_for_deploy import Release
from sloth.operations.micro.deployment.signing_keys import KEY_FIELD, login_key_secret_name
from sloth.operations.micro.load_project import Described

_LEAVE_SECONDS = 5  # in which gateways and clients learn that a pod leaves, before it gets SIGTERM
_GRACE_SECONDS = 35  # those, and 25 for requests to finish


def create_environment(release: Release, home: Home, gateway: GatewaySettings) -> dict[str, str]:
    """Return the variables that all services get.

    Services trust their own issuer, else the gateway's, and send traces to the gateway's endpoint.
    """
    found = {"SLOTH_REGISTRY": "kubernetes:"}
    broker = format_broker_url(home.project, home.broker) if home.broker else release.settings.broker
    if broker not in ("", "none"):
        found["SLOTH_BROKER"] = broker
    if handlers := [each for service in release.services for each in service.handlers]:
        found[HANDLERS_VARIABLE] = format_handlers(handlers)
    if home.broker is None and broker:  # with "none", a Secret may name one
        found[OWNER_VARIABLE] = home.project
    elif home.broker and home.broker.stage != "plain":
        found[OWNER_VARIABLE] = SOLE_OWNER
    if jwt := home.issuer or gateway.jwt:
        found |= {f"SLOTH_AUTH_{name.upper()}": value for name, value in msgspec.structs.asdict(jwt).items()}
    if gateway.tls and gateway.tls.client_ca_secret and release.settings.network_policy:
        found[TRUST_GATEWAY] = "1"
    if gateway.otlp_endpoint:
        found["OTEL_EXPORTER_OTLP_ENDPOINT"] = gateway.otlp_endpoint
    return found


def create_services(release: Release, home: Home, environment: Mapping[str, str]) -> list[Object]:
    """Return all objects of the project, except the objects of the gateway, the domain and the database."""
    if not release.settings.network_policy:
        refuse_unprotected_trust(release, "deploy.network_policy is false")
    account = f"{home.project}-services"
    found = [home.create_object("v1", "ServiceAccount", account), *home.grant(account, "Role", account, ROLE_RULES)]
    for service in release.services:
        own = release.settings.for_service(service.name)
        if release.settings.network_policy:
            found.append(create_policy(home, service.name, SERVICE_PORT, list_allowed_callers(home, own.allow_from)))
        mark = get_prefix_owner_variable(release, home, service.name) if any(route.owns for route in service.routes) else {}
        if "SLOTH_BROKER" in own.env:  # others may use that server too
            mark = {**mark, OWNER_VARIABLE: home.project}
        if service.is_guest or trusts_only_gateway_certs(release, service):
            mark[route_types_and_checks.GATEWAY_NAMESPACE_VARIABLE] = home.gateway_namespace
        if service.is_guest and home.prefix:
            mark[route_types_and_checks.PREFIX_VARIABLE] = home.prefix
        found += _create_service(service, own, home, {**environment, **mark}, account)
    found += create_cron_jobs(release, home, environment, account)
    return found + (create_broker(release, home, home.broker) if home.broker else [])


def _create_service(service: Described, own: Workload, home: Home, environment: Mapping[str, str], account: str) -> list[Object]:
    container = home.create_container(
        "service",
        "services",
        ["python3", "-m", "sloth.micro.serve", service.target, "--host", "0.0.0.0", "--port", str(SERVICE_PORT)],  # noqa: S104
        cpu=str(own.cpu),
        memory=str(own.memory),
        ports=[{"name": "http", "containerPort": SERVICE_PORT}],
        env=home.build_project_env({**environment, **own.env}),
        lifecycle={"preStop": {"sleep": {"seconds": _LEAVE_SECONDS}}},
        **create_probes("http", route_types_and_checks.LIVE_PATH, route_types_and_checks.READY_PATH),
    )
    if service.issues_tokens:
        source = {"secretKeyRef": {"name": login_key_secret_name(home.project), "key": KEY_FIELD}}
        container["env"].append({"name": "SLOTH_AUTH_KEY", "valueFrom": source})
    if own.secrets:
        container["envFrom"] = [{"secretRef": {"name": name}} for name in own.secrets]
    if own.memory_limit:
        container["resources"]["limits"] = {"memory": own.memory_limit}
    declaration = _declare_routes(service, home)
    workload = home.create_workload(
        service.name,
        own.replicas or 1,
        home.metrics_annotations(SERVICE_PORT, route_types_and_checks.METRICS_PATH) | build_pod_annotations(declaration),
        serviceAccountName=account,
        terminationGracePeriodSeconds=_GRACE_SECONDS,
        containers=[container],
    )
    if home.is_moving:
        workload[0]["spec"]["template"]["spec"]["initContainers"] = [create_mover_init_container(home)]
    item = home.create_service(service.name, {"http": 80})
    item["metadata"]["labels"][route_types_and_checks.SERVICE_LABEL] = service.name
    item["metadata"]["annotations"] = build_service_annotations(declaration)
    return [*workload, item]


def _declare_routes(service: Described, home: Home) -> Declaration:
    found = build_route_annotations(service.routes)
    if home.prefix:
        found[route_types_and_checks.PREFIX_ANNOTATION] = home.prefix
    if home.issuer:
        found[route_types_and_checks.JWT_ANNOTATION] = msgspec.json.encode(home.issuer).decode()
    return found
