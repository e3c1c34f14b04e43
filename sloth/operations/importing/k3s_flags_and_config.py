"""Imports the flags and configuration files of K3s itself, which several tools pass through."""

from __future__ import annotations

from sloth.k3s_family.extra_config import KEYS
from sloth.operations.importing import common_kubernetes_settings
from sloth.operations.importing.draft_spec import Draft, spec_location
from sloth.operations.importing.group_nodes_into_pools import Profile
from sloth.operations.importing.setting_with_file_and_line import Setting
from sloth.operations.importing.split_command_line_flags import Flags, split_assignments

DISABLE = spec_location("kubernetes.disable")
_COMPONENTS = {
    "kube-apiserver-arg": "apiServer",
    "kube-controller-manager-arg": "controllerManager",
    "kube-scheduler-arg": "scheduler",
    "etcd-arg": "etcd",
}
_UNNEEDED = {
    **dict.fromkeys(("flannel-iface", "advertise-address"), common_kubernetes_settings.MESH),
    **dict.fromkeys(("token", "agent-token", "token-file"), common_kubernetes_settings.OWN_TOKENS),
    **dict.fromkeys(("server", "cluster-init"), "sloth joins the nodes itself"),
}


def list_config_flags(config: Setting) -> Flags:
    """List the keys of a config.yaml as flags, one for each item of a list."""
    return [(name.removesuffix("+"), item) for name, value in config.fields.items() for item in value]


def import_node_flags(draft: Draft, node: Profile, flags: Flags) -> None:
    """Import the K3s flags of one node into the settings of that node and of the cluster."""
    last = Setting(dict(flags))
    common_kubernetes_settings.import_network_ranges(draft, last["cluster-cidr"], last["service-cidr"], last["cluster-domain"])
    for name, value in flags:
        if name in _UNNEEDED:
            draft.skip(_UNNEEDED[name], value)
        elif name in _COMPONENTS:
            common_kubernetes_settings.import_component_flags(draft, _COMPONENTS[name], split_assignments(value))
        elif name == "node-ip":
            node.carry_node_ip(draft, value)
        elif name == "kubelet-arg":
            node.add_kubelet_flags(draft, split_assignments(value))
        elif name == "node-label":
            node.add_labels(value)
        elif name == "node-taint":
            node.add_taints(value)
        else:
            _import_cluster_flag(draft, name, value)


def _import_cluster_flag(draft: Draft, name: str, value: Setting) -> None:
    if name in ("disable", "no-deploy", "tls-san"):
        for word in value.text.split(","):
            draft.append(common_kubernetes_settings.SANS if name == "tls-san" else DISABLE, word.strip(), value)
    elif name == "kube-proxy-arg":
        import_kube_proxy_flags(draft, value)
    elif name == "flannel-backend":
        own = draft.get(spec_location("network.cni")) or "none"
        common_kubernetes_settings.import_pod_network(draft, own if value.text == "none" else "flannel", value)
    elif name == "disable-kube-proxy" and value.switch:
        draft.put(spec_location("network.kubeProxy.enabled"), False, value)
    elif name == "disable-network-policy" and value.switch:
        draft.append(DISABLE, "kube-router", value)
    elif name == "secrets-encryption" and value.switch:
        draft.put(spec_location("kubernetes.encryption.enabled"), True, value)
    else:
        _import_config_key(draft, name, value)


def _import_config_key(draft: Draft, name: str, value: Setting) -> None:
    if name.startswith("write-kubeconfig"):
        draft.lose("only root reads the kubeconfig on nodes; `sloth kubeconfig` prints yours", value)
    elif name == "resolv-conf":
        draft.lose("the file is on the old nodes; copy its servers and search domains to spec.network.resolver", value)
    elif name.startswith("etcd-s3"):
        draft.lose("both clusters would prune the same snapshots; set spec.backup", value)
    elif name in KEYS and KEYS[name].kind is list:
        draft.append(spec_location("kubernetes.config", name), value.text, value)
    elif name in KEYS:
        by_kind: dict[type, object] = {bool: value.switch, int: value.number, str: value.text}
        draft.put(spec_location("kubernetes.config", name), by_kind.get(KEYS[name].kind), value)


def import_kube_proxy_flags(draft: Draft, arguments: Setting) -> None:
    """Import the kube-proxy flags that set the proxy mode and the NodePort addresses."""
    for name, value in split_assignments(arguments):
        if name == "proxy-mode":
            common_kubernetes_settings.import_kube_proxy_mode(draft, value)
        elif name == "nodeport-addresses":
            for network in value.text.split(","):
                draft.append(spec_location("network.kubeProxy.nodePortAddresses"), network, value)


def import_registries(draft: Draft, registries: Setting) -> None:
    """Set the mirrors and logins of a registries.yaml."""
    for name, mirror in registries["mirrors"].fields.items():
        if mirror["rewrite"]:
            draft.lose("sloth does not rewrite the names of images", mirror)
        else:
            common_kubernetes_settings.import_registry_mirrors(draft, name, mirror["endpoint"])
    for number, (name, config) in enumerate(registries["configs"].fields.items(), 1):
        user = config["auth.username"]
        variable = f"REGISTRY_PASSWORD_{number}"
        login = {"username": user.text, "password": {"env": variable}}
        if user and draft.put(spec_location("kubernetes.registries.logins", name), login, user):
            draft.lose(f"it is a secret; the spec reads it from ${variable}", config["auth.password"])
