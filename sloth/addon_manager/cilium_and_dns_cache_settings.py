"""Derives the settings that the pod network and the addon node-local-dns need from each other and from kube-proxy."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from ipaddress import ip_network
from typing import TYPE_CHECKING, Any

from sloth import registry
from sloth.contracts.kube_proxy_and_worker_protocols import HasNodeBalancer
from sloth.errors import SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.detect_nftables_bypass import may_bypass_nftables
from sloth.model.detect_node_local_dns import has_dns_cache
from sloth.model.spec import ClusterSpec
from sloth.node_setup.labels_taints_kubelet_config import list_node_port_networks

if TYPE_CHECKING:
    from sloth.kube import Client

# CoreDNS's Service and the names of its ports for UDP and TCP. Cilium pairs ports by their names.
_SERVICE = ("kube-dns", "dns", "dns-tcp")
_SERVICES = {"rke2": ("rke2-coredns-rke2-coredns", "udp-53", "tcp-53")}
_REDIRECT = "dnsCache.cilium"
_DEFAULTS_ANNOTATION = "sloth.dev/defaults"


def build_dns_cache_facts(spec: ClusterSpec, installed: Collection[str] = ()) -> dict[str, Any]:
    """Return `${cluster.dnsCache.NAME}` for manifests."""
    cni = spec.network.cni
    address = str(ip_network(spec.network.services)[10])
    on_host = cni != "cilium"
    service, udp_port, tcp_port = _SERVICES.get(spec.kubernetes.distribution, _SERVICE)
    host = "127.0.0.1" if on_host else ""
    facts = {
        "address": address,
        "range": f"{address}/32" if has_dns_cache(spec, installed) else "192.0.2.0/24",  # reserved for documentation
        "onHost": on_host,
        "inPod": not on_host,
        "listen": address if on_host else "0.0.0.0",  # noqa: S104  of the pod
        "healthHost": host,
        "probe": {"path": "/health", "port": 9254, **({"host": host} if host else {})},
        "service": service,
        "udpPort": udp_port,
        "tcpPort": tcp_port,
        "calico": cni == "calico",
        "cilium": cni == "cilium",
    }
    return {f"dnsCache.{name}": value for name, value in facts.items()}


def without_unknown_redirect_policy(facts: Mapping[str, Any], client: Client, notes: list[str]) -> Mapping[str, Any]:
    """Omit Cilium's redirect policy while the cluster lacks its kind, as during a plan.

    Cilium defines the kind once it runs with that feature.
    """
    if not facts.get(_REDIRECT):
        return facts
    try:
        client.resource("ciliumlocalredirectpolicies.cilium.io")
    except SlothError as error:
        if error.code != "kube/unknown-kind":
            raise
        notes.append("its CiliumLocalRedirectPolicy follows once Cilium has restarted: sloth up")
        return {**facts, _REDIRECT: False}
    return facts


def derive_cilium_values(cluster: Cluster) -> dict[str, Any]:
    """Return the values of Cilium's chart that follow from other fields of the spec; none for another pod network."""
    spec = cluster.spec
    values: dict[str, Any] = {}
    if spec.network.cni != "cilium":
        return values
    if has_dns_cache(spec, cluster.record.addons):
        values["localRedirectPolicies"] = {"enabled": True}
    if spec.network.kube_proxy.enabled:
        return values
    values["kubeProxyReplacement"] = "true"
    values["extraConfig"] = {"nodeport-addresses": ",".join(list_node_port_networks(cluster))}
    distribution = registry.distribution(spec.kubernetes.distribution)
    if isinstance(distribution, HasNodeBalancer):  # the Service `kubernetes` works only once Cilium does
        values |= {"k8sServiceHost": "127.0.0.1", "k8sServicePort": str(distribution.balancer_port())}
    return values


def build_new_cilium_defaults(cluster: Cluster) -> dict[str, Any]:
    """Return the additional values for a new installation of Cilium (decision 81), or nothing for another pod network."""
    spec = cluster.spec
    if spec.network.cni != "cilium":
        return {}
    values: dict[str, Any] = {
        "annotations": {_DEFAULTS_ANNOTATION: "2"},
        # Otherwise it renames the host's other CNI configurations, such as Podman's.
        "cni": {"exclusive": False},
    }
    if not may_bypass_nftables(spec):
        return values
    values["enableIPv4Masquerade"] = True  # eBPF host routing would skip sloth's masquerading
    # Clusters of 0.2.0 have this value, and a change would restart Cilium on all their nodes (decision 87).
    values["extraConfig"] = {"bpf-filter-priority": "2"}
    if spec.network.kube_proxy.enabled:
        # The user's chart values have it serve NodePorts, by default also at public addresses.
        values["nodePort"] = {"addresses": list_node_port_networks(cluster) or [spec.mesh.cidr]}
    return values


def has_older_cilium(client: Client) -> bool:
    """Return whether Cilium was installed without the settings from `build_new_cilium_defaults`.

    An annotation on Cilium's DaemonSet marks these settings, so backups contain the annotation too.
    """
    agents = client.list("daemonsets", "kube-system", labels="k8s-app=cilium")
    return any(_DEFAULTS_ANNOTATION not in (agent["metadata"].get("annotations") or {}) for agent in agents)


def list_older_cilium_warnings(withheld: Mapping[str, Any], chart: Mapping[str, Any]) -> list[str]:
    """Warn about ports that stay open because an older Cilium does not get the `withheld` values.

    `chart` holds the user's own values.
    """
    is_limited = (chart.get("nodePort") or {}).get("addresses") or "nodeport-addresses" in str(chart)  # the agent's own flag
    if "nodePort" not in withheld or is_limited:
        return []
    networks = ", ".join(withheld["nodePort"]["addresses"])
    return [f"NodePorts also listen at public addresses: add `nodePort: {{addresses: [{networks}]}}` to its value `chart`"]
