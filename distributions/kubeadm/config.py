"""kubeadm's configuration files (kubeadm.k8s.io/v1beta4), as plain data."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from sloth.api import (
    API_PORT,
    AUDIT_FOLDER,
    LIFETIME_DAYS,
    OWN_AUTHENTICATION_FLAGS,
    Cluster,
    JoinInfo,
    Node,
    Put,
    Secret,
    component_flags,
    kube_proxy_settings,
    verifies_kubelets,
    yaml_text,
)

from .kubelet import registration
from .layout import API_FILES, BALANCER, ENCRYPTION, PATCHES, SANS_FILE, image_tag
from .startup import API_FLAGS, LEADER_FLAGS, choose_key_algorithm, controller_flags, etcd_flags

_API = "kubeadm.k8s.io/v1beta4"
_DEFAULT_FLAGS = {
    "apiServer": {"profiling": "false", "tls-min-version": "VersionTLS12"},
    # Pod CIDRs are leased by sloth and routed by the mesh; the controller must not hand out others.
    "controllerManager": {"allocate-node-cidrs": "false", "profiling": "false"},
    "scheduler": {"profiling": "false"},
}
# kubeadm's limits are fixed times, of which the one for API calls is a minute. Here they are longer than any step can last, so
# the step's limit decides, which the user's factor and progress stretch. This file is the same for every factor.
_WAITS = (
    "controlPlaneComponentHealthCheck",
    "kubeletHealthCheck",
    "kubernetesAPICall",
    "etcdAPICall",
    "tlsBootstrap",
    "discovery",
)
_TIMEOUTS = dict.fromkeys(_WAITS, "168h0m0s")


def render_init_config(node: Node, cluster: Cluster) -> str:
    """The file for `kubeadm init` and its phases. Contains no secrets: kubeadm creates the short-lived first token itself."""
    return yaml_text(
        _build_init_configuration(node, cluster), cluster_configuration(cluster), _build_kube_proxy_config(node, cluster)
    )


def _build_init_configuration(node: Node, cluster: Cluster) -> dict[str, Any]:
    return {
        "apiVersion": _API,
        "kind": "InitConfiguration",
        "bootstrapTokens": [{"ttl": "1m0s", "description": "made by kubeadm init, not used"}],
        "localAPIEndpoint": _build_api_endpoint(node),
        "nodeRegistration": registration(node, cluster),
        "patches": {"directory": PATCHES},
        "timeouts": _TIMEOUTS,
    }


def cluster_configuration(cluster: Cluster) -> dict[str, Any]:
    """ClusterConfiguration, the same for all control-plane nodes."""
    network = cluster.spec.network
    return {
        "apiVersion": _API,
        "kind": "ClusterConfiguration",
        "clusterName": cluster.spec.name,
        "kubernetesVersion": cluster.version,
        "controlPlaneEndpoint": BALANCER,
        "certificateValidityPeriod": f"{LIFETIME_DAYS * 24}h0m0s",
        "networking": {
            "podSubnet": network.pods,
            "serviceSubnet": network.services,
            "dnsDomain": network.dns_domain,
        },
        "apiServer": _build_api_server_section(cluster),
        "controllerManager": {"extraArgs": _format_extra_args(controller_flags(cluster) | flags("controllerManager", cluster))},
        "scheduler": {"extraArgs": _format_extra_args(LEADER_FLAGS | flags("scheduler", cluster))},
        "etcd": {
            "local": {
                **_build_image_tag_field(cluster, "etcd"),
                "extraArgs": _format_extra_args(etcd_flags(cluster) | flags("etcd", cluster)),
            }
        },
        "dns": _build_image_tag_field(cluster, "coredns"),
        **({} if network.kube_proxy.enabled else {"proxy": {"disabled": True}}),
        **choose_key_algorithm(cluster),
    }


def flags(part: str, cluster: Cluster) -> dict[str, str]:
    """Return the flags of `apiServer`, `controllerManager`, `scheduler` or `etcd`, without the flag for encrypting Secrets."""
    theirs = cluster.spec.kubernetes.args.get(part, {})
    ours = dict(_DEFAULT_FLAGS.get(part, {}))
    # The API server refuses both ways at once.
    if part == "apiServer" and not any(flag.startswith(OWN_AUTHENTICATION_FLAGS) for flag in theirs):
        ours["authentication-config"] = f"{API_FILES}/authentication.yaml"
    if part == "apiServer" and verifies_kubelets(cluster.spec, cluster.record):
        ours["kubelet-certificate-authority"] = "/etc/kubernetes/pki/ca.crt"
    return {**ours, **component_flags(part, cluster)}


def _build_api_server_section(cluster: Cluster) -> dict[str, Any]:
    arguments = API_FLAGS | flags("apiServer", cluster)
    if cluster.record.encryption is not None:
        arguments = {"encryption-provider-config": ENCRYPTION, **arguments}
    volume = {"name": "sloth", "hostPath": API_FILES, "mountPath": API_FILES, "readOnly": True, "pathType": "Directory"}
    audit = {"name": "sloth-audit", "hostPath": AUDIT_FOLDER, "mountPath": AUDIT_FOLDER, "pathType": "DirectoryOrCreate"}
    volumes = [volume, audit] if cluster.record.hardening else [volume]
    return {"certSANs": list_api_server_sans(cluster), "extraArgs": _format_extra_args(arguments), "extraVolumes": volumes}


def list_api_server_sans(cluster: Cluster) -> list[str]:
    """All addresses and names of the API, for its certificate."""
    found = ["127.0.0.1", "localhost"]
    for node in cluster.control_plane:
        machine = node.machine
        found += [node.mesh_address, machine.address, machine.private_address, *machine.sans]
    found += [cluster.spec.kubernetes.hostname, *cluster.spec.kubernetes.extra_sans]
    if cluster.spec.kubernetes.virtual_ip:
        found.append(cluster.spec.kubernetes.virtual_ip.address)
    return list(dict.fromkeys(name for name in found if name))


def write_sans_file(cluster: Cluster) -> Put:
    """Return the step that writes the names in the API server's certificate to a file on a control-plane node."""
    return Put(path=SANS_FILE, content=" ".join(list_api_server_sans(cluster)) + "\n")


def render_join_config(node: Node, cluster: Cluster, info: JoinInfo) -> Secret:
    """Render the file for `kubeadm join`.

    It is a single line of JSON (valid YAML), so that secret masking does not hide ordinary lines.
    """
    document: dict[str, Any] = {
        "apiVersion": _API,
        "kind": "JoinConfiguration",
        "discovery": {
            "bootstrapToken": {
                "apiServerEndpoint": BALANCER,
                "token": info.token.reveal(),
                "caCertHashes": [info.ca_hash],
            }
        },
        "nodeRegistration": registration(node, cluster),
        "timeouts": _TIMEOUTS,
    }
    if node.is_control_plane:
        document["patches"] = {"directory": PATCHES}
        key = info.certificate_key.reveal() if info.certificate_key else ""
        document["controlPlane"] = {"localAPIEndpoint": _build_api_endpoint(node), "certificateKey": key}
    return Secret(json.dumps(document))


def _build_kube_proxy_config(node: Node, cluster: Cluster) -> dict[str, Any]:
    head = {"apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration"}
    return {**head, **kube_proxy_settings(node, cluster)}


def _build_api_endpoint(node: Node) -> dict[str, Any]:
    return {"advertiseAddress": node.mesh_address, "bindPort": API_PORT}


def _format_extra_args(arguments: Mapping[str, str]) -> list[dict[str, str]]:
    return [{"name": name, "value": value} for name, value in sorted(arguments.items())]


def _build_image_tag_field(cluster: Cluster, image: str) -> dict[str, str]:
    tag = image_tag(cluster.delivery, image)
    return {"imageTag": tag} if tag else {}
