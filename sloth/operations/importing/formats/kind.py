"""Converts a kind configuration to a spec for kubeadm in containers on this machine."""

from __future__ import annotations

import tomllib

from sloth.operations.importing import common_kubernetes_settings
from sloth.operations.importing.draft_spec import Draft, Item, spec_location
from sloth.operations.importing.group_nodes_into_pools import CONTROL, WORKER, Profile, add_pool, group_nodes_by_settings
from sloth.operations.importing.setting_with_file_and_line import Setting
from sloth.operations.importing.split_command_line_flags import Flags
from sloth.operations.importing.yaml_reader import read_embedded_yaml

_COMPONENTS = {"apiServer": "apiServer", "controllerManager": "controllerManager", "scheduler": "scheduler", "etcd.local": "etcd"}


def matches_format(document: Setting) -> bool:
    """Return whether the document is a kind configuration."""
    return document["apiVersion"].text.startswith(("kind.x-k8s.io/", "kind.sigs.k8s.io/"))


def convert_to_draft(draft: Draft, document: Setting) -> None:
    """Fill the draft from a kind configuration."""
    entries = list(document["nodes"]) or [Setting()]
    common_kubernetes_settings.import_cluster_name(draft, document["name"], "kind")
    _import_version_from_images(draft, [entry["image"] for entry in entries if entry["image"]])
    _import_network(draft, document["networking"])
    gates = document["featureGates"].fields
    common_kubernetes_settings.import_feature_gates(draft, {name: gate.switch for name, gate in gates.items()}, *gates.values())
    apis = document["runtimeConfig"].fields
    flag = ",".join(f"{name}={api.text}" for name, api in apis.items())
    draft.put(spec_location("kubernetes.apiServer.args.runtime-config"), flag, *apis.values())
    for patch in document["containerdConfigPatches"]:
        _import_registry_mirrors(draft, patch)
    shared = [read_embedded_yaml(patch) for patch in document["kubeadmConfigPatches"]]
    nodes: list[Profile] = []
    for entry in entries:
        role = entry["role"].text if entry["role"] else CONTROL
        if role not in (CONTROL, WORKER) or entry.text:
            draft.lose("the node has no role that sloth knows", entry)
            continue
        is_first = role == CONTROL and all(node.role != CONTROL for node in nodes)
        nodes.append(_read_node(draft, entry, role))
        for patch in (*map(read_embedded_yaml, entry["kubeadmConfigPatches"]), *shared):
            _import_kubeadm_patch(draft, nodes[-1], patch, is_first=is_first)
    if len(entries) > 1 and any(entry["extraPortMappings"] for entry in entries):
        draft.note("ports do not lead to a chosen node: TCP goes to any node that accepts it, UDP to the first node")
    for group in group_nodes_by_settings(draft, nodes):
        draft.put((*add_pool(draft, "local", group), "count"), len(group), restricts=True)


def _import_version_from_images(draft: Draft, images: list[Setting]) -> None:
    official = [image for image in images if "kindest/node:" in image.text]
    draft.lose("sloth builds the image of its nodes", *(image for image in images if image not in official))
    for image in official or [Setting()]:
        common_kubernetes_settings.import_version(draft, "kubeadm", image)


def _import_network(draft: Draft, network: Setting) -> None:
    draft.skip_same_as_sloth(network, {"ipFamily": "ipv4", "apiServerAddress": "127.0.0.1", "disableDefaultCNI": False})
    common_kubernetes_settings.import_network_ranges(draft, network["podSubnet"], network["serviceSubnet"], Setting())
    common_kubernetes_settings.import_kube_proxy_mode(draft, network["kubeProxyMode"])
    draft.copy_all(spec_location("network.resolver.search"), network["dnsSearch"])
    if network["dnsSearch"].value == []:
        draft.put(spec_location("network.resolver.search"), [], network["dnsSearch"])
    if network["disableDefaultCNI"].switch:
        common_kubernetes_settings.import_pod_network(draft, "none", network["disableDefaultCNI"])


def _read_node(draft: Draft, entry: Setting, role: str) -> Profile:
    node = Profile(role, [entry["role"] or entry])
    node.add_labels(entry["labels"])
    for mount in entry["extraMounts"]:
        host, inner, read_only = (mount[key] for key in ("hostPath", "containerPath", "readOnly"))
        read_only = read_only or mount["readonly"]
        value: dict[str, object] = {"hostPath": host.text, "nodePath": inner.text}
        if read_only:
            value["readOnly"] = read_only.switch
        node.put(("mounts", Item(inner.text)), value, host, inner, read_only)
        draft.skip_same_as_sloth(mount, {"selinuxRelabel": False, "propagation": "None"})
    for mapping in entry["extraPortMappings"]:
        _import_port_mapping(draft, mapping)
    return node


def _import_port_mapping(draft: Draft, mapping: Setting) -> None:
    host, inner, address, protocol = (mapping[key] for key in ("hostPort", "containerPort", "listenAddress", "protocol"))
    if not host or host.number == 0:
        draft.lose("sloth chooses no random port: add one to providers.local.ports", mapping)
        return
    port: dict[str, object] = {"hostPort": host.number, "nodePort": inner.number}
    if protocol and protocol.text.lower() != "tcp":
        port["protocol"] = protocol.text.lower()
    if address:
        port["listenAddress"] = address.text
    else:
        draft.note("ports without `listenAddress` listen on 127.0.0.1; kind opens them to your network")
    draft.append(spec_location("providers.local.ports"), port, host, inner, address, protocol)


def _import_kubeadm_patch(draft: Draft, node: Profile, patch: Setting, *, is_first: bool) -> None:
    kind = patch["kind"].text
    if kind == "ClusterConfiguration" and is_first:  # `kubeadm join` ignores it
        draft.copy_all(common_kubernetes_settings.SANS, patch["apiServer.certSANs"])
        draft.copy(spec_location("network.dnsDomain"), patch["networking.dnsDomain"])
        for path, component in _COMPONENTS.items():
            common_kubernetes_settings.import_component_flags(
                draft, component, _list_kubeadm_flags(draft, patch[path]["extraArgs"])
            )
    elif kind == "KubeletConfiguration":
        node.add_kubelet_config(draft, patch)
    elif kind == "KubeProxyConfiguration":
        common_kubernetes_settings.import_kube_proxy_mode(draft, patch["mode"])
    elif kind == ("InitConfiguration" if is_first else "JoinConfiguration"):
        taints = patch["nodeRegistration.taints"]
        if isinstance(taints.value, list):  # they replace the control plane's own
            node.schedulable = True
            node.sources.append(taints)
            node.add_taints(taints)
        node.add_kubelet_flags(draft, _list_kubeadm_flags(draft, patch["nodeRegistration.kubeletExtraArgs"]))
    draft.skip(common_kubernetes_settings.TOOL_ONLY, patch["kind"], patch["apiVersion"], patch["metadata.name"])


def _list_kubeadm_flags(draft: Draft, arguments: Setting) -> Flags:
    """List kubeadm's flags: a map up to v1beta3, then a list."""
    if not isinstance(arguments.value, list):
        return list(arguments.fields.items())
    named = [item for item in arguments if item["name"].text and item["value"]]
    draft.skip("it is the name of the value beside it", *(item["name"] for item in named))
    return [(item["name"].text, item["value"]) for item in named]


def _import_registry_mirrors(draft: Draft, patch: Setting) -> None:
    try:
        data = tomllib.loads(patch.text)
    except tomllib.TOMLDecodeError:
        return
    for plugin in patch.add_part(data)["plugins"].children() if data else ():
        for name, mirror in plugin["registry.mirrors"].fields.items():
            common_kubernetes_settings.import_registry_mirrors(draft, name, mirror["endpoint"])
