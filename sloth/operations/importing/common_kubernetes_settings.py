"""Imports the Kubernetes settings that several tools have in common."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable
from datetime import UTC, date, datetime
from ipaddress import ip_network
from typing import Any

from sloth import registry
from sloth.addon_manager.definition import is_in_catalogue, load_addon
from sloth.model.kubernetes_version_rules import format_minor_version, parse_version_numbers
from sloth.operations.importing.draft_spec import Draft, Item, SpecLocation, spec_location
from sloth.operations.importing.setting_with_file_and_line import Setting
from sloth.versions.load_release_data import version_data

NAME: SpecLocation = ("metadata", "name")
DISTRIBUTION = spec_location("kubernetes.distribution")
VERSION = spec_location("kubernetes.version")
SANS = spec_location("kubernetes.api.extraSANs")
NO_ACCESS_CIDR = "192.0.2.1/32"  # reserved for documentation (RFC 5737)
TOOL_ONLY = "it concerns only how the old tool works"
OWN_TOKENS = "sloth creates its own tokens and keys"
MESH = "nodes talk over sloth's encrypted mesh"
OWN_POD_NETWORK = "sloth's pod network takes its place"
OLD_PATH = "it names a file on the old nodes"
_PLAIN_NETWORKS = ("flannel", "kuberouter", "kube-router", "weave", "canal")
_LOGIN_FLAGS = ("oidc-", "authentication-", "authorization-")


def to_dns_label(text: str) -> str:
    """Convert a text to a valid name for a cluster, pool or host."""
    letters = "".join(letter for letter in unicodedata.normalize("NFKD", text) if not unicodedata.combining(letter))
    return re.sub("[^a-z0-9]+", "-", letters.lower())[:30].strip("-")


def import_cluster_name(draft: Draft, name: Setting, default: str) -> None:
    """Set the cluster's name from the old configuration, unless the user gave a name on the command line."""
    draft.is_named = bool(draft.get(NAME) or name.text)
    if draft.get(NAME):
        draft.skip("the command line names the cluster", name)
    elif not draft.put(NAME, to_dns_label(name.text), name, fallback=default):
        return
    elif draft.get(NAME) != name.text:
        draft.note("metadata.name was shortened, or changed to lower-case letters, digits and `-`")


def import_version(draft: Draft, distribution: str, version: Setting) -> None:
    """Set the distribution and the version: the old minor version if it still has standard support, else the newest."""
    draft.put(DISTRIBUTION, distribution)
    minors = list_supported_minors(distribution)
    found = re.search(r"(?<![0-9.])(1\.[0-9]{1,3})(\.[0-9])?", version.text)
    if found and found[1] in minors:
        draft.put(VERSION, found[1], version)
        if found[2]:
            draft.note("spec.kubernetes.version names the minor, so the cluster gets its newest patch")
    else:
        draft.put(VERSION, minors[0])
        draft.lose(f"new clusters get a supported version, {minors[-1]} to {minors[0]}; check for removed APIs", version)


def fit_version_to_addons(draft: Draft) -> None:
    """Lower the Kubernetes version to the newest that the addons support.

    The old cluster's version stays unless an addon is known to fail on that version.
    """
    wanted = draft.entries[VERSION]
    entries = [entry.value for location, entry in draft.entries.items() if location[:-1] == spec_location("addons")]
    names = [draft.get(spec_location("network.cni")), *(entry["name"] for entry in entries if entry.get("enabled") is not False)]
    addons = [load_addon(name) for name in names if name and is_in_catalogue(name)]

    def list_unfit(minor: str) -> list[str]:
        if wanted.sources:
            return [each.name for each in addons if not each.usable_releases(minor)]
        return [each.name for each in addons if not any(release.supports(minor) for release in each.releases)]

    older = [
        minor
        for minor in list_supported_minors(draft.get(DISTRIBUTION))
        if parse_version_numbers(minor) < parse_version_numbers(wanted.value)
    ]
    best = min([wanted.value, *older], key=lambda minor: len(list_unfit(minor)))
    if best != wanted.value:
        why = f"{list_unfit(wanted.value)[0]} has no release for Kubernetes {wanted.value}"
        draft.note(f"the spec has Kubernetes {best}: {why}")
        wanted.fallback = best
        draft.remove(VERSION, why)


def list_supported_minors(distribution: str) -> list[str]:
    """List the minors that sloth installs and that have standard support today, newest first; at least the newest."""
    minors = list(dict.fromkeys(format_minor_version(known) for known in registry.distribution(distribution).versions()))
    support = version_data().support
    last_days = support.get(distribution, support["kubernetes"])
    today = read_today().isoformat()
    return [minor for minor in minors if (last_days.get(minor) or today) >= today] or minors[:1]


def read_today() -> date:
    """Return the date by which support is judged."""
    return datetime.now(UTC).date()


def import_network_ranges(draft: Draft, pods: Setting, services: Setting, domain: Setting) -> None:
    """Set the networks of pods and Services, and the DNS domain."""
    for field, setting in (("pods", pods), ("services", services)):
        ranges = [part.strip() for part in setting.text.split(",")]
        if ":" in setting.text:
            draft.lose("sloth has no IPv6 for pods and Services", setting)
        draft.put(spec_location("network", field), ",".join(part for part in ranges if ":" not in part), setting)
    draft.copy(spec_location("network.dnsDomain"), domain)


def import_pod_network(draft: Draft, name: str, *sources: Setting) -> None:
    """Choose sloth's pod network from `name`, which is the pod network's name in the old tool."""
    if name in ("calico", "cilium"):
        draft.put(spec_location("network.cni"), name, *sources)
    elif name in ("custom", "cni", "none"):
        draft.put(spec_location("network.cni"), "none", *sources)
        draft.note("spec.network.cni is `none`: `sloth up` waits for your pod network, so make it an addon with the name `cni`")
    else:
        if name in _PLAIN_NETWORKS:
            draft.skip(OWN_POD_NETWORK, *sources)
        else:
            draft.lose("sloth has its own pod network, Cilium and Calico", *sources)
        if name != "flannel":
            add_addon(draft, "network-policy")  # or NetworkPolicies would no longer be enforced


def import_kube_proxy_mode(draft: Draft, mode: Setting) -> None:
    """Set the mode of kube-proxy."""
    if mode.text == "none":
        draft.put(spec_location("network.kubeProxy.enabled"), False, mode)
    elif mode.text == "ipvs":
        draft.put(spec_location("network.kubeProxy.mode"), "nftables")
        draft.lose("Kubernetes has deprecated ipvs; the spec has nftables", mode)
    else:
        draft.copy(spec_location("network.kubeProxy.mode"), mode)


def is_node_path(setting: Setting) -> bool:
    """Whether a component's setting names a file or folder, which new nodes may lack."""
    return setting.text.startswith("/")


def import_component_flags(draft: Draft, component: str, arguments: Iterable[tuple[str, Setting]]) -> None:
    """Set flags of a control-plane component."""
    for name, value in arguments:
        if name.startswith(_LOGIN_FLAGS):
            draft.lose("flags for the log-in are only safe together; spec.access.oidc sets one up", value)
        elif is_node_path(value):
            draft.lose(OLD_PATH, value)
        elif name.endswith("bind-address") or name.startswith("listen-"):
            draft.lose("sloth chooses the addresses on which components listen", value)
        else:
            draft.copy(spec_location(f"kubernetes.{component}.args", name), value)


def import_feature_gates(draft: Draft, gates: dict[str, bool | None], *sources: Setting) -> None:
    """Set feature gates for the control plane and the kubelets."""
    if gates and draft.put(spec_location("kubernetes.kubelet.config.featureGates"), gates, *sources):
        flag = ",".join(f"{name}={str(is_on).lower()}" for name, is_on in gates.items())
        for component in ("apiServer", "controllerManager", "scheduler"):
            draft.put(spec_location(f"kubernetes.{component}.args.feature-gates"), flag, *sources)
        draft.note("kube-proxy gets no feature gates; and a gate that this Kubernetes no longer has stops its components")


def import_allowed_networks(draft: Draft, field: str, networks: Setting) -> None:
    """Set the networks that may reach SSH or the API.

    If no network can be read, nobody is allowed, because the default would allow this machine.
    """
    usable = [network for network in networks if _is_network(network.text)]
    draft.lose("it is not a network in CIDR form", *(network for network in networks if network not in usable))
    texts = list(dict.fromkeys(network.text for network in usable))
    draft.put(spec_location("access", field), texts or [NO_ACCESS_CIDR], *usable, fallback=[NO_ACCESS_CIDR], restricts=True)


def import_registry_mirrors(draft: Draft, registry_name: str, endpoints: Iterable[Setting], *sources: Setting) -> None:
    """Add the mirrors of a registry."""
    for endpoint in endpoints:
        draft.append(spec_location("kubernetes.registries.mirrors", registry_name), endpoint.text, endpoint, *sources)


def import_http_proxy(draft: Draft, variables: Setting) -> None:
    """Set the HTTP proxy from variables with the usual names."""
    urls = [variables[name] for name in ("https_proxy", "HTTPS_PROXY", "http_proxy", "HTTP_PROXY") if variables[name]]
    for url in urls:
        if "@" in str(url.value):
            draft.put(spec_location("network.proxy.url"), {"env": "NODE_PROXY"})
            draft.lose("it has a login; put the address into the variable NODE_PROXY", url)
        else:
            draft.copy(spec_location("network.proxy.url"), url)
    for name in ("no_proxy", "NO_PROXY", "additional_no_proxy") if draft.get(spec_location("network.proxy.url")) else ():
        for host in variables[name].text.replace(",", " ").split():
            draft.append(spec_location("network.proxy.noProxy"), host, variables[name])


def add_addon(draft: Draft, name: str, *sources: Setting, **fields: Any) -> SpecLocation:
    """Add an addon from the catalogue, and return its location in the draft."""
    location = spec_location("addons", Item(name))
    draft.put(location, {"name": name, **fields}, *sources)
    return location


def add_metallb(draft: Draft, ranges: Iterable[Setting], *sources: Setting) -> None:
    """Add MetalLB, which announces these ranges on the nodes' network."""
    location = add_addon(draft, "metallb", *sources)
    for addresses in ranges:
        draft.append((*location, "values", "addresses"), addresses.text.replace(" ", ""), addresses)
    draft.note("MetalLB has the old cluster's addresses: choose others while both clusters run")


def import_virtual_ip(draft: Draft, address: Setting, *sources: Setting) -> bool:
    """Set the API's virtual IP, and return whether it is set."""
    is_set = draft.put(spec_location("kubernetes.api.virtualIP"), {"address": address.text.partition("/")[0]}, address, *sources)
    if is_set:
        draft.note("spec.kubernetes.api.virtualIP is the old cluster's: choose another while both clusters run")
    return is_set


def import_api_endpoint(draft: Draft, address: Setting) -> None:
    """Add the name or address of the old API to the new API certificate."""
    if draft.append(SANS, address.text, address):
        draft.note("the API's old name or address is only in extraSANs; set kubernetes.api.hostname once a name leads here")


def _is_network(text: str) -> bool:
    try:
        ip_network(text)
    except ValueError:
        return False
    return "/" in text
