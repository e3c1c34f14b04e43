"""Converts a hetzner-k3s 1.x or 2.x configuration to a spec for K3s at Hetzner.

The defaults follow src/configuration in vitobotta/hetzner-k3s.
"""

from __future__ import annotations

from sloth.operations.importing import common_kubernetes_settings, k3s_flags_and_config
from sloth.operations.importing.draft_spec import Draft, Item, SpecLocation, spec_location
from sloth.operations.importing.group_nodes_into_pools import (
    CONTROL,
    QUORUM,
    WORKER,
    Profile,
    add_pool,
    fit_control_plane_size,
    import_autoscaling,
)
from sloth.operations.importing.secret_free_shell_commands import import_shell_commands
from sloth.operations.importing.setting_with_file_and_line import Setting
from sloth.operations.importing.split_command_line_flags import split_assignments

_OLD_NAMES = {
    "networking.allowed_networks.ssh": "ssh_allowed_networks",
    "networking.allowed_networks.api": "api_allowed_networks",
    "networking.private_network.subnet": "private_network_subnet",
    "networking.private_network.existing_network_name": "existing_network",
    "networking.public_network.ipv4": "enable_public_net_ipv4",
    "networking.cluster_cidr": "cluster_cidr",
    "networking.service_cidr": "service_cidr",
    "networking.cni.encryption": "enable_encryption",
    "networking.ssh.use_agent": "use_ssh_agent",
    "networking.ssh.public_key_path": "public_ssh_key_path",
    "networking.ssh.private_key_path": "private_ssh_key_path",
    "addons.embedded_registry_mirror.enabled": "embedded_registry_mirror.enabled",
    "addons.local_path_storage_class.enabled": "local_path_storage_class.enabled",
    "additional_pre_k3s_commands": "post_create_commands",
    "masters_pool": "masters",
}
_SLOTH_DEFAULTS: dict[str, str | int | bool] = {
    "networking.ssh.port": 22,
    "ssh_port": 22,
    "networking.ssh.use_private_ip": False,
    "networking.private_network.enabled": True,
    "networking.cni.enabled": True,
    "networking.node_port_firewall_enabled": False,
    "disable_flannel": False,
    "datastore.mode": "etcd",
    "include_instance_type_in_instance_name": False,
}
_COMPONENTS = {"api_server": "apiServer", "scheduler": "scheduler", "controller_manager": "controllerManager"}
_BUNDLED = {
    "traefik": "traefik",
    "servicelb": "servicelb",
    "metrics_server": "metrics-server",
    "local_path_storage_class": "local-storage",
}
_CONTROLLERS = {"cloud_controller_manager": "hcloud-ccm", "csi_driver": "hcloud-csi"}


def matches_format(document: Setting) -> bool:
    """Return whether the document is a hetzner-k3s configuration."""
    return bool(_find_setting(document, "masters_pool")["instance_type"].file)


def convert_to_draft(draft: Draft, document: Setting) -> None:
    """Fill the draft from a hetzner-k3s configuration."""
    common_kubernetes_settings.import_cluster_name(draft, document["cluster_name"], "k3s")
    common_kubernetes_settings.import_version(draft, "k3s", document["k3s_version"])
    draft.skip_same_as_sloth(document, _SLOTH_DEFAULTS)
    draft.skip(common_kubernetes_settings.TOOL_ONLY, document["kubeconfig_path"], document["config_format_version"])
    for name in ("use_agent", "public_key_path", "private_key_path"):
        draft.skip("sloth creates its own SSH key, which `sloth ssh` uses", _find_setting(document, f"networking.ssh.{name}"))
    draft.put(spec_location("providers.hcloud.token"), {"env": "HCLOUD_TOKEN"})
    draft.lose("it is a secret; the spec reads it from $HCLOUD_TOKEN", document["hetzner_token"])
    draft.copy(spec_location("providers.hcloud.image"), document["image"], fallback="ubuntu-24.04")
    protect = document["protect_against_deletion"]
    draft.put(spec_location("protect"), protect.switch, protect, fallback=True)
    draft.copy(spec_location("upgrade.batch"), document["k3s_upgrade_concurrency"])
    common_kubernetes_settings.import_api_endpoint(draft, document["api_server_hostname"])
    for name, component in _COMPONENTS.items():
        common_kubernetes_settings.import_component_flags(draft, component, split_assignments(document[f"kube_{name}_args"]))
    k3s_flags_and_config.import_kube_proxy_flags(draft, document["kube_proxy_args"])
    _import_network(draft, document)
    _import_pool(draft, document, _find_setting(document, "masters_pool"), CONTROL)
    for pool in document["worker_node_pools"]:
        if pool["external"] or not pool.fields:
            draft.lose("it is not a pool of cloud machines; existing hosts need a pool with `provider: ssh`", pool)
        else:
            _import_pool(draft, document, pool, WORKER)
    _import_firewall(draft, document)
    _import_api_load_balancer(draft, document["create_load_balancer_for_the_kubernetes_api"])
    _import_addons(draft, document)


def _find_setting(parent: Setting, path: str) -> Setting:
    """Return a setting by its current name, or else by its name in older versions of hetzner-k3s."""
    found = parent[path]
    return found if found or found.file or path not in _OLD_NAMES else parent[_OLD_NAMES[path]]


def _has_no_public_ipv4(document: Setting) -> bool:
    public = _find_setting(document, "networking.public_network.ipv4")
    return bool(public) and not public.switch


def _import_network(draft: Draft, document: Setting) -> None:
    pods, services = (_find_setting(document, f"networking.{name}_cidr") for name in ("cluster", "service"))
    common_kubernetes_settings.import_network_ranges(draft, pods, services, document["networking.cluster_domain"])
    cni = document["networking.cni"]
    draft.skip(common_kubernetes_settings.MESH, _find_setting(document, "networking.cni.encryption"))
    if cni["enabled"].switch is False or document["disable_flannel"].switch:
        common_kubernetes_settings.import_pod_network(draft, "none", cni["enabled"], document["disable_flannel"])
    elif cni["mode"].text in ("flannel", "cilium"):
        common_kubernetes_settings.import_pod_network(draft, cni["mode"].text, cni["mode"])
    subnet = _find_setting(document, "networking.private_network.subnet")
    existing = _find_setting(document, "networking.private_network.existing_network_name")
    if not existing and not _has_no_public_ipv4(document):
        draft.copy(spec_location("providers.hcloud.network"), subnet)
        return
    draft.copy(spec_location("providers.hcloud.network"), subnet, fallback="10.0.0.0/16")
    network = {"network": existing.text or "network.invalid", "subnet": draft.get(spec_location("providers.hcloud.network"))}
    placeholder = {**network, "network": "network.invalid"}
    draft.put(spec_location("providers.hcloud.existing"), network, existing, fallback=placeholder, restricts=True)
    draft.note("providers.hcloud.network must be the whole range of the existing network, and `existing.subnet` a subnet in it")
    if _has_no_public_ipv4(document):
        draft.put(spec_location("providers.hcloud.bastion"), {"address": "bastion.invalid", "user": "root"}, restricts=True)


def _import_pool(draft: Draft, document: Setting, entry: Setting, role: str) -> None:
    profile = Profile(role, [])
    schedulable = document["schedule_workloads_on_masters"]
    if role == CONTROL and schedulable.switch is not None:
        profile.schedulable = schedulable.switch
        profile.sources.append(schedulable)
    for label in entry["labels"]:
        profile.put(("labels", label["key"].text), label["value"].text, label["key"], label["value"])
    profile.add_taints(entry["taints"])
    profile.add_kubelet_flags(draft, split_assignments(document["kubelet_args"]))
    for package in _find_inherited_list(document, entry, "additional_packages"):
        profile.put(("host", "packages", Item(package.text)), package.text, package)
    import_shell_commands(draft, profile, _find_inherited_list(document, entry, "additional_pre_k3s_commands"), "before-join")
    import_shell_commands(draft, profile, _find_inherited_list(document, entry, "additional_post_k3s_commands"), "after-join")
    pool = add_pool(draft, "hcloud", [profile], entry["name"])
    draft.copy((*pool, "size"), entry["instance_type"], fallback="size.invalid")
    locations = entry["locations"] or entry["location"] or document["location"]
    names = list(dict.fromkeys(location.text for location in locations))
    draft.put((*pool, "location"), names[0] if len(names) == 1 else names or None, *locations, fallback="fsn1")
    draft.copy((*pool, "image"), entry["image"])
    public = _find_setting(document, "networking.public_network.ipv4")
    if _has_no_public_ipv4(document):
        draft.put((*pool, "public"), public.switch, public, fallback=False, restricts=True)
    else:
        draft.skip("sloth does the same", public)
    _import_node_count(draft, pool, entry, role)


def _find_inherited_list(document: Setting, pool: Setting, name: str) -> Setting:
    """Return the pool's list `name`, or else the cluster's list. The pool's list wins even if it is empty."""
    own = _find_setting(pool, name)
    return _find_setting(document, name) if own.value is None else own


def _import_node_count(draft: Draft, pool: SpecLocation, entry: Setting, role: str) -> None:
    count = entry["instance_count"]
    enabled, least, most = (entry["autoscaling"][key] for key in ("enabled", "min_instances", "max_instances"))
    if role == WORKER and enabled.switch:
        limits = {"min": least.number if least else 0, "max": most.number}
        if import_autoscaling(draft, pool, limits, count, enabled, least, most):
            common_kubernetes_settings.add_addon(draft, "autoscaler", enabled=False)
            draft.note("pools stay at `autoscale.min` until you remove the entry autoscaler from spec.addons")
            return
    if enabled.switch is False:
        draft.skip("autoscaling is off", enabled, least, most)
    number = fit_control_plane_size(count.number or 1) if role == CONTROL else count.number
    if number != count.number:
        draft.lose(f"{QUORUM}; the pool has {number}", count)
    draft.put((*pool, "count"), number, count, fallback=1)


def _import_firewall(draft: Draft, document: Setting) -> None:
    for field in ("ssh", "api"):
        networks = _find_setting(document, f"networking.allowed_networks.{field}")
        if networks or networks.value == []:
            common_kubernetes_settings.import_allowed_networks(draft, field, networks)
        elif _has_no_public_ipv4(document):
            draft.put(spec_location("access", field), [draft.get(spec_location("providers.hcloud.network"))], restricts=True)
        else:
            draft.note(f"spec.access.{field} allows only this machine; hetzner-k3s allows everybody")
    draft.note("the firewall keeps NodePorts closed: add those that you need to spec.access.ports")
    for rule in document["networking.allowed_networks.custom_firewall_rules"]:
        port, protocol, direction, networks = (rule[key] for key in ("port", "protocol", "direction", "source_ips"))
        if direction and direction.text != "in":
            _import_outbound_rule(draft, rule)
        elif port.number is None or not networks:
            draft.lose("spec.access.ports takes single TCP and UDP ports with their sources", rule)
        else:
            value = {"port": port.number, "protocol": protocol.text or "tcp", "from": [network.text for network in networks]}
            draft.append(spec_location("access.ports"), value, port, protocol, direction, *networks)
            draft.skip("it is a comment", rule["description"])


def _import_outbound_rule(draft: Draft, rule: Setting) -> None:
    location = spec_location("providers.hcloud.outbound")
    draft.put(location, [], restricts=True)  # one rule closes all other ports, also if it cannot be carried over
    draft.note("providers.hcloud.outbound always allows ICMP, DNS, NTP, the ports 80 and 443, and the mesh")
    port, protocol, networks = (rule[key] for key in ("port", "protocol", "destination_ips"))
    ports = "1-65535" if port.text == "any" or not port else port.number or port.text
    value = {"port": ports, "protocol": protocol.text or "tcp", "to": [network.text for network in networks] or None}
    draft.append(location, value, port, protocol, rule["direction"], *networks)
    draft.skip("it is a comment", rule["description"])


def _import_api_load_balancer(draft: Draft, wanted: Setting) -> None:
    if wanted.switch and "0.0.0.0/0" not in (draft.get(spec_location("access.api")) or ()):
        draft.lose("Hetzner's load balancers have no firewall, so one would bypass spec.access.api", wanted)
    elif wanted.switch is not None:
        draft.put(spec_location("kubernetes.api.loadBalancer"), "provider" if wanted.switch else "none", wanted)


def _import_addons(draft: Draft, document: Setting) -> None:
    for name, component in _BUNDLED.items():
        enabled = _find_setting(document, f"addons.{name}.enabled")
        if enabled.switch:
            draft.skip("K3s includes it", enabled)
        else:
            draft.append(k3s_flags_and_config.DISABLE, component)
            draft.append(k3s_flags_and_config.DISABLE, component, enabled)
    for name, addon in _CONTROLLERS.items():
        enabled = document[f"addons.{name}.enabled"]
        if enabled.switch is False:
            draft.skip("sloth does the same", enabled)
            continue
        if addon == "hcloud-ccm" and draft.get(spec_location("providers.hcloud.existing")):
            draft.lose("it needs `existing.balancerSubnet`", enabled)
            draft.note("for Services of type LoadBalancer, add hcloud-ccm and providers.hcloud.existing.balancerSubnet")
            continue
        values: dict[str, object] = {"token": {"env": "CLUSTER_HCLOUD_TOKEN"}}
        if name == "csi_driver" and _find_setting(document, "addons.local_path_storage_class.enabled").switch:
            values["default"] = False
            draft.note("the default StorageClass is local-path, not hcloud-volumes")
        common_kubernetes_settings.add_addon(draft, addon, enabled, values=values)
        draft.note("Hetzner's controllers read their token from $CLUSTER_HCLOUD_TOKEN; it is stored in the cluster")
    mirror = _find_setting(document, "addons.embedded_registry_mirror.enabled")
    draft.put(spec_location("kubernetes.config.embedded-registry"), mirror.switch, mirror)
    draft.skip("`sloth upgrade` takes its place", document["addons.system_upgrade_controller"])
