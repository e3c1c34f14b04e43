"""Converts a kubespray inventory to a spec for kubeadm on the same hosts.

The variables follow inventory/sample in kubernetes-sigs/kubespray.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from sloth.operations.importing import common_kubernetes_settings
from sloth.operations.importing.add_ssh_host_pools import Host, add_host_pools
from sloth.operations.importing.ansible.convert_hosts_to_spec import read_nodes, select_variables, skip_disabled_features
from sloth.operations.importing.ansible.inventory_model import Inventory
from sloth.operations.importing.draft_spec import Draft, spec_location
from sloth.operations.importing.setting_with_file_and_line import Setting
from sloth.operations.importing.split_command_line_flags import split_flags

_CONTROL = ("kube_control_plane", "kube-master", "kube_master")
_WORKERS = ("kube_node", "kube-node")
# Group -> those whose hosts the playbook puts into it, in this order (roles/dynamic_groups, since 2.27).
_PLAYBOOK_GROUPS = {
    "kube_control_plane": _CONTROL,
    "kube_node": _WORKERS,
    "calico_rr": ("calico-rr",),
    "no_floating": ("no-floating",),
    "k8s_cluster": ("kube_control_plane", "kube_node", "calico_rr"),
}
_COMPONENTS = {"apiserver": "apiServer", "controller": "controllerManager", "scheduler": "scheduler"}
_ADDONS = {
    "metrics_server_enabled": "metrics-server",
    "local_path_provisioner_enabled": "local-path",
    "cert_manager_enabled": "cert-manager",
    "argocd_enabled": "argocd",
    "enable_nodelocaldns": "node-local-dns",
}
_TOOL_ONLY_VARIABLES = (
    "bin_dir", "kube_config_dir", "kube_script_dir", "kube_manifest_dir", "kube_cert_dir", "kube_token_dir", "local_release_dir",
    "credentials_dir", "default_kubelet_config_dir", "kubeadm_patches_dir", "retry_stagger", "kube_owner", "kube_cert_group",
    "unsafe_show_logs", "allow_unsupported_distribution_setup", "kubeconfig_localhost", "kubectl_localhost", "download_*",
    "etcd_member_name", "etcd_deployment_type", "loadbalancer_apiserver_healthcheck_port", "no_proxy_exclude_workers",
)  # fmt: skip
_OPTIONAL = (
    "helm", "registry", "local_volume_provisioner", "cephfs_provisioner", "rbd_provisioner", "gateway_api", "ingress_alb",
    "ingress_nginx", "cert_manager", "metallb", "argocd", "kube_vip", "node_feature_discovery", "krew", "kata_containers",
    "persistent_volumes", "dashboard",
)  # fmt: skip
_FEATURES = {
    **{f"{name}_enabled": f"{name}_*" for name in _OPTIONAL},
    "ntp_enabled": "ntp_[ms]*",  # not ntp_timezone
    "kube_webhook_token_auth": "kube_webhook_token_auth_*",
    "kube_oidc_auth": "kube_oidc_*",
    "kube_network_plugin_multus": "multus_*",
    "enable_coredns_k8s_external": "coredns_k8s_external_*",
    "enable_nodelocaldns_secondary": "nodelocaldns_second*",
    "deploy_netchecker": "netcheck*",
}
_SLOTH_DEFAULTS: dict[str, str | int | bool] = {
    "container_manager": "containerd",
    "dns_mode": "coredns",
    "etcd_data_dir": "/var/lib/etcd",
    "kube_apiserver_port": 6443,
    "loadbalancer_apiserver_port": 6443,
    "loadbalancer_apiserver.port": 6443,
    "loadbalancer_apiserver_localhost": True,
    "kube_network_node_prefix": 24,
    "k8s_image_pull_policy": "IfNotPresent",
    "event_ttl_duration": "1h0m0s",
    "kube_encrypt_secret_data": True,
    "kubernetes_audit": True,
    "enable_dual_stack_networks": False,
    "ipv6_stack": False,
    "enable_coredns_k8s_endpoint_pod_names": False,
    "volume_cross_zone_attachment": False,
}
_POD_NETWORKS = ("calico", "cilium", "flannel", "weave", "kube-ovn", "kube-router", "macvlan")
_CALICO_VARIABLES = ("calico_*", "typha_*", "peer_with_router", "peers", "global_as_num", "nat_outgoing*")
_SAMPLE_OF_CALICO = {"calico_cni_name": "k8s-pod-network", "calico_pool_blocksize": "26"}


def matches_format(inventory: Inventory) -> bool:
    """Whether the inventory has kubespray's group of control-plane nodes."""
    return bool(inventory.list_hosts(*_CONTROL))


def add_playbook_groups(inventory: Inventory) -> None:
    """Add the groups that kubespray's playbook creates at run time, if this is a kubespray inventory."""
    if matches_format(inventory):
        for name, sources in _PLAYBOOK_GROUPS.items():
            inventory.add_hosts_to_group(name, inventory.list_hosts(*sources))


def convert_to_draft(draft: Draft, inventory: Inventory, environment: Mapping[str, str]) -> None:
    """Fill the draft from a kubespray inventory."""
    control = inventory.list_hosts(*_CONTROL)
    if "etcd" in inventory.groups and set(inventory.list_hosts("etcd")) != set(control):
        draft.note("the group etcd is not carried over: sloth runs etcd on exactly the control-plane nodes")
    nodes = read_nodes(draft, inventory, environment, control, inventory.list_hosts(*_WORKERS))
    first = next(iter(nodes.values()))
    common_kubernetes_settings.import_cluster_name(draft, Setting(), "kubespray")
    common_kubernetes_settings.import_version(draft, "kubeadm", first["kube_version"])
    _import_control_plane(draft, first)
    _import_network(draft, first)
    _import_pod_network(draft, list(nodes.values()), has_reflectors=bool(inventory.list_hosts("calico_rr")))
    for mirror in first["containerd_registries_mirrors"]:
        # A mirror that may only serve layers must not resolve tags.
        trusted = [host for host in mirror["mirrors"] if not host["capabilities"] or "resolve" in str(host.plain())]
        common_kubernetes_settings.import_registry_mirrors(
            draft, mirror["prefix"].text, (host["host"] for host in trusted), mirror["prefix"]
        )
    for host, variables in nodes.items():
        _skip_unneeded(draft, variables)
        _import_node_settings(draft, host, variables)
    add_host_pools(draft, list(nodes))
    _import_addons(draft, first)


def _skip_unneeded(draft: Draft, variables: Setting) -> None:
    skip_disabled_features(draft, variables, _FEATURES)
    draft.skip_same_as_sloth(variables, _SLOTH_DEFAULTS)
    draft.skip(common_kubernetes_settings.TOOL_ONLY, *select_variables(variables, _TOOL_ONLY_VARIABLES))
    draft.skip(common_kubernetes_settings.OWN_TOKENS, variables["kubeadm_certificate_key"])
    draft.skip("it follows from the network of Services", *select_variables(variables, ("kube_apiserver_ip", "skydns_server*")))
    draft.skip("only ipvs needs it", variables["kube_proxy_strict_arp"])
    if variables["container_manager"].text != "docker":
        draft.skip("the nodes do not use Docker", *select_variables(variables, ("docker_*",)))
    if not (variables["enable_dual_stack_networks"].switch or variables["ipv6_stack"].switch):
        draft.skip("IPv6 is off", *select_variables(variables, ("kube_*_ipv6",)))
    chosen = variables["kube_network_plugin"].text or "calico"
    unused = [f"{name.replace('-', '_')}_*" for name in _POD_NETWORKS if name != chosen]
    draft.skip("it belongs to another pod network", *select_variables(variables, unused))
    defaults = select_variables(variables, ("kube_encrypt_secret_data", "kubernetes_audit"))
    draft.lose("sloth turns it on for new clusters", *(setting for setting in defaults if setting.switch is False))


def _import_node_settings(draft: Draft, host: Host, variables: Setting) -> None:
    host.private_address = variables["ip"]
    access = variables["access_ip"]
    if access.text in (host.address.text, host.private_address.text) and not access.unknown:
        draft.skip("it is another address of the host in the spec", access)
    else:
        draft.lose("if other nodes must reach the host there, add it to the host's `endpoints`", access)
    host.add_labels(variables["node_labels"])
    host.add_taints(variables["node_taints"])
    host.add_kubelet_config(draft, variables["kubelet_config_extra_args"])
    host.add_kubelet_flags(draft, [("max-pods", variables["kubelet_max_pods"]), *split_flags(variables["kubelet_custom_flags"])])
    host.put(("host", "timezone"), variables["ntp_timezone"].text, variables["ntp_timezone"])
    for entry in variables["additional_sysctl"]:
        host.put(("host", "sysctl", entry["name"].text), entry["value"].text, entry["name"], entry["value"])


def _import_control_plane(draft: Draft, variables: Setting) -> None:
    draft.copy_all(common_kubernetes_settings.SANS, variables["supplementary_addresses_in_ssl_keys"])
    common_kubernetes_settings.import_api_endpoint(draft, variables["apiserver_loadbalancer_domain_name"])
    common_kubernetes_settings.import_api_endpoint(draft, variables["loadbalancer_apiserver.address"])
    switches = [variables[name] for name in ("kube_vip_enabled", "kube_vip_controlplane_enabled", "kube_vip_arp_enabled")]
    is_announced = all(switch.switch for switch in switches) and not variables["kube_vip_bgp_enabled"].switch
    if is_announced:  # otherwise the address may belong to a load balancer
        address = variables["kube_vip_address"] or variables["loadbalancer_apiserver.address"]
        if common_kubernetes_settings.import_virtual_ip(draft, address, *switches):
            draft.copy(spec_location("kubernetes.api.virtualIP.interface"), variables["kube_vip_interface"])
    for name, component in _COMPONENTS.items():
        common_kubernetes_settings.import_component_flags(
            draft, component, variables[f"kube_kubeadm_{name}_extra_args"].fields.items()
        )
    draft.copy(spec_location("kubernetes.apiServer.args.service-node-port-range"), variables["kube_apiserver_node_port_range"])
    plugins = variables["kube_apiserver_enable_admission_plugins"]
    draft.put(
        spec_location("kubernetes.apiServer.args.enable-admission-plugins"), ",".join(plugin.text for plugin in plugins), *plugins
    )
    gates = variables["kube_feature_gates"]
    pairs = [gate.text.partition("=") for gate in gates]
    common_kubernetes_settings.import_feature_gates(draft, {name: Setting(value).switch for name, _, value in pairs}, *gates)
    if variables["kube_oidc_auth"].switch:
        draft.lose(
            "set spec.access.oidc, whose claims and prefixes have other defaults", *select_variables(variables, ("kube_oidc_*",))
        )


def _import_dns_resolver(draft: Draft, variables: Setting) -> None:
    draft.copy_all(spec_location("network.resolver.servers"), variables["upstream_dns_servers"])
    draft.copy_all(spec_location("network.resolver.search"), variables["searchdomains"])
    for entry in (*variables["coredns_external_zones"], *variables["nodelocaldns_external_zones"]):
        for zone in entry["zones"]:
            name = zone.text.removesuffix(":53").removesuffix(".").lower()
            for server in entry["nameservers"]:
                draft.append(spec_location("network.resolver.zones", name), server.text, server, zone)


def _import_network(draft: Draft, variables: Setting) -> None:
    common_kubernetes_settings.import_network_ranges(
        draft, variables["kube_pods_subnet"], variables["kube_service_addresses"], variables["dns_domain"]
    )
    draft.copy(spec_location("network.dnsDomain"), variables["cluster_name"])
    common_kubernetes_settings.import_http_proxy(draft, variables)
    _import_dns_resolver(draft, variables)
    removals = [variables["kube_proxy_remove"]]
    if variables["kube_network_plugin"].text == "cilium":
        removals.append(variables["cilium_kube_proxy_replacement"])
    if removals := [setting for setting in removals if setting.switch or setting.text == "strict"]:
        draft.put(spec_location("network.kubeProxy.enabled"), False, *removals)
        draft.skip("kube-proxy is disabled", variables["kube_proxy_mode"])
        return
    common_kubernetes_settings.import_kube_proxy_mode(draft, variables["kube_proxy_mode"])
    for setting in (*variables["kube_proxy_nodeport_addresses"], *variables["kube_proxy_nodeport_addresses_cidr"]):
        for network in setting.text.strip("[] ").split(","):  # the sample's template gives `[10.0.0.0/24]` as a text
            draft.append(spec_location("network.kubeProxy.nodePortAddresses"), network.strip(), setting)


def _import_pod_network(draft: Draft, nodes: Sequence[Setting], *, has_reflectors: bool) -> None:
    """Import the pod network.

    Calico stays only if the inventory configures it, because Calico is kubespray's default and has never run under sloth.
    """
    plugin = nodes[0]["kube_network_plugin"]
    name = plugin.text or "calico"
    settings = [setting for variables in nodes for setting in select_variables(variables, _CALICO_VARIABLES)]
    untouched = [variables[key] for variables in nodes for key, text in _SAMPLE_OF_CALICO.items() if variables[key].text == text]
    if name != "calico" or has_reflectors or any(setting and setting not in untouched for setting in settings):
        common_kubernetes_settings.import_pod_network(draft, name, plugin)
        return
    if not plugin.unknown:
        draft.skip(common_kubernetes_settings.OWN_POD_NETWORK, plugin)
    draft.skip(common_kubernetes_settings.OWN_POD_NETWORK, *settings)
    common_kubernetes_settings.add_addon(draft, "network-policy")
    draft.note(
        "sloth's pod network and the addon network-policy take the place of Calico, which is kubespray's default; "
        "if you use Calico's own kinds of policies, put `cni: calico` into spec.network instead of that addon"
    )


def _import_addons(draft: Draft, variables: Setting) -> None:
    for name, addon in _ADDONS.items():
        if variables[name].switch:
            common_kubernetes_settings.add_addon(draft, addon, variables[name])
        elif variables[name].switch is False and addon in ("metrics-server", "local-path"):  # sloth's defaults
            common_kubernetes_settings.add_addon(draft, addon, variables[name], enabled=False)
        elif variables[name].switch is False:
            draft.skip("sloth does the same", variables[name])
    if variables["ingress_nginx_enabled"].switch:
        draft.lose("the catalogue has traefik and envoy-gateway; or add its chart", variables["ingress_nginx_enabled"])
    if variables["metallb_enabled"].switch:
        _import_metallb(draft, variables)


def _import_metallb(draft: Draft, variables: Setting) -> None:
    """Import the MetalLB ranges that any Service may get and that are announced in layer 2. The addon has only one such pool."""
    ranges: list[Setting] = []
    sources = [variables["metallb_enabled"]]
    if variables["metallb_protocol"].text in ("", "layer2") and variables["metallb_auto_assign"].switch is not False:
        ranges += variables["metallb_ip_range"]
    for name in variables["metallb_config.layer2"]:
        pool = variables["metallb_config.address_pools"].fields.get(name.text, Setting())
        if pool and (not pool["auto_assign"] or pool["auto_assign"].switch):
            ranges += pool["ip_range"]
            sources += [name, pool["auto_assign"]]
        else:
            draft.lose("the addon has one pool, so any Service could get these addresses", name, pool)
    common_kubernetes_settings.add_metallb(draft, ranges, *sources)
    draft.skip_same_as_sloth(variables, {"metallb_speaker_enabled": True, "metallb_protocol": "layer2"})
