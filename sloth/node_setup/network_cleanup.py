"""Builds shell text that removes the bridge and the firewall rules that Kubernetes has left in a host's kernel.

Kubernetes does not mark its chains. A chain is deleted only if the inventory shows that the host did not have the chain before,
and if the chain is exactly one that the node's programs create. The inventory reports the remaining chains at the end.
"""

from __future__ import annotations

from sloth.model.node_step_types import Do
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.migrations.remove_old_ebpf_filter import render_filter_removal

# Those of the kubelet, of kube-proxy in the modes iptables and ipvs, and of kube-router's NetworkPolicies.
_KUBERNETES = (
    "KUBE-(FIREWALL|KUBELET-CANARY|IPTABLES-HINT|MARK-(MASQ|DROP)|POSTROUTING"
    "|(EXTERNAL-)?SERVICES|NODEPORTS|FORWARD|PROXY-(FIREWALL|CANARY)|(SVC|SVL|SEP|EXT|FW)-[A-Z2-7]{16}"
    "|NODE-PORT|LOAD-BALANCER|SOURCE-RANGES-FIREWALL|IPVS-(OUT-)?FILTER"
    "|ROUTER-(INPUT|FORWARD|OUTPUT)|NWPLCY-[A-Z2-7]+|POD-FW-[A-Z2-7]{16})"
)
_PROXY = (
    "KUBE-(MARK-MASQ|POSTROUTING|(EXTERNAL-)?SERVICES|NODEPORTS|FORWARD|PROXY-(FIREWALL|CANARY)"
    "|(SVC|SVL|SEP|EXT|FW)-[A-Z2-7]{16})"
)
_DELETE_PROXY_TABLES = (
    "for family in ip ip6; do had table $family kube-proxy || nft delete table $family kube-proxy 2>/dev/null; done"
)
# Those of the plugins portmap, firewall and bridge.
_CNI = "CNI-(HOSTPORT-(DNAT|SETMARK|MASQ)|FORWARD|ADMIN|DN-[0-9a-f]{21}|[0-9a-f]{24})"


def sweep_network() -> Do:
    """Delete the pods' bridge and the rules of Kubernetes. Those of CNI plugins stay if the host uses them too, as for Podman."""
    commands = [
        "systemctl stop sloth-pod-network 2>/dev/null",
        "/usr/local/lib/sloth/pod-network down 2>/dev/null",  # a unit that had crashed leaves its rules
        "rm -f /run/sloth/rules.*",  # the next watcher would put back the host ports of pods that have ended
        render_filter_removal(),  # an interrupted `up` may have replaced the script that knew it
        "! is_our_bridge || ip link delete cni0 2>/dev/null",
        HOSTING.text("forget-dns-cache.sh").strip(),
        _DELETE_PROXY_TABLES,
        f"forget_chains '{_KUBERNETES}'",
        f"had cni-chains || pgrep -x conmon >/dev/null || forget_chains '{_CNI}'",
        "true",
    ]
    return Do(title="delete the pod network", run=_get_shell_functions() + "\n".join(commands), hint="sloth down")


def build_kube_proxy_cleanup() -> str:
    """Return shell text that deletes the rules of kube-proxy in both modes, and leaves those of the kubelet."""
    return f"{_get_shell_functions()}{_DELETE_PROXY_TABLES}\nforget_chains '{_PROXY}'"


def _get_shell_functions() -> str:
    return HOSTING.text("kernel-owner.sh") + HOSTING.text("forget-chains.sh")
