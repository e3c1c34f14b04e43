"""config.yaml and related files, as plain data.

Keys are the command line's flags without dashes. Sources: docs.k3s.io "k3s server", "k3s agent", "Configuration Options" (several
files: config.yaml.d, in alphabetical order; the last value of a key counts), docs.rke2.io "Server Configuration Reference".
Kubelet settings in a drop-in of agent/etc/kubelet.conf.d: docs.k3s.io "Advanced Options". A custom authentication-config replaces
the default `anonymous-auth=false`: k3s-io/k3s#12245, rancher/rke2#8137.
"""

from __future__ import annotations

from collections.abc import Mapping
from ipaddress import ip_network
from typing import Any

from sloth.addon_manager.distribution_components import build_disable_settings, list_running_components
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.k3s_family.cis_hardening import has_own_authentication, refuses_anonymous
from sloth.k3s_family.extra_config import build_extra_settings
from sloth.k3s_family.join_load_balancer import list_certificate_names
from sloth.k3s_family.variant import K3sVariant
from sloth.model.bundled_components import parse_disable_list
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.spec import ClusterSpec
from sloth.node_setup.hardening import component_flags
from sloth.node_setup.kube_proxy import find_lan_address, kube_proxy_settings
from sloth.node_setup.kubelet_credential_provider import credential_provider_flags
from sloth.node_setup.labels_taints_kubelet_config import (
    RESOLVER,
    format_taint,
    kubelet_file,
    kubelet_settings,
    own_labels,
    taints,
)

API_FILES = "/etc/sloth/apiserver"
AUTHENTICATION = f"{API_FILES}/authentication.yaml"
_COMPONENTS = {
    "apiServer": "kube-apiserver-arg",
    "controllerManager": "kube-controller-manager-arg",
    "scheduler": "kube-scheduler-arg",
    "etcd": "etcd-arg",
}
# Settings of kube-proxy, as flags: these variants take no KubeProxyConfiguration.
_PROXY_FLAGS = {
    ("mode",): "proxy-mode",
    ("conntrack", "maxPerCore"): "conntrack-max-per-core",
    ("nodePortAddresses",): "nodeport-addresses",
    ("iptables", "localhostNodePorts"): "iptables-localhost-nodeports",
}
# The supervisor finds out itself what the host's cgroups allow, and tells containerd and the kubelet the same.
_SUPERVISOR_FIELDS = ("cgroupDriver",)
_SYSCTLS = "allowedUnsafeSysctls"
# Kubelet fields for which RKE2 passes a flag, which wins over every file (rancher/rke2 pkg/executor/staticpod/staticpod.go).
_KUBELET_FLAGS = {
    "fileCheckFrequency": "file-check-frequency",
    "syncFrequency": "sync-frequency",
    "volumePluginDir": "volume-plugin-dir",
}


def list_disabled_components(spec: ClusterSpec) -> tuple[str, ...]:
    """Disabled components (`spec.kubernetes.disable`)."""
    return tuple(parse_disable_list(spec))


def build_kubelet_config(node: Node, cluster: Cluster) -> dict[str, Any]:
    """KubeletConfiguration fields of this node, which override the supervisor's."""
    settings = kubelet_settings(node, cluster, {"serializeImagePulls": False, "resolvConf": RESOLVER})
    if _SYSCTLS in settings:  # it replaces the supervisor's list
        needed = [name for component in list_running_components(cluster.spec, cluster.version) for name in component.sysctls]
        given = settings[_SYSCTLS] or []
        settings[_SYSCTLS] = list(dict.fromkeys([*given, *needed]))
    return {key: value for key, value in settings.items() if key not in _SUPERVISOR_FIELDS}


def render_kubelet_config(node: Node, cluster: Cluster) -> str:
    """The kubelet's drop-in file."""
    return kubelet_file(build_kubelet_config(node, cluster))


def render_config_yaml(node: Node, cluster: Cluster, variant: K3sVariant, own: Mapping[str, Any]) -> str:
    """config.yaml of this node; `own` has the variant's keys. Its only secrets are those of `spec.kubernetes.config`."""
    both = {
        **build_extra_settings(node, cluster.spec),
        **credential_provider_flags(node, cluster),
        "node-name": node.name,
        "node-ip": node.mesh_address,
        # Services of ServiceLB, and so Ingresses, show it in place of the mesh address.
        "node-external-ip": find_lan_address(node, cluster),
        "node-label": own_labels(node),
        "node-taint": [format_taint(each) for each in taints(node, cluster)],
        "resolv-conf": build_kubelet_config(node, cluster)["resolvConf"],
        "kube-proxy-arg": _build_kube_proxy_flags(node, cluster) if cluster.spec.network.kube_proxy.enabled else [],
        "kubelet-arg": _build_kubelet_flags(node, cluster) if variant.static_pods else [],
    }
    if not node.is_control_plane:
        return yaml_text({**_drop_empty_values(both), "token-file": variant.agent_token, **own})
    return yaml_text({**_drop_empty_values(both), **_build_server_settings(node, cluster, variant), **own})


def _build_server_settings(node: Node, cluster: Cluster, variant: K3sVariant) -> dict[str, Any]:
    network = cluster.spec.network
    return {
        "token-file": variant.server_token,
        "agent-token-file": variant.agent_token,
        "advertise-address": node.mesh_address,
        "tls-san": [*list_server_sans(node, cluster), *list_certificate_names(variant)],
        "write-kubeconfig-mode": "0600",
        "cluster-cidr": network.pods,
        "service-cidr": network.services,
        "cluster-dns": str(ip_network(network.services)[10]),
        "cluster-domain": network.dns_domain,
        **({} if network.kube_proxy.enabled else {"disable-kube-proxy": True}),
        **build_disable_settings(cluster.spec, cluster.version),
        **_build_component_args(cluster),
    }


def _build_component_args(cluster: Cluster) -> dict[str, list[str]]:
    api = {"profiling": "false", "tls-min-version": "VersionTLS12"}
    if not has_own_authentication(cluster):
        api["authentication-config"] = AUTHENTICATION
    if refuses_anonymous(cluster):
        api["anonymous-auth"] = "false"
    # Pod CIDRs are leased by sloth and routed by the mesh; the controller must not hand out others.
    ours = {"apiServer": api, "controllerManager": {"allocate-node-cidrs": "false"}}
    found = {key: {**ours.get(part, {}), **component_flags(part, cluster)} for part, key in _COMPONENTS.items()}
    return {key: [f"{flag}={value}" for flag, value in sorted(flags.items())] for key, flags in found.items() if flags}


def list_server_sans(node: Node, cluster: Cluster) -> list[str]:
    """List the names and addresses for this control-plane node's certificate, besides its node-ip and 127.0.0.1.

    Addresses of other nodes are omitted. Otherwise a change of another node would change this configuration and restart this
    node.
    """
    machine, kubernetes = node.machine, cluster.spec.kubernetes
    found = [machine.address, machine.private_address, *machine.sans, kubernetes.hostname, *kubernetes.extra_sans]
    if kubernetes.virtual_ip:
        found.append(kubernetes.virtual_ip.address)
    return list(dict.fromkeys(name for name in found if name))


def _build_kubelet_flags(node: Node, cluster: Cluster) -> list[str]:
    settings = build_kubelet_config(node, cluster)
    return [f"{flag}={settings[field]}" for field, flag in _KUBELET_FLAGS.items() if settings.get(field)]


def _build_kube_proxy_flags(node: Node, cluster: Cluster) -> list[str]:
    settings = kube_proxy_settings(node, cluster)
    wanted = {}
    for path, flag in _PROXY_FLAGS.items():
        value: Any = settings
        for key in path:
            value = value.get(key) if isinstance(value, Mapping) else None
        if value is not None:
            wanted[flag] = ",".join(value) if isinstance(value, list) else str(value).lower()
    return [f"{flag}={value}" for flag, value in sorted(wanted.items())]


def render_containerd_config(node: Node) -> str:
    """A drop-in for containerd (config version 3) with the machine's special settings, which also flushes unpacked layers."""
    flags = node.machine.profile.containerd
    lines = "".join(f"  {key} = {str(bool(value)).lower()}\n" for key, value in sorted(flags.items()))
    runtime = f"\n[plugins.'io.containerd.cri.v1.runtime']\n{lines}" if lines else ""
    # The supervisor's pulls use this service, and so does the first container of an image that the supervisor imported.
    return f"version = 3\n\n[plugins.'io.containerd.service.v1.diff-service']\n  sync_fs = true\n{runtime}"


def _drop_empty_values(values: Mapping[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in values.items() if value not in ([], "", None)}


def render_cluster_init_file(found: Mapping[str, Any]) -> str:
    """Render the membership file of the node that creates the cluster. `found` has the variant's setting for that."""
    return yaml_text(found) if found else "# founds the cluster\n"


def render_join_file(variant: K3sVariant) -> str:
    """Render the membership file with which a server that has etcd data rejoins, and fetches changed keys at its start."""
    return yaml_text({"server": variant.join_url})
