"""Runs HAProxy containers from the node image, which forward fixed ports on 127.0.0.1 to nodes."""

from __future__ import annotations

import io
import tarfile
from collections.abc import Mapping
from dataclasses import dataclass
from itertools import islice

from sloth.api import ClusterSpec, MachinesError

from . import labels
from .docker import Docker
from .labels import REMOVING_STATES, Container, container_name, list_containers
from .network import ensure, network_name
from .ports import free_ports
from .seed import build_tar_archive

_CONFIG = "etc/haproxy/sloth.cfg"
_TRIES = 6  # each time with other ports; more than one run can want the same at the same moment


@dataclass(frozen=True, kw_only=True)
class Forwarder:
    """The name, address and ports of an HAProxy container."""

    name: str
    host: int  # its address on the cluster's network
    ports: Mapping[str, int]  # label with the port of 127.0.0.1 -> port in the container


def forward(
    docker: Docker, spec: ClusterSpec, what: Forwarder, own: Container | None, *, image: str, config: str
) -> tuple[int, ...]:
    """Run the HAProxy container with `config`, and return its ports on 127.0.0.1. Repeating the call changes nothing."""
    if own and own.state in REMOVING_STATES:
        docker.call("rm", "--force", own.id)
        own = None
    if own:
        _update_and_start(docker, own, config)
        return own.ports
    return _create_container(docker, spec, what, image, config)


def _update_and_start(docker: Docker, own: Container, wanted: str) -> None:
    """Update the targets of an existing load balancer, and start it. Open connections to the remaining targets continue."""
    if read_config(docker, own) != wanted:
        _write_config(docker, own.id, wanted)
        if own.state == "running":
            docker.call("kill", "--signal", "USR2", own.id)
    if own.state == "paused":
        docker.call("unpause", own.id)
    elif own.state != "running":
        docker.call("start", own.id)


def read_config(docker: Docker, own: Container) -> str:
    done = docker.attempt("cp", f"{own.id}:/{_CONFIG}", "-")
    if done.returncode != 0:  # a run was killed between creating it and its first start
        return ""
    with tarfile.open(fileobj=io.BytesIO(done.stdout)) as tar:
        member = tar.extractfile(tar.getmembers()[0])
        return member.read().decode() if member else ""


def _create_container(docker: Docker, spec: ClusterSpec, what: Forwarder, image: str, config: str) -> tuple[int, ...]:
    address = str(ensure(docker, spec)[what.host])
    taken = {port for container in list_containers(docker, labels.CLUSTER) for port in container.ports}
    free = free_ports(f"{spec.name}/{what.name}", taken)
    for number in range(_TRIES):
        ports = tuple(islice(free, len(what.ports)))
        container = docker.call("create", *_build_create_arguments(spec, what, image, address, ports))
        _write_config(docker, container, config)
        try:
            docker.call("start", container)
        except MachinesError as error:
            docker.attempt("rm", "--force", container)
            if number == _TRIES - 1 or "already allocated" not in error.detail:
                raise
        else:
            return ports
    raise AssertionError("free_ports raises when there is none left")


def _build_create_arguments(spec: ClusterSpec, what: Forwarder, image: str, address: str, ports: tuple[int, ...]) -> list[str]:
    marks = {
        labels.CLUSTER: spec.name, labels.NODE: "", labels.BALANCER: what.name, labels.ADDRESS: address, labels.SSH: "",
        **{label: str(port) for label, port in zip(what.ports, ports, strict=True)},
    }  # fmt: skip
    publish = [f"127.0.0.1:{port}:{inside}" for port, inside in zip(ports, what.ports.values(), strict=True)]
    return [
        "--name", container_name(spec.name, what.name), "--hostname", what.name, "--network", network_name(spec.name),
        "--ip", address, *(word for each in publish for word in ("--publish", each)), "--user", "haproxy", "--cap-drop", "ALL",
        "--security-opt", "no-new-privileges", "--stop-signal", "SIGTERM",
        *(word for key, value in marks.items() for word in ("--label", f"{key}={value}")),
        "--entrypoint", "haproxy", f"sloth-node:{image}", "-W", "-db", "-f", f"/{_CONFIG}",
    ]  # fmt: skip


def _write_config(docker: Docker, container: str, text: str) -> None:
    docker.call("cp", "-", f"{container}:/", stdin=build_tar_archive({_CONFIG: (text, 0o644)}))
