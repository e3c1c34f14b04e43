"""The pod network `mesh`: the standard CNI plugins on each node, with WireGuard in between and a single encapsulation."""

from __future__ import annotations

import json
from typing import Any

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.detect_nftables_bypass import BYPASS_TEST, may_bypass_nftables
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Put, Step, Wait
from sloth.model.spec import ClusterSpec
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.hardening import private_mode
from sloth.node_setup.install_pod_dns_relay import DNS_UNIT, pod_dns_steps
from sloth.node_setup.kube_proxy import MARK as KUBE_PROXY_MARK
from sloth.node_setup.kube_proxy import may_have_kube_proxy_table
from sloth.node_setup.node_markers import write_mark
from sloth.node_setup.systemd_unit import Unit

POD_NETWORK_UNITS = ("sloth-pod-network", DNS_UNIT)
CONF_DIR = "/etc/cni/net.d"
_NAME = "10-sloth.conflist"
_SCRIPT = "/usr/local/lib/sloth/pod-network"
_POD_INTERFACES = {"mesh": ("cni0",), "calico": ("cali*", "bpfin.cali", "bpfout.cali"), "cilium": ("lxc*", "cilium_*")}
# Calico's eBPF programs mark what they have seen, and what they have approved for its whole way, such as their tunnel to another
# node's pod (calico v3.32.1, felix/bpf/tc/defs/defs.go). A FelixConfiguration turns them on, whatever the spec says.
_CALICO_SEEN = "meta mark & 0x1000000 != 0"
_CALICO_APPROVED = "meta mark & 0x3000000 == 0x3000000"
# In mode iptables, kube-proxy writes all its rules again once its canary in the table mangle is gone (Kubernetes'
# pkg/util/iptables, `Monitor`). A firewall that replaces only the table nat leaves that chain, and Services stay broken.
WAKE_KUBE_PROXY = (
    "  iptables -w -t nat -S PREROUTING 2>/dev/null | grep -q KUBE-SERVICES ||\n"
    "    iptables -w -t mangle -X KUBE-PROXY-CANARY 2>/dev/null\n"
)


def mesh_mtu(cluster: Cluster) -> int:
    """MTU of the mesh: 1420 unless the spec sets another (Ethernet without the headers of IPv6, UDP and WireGuard)."""
    return cluster.spec.mesh.mtu or 1420


def cni_config(node: Node, cluster: Cluster) -> dict[str, Any]:
    """The CNI configuration: addresses from the node's pod network, with the node as gateway."""
    bridge = {
        "type": "bridge",
        "bridge": "cni0",
        "isGateway": True,
        "ipMasq": False,  # only what leaves the cluster is masqueraded: see files/pod-network.sh
        "hairpinMode": True,
        "mtu": mesh_mtu(cluster),
        "ipam": {
            "type": "host-local",
            # Below /run: after a reboot no pod holds an address any more, and none must look taken.
            "dataDir": "/run/sloth/ipam",
            "ranges": [[{"subnet": node.lease.pod_cidr}]],
            "routes": [{"dst": "0.0.0.0/0"}],
        },
    }
    ports = {"type": "portmap", "capabilities": {"portMappings": True}}
    return {"cniVersion": "1.0.0", "name": "sloth", "plugins": [bridge, ports]}


def get_cni_config_path(conf_dir: str = CONF_DIR) -> str:
    """Path of the CNI configuration, which differs between distributions."""
    return f"{conf_dir}/{_NAME}"


def _render_pod_rules(cluster: Cluster) -> str:
    """Render the nftables rules that allow the pod network's own traffic."""
    cni = cluster.spec.network.cni
    rules = ["$(print_all_but_outer)"] if cni == "none" else [f'iifname "{name}" accept' for name in _POD_INTERFACES[cni]]
    if cni in ("calico", "none"):
        rules += [f'{_CALICO_SEEN} oifname "cali*" accept', f"{_CALICO_APPROVED} accept"]
    return "; ".join(rules)


def _render_bypass_test(spec: ClusterSpec) -> str:
    """Render the shell test for a node on which eBPF may translate published ports without leaving a mark."""
    if spec.network.cni == "none" and spec.network.kube_proxy.enabled:
        return "[ -e /sys/class/net/cilium_host ]"  # of a Cilium whose version and values are not known
    return "true" if may_bypass_nftables(spec) else BYPASS_TEST


def pod_network_steps(node: Node, cluster: Cluster, conf_dir: str = CONF_DIR, *, restart: str = "") -> list[Step]:
    """Steps for the CNI configuration, and the units for traffic and DNS between pods and the outside.

    `restart`: first lines of the shell function that restarts kube-proxy or kube-router (`$1`), where these are no pods.
    """
    network = cluster.spec.network
    has_table = may_have_kube_proxy_table(node, cluster)
    # Not in older clusters with this mode: another script would restart their unit.
    wakes = network.kube_proxy.enabled and not has_table and cluster.record.kube_proxy_mode == "iptables"
    outer_devices = HOSTING.text("outer-devices.sh", INTERFACE=cluster.record.mesh_interface) if network.cni == "none" else ""
    script = HOSTING.text(
        "pod-network.sh",
        PODS=network.pods,
        SERVICES=network.services,
        MESH=cluster.spec.mesh.cidr,
        ADDRESS=node.mesh_address,
        NODE_PODS=node.lease.pod_cidr,
        FORWARDING=HOSTING.text("forwarding.sh"),
        INTERFACE=cluster.record.mesh_interface,
        BYPASS_TEST=_render_bypass_test(cluster.spec),
        POD_RULES=_render_pod_rules(cluster),
        OUTER_DEVICES=outer_devices,
        RESTART=restart,
        # In mode iptables, kube-proxy itself notices a flush.
        SERVICES_INTACT="*'ip kube-proxy'*" if has_table else "*",
        WAKE=WAKE_KUBE_PROXY if wakes else "",
    )
    unit = Unit(name=POD_NETWORK_UNITS[0], reads=[_SCRIPT], binary="/usr/sbin/nft")
    text = json.dumps(cni_config(node, cluster), indent=2) + "\n"
    config = Put(path=get_cni_config_path(conf_dir), content=text, mode=private_mode(cluster))
    return [
        *([config] if network.cni == "mesh" else []),  # others write their own
        *([] if network.kube_proxy.is_default else [write_mark(KUBE_PROXY_MARK, "set")]),
        Put(path=_SCRIPT, content=script, mode=0o755),
        *unit.steps(),
        Do(
            title="restore the pods' firewall rules",
            unless=f'[ -z "$({_SCRIPT} state)" ]',
            run=f"{_SCRIPT} repair",
            hint="nft list tables",
        ),
        *pod_dns_steps(node, network),
    ]


def publish_pod_cidr_steps(cluster: Cluster, kubectl: str) -> list[Step]:
    """Publish the pod CIDR that the mesh routes to each node: other CNI plugins read it from the Node."""
    wanted = " ".join(f"{node.name}={node.lease.pod_cidr}" for node in cluster.answering)
    columns = "'{range .items[*]}{.metadata.name}={.spec.podCIDR} {end}'"
    patch = r'''"{\"spec\":{\"podCIDR\":\"${each#*=}\"}}"'''
    script = (
        f"(have=$({kubectl} get nodes -o jsonpath={columns}) && for each in {wanted}; do "
        f'case " $have " in *" $each "*) ;; *) {kubectl} patch node "${{each%=*}}" --type merge -p {patch} || exit ;; esac; done)'
    )
    # Repeated, because a node registers some time after its join.
    return [Wait(title="publish the nodes' pod CIDRs", until=script, diagnose=f"{script} 2>&1", hint="sloth nodes list")]
