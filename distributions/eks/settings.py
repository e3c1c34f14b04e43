"""Reads and validates the EKS settings in `spec.kubernetes`: endpoint, logs, KMS key and addons. All functions are pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from ipaddress import ip_network
from typing import Any

from sloth.api import ClusterSpec, SeenCluster, SlothError, is_private, not_possible, source_problems

from .schema import LOG_TYPES

PUBLIC_FIELD = "spec.kubernetes.clusterEndpoints.publicAccess"
KEY_FIELD = "spec.kubernetes.secretsEncryption.keyARN"
_SHARED_SPACE = ip_network("100.64.0.0/10")  # RFC 6598, which VPCs and VPNs use too
_MAX_SOURCES = 40


def get_public_access(settings: Mapping[str, Any]) -> bool | None:
    """Return whether the API has a public endpoint; None if the spec does not say."""
    wanted: bool | None = settings.get("clusterEndpoints", {}).get("publicAccess")
    return wanted


def get_kms_key_arn(settings: Mapping[str, Any]) -> str:
    """Return the KMS key for secrets; "" if the spec has none."""
    return str(settings.get("secretsEncryption", {}).get("keyARN", ""))


def log_types(settings: Mapping[str, Any]) -> list[str] | None:
    """Return the logs to enable; None if the spec does not say."""
    types = settings.get("clusterLogging", {}).get("enableTypes")
    if types is None:
        return None
    return list(LOG_TYPES) if {"*", "all"} & set(types) else list(types)


def addon_settings(settings: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    """Return the spec's entry for an addon of EKS; empty if it has none."""
    return next((entry for entry in settings.get("addons", ()) if entry["name"] == name), {})


def choose_addon_version(settings: Mapping[str, Any], name: str, minor: str) -> str:
    """Return the spec's version of an addon, or `latest`; "" for EKS's default.

    kube-proxy must not be newer than the control plane, which in an upgrade reaches the spec's minor only at the end.
    """
    version = str(addon_settings(settings, name).get("version", ""))
    return "" if name == "kube-proxy" and _parse_minor_version(version) > _parse_minor_version(minor) else version


def merge_addon_values(own: Mapping[str, Any], given: Mapping[str, Any]) -> dict[str, Any]:
    """Merge the spec's values of an addon into sloth's own values, recursively. The spec's values take precedence."""
    merged = {**own, **given}
    for key, value in own.items():
        if isinstance(value, Mapping) and isinstance(given.get(key), Mapping):
            merged[key] = merge_addon_values(value, given[key])
    return merged


def select_private_networks(sources: Sequence[str]) -> list[str]:
    """Select the networks in `access.api` that connect through the private endpoint."""
    networks = [cidr for cidr in sources if cidr != "auto" and ":" not in cidr]
    return [cidr for cidr in networks if is_private(cidr) or _is_shared_address_space(cidr)]


def check_settings(spec: ClusterSpec, title: str) -> Iterator[SlothError]:
    """Run the checks of the EKS settings that need no access to AWS."""
    yield from _check_api_sources(spec, title)
    settings = spec.kubernetes.options
    names = [entry["name"] for entry in settings.get("addons", ())]
    for name in sorted({name for name in names if names.count(name) > 1}):
        yield not_possible("spec.kubernetes.addons", f"{name} is listed twice", "join its entries")
    proxy = str(addon_settings(settings, "kube-proxy").get("version", ""))
    if _parse_minor_version(proxy) > _parse_minor_version(spec.kubernetes.version):
        text = f"kube-proxy {proxy} is newer than Kubernetes {spec.kubernetes.version}"
        yield not_possible("spec.kubernetes.addons", text, "remove its `version`")


def check_change(spec: ClusterSpec, seen: SeenCluster | None, region: str) -> Iterator[SlothError]:
    """Check for changes that AWS does not allow or that would lock sloth out of the cluster."""
    settings = spec.kubernetes.options
    wanted = get_kms_key_arn(settings)
    present = seen.settings.get("key", "") if seen else ""
    if wanted and present not in ("", wanted):  # the plugin would report an update, and change nothing
        yield not_possible(KEY_FIELD, f"EKS cannot change a cluster's key, which is {present}", f"set {KEY_FIELD} to that key")
    elif wanted and wanted.split(":")[3] != region:
        yield not_possible(KEY_FIELD, f"the key is in {wanted.split(':')[3]}, the cluster in {region}", f"use a key of {region}")
    if get_public_access(settings) is not False:
        return
    if seen is None and not spec.providers.get("aws", {}).get("existing"):
        text = "no route leads into a new VPC, so sloth could not reach a cluster without a public endpoint"
        hint = "use spec.providers.aws.existing; or create the cluster with `publicAccess: true`, and connect its VPC first"
        yield not_possible(PUBLIC_FIELD, text, hint)
    elif seen and (why := seen.settings.get("unreachable")):
        text = f"this machine does not reach the private endpoint, so closing the public one would lock it out: {why}"
        hint = "keep `publicAccess: true`, add your private network to spec.access.api, and run `sloth up` from there first"
        yield not_possible(PUBLIC_FIELD, text, hint)


def _check_api_sources(spec: ClusterSpec, title: str) -> Iterator[SlothError]:
    internal = select_private_networks(spec.access.api)
    others = tuple(cidr for cidr in spec.access.api if cidr not in internal)
    if get_public_access(spec.kubernetes.options) is False:
        if others:
            text = f"without a public endpoint, only private IPv4 networks reach the API, not {', '.join(others)}"
            yield not_possible("spec.access.api", text, "list the networks of your VPN or VPC in spec.access.api")
        return
    if internal and not others:
        text = "spec.access.api has only private networks, but the cluster has a public endpoint"
        yield not_possible("spec.access.api", text, f"add a public network, or set {PUBLIC_FIELD} to false")
    yield from source_problems(replace(spec, access=replace(spec.access, api=others)), title, _MAX_SOURCES)


def _is_shared_address_space(cidr: str) -> bool:
    network = ip_network(cidr, strict=False)
    return network.network_address in _SHARED_SPACE and network.prefixlen >= _SHARED_SPACE.prefixlen


def _parse_minor_version(version: str) -> int:
    found = re.search(r"\d+\.(\d+)", version)
    return int(found[1]) if found else 0
