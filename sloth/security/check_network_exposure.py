"""Derives what is reachable from outside from listening sockets, firewalls, the spec and Services. Nothing is probed."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from ipaddress import ip_address, ip_network
from typing import Any, NamedTuple

from sloth.model.detect_nftables_bypass import OWN_POLICIES
from sloth.model.spec import AccessSpec
from sloth.security.evaluate_nftables_rules import Firewall, Packet
from sloth.security.find_ignored_source_ranges import IgnoredRanges, has_source_ranges
from sloth.security.finding_types import NotChecked, ScanFinding, Severity, abbreviate_names
from sloth.security.node_probe import NodeProbeResult

Object = Mapping[str, Any]
_INTERNAL_INTERFACES = (
    "lo",
    "sloth",
    "cni",
    "flannel",
    "cilium",
    "cali",
    "vxlan",
    "tunl",
    "kube-",
    "docker",
    "br-",
    "veth",
    "tailscale",
)
_PRIVATE = tuple(map(ip_network, ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7")))
_CLUSTER_PORTS = (2379, 2380, 2381, 10248, 10249, 10250, 10255, 10257, 10259)  # etcd, kubelet and the control plane
_ACCESS_PROCESSES = ("sshd", "systemd", "kube-apiserver")  # sloth and its users come in there
_HARMLESS_UDP_PROCESSES = (
    "wireguard-go",
    "tailscaled",
    "dhclient",
    "dhcpcd",
    "systemd-network",
    "NetworkManager",
)  # answer no stranger
_WEB = (80, 443)
# The annotations of AWS, Azure, Google Cloud, OpenStack, DigitalOcean and Hetzner for a balancer without a public address.
_INTERNAL = re.compile(
    r".*(load-balancer-internal|internal-load-balancer|disable-public-network)=(true|0\.0\.0\.0/0)"
    r"|.*(load-balancer-type|load-balancer-scheme|loadbalancer-network)=internal",
    re.IGNORECASE,
)


class Listener(NamedTuple):
    """One line of `ss -Hlntup`."""

    protocol: str
    address: str
    port: int
    process: str


def parse_listeners(lines: Iterable[str]) -> Iterator[Listener]:
    for line in lines:
        if found := re.match(r"(tcp|udp) +\S+ +\d+ +\d+ +(\S+):(\d+) ", line):
            process = re.search(r'users:\(\("([^"]*)"', line)
            address = re.sub(r"[\[\]]|%.*", "", found[2]).removeprefix("::ffff:")
            device = found[2].partition("%")[2]
            if not device.startswith(_INTERNAL_INTERFACES):
                yield Listener(found[1], address, int(found[3]), process[1] if process else "the kernel")


def check_open_ports(node: str, answer: NodeProbeResult, reached_at: str, mesh_port: int) -> Iterator[ScanFinding | NotChecked]:
    """Report the open ports of a node without a cloud firewall.

    If sloth reaches it at a public address, all ports count as public.
    """
    outside = [(device, address) for device, address in answer.addresses if not device.startswith(_INTERNAL_INTERFACES)]
    if answer.sockets is None or not outside:
        yield NotChecked("exposure", f"{node}: `ss` or `ip` gave no response")
        return
    firewall = Firewall(answer.firewall)
    reached: dict[tuple[int, str], tuple[str, list[str]]] = {}
    for each in parse_listeners(answer.sockets):
        if each.protocol == "udp" and (each.port == mesh_port or each.process in _HARMLESS_UDP_PROCESSES):
            continue
        for device, address in outside:
            version = ip_address(address).version
            listens = each.address in (address, "*", "0.0.0.0" if version == 4 else "::")  # noqa: S104
            if listens and not firewall.drops(Packet(version, each.protocol, each.port, device)):
                reached.setdefault((each.port, each.protocol), (each.process, []))[1].append(address)
    for (port, protocol), (process, addresses) in sorted(reached.items()):
        public = any(map(_is_public, (*addresses, reached_at)))
        entrance = protocol == "tcp" and (process in _ACCESS_PROCESSES or port in (22, 6443))
        if entrance and not public:
            continue
        severity: Severity = "high" if port in _CLUSTER_PORTS else "low" if entrance or port in _WEB else "medium"
        fix = "Close it in the host's firewall, or limit it to known addresses. Among nodes, the mesh's port is enough."
        if entrance:
            fix = "Limit it to known addresses in the host's firewall, yours among them. Closing it can lock you out."
        yield ScanFinding(
            check="exposure/public-port" if public else "exposure/private-port",
            severity=severity if public else "low",
            title=f"A port is open to {'the internet' if public else 'the private network of a node'}",
            subject=f"{node} {port}/{protocol}",
            detail=f"{process} listens on {abbreviate_names(addresses)}, and no rule of the host's firewall closes the port",
            mend=fix,
        )


def _is_public(text: str) -> bool:
    try:
        address = ip_address(text)
    except ValueError:  # a name
        return False
    return not (address.is_loopback or address.is_link_local or any(address in each for each in _PRIVATE))


def check_cloud_firewall(
    access: AccessSpec, answers: Mapping[str, NodeProbeResult], *, ssh: bool = True
) -> Iterator[ScanFinding]:
    """Report the cloud firewall rules that allow everybody. `answers` are the probe results of the nodes behind the firewalls."""
    rules = [("ssh", "tcp", 22, access.ssh if ssh else ()), ("api", "tcp", 6443, access.api)]
    rules += [("ports", each.protocol, each.port, each.sources or ("0.0.0.0/0",)) for each in access.ports]
    listeners = [each for answer in answers.values() for each in parse_listeners(answer.sockets or ())]
    for field, protocol, port, sources in rules:
        if wide := [each for each in sources if re.search(r"/[0-7]$", each) and not each.startswith(("fc", "fd"))]:
            behind = abbreviate_names(each.process for each in listeners if (each.protocol, each.port) == (protocol, port))
            yield ScanFinding(
                check="exposure/cloud-firewall",
                severity="high" if port in _CLUSTER_PORTS else "low" if port in _WEB else "medium",
                title="The cloud's firewall allows everybody",
                subject=f"{port}/{protocol}" if field == "ports" else field,
                detail=f"spec.access.{field} allows {abbreviate_names(wide)}" + (f"; {behind} listens there" if behind else ""),
                mend=f"Name the addresses that need it in `spec.access.{field}` and run `sloth up`.",
            )


def check_trusted_networks(answers: Mapping[str, NodeProbeResult]) -> Iterator[ScanFinding]:
    """Report the networks that the nodes trust. The nodes' own data is used, because the spec may not be applied yet."""
    for network in sorted({answer.trusted for answer in answers.values() if answer.trusted}):
        nodes = abbreviate_names(name for name, answer in answers.items() if answer.trusted == network)
        detail = f"any machine there can read the traffic between the pods of {nodes}, and forge it past NetworkPolicies"
        fix = "Remove it from `spec.mesh.trusted` and run `sloth up`, or add an exception if you control all its machines."
        yield _make_finding("trusted-network", "medium", "Pods talk unencrypted on a network", network, (detail, fix))


def check_bypassed_firewalls(answers: Mapping[str, NodeProbeResult]) -> Iterator[ScanFinding]:
    """Name, in one finding, the hosts on which eBPF delivers traffic to pods before the host can filter it."""
    nodes = abbreviate_names(name for name, answer in answers.items() if answer.ebpf)
    if not nodes:
        return
    detail = f"eBPF serves Services on {nodes}, so a machine in their network can reach pods by routing the pod range there"
    if filtered := abbreviate_names(name for name, answer in answers.items() if answer.ebpf == "early-filter"):
        detail += f"; the early filter guards {filtered} only until the next `sloth up`"
    fix = f"Limit who reaches pods with {OWN_POLICIES}, then add an exception."
    yield _make_finding("bypassed-firewall", "medium", "The pod network bypasses a host's firewall", "pod-network", (detail, fix))


def check_services(services: Iterable[Object]) -> Iterator[ScanFinding]:
    """Report the Services that are published outside the cluster."""
    for service in services:
        meta, spec = service["metadata"], service.get("spec") or {}
        subject, ports = f"{meta['namespace']}/{meta['name']}", spec.get("ports") or []
        annotations = meta.get("annotations") or {}
        numbers = abbreviate_names(str(each["port"]) for each in ports)
        if spec.get("externalIPs"):
            detail = f"it takes traffic for {abbreviate_names(spec['externalIPs'])}, port {numbers}"
            fix = "Remove `spec.externalIPs`; use an Ingress or a load balancer."
            yield _make_finding("external-ip", "medium", "A Service claims external addresses", subject, (detail, fix))
        if spec.get("type") == "NodePort":
            detail = f"port {abbreviate_names(str(each.get('nodePort')) for each in ports)} of every node leads to it"
            fix = "Use the type ClusterIP, unless clients outside need it."
            yield _make_finding("node-port", "low", "A Service has a port on nodes", subject, (detail, fix))
        internal = any(_INTERNAL.fullmatch(f"{key}={value}") for key, value in annotations.items())
        if spec.get("type") == "LoadBalancer" and not has_source_ranges(service) and not internal:
            severity: Severity = "low" if all(each["port"] in _WEB for each in ports) else "medium"
            fix = "Set `spec.loadBalancerSourceRanges`, or add an exception if it is meant to be public."
            yield _make_finding("load-balancer", severity, "A load balancer allows everybody", subject, (f"port {numbers}", fix))


def report_ignored_ranges(service: IgnoredRanges) -> ScanFinding:
    """Return the finding for a Service whose load balancer ignores its source ranges."""
    subject = f"{service.namespace}/{service.name}"
    return _make_finding(
        "source-ranges", "high", "A load balancer ignores its source ranges", subject, (service.why, service.mend)
    )


def check_host_ports(pods: Iterable[Object]) -> Iterator[ScanFinding]:
    """Report the host ports that are forwarded to pods. No socket shows these ports, and they bypass a host's input rules."""
    found: dict[str, list[str]] = {}
    for pod in pods:
        for port in _host_ports(pod):
            subject = f"{pod['metadata']['namespace']} {port['hostPort']}/{port.get('protocol', 'TCP').lower()}"
            found.setdefault(subject, []).append(pod["metadata"]["name"])
    for subject, names in found.items():
        words = f"it leads to {abbreviate_names(names, 3)}", "Remove `hostPort`, or add an exception if it is meant to be public."
        yield _make_finding("host-port", "low", "A port of a node leads to a pod", subject, words)


def check_bypassed_ranges(services: Iterable[Object], pods: Sequence[Object]) -> Iterator[ScanFinding]:
    """Name load balancers with source ranges whose targets are also host ports, where the ranges do not apply."""
    for service in services:
        meta, spec = service["metadata"], service.get("spec") or {}
        if spec.get("type") != "LoadBalancer" or not spec.get("selector") or not has_source_ranges(service):
            continue
        targets = {port.get("targetPort", port["port"]) for port in spec.get("ports") or ()}
        numbers = {
            port["hostPort"]
            for pod in pods
            if pod["metadata"]["namespace"] == meta["namespace"]
            and spec["selector"].items() <= (pod["metadata"].get("labels") or {}).items()
            for port in _host_ports(pod)
            if targets & {port.get("name"), port["containerPort"]}
        }
        if numbers:
            title, subject = "Host ports bypass a load balancer's source ranges", f"{meta['namespace']}/{meta['name']}"
            detail = f"whoever reaches port {abbreviate_names(map(str, sorted(numbers)))} of its pods' nodes gets in"
            fix = "Remove `hostPort` from its pods, or add an exception if a firewall in front of the nodes closes it."
            yield _make_finding("bypassed-ranges", "medium", title, subject, (detail, fix))


def _host_ports(pod: Object) -> Iterator[Object]:
    for container in () if pod["spec"].get("hostNetwork") else pod["spec"]["containers"]:
        for port in container.get("ports") or ():
            if port.get("hostPort") and not port.get("hostIP", "").startswith("127."):
                yield port


def _make_finding(check: str, severity: Severity, title: str, subject: str, words: tuple[str, str]) -> ScanFinding:
    return ScanFinding(check=f"exposure/{check}", severity=severity, title=title, subject=subject, detail=words[0], mend=words[1])
