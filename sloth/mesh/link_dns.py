"""Builds the CoreDNS blocks that resolve linked clusters' Services, and each distribution's object for them. Pure functions."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import yaml

from sloth.files.go_safe_yaml_writer import format_editable_yaml
from sloth.mesh.linked_cluster_addressing import Link
from sloth.model.spec import ClusterSpec

ZONE = "svc.clusterset.local"
_FIRST_PORT = 5380
_FILE = "sloth-links.server"
# By their first word: kubeadm drops comments when it migrates a Corefile.
_MANAGED_BLOCKS = re.compile(rf"^{re.escape(ZONE)}:\d+ .*?^\}}\n*", re.MULTILINE | re.DOTALL)

Object = dict[str, Any]


def render_server_blocks(spec: ClusterSpec, links: Sequence[Link]) -> str:
    """Render one CoreDNS server per cluster, each on its own port, and one that queries them in order. This cluster comes first.

    Return "" if there are no links.
    """
    if not links:
        return ""
    domain = spec.network.dns_domain
    members = [(spec.name, f"svc.{domain}", ["forward . 127.0.0.1"]), *(_build_link_zone(link, domain) for link in links)]
    ports = range(_FIRST_PORT, _FIRST_PORT + len(members))
    asked = [line for port in ports[:-1] for line in (f"forward . 127.0.0.1:{port} {{", "    next NXDOMAIN SERVFAIL", "}")]
    blocks = [_render_block(f"{ZONE}:53", ["cache 5", *asked, f"forward . 127.0.0.1:{ports[-1]}"])]
    for port, (name, target, lines) in zip(ports, members, strict=True):
        own = [] if f"{name}.local" in (domain, "clusterset.local") else [f"svc.{name}.local"]
        rewrites = [f"rewrite name suffix .{zone}. .{target}. answer auto" for zone in (ZONE, *own)]
        blocks.append(_render_block(" ".join([f"{ZONE}:{port}", *(f"{zone}:53" for zone in own)]), [*rewrites, *lines]))
    return "".join(blocks)


def _build_link_zone(link: Link, domain: str) -> tuple[str, str, list[str]]:
    """Return a linked cluster's name, the zone in which its Services are looked up, and the CoreDNS plugins for the lookup."""
    if not link.spec.services_as:  # failing fast keeps a cluster that is down from hiding those after it
        return (
            link.name,
            f"svc.{link.other.dns_domain}",
            [f"forward . {link.dns} {{", "    failfast_all_unhealthy_upstreams", "}"],
        )
    # `hosts` fails on names that it lacks. They go on to this cluster's own zone, where they do not exist.
    zone = f"linked.{domain}"
    hosts = [f"    {address} {name}.{zone}" for name, address in link.aliases().items()]
    return link.name, zone, [f"hosts /dev/null {zone} {{", *hosts, "    ttl 30", "    fallthrough", "}", "forward . 127.0.0.1"]


def _render_block(head: str, lines: Sequence[str]) -> str:
    return f"{head} {{\n" + "".join(f"    {line}\n" for line in lines) + "}\n"


@dataclass(frozen=True)
class DnsObject:
    """An object in kube-system that takes further server blocks."""

    api_version: str
    kind: str
    name: str
    field: str
    edit: Callable[[Object, str], Object]  # that field's content with these blocks in place of the old ones; empty = delete it


def _edit_corefile(data: Object, blocks: str) -> Object:
    old = data.get("Corefile", "")
    rest = _MANAGED_BLOCKS.sub("", old)
    return {**data, "Corefile": rest + ("\n" if blocks and not rest.endswith("\n") else "") + blocks} if old else data


def _edit_custom_config_map(data: Object, blocks: str) -> Object:
    return {key: value for key, value in data.items() if key != _FILE} | ({_FILE: blocks} if blocks else {})


def _edit_chart_values(spec: Object, blocks: str) -> Object:
    """Put the blocks into the CoreDNS chart's values.

    The chart mounts `zoneFiles` beside the Corefile, and writes each key of `extraConfig` as a line above its servers.
    """
    old = yaml.safe_load(spec.get("valuesContent") or "") or {}
    line = f"import /etc/coredns/{_FILE}"
    zone_files = [each for each in old.get("zoneFiles") or [] if each.get("filename") != _FILE]
    extra = {key: value for key, value in (old.get("extraConfig") or {}).items() if key != line}
    if blocks:
        zone_files.append({"filename": _FILE, "contents": blocks})
        extra[line] = {"parameters": ""}
    elif line not in (old.get("extraConfig") or {}):
        return spec
    changed = {"zoneFiles": zone_files, "extraConfig": extra}
    new = {key: value for key, value in (old | changed).items() if value or key not in changed}
    if new == old:
        return spec
    rest = {key: value for key, value in spec.items() if key != "valuesContent"}
    return rest | ({"valuesContent": format_editable_yaml(new)} if new else {})


# By `Distribution.coredns`. K3s and RKE2 write their Corefile again at each start of a server.
DNS_OBJECTS = {
    "corefile": DnsObject("v1", "ConfigMap", "coredns", "data", _edit_corefile),
    "custom": DnsObject(
        "v1", "ConfigMap", "coredns-custom", "data", _edit_custom_config_map
    ),  # k3s-io/k3s manifests/coredns.yaml
    "chart": DnsObject("helm.cattle.io/v1", "HelmChartConfig", "rke2-coredns", "spec", _edit_chart_values),  # coredns/helm
}
