"""Determines which of a distribution's bundled components run, conflict with addons, or are disabled by the spec.

K3s and RKE2 delete a disabled component together with its custom kinds and their objects. Therefore only
`spec.kubernetes.disable` removes a component from a running cluster; an entry in `spec.addons` never does.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.cloud_addon_facts import VOLUMES, get_addon_provider, with_single_default_class
from sloth.addon_manager.definition import CNI, catalogue, is_in_catalogue, load_addon, load_addon_for_spec
from sloth.model.bundled_components import (
    BUNDLED,
    NETWORK_POLICY,
    PROFILE_NAMESPACES,
    Component,
    has_bundled_ingress,
    is_enabled,
    list_disabled_components,
)
from sloth.model.spec import AddonSpec, ClusterSpec

if TYPE_CHECKING:
    from sloth.kube import Client

_STORAGE = "storage"


def list_bundled_components(spec: ClusterSpec, version: str) -> list[Component]:
    """Return the components that the spec's distribution bundles in `version`."""
    return [component for component in BUNDLED.get(spec.kubernetes.distribution, ()) if component.is_in_version(version)]


def list_running_components(spec: ClusterSpec, version: str) -> list[Component]:
    """Return the bundled components that a cluster of this spec has."""
    enabled = [component for component in list_bundled_components(spec, version) if is_enabled(component, spec)]
    return [component for component in enabled if not _is_replaced_by_addon(component, spec)]


def _is_replaced_by_addon(component: Component, spec: ClusterSpec) -> bool:
    """Return whether an addon of the spec replaces `component`.

    This keeps a spec working that replaced the bundled Traefik before the Gateway API became a component of its own.
    """
    if not component.yields or has_bundled_ingress(spec):
        return False
    own = [addon_spec for addon_spec in spec.addons if not addon_spec.external]
    return any(_list_capabilities(addon_spec, spec).intersection(component.provides) for addon_spec in own)


def list_conflicting_components(addon_spec: AddonSpec, spec: ClusterSpec, version: str) -> list[Component]:
    """Return the running components that do the same as this addon."""
    tasks = _list_capabilities(addon_spec, spec)
    return [component for component in list_running_components(spec, version) if tasks.intersection(component.provides)]


def is_provided(capability: str, spec: ClusterSpec, version: str) -> bool:
    """Tell whether an addon of the spec or a running component provides the capability."""
    is_bundled = any(capability in component.provides for component in list_running_components(spec, version))
    return is_bundled or any(capability in _list_capabilities(addon_spec, spec) for addon_spec in spec.addons)


def enforces_policies(spec: ClusterSpec, installed: Collection[str]) -> bool | None:
    """Return whether a cluster with these addons enforces NetworkPolicies, or None if the user supplies the pod network."""
    enforcing = [each for each in catalogue() if NETWORK_POLICY in each.provides and CNI not in each.provides]
    if any(each.name in installed or each.is_included_in(spec) for each in enforcing):
        return True
    return None if spec.network.cni == "none" else spec.network.cni != "mesh"


def _list_capabilities(addon_spec: AddonSpec, spec: ClusterSpec) -> set[str]:
    """Return the capabilities that sloth installs with this entry. Storage competes only for the default class."""
    declared = load_addon_for_spec(addon_spec)
    if not addon_spec.enabled or declared.is_included_in(spec):
        return set()
    chart = addon_spec.chart.rpartition("/")[2].partition(":")[0]
    if is_in_catalogue(chart):  # upstream's chart of the same software
        return set(load_addon(chart).provides) - {_STORAGE}
    tasks = {_STORAGE} if get_addon_provider(addon_spec, VOLUMES) else set(declared.provides)
    values = {**declared.defaults(), **with_single_default_class(addon_spec, spec).values}
    return tasks if values.get("default", True) else tasks - {_STORAGE}


def build_disable_settings(spec: ClusterSpec, version: str) -> dict[str, Any]:
    """Return the keys of a server's config.yaml that switch components off.

    Unknown names are passed on: `disable` also takes the names of a user's own manifests.
    """
    running = list_running_components(spec, version)
    off = [component for component in list_bundled_components(spec, version) if component not in running]
    names = [*list_disabled_components(spec), *(component.name for component in off if component.yields)]
    settings: dict[str, Any] = {"disable": list(dict.fromkeys(names))} if names else {}
    return settings | {component.switch: True for component in off if component.switch}


def find_isolated_namespaces(policy: str, client: Client) -> list[str]:
    """Return the namespaces that have the CIS profile's NetworkPolicy.

    The spec does not show these namespaces, because the policy outlives the profile and users may delete the policy. In a
    namespace without the CIS policy, adding a policy that allows one client would block all other clients.
    """
    found = client.list("networkpolicies", "*", fields=f"metadata.name={policy}")
    return [item["metadata"]["namespace"] for item in found]


def build_isolation_facts(namespaces: Collection[str]) -> dict[str, bool]:
    """Return `${cluster.closed.NAMESPACE}` for manifests."""
    return {f"closed.{name}": name in namespaces for name in PROFILE_NAMESPACES}
