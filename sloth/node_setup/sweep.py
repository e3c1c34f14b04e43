"""Shell text that removes Kubernetes' leftovers from a host's kernel."""

from __future__ import annotations

from sloth.model.step import Do
from sloth.node_setup.inventory import LIST


def sweep_network() -> Do:
    """Delete the pods' bridge and the rules of Kubernetes. Those of CNI plugins stay if the host had some of its own."""
    return Do(
        title="delete the pod network",
        run="systemctl stop sloth-pod-network 2>/dev/null; ip link delete cni0 2>/dev/null; "
        "for family in ip ip6; do nft delete table $family kube-proxy 2>/dev/null; done; "
        f"{forget_rules('KUBE-')}; grep -qsx 'had cni-chains' {LIST} || {{ {forget_rules('CNI-')}; }}; true",
        hint="sloth down",
    )


def forget_rules(*prefixes: str) -> str:
    """Shell text that deletes the iptables chains with these prefixes, and every rule that jumps to one."""
    some = f"({'|'.join(prefixes)})"
    return (
        "for tool in iptables ip6tables; do for table in filter mangle nat; do $tool -w -t $table -S 2>/dev/null | "
        f"grep -E '^-A .*-j {some}|^-N {some}' | "
        "sed -E 's/^-A/-D/; s/^-N/-F/' | while read -r rule; do eval $tool -w -t $table $rule; done; "
        f"for chain in $($tool -w -t $table -S 2>/dev/null | sed -nE 's/^-N ({some}.*)/\\1/p'); do "
        "$tool -w -t $table -X $chain; done; done; done"
    )
