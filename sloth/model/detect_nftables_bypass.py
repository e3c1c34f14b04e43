"""Whether sloth's nftables rules see all packets of a node."""

from __future__ import annotations

from collections.abc import Mapping

from sloth.model.spec import ClientSpec, ClusterSpec

KEEP_FILTER = "keep kube-proxy, also in Cilium's values, and use the `cni` mesh, cilium or calico"
OWN_POLICIES = "NetworkPolicies, a CiliumClusterwideNetworkPolicy or Calico's GlobalNetworkPolicy"
# Succeeds on a node whose Cilium replaces kube-proxy, whatever the spec says: a rollback or a restore can bring that back.
# The agent writes this header before it compiles its programs, and this name only in that mode
# (cilium v1.20.5, pkg/datapath/linux/config/config.go). templates/mesh/sloth-guests has the same line.
BYPASS_TEST = "grep -qs '^#define DSR_ENCAP_NONE ' /run/cilium/state/globals/node_config.h"


def may_bypass_nftables(spec: ClusterSpec) -> bool:
    """Return whether the pod network may route with eBPF, which passes packets on before nftables gets them."""
    return spec.network.cni == "none" or not spec.network.kube_proxy.enabled or _replaces_kube_proxy(spec)


def list_limited_clients(spec: ClusterSpec) -> list[ClientSpec]:
    """List the mesh clients whose access to pods or Services is restricted only by the nftables filter."""
    return [client for client in spec.mesh.clients if not {"pods", "services"} <= set(client.reach)]


def _replaces_kube_proxy(spec: ClusterSpec) -> bool:
    """Return whether Cilium's values enable kube-proxy replacement, on which its eBPF NodePorts and host routing depend."""
    chart = next((addon.values.get("chart") for addon in spec.addons if addon.name == "cilium"), None)
    if not isinstance(chart, Mapping):
        return False
    is_on = str(chart.get("kubeProxyReplacement", False)).lower() != "false"
    return is_on or "kube-proxy-replacement" in str(chart)  # the agent's own flag, in extraConfig or extraArgs
