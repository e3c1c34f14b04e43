"""Configures the PROXY protocol, with which a cloud's load balancer passes client addresses to the ingress controller."""

from __future__ import annotations

from collections.abc import Mapping
from ipaddress import ip_address, ip_network
from typing import TYPE_CHECKING, Any

from sloth import registry
from sloth.addon_manager.cloud_addon_facts import BALANCERS, list_providers_with_addon
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.spec import AddonSpec, ClusterSpec

if TYPE_CHECKING:
    from sloth.kube import Client

PROXY_PROTOCOL = "proxyProtocol"  # value of an ingress controller's addon
NO_PROXY_FACTS = dict.fromkeys(("proxy.annotated", "proxy.annotation", "proxy.value", "proxy.network"), "")


def find_proxy_protocol_cloud(spec: ClusterSpec) -> Cloud | None:
    """Return the cloud that provides the cluster's load balancers, if the load balancers support the PROXY protocol."""
    plugins = map(registry.provider, list_providers_with_addon(spec, BALANCERS))
    return next((cloud for cloud in plugins if isinstance(cloud, Cloud) and "proxyAnnotation" in cloud.kubernetes), None)


def build_proxy_facts(addon_spec: AddonSpec, cluster: Cluster) -> dict[str, Any]:
    """Return the values of `${cluster.proxy.NAME}`: the Service's annotation, its value, and the trusted network.

    PROXY headers are accepted from the trusted network.
    """
    if not addon_spec.values.get("loadBalancer") or not (cloud := find_proxy_protocol_cloud(cluster.spec)):
        return {}
    facts = {"proxy.annotation": cloud.kubernetes["proxyAnnotation"]}
    if not addon_spec.values.get(PROXY_PROTOCOL):
        return {**facts, "proxy.off": cloud.kubernetes.get("proxyOff", "")}
    network = cloud.balancer_subnet(cluster.spec) or _find_private_network(cloud, cluster)
    return {**facts, "proxy.annotated": True, "proxy.value": cloud.kubernetes["proxyOn"], "proxy.network": network}


def _find_private_network(cloud: Cloud, cluster: Cluster) -> str:
    """Return the nodes' private network. A network that was created with a former default keeps that range."""
    if cloud.options(cluster.spec).get("network"):
        return cloud.cidr(cluster.spec)
    addresses = filter(None, (node.machine.private_address for node in cluster.nodes if node.lease.provider == cloud.name))
    is_in_default = any(ip_address(address) in ip_network(cloud.default_network) for address in addresses)
    return cloud.default_network if is_in_default else cloud.cidr(cluster.spec)


def with_proxy_off(facts: Mapping[str, Any], namespace: str, name: str, client: Client) -> Mapping[str, Any]:
    """Return the facts with the annotation's value for "off", if sloth has annotated that Service before."""
    # Some controllers leave the balancer as it is when the annotation goes. Its header would then spoil every request.
    if not facts.get("proxy.off"):
        return facts
    for service in client.list("services", namespace, fields=f"metadata.name={name}"):
        for entry in service["metadata"].get("managedFields", ()):
            annotations = entry.get("fieldsV1", {}).get("f:metadata", {}).get("f:annotations", {})
            is_ours = (entry.get("manager"), entry.get("operation")) == (client.manager, "Apply")
            if is_ours and f"f:{facts['proxy.annotation']}" in annotations:
                return {**facts, "proxy.annotated": True, "proxy.value": facts["proxy.off"]}
    return facts
