"""Converts k0sctl.yaml to a spec for kubeadm on the same hosts. The fields follow the README of k0sproject/k0sctl."""

from __future__ import annotations

import posixpath
import re

from sloth import registry
from sloth.operations.importing import common_kubernetes_settings
from sloth.operations.importing.add_ssh_host_pools import SET_PRIVATE_ADDRESS, Host, add_host_pools, import_bastion
from sloth.operations.importing.common_kubernetes_settings import MESH, TOOL_ONLY
from sloth.operations.importing.draft_spec import Draft, Item, spec_location
from sloth.operations.importing.group_nodes_into_pools import CONTROL, WORKER
from sloth.operations.importing.helm_values_without_secrets import import_chart_values
from sloth.operations.importing.secret_free_shell_commands import import_shell_commands
from sloth.operations.importing.setting_with_file_and_line import Setting
from sloth.operations.importing.split_command_line_flags import split_flags
from sloth.operations.importing.yaml_reader import read_embedded_yaml

_ROLES = {"controller": CONTROL, "controller+worker": CONTROL, "single": CONTROL, "worker": WORKER}
_TOOL_ONLY_HOST_KEYS = ("uploadBinary", "useExistingK0s", "k0sBinaryPath", "k0sInstallPath", "k0sDownloadURL")
_TOOL_ONLY_CONFIG_KEYS = ("telemetry.enabled", "installConfig.users", "api.k0sApiPort", "extensions.helm.concurrencyLevel")
_TOOL_ONLY_OPTIONS = ("wait", "drain", "concurrency", "evictTaint")
# The name of a chart that is a pod network -> the name of that network.
_POD_NETWORK_CHARTS = {
    "tigera-operator": "calico",
    **{name: name for name in ("cilium", "calico", "flannel", "canal", "kube-router", "antrea")},
    **dict.fromkeys(("kube-ovn", "kube-ovn-v2"), "kube-ovn"),
    "weave-net": "weave",
}
_COMPONENTS = {"api": "apiServer", "controllerManager": "controllerManager", "scheduler": "scheduler", "storage.etcd": "etcd"}
_SLOTH_DEFAULTS: dict[str, str | int | bool] = {
    "api.port": 6443,
    "storage.type": "etcd",
    "network.dualStack.enabled": False,
    "network.kubeProxy.disabled": False,
    "network.nodeLocalLoadBalancing.enabled": True,
    "network.controlPlaneLoadBalancing.enabled": False,
    "network.kuberouter.autoMTU": True,
    "network.kuberouter.mtu": 0,
}


def matches_format(document: Setting) -> bool:
    """Whether the document is k0sctl's."""
    return document["apiVersion"].text.startswith("k0sctl.k0sproject.io/")


def is_k0s_config(document: Setting) -> bool:
    """Whether the document is the configuration of k0s, which k0sctl also takes as a second document."""
    return document["apiVersion"].text.startswith("k0s.k0sproject.io/")


def convert_to_draft(draft: Draft, document: Setting) -> None:
    """Fill the draft from a k0sctl configuration."""
    k0s = document["spec.k0s"]
    config = k0s["config"] or next(filter(is_k0s_config, draft.roots), Setting())
    common_kubernetes_settings.import_cluster_name(draft, document["metadata.name"], "k0s-cluster")
    common_kubernetes_settings.import_version(draft, "kubeadm", k0s["version"])
    draft.note("kubeadm takes the place of k0s, and every controller is a node with a kubelet")
    draft.skip(TOOL_ONLY, k0s["versionChannel"], k0s["dynamicConfig"], config["apiVersion"], config["kind"], config["metadata"])
    draft.skip(TOOL_ONLY, *(document["spec.options"][name] for name in _TOOL_ONLY_OPTIONS))
    _import_control_plane(draft, config["spec"])
    helm = config["spec.extensions.helm"]
    network_chart = _import_pod_network(draft, config["spec.network.provider"], helm)
    _import_network(draft, config["spec.network"])
    hosts = []
    for entry in document["spec.hosts"]:
        if entry["reset"].switch:
            draft.skip("k0sctl removes this host", entry)
        elif entry["winRM"] or entry["winrm"]:
            draft.lose("sloth has no Windows nodes", entry)
        elif entry["role"].text in _ROLES:
            hosts.append(_read_host(draft, entry, config["spec.workerProfiles"]))
        else:
            draft.lose("the host has no role that sloth knows", entry)
    add_host_pools(draft, hosts)
    for chart in sorted(helm["charts"], key=lambda chart: chart["order"].number or 0):
        if chart is not network_chart:
            _import_chart(draft, chart, helm["repositories"])


def _read_host(draft: Draft, entry: Setting, profiles: Setting) -> Host:
    login = entry["ssh"] or entry["openSSH"] or entry["openssh"]
    host = Host(
        _ROLES[entry["role"].text],
        [entry["role"]],
        name=entry["hostname"],
        address=login["address"],
        user=login["user"],
        port=login["port"],
        key=login["keyPath"],
        host_key=login["hostKey"],
        private_address=entry["privateAddress"],
    )
    draft.lose("sloth reaches every host over SSH", entry["localhost"])
    draft.skip(TOOL_ONLY, *(entry[name] for name in _TOOL_ONLY_HOST_KEYS))
    if entry["privateAddress"]:
        draft.skip("it follows from the private address", entry["privateInterface"])
    else:
        draft.lose(SET_PRIVATE_ADDRESS, entry["privateInterface"])
    draft.skip_same_as_sloth(entry, {"reset": False, "os": "ubuntu" if entry["os"].text == "ubuntu" else "debian"})
    if bastion := login["bastion"]:
        address, user, port = (bastion[name] for name in ("address", "user", "port"))
        import_bastion(draft, address.text, user.text or "root", port.number, address, user, port)
    _import_install_flags(draft, host, entry, profiles)
    common_kubernetes_settings.import_http_proxy(draft, entry["environment"])
    for file in entry["files"]:
        _import_host_file(draft, host, file)
    import_shell_commands(draft, host, entry["hooks.apply.before"], "before-join")
    import_shell_commands(draft, host, entry["hooks.apply.after"], "after-join")
    return host


def _import_install_flags(draft: Draft, host: Host, entry: Setting, profiles: Setting) -> None:
    flags = split_flags(entry["installFlags"])
    last = Setting(dict(flags))
    switches = [entry["noTaints"], last["no-taints"], last["enable-worker"], last["single"]]
    host.sources += [switch for switch in switches if switch.switch is not None]
    has_kubelet = entry["role"].text != "controller" or last["enable-worker"].switch
    is_single = entry["role"].text == "single" or last["single"].switch
    host.schedulable = bool(is_single or (has_kubelet and (entry["noTaints"].switch or last["no-taints"].switch)))
    for name, value in flags:
        if name == "labels":
            host.add_labels(value)
        elif name == "taints":
            host.add_taints(value)
        elif name == "kubelet-extra-args":
            host.add_kubelet_flags(draft, split_flags(value))
        elif name in ("debug", "verbose", "enable-dynamic-config", "force"):
            draft.skip(TOOL_ONLY, value)
    for profile in profiles:
        if profile["name"].text == (last["profile"].text or "default"):
            host.sources += [profile["name"], last["profile"]]
            host.add_kubelet_config(draft, profile["values"])


def _import_host_file(draft: Draft, host: Host, file: Setting) -> None:
    source = file["src"].text
    path = posixpath.join(file["dstDir"].text, file["dst"].text or posixpath.basename(source))
    if "/k0s/" in path:
        draft.lose("only k0s reads that directory; manifests can be an addon with `path`", file)
    elif not re.fullmatch(r"[^*?\[{:]*[^*?\[{:/]", source) or posixpath.isdir(source):
        draft.lose("only single local files are carried over, and no contents; use `host.files`", file)
    else:
        entry: dict[str, object] = {"path": path, "content": {"file": source}}
        mode = file["perm"]
        if mode:
            entry["mode"] = f"{mode.value:04o}" if isinstance(mode.value, int) else mode.text
        if file["user"] or file["group"]:
            entry["owner"] = f"{file['user'].text or 'root'}:{file['group'].text or 'root'}"
        draft.skip(TOOL_ONLY, file["name"])
        host.put(("host", "files", Item(path)), entry, *(file[key] for key in ("src", "dst", "dstDir", "perm", "user", "group")))
        draft.note("`host.files` reads text files beside the spec; without `mode`, only their owner can read them on a host")


def _import_control_plane(draft: Draft, config: Setting) -> None:
    draft.skip_same_as_sloth(config, _SLOTH_DEFAULTS)
    draft.skip(TOOL_ONLY, *(config[path] for path in _TOOL_ONLY_CONFIG_KEYS))
    draft.skip(MESH, config["konnectivity.adminPort"], config["konnectivity.agentPort"], config["storage.etcd.peerAddress"])
    draft.lose("sloth runs etcd on the control-plane nodes", config["storage.kine"], config["storage.etcd.externalCluster"])
    draft.copy_all(common_kubernetes_settings.SANS, config["api.sans"])
    common_kubernetes_settings.import_api_endpoint(draft, config["api.address"])
    common_kubernetes_settings.import_api_endpoint(draft, config["api.externalAddress"])
    for path, component in _COMPONENTS.items():
        common_kubernetes_settings.import_component_flags(draft, component, config[path]["extraArgs"].fields.items())
    gates = [gate for gate in config["featureGates"] if not gate["components"]]
    sources = [gate[key] for gate in gates for key in ("name", "enabled")]
    common_kubernetes_settings.import_feature_gates(
        draft, {gate["name"].text: gate["enabled"].switch for gate in gates}, *sources
    )


def _import_pod_network(draft: Draft, provider: Setting, helm: Setting) -> Setting | None:
    """Choose the pod network, and return the Helm chart that the pod network replaces.

    Such a chart cannot be kept: ordinary addons wait for Ready nodes, and the chart's values contain the old cluster's API
    address and ranges.
    """
    chart = next(filter(_detect_pod_network, helm["charts"]), None) if provider.text == "custom" else None
    if chart is None:
        common_kubernetes_settings.import_pod_network(draft, provider.text or "kuberouter", provider)
        return None
    common_kubernetes_settings.import_pod_network(draft, _detect_pod_network(chart), provider, chart["chartname"])
    repository = _find_repository(chart, helm["repositories"])
    unneeded = [*(chart[key] for key in ("name", "namespace", "order", "timeout")), repository["name"], repository["url"]]
    draft.skip("sloth installs the pod network itself", *unneeded)
    draft.lose("the pod network has the version of sloth's catalogue", chart["version"])
    values = read_embedded_yaml(chart["values"])
    why = "sloth sets up the pod network for its mesh; see docs/reference/pod-network.md"
    draft.lose(why, *(values.fields.values() or [values]))
    return chart


def _detect_pod_network(chart: Setting) -> str:
    """Return the pod network that a chart installs, or "". The chart is `REPOSITORY/NAME`, an OCI address, or an archive."""
    name = re.sub(r"[:@].*|(-v?[0-9]+\.[0-9].*)?\.tgz$", "", posixpath.basename(chart["chartname"].text))
    return _POD_NETWORK_CHARTS.get(name, "")


def _find_repository(chart: Setting, repositories: Setting) -> Setting:
    prefix = chart["chartname"].text.partition("/")[0]
    return next((repository for repository in repositories if repository["name"].text == prefix), Setting())


def _import_network(draft: Draft, network: Setting) -> None:
    common_kubernetes_settings.import_network_ranges(draft, network["podCIDR"], network["serviceCIDR"], network["clusterDomain"])
    if network["dualStack.enabled"].switch:
        draft.lose("sloth has no IPv6 for pods and Services", network["dualStack"])
    proxy = network["kubeProxy"]
    if proxy["disabled"].switch:
        draft.put(spec_location("network.kubeProxy.enabled"), False, proxy["disabled"])
        draft.skip("kube-proxy is disabled", proxy["mode"])
    else:
        common_kubernetes_settings.import_kube_proxy_mode(draft, proxy["mode"])
        draft.copy_all(spec_location("network.kubeProxy.nodePortAddresses"), proxy["nodePortAddresses"])
    balancing = network["controlPlaneLoadBalancing"]
    for instance in balancing["keepalived.vrrpInstances"] if balancing["enabled"].switch else ():
        draft.skip(common_kubernetes_settings.OWN_TOKENS, instance["authPass"])
        for address in instance["virtualIPs"]:
            if common_kubernetes_settings.import_virtual_ip(draft, address, balancing["enabled"], balancing["type"]):
                draft.copy(spec_location("kubernetes.api.virtualIP.interface"), instance["interface"])


def _import_chart(draft: Draft, chart: Setting, repositories: Setting) -> None:
    release = chart["name"].text
    name = common_kubernetes_settings.to_dns_label(release)
    if name in registry.names("addons"):
        name += "-chart"
    sources = [chart[key] for key in ("name", "chartname", "version", "namespace", "order")]
    address = chart["chartname"].text
    repository = _find_repository(chart, repositories)
    if repository:
        address = f"{repository['url'].text.rstrip('/')}/{address.partition('/')[2]}"
        sources += [repository["name"], repository["url"]]
    fields = {"name": name, "chart": address, "version": chart["version"].text, "namespace": chart["namespace"].text}
    if name != release:
        fields["releaseName"] = release
    location = spec_location("addons", Item(name))
    if not name:
        draft.lose("it has no name", chart)
    elif "://" not in address or "@" in address.partition("@sha256:")[0]:
        draft.lose("its chart is not at a known address without a login", chart)
    elif draft.put(location, {key: value for key, value in fields.items() if value}, *sources):
        draft.copy((*location, "timeout"), chart["timeout"])
        import_chart_values(draft, location, read_embedded_yaml(chart["values"]))
        _import_repository_login(draft, name, repository)
        draft.note("`sloth up` starts the charts: set `enabled: false` on those that need old data, or share addresses or DNS")


def _import_repository_login(draft: Draft, addon: str, repository: Setting) -> None:
    variable = f"{addon}_REPOSITORY_PASSWORD".upper().replace("-", "_")
    login = {"username": repository["username"].text, "password": {"env": variable}}
    if repository["username"] and draft.put(spec_location("addons", Item(addon), "login"), login, repository["username"]):
        draft.lose(f"it is a secret; the spec reads it from ${variable}", repository["password"])
