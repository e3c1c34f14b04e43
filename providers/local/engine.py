"""Detects Docker setups in which nodes cannot run: Podman, rootless Docker and userns-remap."""

from __future__ import annotations

from sloth.api import MachinesError

from .docker import Docker


def check_docker_supported(docker: Docker) -> MachinesError | None:
    """Return an error if this Docker cannot run nodes, else None. Other errors report a Docker that does not respond."""
    try:
        version = docker.attempt("version", timeout=15)
        # Its own client and its Docker socket both say "Podman Engine"; the podman-docker wrapper names it on stderr.
        if b"podman" in _strip_context_name(version.stdout + version.stderr).lower():
            return _unsupported_docker_error(
                "Podman", "it lacks options of Docker's command line that nodes need, such as labels of volumes"
            )
        security = docker.call("info", "--format", "{{json .SecurityOptions}}", timeout=15)
    except MachinesError:
        return None
    if "name=rootless" in security:
        return _unsupported_docker_error(
            "rootless Docker", "nodes must load kernel modules and change kernel settings, which only root can"
        )
    if "name=userns" in security:  # moby: pkg/archive, addTarFile: an owner outside of the mapping is an error for that file
        return _unsupported_docker_error(
            "Docker with userns-remap", "`docker commit` would leave root's files out of the node image"
        )
    return None


def _strip_context_name(output: bytes) -> bytes:
    """Remove the context line from Docker's output. The user chooses the context's name, so it says nothing about Docker."""
    return b"\n".join(line for line in output.splitlines() if not line.strip().startswith(b"Context:"))


def _unsupported_docker_error(engine: str, why: str) -> MachinesError:
    return MachinesError(
        "local/engine-unsupported",
        f"local nodes do not run in {engine}",
        detail=f"{why}\nuse Docker Desktop, or Docker Engine as root without userns-remap",
        hint="docker context ls",
    )
