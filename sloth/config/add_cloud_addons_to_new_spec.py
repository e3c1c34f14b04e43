"""Adds the addons for load balancers, volumes and an ingress controller to a newly generated spec for a cloud."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from sloth.addon_manager.cloud_addon_facts import BALANCERS, VOLUMES, derive_values, is_lookup_by_node_name
from sloth.addon_manager.definition import Addon, is_in_catalogue, load_addon
from sloth.addon_manager.distribution_components import list_bundled_components
from sloth.addon_manager.proxy_protocol import PROXY_PROTOCOL
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.look_up_cloud_credentials import Credential
from sloth.files.go_safe_yaml_writer import format_yaml_line
from sloth.files.yaml_edit import YamlEditor
from sloth.model.kubernetes_version_rules import parse_version_numbers
from sloth.model.spec import ClusterSpec, KubernetesSpec

_INGRESS_ADDON = "traefik"
_ROLE_POLICIES = "addonPolicies"
_ROLE_POOL = "control"  # applications do not run there once the cluster has workers
_DISABLE_LINE = re.compile(r"(?m)^    disable: .*\n")


def list_cloud_addons(cloud: Cloud) -> list[Addon]:
    """Return the cloud's addons for load balancers and volumes, or an empty list if either addon does not exist."""
    names = [f"{cloud.name}-{kind}" for kind in (BALANCERS, VOLUMES)]
    return [load_addon(name) for name in names] if all(map(is_in_catalogue, names)) else []


def list_addon_credentials(cloud: Cloud) -> list[Credential]:
    """Return the cloud credentials that the cloud's addons need as values.

    The list is empty if the addons use the cloud role of their nodes instead.
    """
    if _ROLE_POLICIES in cloud.kubernetes:
        return []
    names = {name for declared in list_cloud_addons(cloud) for name in declared.values["properties"]}
    names -= derive_values(cloud.name).keys()
    return [credential for credential in cloud.credentials if credential.option in names]


def find_addon_values(cloud: Cloud, environment: Mapping[str, str]) -> dict[str, Any]:
    """Return the addons' values: references for secrets, and IDs from `environment`. A missing ID is ""."""
    values: dict[str, Any] = {"pool": _ROLE_POOL} if _ROLE_POLICIES in cloud.kubernetes else {}
    for credential in list_addon_credentials(cloud):
        # The operator's own key can delete machines, and whoever controls the cluster could read it there.
        own = f"CLUSTER_{credential.variable}"
        ids = filter(None, map(environment.get, (own, credential.variable, *credential.also)))
        values[credential.option] = {"env": own} if credential.secret else next(ids, "")
    return values


def add_cloud_addons(text: str, cloud: Cloud, values: Mapping[str, Any]) -> str:
    """Add the cloud's addons and their settings to the template `first`. The addons are commented out if an ID is missing."""
    document = YamlEditor(text)
    kubernetes = document.get("spec")["kubernetes"]
    addons = [*list_cloud_addons(cloud), load_addon(_INGRESS_ADDON)]
    version = min(kubernetes["version"], *(declared.releases[0].kubernetes[1] for declared in addons), key=parse_version_numbers)
    settings = f'    version: "{version}"           # the newest that the addons support\n'
    lines = _render_addon_lines(cloud, values)
    is_complete = all(values.values())
    if not is_complete:
        lines = ["# Fill in the empty ids, and uncomment:", *(f"# {line}" for line in lines)]
    tasks = {"storage", *(task for declared in addons for task in declared.provides)}
    if replaced := _list_replaced_components(tasks, kubernetes["distribution"], version):
        line = f"disable: {format_yaml_line(replaced)}"
        settings += f"    {line}  # addons replace them\n" if is_complete else f"    # {line}  # use this list with the addons\n"
    text = _DISABLE_LINE.sub("", text)
    if not is_complete:
        settings += _render_ingress_disable_line(kubernetes["distribution"], version)
    text = re.sub(r"(?m)^    version: .*\n", settings, text)
    if policies := cloud.kubernetes.get(_ROLE_POLICIES, "").split():
        start = f"    - name: {_ROLE_POOL}\n"
        items = "".join(f"        - {policy}\n" for policy in policies)
        text = text.replace(start, f"{start}      {cloud.role_field}:               # for the addons, in place of a key\n{items}")
    if is_lookup_by_node_name(cloud.name):
        pool = f"{document.get('metadata')['name']}-work"
        text = text.replace("- name: work\n", f"- name: {pool}  # load balancers need the cluster's name in front\n")
    if cloud.kubernetes.get("probes") == "balancer":
        text = _allow_balancer_health_checks(text)
    return text + "".join(f"  {line}\n" for line in lines)


def _render_addon_lines(cloud: Cloud, values: Mapping[str, Any]) -> list[str]:
    lines = ["addons:" if "pool" in values else "addons:                     # their own key is stored in the cluster"]
    for declared, purpose in zip(list_cloud_addons(cloud), ("load balancers", "volumes for PVCs"), strict=True):
        lines += [f"  - name: {declared.name:<17} # {purpose}", "    values:"]
        lines += [
            f"      {name}: {format_yaml_line(value)}" for name, value in values.items() if name in declared.values["properties"]
        ]
    ingress = {"loadBalancer": True, "externalTrafficPolicy": "Local"}
    if "proxyAnnotation" in cloud.kubernetes:
        ingress[PROXY_PROTOCOL] = True
    lines.append(f"  - name: {_INGRESS_ADDON:<17} # ingress; its load balancer costs extra")
    return [*lines, "    values:", *(f"      {name}: {format_yaml_line(value)}" for name, value in ingress.items())]


def disable_bundled_ingress(text: str) -> str:
    """Disable the ingress controller that a template's distribution bundles, so that sites get the addon `traefik`."""
    kubernetes = YamlEditor(text).get("spec").get("kubernetes", {})
    if "disable" in kubernetes or "distribution" not in kubernetes:
        return text
    line = _render_ingress_disable_line(kubernetes["distribution"], kubernetes.get("version", KubernetesSpec().version))
    return re.sub(r"(?m)^    distribution: .*\n", lambda found: found[0] + line, text)


def _render_ingress_disable_line(distribution: str, version: str) -> str:
    replaced = _list_replaced_components(set(load_addon(_INGRESS_ADDON).provides), distribution, version)
    return f"    disable: {format_yaml_line(replaced)}  # the addon traefik replaces them\n" if replaced else ""


def _list_replaced_components(tasks: set[str], distribution: str, version: str) -> list[str]:
    bundled = list_bundled_components(ClusterSpec(name="", kubernetes=KubernetesSpec(distribution=distribution)), version)
    return [component.name for component in bundled if tasks.intersection(component.provides)]


def _allow_balancer_health_checks(text: str) -> str:
    """Let kube-proxy answer health checks that are sent to the load balancer's own address (kubernetes/kubernetes#117723)."""
    if "\n  network:" not in text:
        text = text.replace("\n  pools:", "\n  network:\n  pools:", 1)
    line = "    kubeProxy: {nodePortAddresses: [0.0.0.0/0]}  # for health checks; the cloud's firewall closes NodePorts\n"
    return re.sub(r"(?m)^  network:.*\n", lambda found: found[0] + line, text)
