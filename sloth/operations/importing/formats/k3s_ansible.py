"""Converts a k3s-ansible inventory to a spec for K3s on the same hosts.

The variables follow k3s-io/k3s-ansible and techno-tim/k3s-ansible.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from sloth.operations.importing import common_kubernetes_settings, k3s_flags_and_config
from sloth.operations.importing.add_ssh_host_pools import add_host_pools
from sloth.operations.importing.ansible.convert_hosts_to_spec import read_nodes, select_variables, skip_disabled_features
from sloth.operations.importing.ansible.inventory_model import Inventory
from sloth.operations.importing.draft_spec import Draft, spec_location
from sloth.operations.importing.group_nodes_into_pools import CONTROL
from sloth.operations.importing.setting_with_file_and_line import Setting
from sloth.operations.importing.split_command_line_flags import split_flags
from sloth.operations.importing.yaml_reader import read_embedded_yaml

_SERVERS = ("server", "servers", "master", "masters", "k3s_server", "k3s_master")
_AGENTS = ("agent", "agents", "node", "nodes", "worker", "workers", "k3s_agent", "k3s_node", "k3s_worker")
_FEATURES = {
    "calico_iface": "calico_*",
    "cilium_iface": "cilium_*",
    "cilium_bgp": "cilium_bgp_*",
    "kube_vip_bgp": "kube_vip_bgp_*",
    "proxmox_lxc_configure": "proxmox_lxc_*",
    "custom_registries": "custom_registries_yaml",
    "use_external_database": "",
}


def matches_format(inventory: Inventory) -> bool:
    """Return whether the inventory has K3s servers. The group names alone are too common to identify the format."""
    names = [*inventory.groups, *(setting.name for setting in inventory.definitions)]
    return bool(inventory.list_hosts(*_SERVERS)) and any("k3s" in name for name in names)


def convert_to_draft(draft: Draft, inventory: Inventory, environment: Mapping[str, str]) -> None:
    """Fill the draft from a k3s-ansible inventory."""
    nodes = read_nodes(draft, inventory, environment, inventory.list_hosts(*_SERVERS), inventory.list_hosts(*_AGENTS))
    first = next(iter(nodes.values()))
    common_kubernetes_settings.import_cluster_name(draft, first["cluster_context"], "k3s")
    common_kubernetes_settings.import_version(draft, "k3s", first["k3s_version"])
    _import_network(draft, first)
    _import_api_endpoint(draft, first, [host.address.text for host in nodes])
    k3s_flags_and_config.import_registries(draft, read_embedded_yaml(first["registries_config_yaml"]))
    if first["custom_registries"].switch:
        draft.skip(common_kubernetes_settings.TOOL_ONLY, first["custom_registries"])
        k3s_flags_and_config.import_registries(draft, read_embedded_yaml(first["custom_registries_yaml"]))
    for host, variables in nodes.items():
        skip_disabled_features(draft, variables, _FEATURES)
        draft.skip_same_as_sloth(
            variables, {"api_port": 6443, "k3s_server_location": "/var/lib/rancher/k3s", "manage_firewall": False}
        )
        draft.skip(
            common_kubernetes_settings.TOOL_ONLY,
            *select_variables(variables, ("systemd_dir", "master_ip", "retry_count", "log_destination")),
        )
        draft.skip(common_kubernetes_settings.OWN_TOKENS, variables["token"], variables["k3s_token"])
        draft.skip(common_kubernetes_settings.MESH, variables["flannel_iface"])
        host.carry_node_ip(draft, variables["k3s_node_ip"])
        draft.skip("it counts through the variables that use it", variables["extra_args"], variables["k3s_master_taint"])
        draft.lose("add the manifests as an addon with `path`", variables["extra_manifests"])
        zone = variables["system_timezone"]
        if zone.text == "Your/Timezone":
            draft.skip("it is the sample's placeholder", zone)
        else:
            host.put(("host", "timezone"), zone.text, zone)
        side, other = ("server", "agent") if host.role == CONTROL else ("agent", "server")
        host.schedulable = True  # K3s does not taint its servers
        flags = k3s_flags_and_config.list_config_flags(read_embedded_yaml(variables[f"{side}_config_yaml"]))
        k3s_flags_and_config.import_node_flags(draft, host, flags + split_flags(variables[f"extra_{side}_args"]))
        for setting in select_variables(variables, (f"extra_{other}_args", f"{other}_config_yaml")):
            setting.remark = f"no {other} has this value"
    add_host_pools(draft, list(nodes))


def _import_network(draft: Draft, variables: Setting) -> None:
    common_kubernetes_settings.import_http_proxy(draft, variables["proxy_env"])
    for name in ("cilium", "calico"):
        if variables[f"{name}_iface"]:
            common_kubernetes_settings.import_pod_network(draft, name, variables[f"{name}_iface"])
            draft.copy(spec_location("network.pods"), variables["cluster_cidr"])
    ranges = variables["metal_lb_ip_range"]
    mode = variables["metal_lb_mode"]
    uses_bgp = (mode and mode.text != "layer2") or (variables["cilium_iface"] and variables["cilium_bgp"].switch)
    if uses_bgp or variables["kube_vip_lb_ip_range"]:
        draft.lose("only MetalLB in layer 2 mode is carried over", ranges)
    elif ranges:
        common_kubernetes_settings.add_metallb(draft, ranges, mode)
        draft.skip_same_as_sloth(variables, {"metal_lb_type": "native"})
        draft.lose("the addon has the version of sloth's catalogue", *select_variables(variables, ("metal_lb_*_tag_version",)))


def _import_api_endpoint(draft: Draft, variables: Setting, addresses: list[str]) -> None:
    for name in ("api_endpoint", "apiserver_endpoint"):
        endpoint = variables[name]
        is_virtual = name == "apiserver_endpoint" and re.fullmatch("[0-9.]+", endpoint.text)
        if endpoint.text and endpoint.text in addresses:
            draft.skip("it is the address of a node", endpoint)
        elif is_virtual and variables["kube_vip_arp"].switch is not False:
            if common_kubernetes_settings.import_virtual_ip(draft, endpoint, variables["kube_vip_arp"]):
                draft.copy(spec_location("kubernetes.api.virtualIP.interface"), variables["kube_vip_iface"])
                draft.skip("keepalived takes the place of kube-vip", variables["kube_vip_tag_version"])
        else:
            common_kubernetes_settings.import_api_endpoint(draft, endpoint)
