"""Builds the NetworkPolicies of a project's pods.

A direct connection bypasses the gateway's rules, and reaches internal routes.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from sloth.applications.build_network_policies import build_allowlist_spec, build_namespace_peer, build_prometheus_peer
from sloth.errors import ConfigError
from sloth.kube.wire import Object
from sloth.micro.gateway import pod_arguments_and_mounts
from sloth.micro.route_types_and_checks import OWNS_VARIABLE, PROJECT_LABEL
from sloth.operations.micro.deployment.common_workload_objects import GATEWAY, Home
from sloth.operations.micro.deployment.read_project_for_deploy import Release
from sloth.operations.micro.load_project import Described

TRUST_GATEWAY = "SLOTH_AUTH_TRUST_GATEWAY"


def create_policy(home: Home, name: str, port: int, others: Sequence[Object] = ()) -> Object:
    """Return a NetworkPolicy that allows the project's own pods and the peers in `others` to reach `port`."""
    own = {"podSelector": {"matchLabels": {PROJECT_LABEL: home.project}}}
    return _create_allow_policy(home, name, {port: [own, *others]})


def create_gateway_policy(home: Home, ingress_namespace: str) -> Object:
    """Return the gateway's NetworkPolicy.

    Only the ingress controller may connect, because the gateway trusts the caller's X-Forwarded-For header.
    """
    return _create_allow_policy(
        home,
        GATEWAY,
        {
            pod_arguments_and_mounts.PORT: [build_namespace_peer(ingress_namespace)],
            pod_arguments_and_mounts.STATUS_PORT: [build_prometheus_peer()],
        },
    )


def _create_allow_policy(home: Home, name: str, peers: Mapping[int, list[Object]]) -> Object:
    allowed = [{"from": callers, "ports": [{"port": port}]} for port, callers in peers.items()]
    return home.create_object(
        "networking.k8s.io/v1", "NetworkPolicy", name, spec=build_allowlist_spec(home.select(name), allowed)
    )


def list_allowed_callers(home: Home, namespaces: Sequence[str]) -> list[Object]:
    """Return the NetworkPolicy peers for the gateway, the Prometheus of the addon `monitoring`, and all pods in `namespaces`."""
    return [
        build_namespace_peer(home.gateway_namespace, home.gateway_labels),
        build_prometheus_peer(),
        *map(build_namespace_peer, namespaces),
    ]


def allows_only_gateway(release: Release) -> bool:
    """Return whether the NetworkPolicies block every ingress but the gateway from the apps that own a prefix."""
    owners = [each.name for each in release.services if any(route.owns for route in each.routes)]
    return release.settings.network_policy and not any(release.settings.for_service(name).allow_from for name in owners)


def trusts_only_gateway_certs(release: Release, service: Described) -> bool:
    """Return whether a service accepts forwarded certificates only from the gateway's pods.

    `allow_from` may allow another proxy.
    """
    workload = release.settings.for_service(service.name)
    admits_others = bool(workload.allow_from) and TRUST_GATEWAY not in workload.env
    return (admits_others or service.is_guest) and any(route.rules.auth == "mtls" for route in service.routes)


def get_prefix_owner_variable(release: Release, home: Home, name: str) -> dict[str, str]:
    """Return the environment variable that lets an app serve the URL prefixes that the app owns.

    Only sloth's gateway blocks callers from the path of those prefixes.
    """
    if home.gateway_mark or (home.gateway_mark is None and allows_only_gateway(release)):
        return {OWNS_VARIABLE: home.gateway_mark or "1"}
    if OWNS_VARIABLE not in release.settings.for_service(name).env:
        release.options.user.warn(
            f"`owns` of {name} has no effect, because sloth's gateway is not known to be in front of it."
            f' If it is, set services.{name}.env.{OWNS_VARIABLE} = "1" in [tool.sloth.micro.deploy]'
        )
    return {}


def refuse_unprotected_trust(release: Release, why: str) -> None:
    """Raise ConfigError for routes that trust the gateway's client certificate header, when any pod can send that header."""
    exposed = [
        f"{route.method} {route.path} ({route.source})"
        for service in release.services
        for route in service.routes
        if route.rules.auth == "mtls" and TRUST_GATEWAY not in release.settings.for_service(service.name).env
    ]
    if exposed:
        summary = 'routes with auth="mtls" need a NetworkPolicy, or any pod could claim to have a certificate'
        raise ConfigError("micro/no-policy", summary, detail="\n".join([why, *exposed]), hint="sloth explain micro/no-policy")
