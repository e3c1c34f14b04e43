"""Creates a node's container: address and ports, files, and its first start."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Network
from itertools import islice
from typing import Any

from sloth.api import ClusterSpec, MachineRequest, MachinesError

from . import isolation, labels, limits, mounts
from .docker import Docker
from .image import NodeImage
from .labels import Container, container_name, list_containers
from .limits import Resources
from .network import network_name, next_address
from .ports import free_ports
from .profile import can_measure_storage, run_options
from .published import Port
from .seed import build_seed_archive

_TRIES = 5  # each time with other ports; more than one run can want the same at the same moment


@dataclass(frozen=True, kw_only=True)
class ContainerSettings:
    """Settings of a new container."""

    address: str
    ports: tuple[tuple[int, int], ...]  # choices of (SSH, API) ports, in order of preference
    mode: str
    proxy_mode: str
    cgroup: str
    cpu_share: int
    ephemeral_storage: bool
    limits: Resources


def plan_container_settings(
    docker: Docker,
    missing: Sequence[MachineRequest],
    subnet: IPv4Network,
    have: Sequence[Container],
    *,
    mode: str,
    proxy_mode: str,
    chosen: Sequence[Port],
    limited: Callable[[Mapping[str, Any]], Resources],
) -> dict[str, ContainerSettings]:
    """Choose a free address and ports for each missing node, across all clusters. `limited` maps a pool's options to limits."""
    used = {container.address for container in have}
    ports = {port for container in list_containers(docker, labels.CLUSTER) for port in container.ports}
    ports.update(port.host_port for port in chosen)
    cpus, cgroup, driver = docker.call("info", "--format", "{{.NCPU}},{{.CgroupVersion}},{{.Driver}}").split(",")
    share = math.ceil(int(cpus) / (len(have) + len(missing)))
    found = {}
    for request in missing:
        address = next_address(subnet, used)
        used.add(address)
        choice = list(islice(free_ports(f"{request.cluster}/{request.name}", ports), 2 * _TRIES))
        ports.update(choice)
        limit = limited(request.options)
        threads = min(share, math.ceil(limit.millicpus / 1000) or share)
        pairs = tuple(zip(choice[::2], choice[1::2], strict=True))
        found[request.name] = ContainerSettings(
            address=address,
            ports=pairs,
            mode=mode,
            proxy_mode=proxy_mode,
            cgroup=cgroup or "1",
            cpu_share=threads,
            ephemeral_storage=can_measure_storage(driver),
            limits=limit,
        )
    return found


def create(docker: Docker, spec: ClusterSpec, request: MachineRequest, image: NodeImage, place: ContainerSettings) -> None:
    """Create, seed and start a container. If a port was taken meanwhile, retries with the next ports. Raises MachinesError."""
    for number, ports in enumerate(place.ports):
        container = docker.call("create", *_build_create_arguments(spec, request, image, place, ports))
        if isolation.is_isolated(spec):
            docker.call("cp", "-", f"{container}:/", stdin=isolation.build_node_units_archive(place.address))
        try:
            return seed_and_start(docker, request, container)
        except MachinesError as error:
            taken = "already allocated" in error.detail or "address already in use" in error.detail
            if not taken or number == len(place.ports) - 1:
                raise
            docker.call("rm", "--force", "--volumes", container)
    raise AssertionError("a place has at least one pair of ports")


def seed_and_start(docker: Docker, request: MachineRequest, container: str) -> None:
    """Add the cloud-init seed (over stdin, without mounts), then start the container."""
    docker.call("cp", "-", f"{container}:/", stdin=build_seed_archive(request, container))
    docker.call("start", container)


def _build_create_arguments(
    spec: ClusterSpec, request: MachineRequest, image: NodeImage, settings: ContainerSettings, ports: tuple[int, int]
) -> list[str]:
    ssh, api = ports
    server = request.role == "control-plane"
    folders = mounts.mounts_of(request.options)
    marks = {
        **{key: value for key, value in spec.labels.items() if not key.startswith("sloth.")},
        labels.CLUSTER: spec.name, labels.NODE: request.name, labels.ROLE: request.role, labels.POOL: request.pool,
        labels.ADDRESS: settings.address, labels.SSH: str(ssh), labels.API: str(api) if server else "",
        labels.IMAGE: image.key, labels.MODE: settings.mode, labels.CGROUP: settings.cgroup,
        labels.CPU_SHARE: str(settings.cpu_share),
        labels.PROXY_MODE: settings.proxy_mode, labels.MOUNTS: mounts.to_label(folders),
        labels.EPHEMERAL_STORAGE: str(int(settings.ephemeral_storage)),
    }  # fmt: skip
    publish = [f"127.0.0.1:{ssh}:22"] + ([f"127.0.0.1:{api}:6443"] if server else [])
    network = ["--network", network_name(spec.name), "--ip", settings.address]
    network += [word for port in publish for word in ("--publish", port)]
    if isolation.is_isolated(spec):
        network = isolation.build_node_network_options(spec.name, request.name, settings.address)
    return [
        "--name", container_name(spec.name, request.name), "--hostname", request.name, *run_options(settings.mode),
        "--stop-signal", "SIGRTMIN+3",  # systemd's word for a clean shutdown
        *network,
        "--tmpfs", "/run", "--tmpfs", "/run/lock", "--tmpfs", "/tmp:exec",  # noqa: S108 — inside the container
        # Layers of images need a file system that is no overlay itself: where containerd is upstream's, and k3s' and rke2's.
        *(
            word for folder in ("/var/lib/containerd", "/var/lib/rancher")
            for word in ("--mount", f"type=volume,dst={folder},volume-label={labels.CLUSTER}={spec.name}")
        ),
        *mounts.docker_options(folders), *limits.docker_options(settings.limits, Resources(), Resources()),
        *(word for key, value in marks.items() for word in ("--label", f"{key}={value}")),
        image.ref, f"systemd.setenv=GOMAXPROCS={settings.cpu_share}",  # for all services: docs/decisions/0028-quick-start.md
    ]  # fmt: skip
