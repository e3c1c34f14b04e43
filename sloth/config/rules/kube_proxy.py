"""Validates `spec.network.kubeProxy` and the DNS cache, which works alongside kube-proxy."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Network

from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.yaml_tree_with_positions import Path
from sloth.model.bundled_components import parse_disable_list
from sloth.model.detect_node_local_dns import DNS_CACHE

_PATH: Path = ("spec", "network", "kubeProxy")


def check_disabled_kube_proxy(context: RuleContext) -> Iterator[Finding]:
    """Without kube-proxy, the pod network must serve Services, and kube-proxy's settings have no effect."""
    network = context.spec.network
    if network.kube_proxy.enabled:
        return
    problems = {}
    if network.cni not in ("cilium", "none"):
        problems["enabled"] = f"the pod network `{network.cni}` needs kube-proxy"
    if network.kube_proxy.mode != "auto":
        problems["mode"] = "`mode` has no effect without kube-proxy"
    if network.kube_proxy.node_port_addresses and network.cni == "none":
        problems["nodePortAddresses"] = "`nodePortAddresses` has no effect on your own replacement of kube-proxy"
    for field, summary in problems.items():
        yield context.find(
            "config/kube-proxy",
            (*_PATH, field),
            summary,
            f"remove `{field}`",
            rule="kube-proxy can be replaced with `cni: cilium`, or with `cni: none` and a pod network of your own",
            depends=(("spec", "network", "cni"),),
        )


def check_node_port_addresses(context: RuleContext) -> Iterator[Finding]:
    """Check that each entry of `nodePortAddresses` is a network, and is not a loopback network."""
    for index, text in enumerate(context.spec.network.kube_proxy.node_port_addresses):
        path = (*_PATH, "nodePortAddresses", index)
        network = IPv4Network(text, strict=False)
        if str(network) != text:
            summary = f"`{text}` is an address inside a network, not a network"
            yield context.find(
                "config/cidr-host-bits", path, summary, f"use {network}", rule="the bits after the prefix are zero"
            )
        elif network.is_loopback:
            rule = "networks in which other machines reach the nodes"
            yield context.find("config/kube-proxy", path, "NodePorts cannot listen on loopback", f"remove `{text}`", rule=rule)


def check_dns_cache(context: RuleContext) -> Iterator[Finding]:
    """Check that the DNS cache addon has the distribution's CoreDNS, and kube-proxy or Cilium to deliver the queries."""
    spec = context.spec
    if any(name.endswith("coredns") for name in parse_disable_list(spec)):
        needed = "the distribution's CoreDNS"
    elif not spec.network.kube_proxy.enabled and spec.network.cni == "none":
        needed = "kube-proxy or `cni: cilium`"
    else:
        return
    for index, addon in enumerate(spec.addons):
        if addon.name == DNS_CACHE and addon.enabled:
            summary = f"{DNS_CACHE} requires {needed}"
            yield context.find("config/addon-requires", ("spec", "addons", index), summary, f"remove `{DNS_CACHE}`", rule=summary)


RULES: tuple[Rule, ...] = (check_disabled_kube_proxy, check_node_port_addresses, check_dns_cache)
