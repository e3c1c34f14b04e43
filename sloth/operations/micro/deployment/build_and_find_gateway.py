"""Builds the objects of a cluster's gateway, and finds the installed gateway. The first deployed project installs it."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import msgspec

from sloth.kube.wire import Object
from sloth.micro.gateway.pod_arguments_and_mounts import (
    CLIENT_CA_MOUNT,
    CLUSTER_RULES,
    DRAIN_SECONDS,
    LIVE_PATH,
    METRICS_PATH,
    PORT,
    READY_PATH,
    STATUS_PORT,
    TLS_MOUNT,
    envoy_arguments,
)
from sloth.micro.gateway.service_discovery import is_claiming_routes
from sloth.micro.gateway.settings import GatewaySettings, read_settings
from sloth.micro.route_types_and_checks import GATEWAY_PODS, PROJECT_LABEL
from sloth.operations.micro.deployment.common_workload_objects import GATEWAY, NAME_LABEL, Home, create_probes
from sloth.operations.micro.deployment.target_cluster import Target, unless_forbidden

NAME = GATEWAY
SETTINGS_KEY, CHECKSUM = "settings.json", "micro.sloth.dev/settings"
# The version of the route annotations that a gateway reads. Raise it if running gateways would misread new routes.
_FORMAT_ANNOTATION, _FORMAT = "micro.sloth.dev/format", 4
_SETTINGS, _SHARED = "/etc/sloth/gateway", "/run/gateway"
# Kubernetes mounts the account's token, which may list all pods, only where a container leaves this path free.
_NO_TOKEN = {"name": "no-token", "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount", "readOnly": True}
_GRACE_SECONDS = DRAIN_SECONDS + 10


@dataclass(frozen=True)
class InstalledGateway:
    """The gateway that is installed in a cluster. `settings` is None if the user may not read the settings."""

    project: str
    namespace: str
    settings: GatewaySettings | None
    is_outdated: bool = False  # it may ignore or refuse the routes that this release writes

    def belongs_to(self, project: str, namespace: str) -> bool:
        return (self.project, self.namespace) == (project, namespace)


def find_gateway(target: Target) -> InstalledGateway | None:
    """Find the installed gateway by its ClusterRoleBinding.

    A tenant cannot create such a binding, and so cannot make others trust the tenant's keys. Raises SlothError.
    """
    binding: Any = unless_forbidden(lambda: target.find("clusterrolebindings", NAME) or {})
    if binding is None:
        return InstalledGateway("", "", None)
    if not binding.get("subjects"):
        return None
    namespace = binding["subjects"][0].get("namespace", "")
    found = unless_forbidden(lambda: target.find("configmaps", NAME, namespace))
    text = (found or {}).get("data", {}).get(SETTINGS_KEY)
    settings = read_settings(_parse_settings_json(text), f"ConfigMap {namespace}/{NAME}") if text else None
    project = binding["metadata"].get("labels", {}).get(PROJECT_LABEL, "")
    return InstalledGateway(
        project, namespace, settings, is_outdated=found is not None and _read_route_format_version(found) < _FORMAT
    )


def _read_route_format_version(config: Object) -> int:
    text = config["metadata"].get("annotations", {}).get(_FORMAT_ANNOTATION, "")
    return int(text) if text.isdecimal() else 0


def _parse_settings_json(text: str) -> Any:
    try:
        return json.loads(text)
    except ValueError:
        return text  # which is refused as no table


def create_gateway(
    home: Home, settings: GatewaySettings, replicas: int, service_type: str, *, is_local: bool = False
) -> list[Object]:
    """Return the gateway's objects. Changed settings replace the pods, so that the settings are in effect when `deploy` ends."""
    text = msgspec.json.encode(settings).decode()
    secrets = {TLS_MOUNT: settings.tls.secret, CLIENT_CA_MOUNT: settings.tls.client_ca_secret} if settings.tls else {}
    mounted = {path.rpartition("/")[2]: (path, secret) for path, secret in secrets.items() if secret}
    shared, scheme = {"name": "shared", "mountPath": _SHARED}, "https" if settings.tls else "http"
    envoy = home.create_container(
        "envoy",
        "envoy",
        ["envoy", *envoy_arguments(_SHARED)],
        cpu="50m",
        memory="128Mi",
        ports=[{"name": scheme, "containerPort": PORT}, {"name": "status", "containerPort": STATUS_PORT}],
        volumeMounts=[
            shared,
            dict(_NO_TOKEN),
            *({"name": name, "mountPath": path, "readOnly": True} for name, (path, _) in mounted.items()),
        ],
        lifecycle={"preStop": {"sleep": {"seconds": DRAIN_SECONDS}}},
        **create_probes("status", LIVE_PATH, READY_PATH),
    )

    def create_pilot(name: str, *words: str) -> Object:
        command = ["python3", "-m", "sloth.micro.gateway.pilot", "--settings", f"{_SETTINGS}/{SETTINGS_KEY}", "--folder", _SHARED]
        mounts = [shared, {"name": "settings", "mountPath": _SETTINGS, "readOnly": True}]
        return home.create_container(name, "pilot", [*command, *words], cpu="10m", memory="96Mi", volumeMounts=mounts)

    workload = home.create_workload(
        NAME,
        replicas,
        {CHECKSUM: hashlib.sha256(text.encode()).hexdigest(), **home.metrics_annotations(STATUS_PORT, METRICS_PATH)},
        serviceAccountName=NAME,
        terminationGracePeriodSeconds=_GRACE_SECONDS,
        initContainers=[create_pilot("init", "--init")],
        containers=[envoy, create_pilot("pilot")],
        volumes=[
            {"name": "shared", "emptyDir": {}},
            {"name": _NO_TOKEN["name"], "emptyDir": {}},
            {"name": "settings", "configMap": {"name": NAME}},
            *({"name": name, "secret": {"secretName": secret}} for name, (_, secret) in mounted.items()),
        ],
    )
    service = home.create_service(NAME, {scheme: 443 if settings.tls else 80}, service_type)
    # A node that passes a connection on gives it its own address. Nodes on this machine have one caller anyway.
    if settings.keep_addresses and service_type != "ClusterIP" and not (is_local and service_type == "NodePort"):
        service["spec"]["externalTrafficPolicy"] = "Local"
    config = home.create_object("v1", "ConfigMap", NAME, data={SETTINGS_KEY: text})
    config["metadata"]["annotations"] = {_FORMAT_ANNOTATION: str(_FORMAT)}
    return [
        home.create_object("v1", "ServiceAccount", NAME),
        *home.grant(NAME, "ClusterRole", NAME, CLUSTER_RULES),
        config,
        _create_headless_service(home),
        *workload,
        service,
    ]


def _create_headless_service(home: Home) -> Object:
    """Return a headless Service that lists the gateway's pods in DNS, even while they start or drain.

    Apps trust `x-sloth-*` headers only from these addresses.
    """
    spec = {"clusterIP": "None", "publishNotReadyAddresses": True, "selector": home.select(NAME)}
    return home.create_object("v1", "Service", GATEWAY_PODS, spec=spec | {"ports": [{"name": "gateway", "port": PORT}]})


def is_gateway_deleted(changes: Sequence[dict[str, Any]]) -> bool:
    return any((each["action"], each["kind"], each["name"]) == ("delete", "Deployment", NAME) for each in changes)


def list_other_projects_services(target: Target, installed: InstalledGateway) -> list[str]:
    """List the services behind the gateway that do not belong to the gateway's owner."""
    claiming = [each["metadata"] for each in target.list_all("services") or () if is_claiming_routes(each, installed.namespace)]
    others = [each for each in claiming if not installed.belongs_to(each.get("labels", {}).get(PROJECT_LABEL), each["namespace"])]
    return [f"{each['namespace']}/{each['name']}" for each in others]


def find_address(target: Target, installed: InstalledGateway) -> str:
    """Return the gateway's URL: its load balancer, else a port of this machine, else a responding node, else "".

    Raises SlothError.
    """
    service = unless_forbidden(lambda: target.find("services", NAME, installed.namespace))
    if not service:
        return ""
    port = service["spec"]["ports"][0]
    for balancer in service.get("status", {}).get("loadBalancer", {}).get("ingress", ()):
        if host := balancer.get("hostname") or balancer.get("ip"):
            return f"{port['name']}://[{host}]" if ":" in host else f"{port['name']}://{host}"
    found = target.open_port(port.get("nodePort"))
    if not found and service["spec"]["type"] == "NodePort":
        found = target.find_node_port(port["nodePort"], _list_node_port_nodes(target, service))
    return f"{port['name']}://{found}" if found else ""


def _list_node_port_nodes(target: Target, service: Object) -> list[Object]:
    """Return the nodes that serve the NodePort of the gateway's Service."""
    if service["spec"].get("externalTrafficPolicy") != "Local":
        return target.nodes
    namespace = service["metadata"]["namespace"]
    pods = unless_forbidden(lambda: list(target.client.list("pods", namespace, labels=f"{NAME_LABEL}={NAME}")))
    names = {each["spec"].get("nodeName") for each in pods or () if not each["metadata"].get("deletionTimestamp")}
    return [node for node in target.nodes if node["metadata"]["name"] in names]


def suggest_port_forward(installed: InstalledGateway) -> str:
    ports = "8443:443" if installed.settings and installed.settings.tls else "8080:80"
    return f"sloth kube port-forward service/{NAME} {ports} --namespace {installed.namespace}"
