"""Creates the cluster's Docker bridge network in a free subnet, and chooses an address for each container."""

from __future__ import annotations

import json
import subprocess
import zlib
from collections.abc import Collection, Iterable
from ipaddress import IPv4Network, ip_network

from sloth.api import ClusterSpec, MachinesError

from .docker import Docker
from .labels import CLUSTER

# 172.16.0.0/12 is where Docker itself looks for networks; a /22 holds 1000 nodes.
_POOL, _PREFIX = IPv4Network("172.16.0.0/12"), 22
_MTU = "com.docker.network.driver.mtu"
_FIRST_NODE = 10  # host numbers below are for the gateway and for what forwards to nodes


def network_name(cluster: str) -> str:
    return f"sloth-{cluster}"


def ensure(docker: Docker, spec: ClusterSpec) -> IPv4Network:
    """Create the cluster's network if necessary; return its subnet. Raises MachinesError if no subnet is free."""
    known = subnets(docker, "--filter", f"label={CLUSTER}={spec.name}")
    if known:
        return known[0]
    fixed = spec.providers.get("local", {}).get("network", "")
    return create(docker, spec, network_name(spec.name), "--label", f"{CLUSTER}={spec.name}", fixed=fixed)


def create(docker: Docker, spec: ClusterSpec, name: str, *options: str, fixed: str = "") -> IPv4Network:
    """Create a network with a free subnet or with the subnet `fixed`, and return the subnet. Raises MachinesError."""
    taken = [*subnets(docker), *host_routes(), *_list_spec_networks(spec)]
    mtu = _mtu_options(docker)
    for subnet in [IPv4Network(fixed)] if fixed else candidates(spec.name, taken):
        done = docker.attempt(
            "network",
            "create",
            "--driver",
            "bridge",
            "--subnet",
            str(subnet),
            "--gateway",
            str(subnet[1]),
            *mtu,
            *options,
            name,
        )
        if done.returncode == 0:
            return subnet
        error = done.stderr.decode(errors="replace").strip()
        if "overlap" not in error.lower():  # another cluster took it meanwhile: try the next one
            raise MachinesError("local/network", f"cannot create network `{name}`", detail=error, hint="docker network ls")
    raise MachinesError(
        "local/no-subnet",
        f"no free subnet for network `{name}`" + (f": {fixed} is in use" if fixed else ""),
        detail="in use: " + ", ".join(sorted({str(net) for net in taken})),
        hint="set spec.providers.local.network to a free CIDR such as 10.213.0.0/22",
    )


def candidates(cluster: str, taken: Iterable[IPv4Network]) -> Iterable[IPv4Network]:
    """Free subnets, starting at a position derived from the cluster's name."""
    busy = list(taken)
    count = 2 ** (_PREFIX - _POOL.prefixlen)
    start = zlib.crc32(cluster.encode()) % count
    for index in range(count):
        offset = (start + index) % count * 2 ** (32 - _PREFIX)
        subnet = IPv4Network((int(_POOL.network_address) + offset, _PREFIX))
        if not any(subnet.overlaps(other) for other in busy):
            yield subnet


def next_address(subnet: IPv4Network, used: Collection[str]) -> str:
    """The lowest free node address. Raises MachinesError if the subnet is full."""
    for number in range(_FIRST_NODE, subnet.num_addresses - 1):
        if str(subnet[number]) not in used:
            return str(subnet[number])
    raise MachinesError("local/subnet-full", f"no free address in {subnet}", hint="sloth explain local/subnet-full")


def subnets(docker: Docker, *filters: str) -> list[IPv4Network]:
    ids = docker.call("network", "ls", "--quiet", "--no-trunc", *filters).split()
    if not ids:
        return []
    # A network that goes away between the two calls makes the second one fail, with the others still listed.
    found = docker.attempt("network", "inspect", "--format", "{{json .IPAM.Config}}", *ids)
    configs = [json.loads(line) or [] for line in found.stdout.decode().splitlines() if line.startswith(("[", "n"))]
    return _parse_ipv4_networks(entry.get("Subnet", "") for config in configs for entry in config)


def host_routes() -> list[IPv4Network]:
    """Destinations of this machine's IPv4 routes except default ones; empty without the `ip` command."""
    try:
        done = subprocess.run(["ip", "-json", "-4", "route"], capture_output=True, check=False, timeout=10)
        routes = json.loads(done.stdout or b"[]")
    except (OSError, ValueError, subprocess.TimeoutExpired):
        return []
    return [net for net in _parse_ipv4_networks(route.get("dst", "") for route in routes) if net.prefixlen > 0]


def _mtu_options(docker: Docker) -> tuple[str, ...]:
    """Return the options that copy Docker's `mtu`, which users lower for a VPN. Docker applies it only to its default network."""
    done = docker.attempt("network", "inspect", "--format", f'{{{{index .Options "{_MTU}"}}}}', "bridge")
    mtu = done.stdout.decode(errors="replace").strip()
    return ("--opt", f"{_MTU}={mtu}") if mtu.isdigit() else ()


def _list_spec_networks(spec: ClusterSpec) -> list[IPv4Network]:
    return _parse_ipv4_networks(
        [
            spec.mesh.cidr,
            spec.network.pods,
            spec.network.services,
            *(str(options.get("network", "")) for name, options in spec.providers.items() if name != "local"),
        ]
    )


def _parse_ipv4_networks(texts: Iterable[str]) -> list[IPv4Network]:
    found = []
    for text in texts:
        try:
            network = ip_network(text, strict=False)
        except ValueError:  # `default`, `unreachable …`, an option that is not a CIDR
            continue
        if isinstance(network, IPv4Network):
            found.append(network)
    return found
