"""CPU and memory limits of nodes: `cpus` and `memory` of a pool."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from sloth.api import ConfigError, PoolSpec

from .docker import Docker

SCHEMA: Mapping[str, Any] = {
    "cpus": {
        "type": "number",
        "description": "CPU limit of each node. Default: none.",
        "minimum": 0.1,
        "maximum": 4096,
        "examples": [1.5],
    },
    "memory": {
        "type": "string",
        "description": "Memory limit of each node, in Mi or Gi. Default: none.",
        "pattern": r"^[0-9]{1,7}(\.[0-9]{1,3})?[MG]i$",
        "x-rule": "a size such as 2Gi or 512Mi",
        "examples": ["2Gi"],
    },
}
_MIB = 1 << 20
_MIN_MEMORY = {"control-plane": 1024, "worker": 384}  # MiB
_PERIOD = 100_000  # microseconds: the kernel's default for CPU quotas


@dataclass(frozen=True)
class Resources:
    """The CPU and memory limits of a node, where 0 means no limit, or the total resources of Docker."""

    millicpus: int = 0
    mebibytes: int = 0

    def __bool__(self) -> bool:
        return bool(self.millicpus or self.mebibytes)

    def within(self, engine: Resources) -> Resources:
        """Return the limits, capped at Docker's resources in `engine`, so that a spec also works on a smaller machine."""
        return Resources(min(self.millicpus, engine.millicpus), min(self.mebibytes, engine.mebibytes))

    def __str__(self) -> str:
        cpus = f"{self.millicpus / 1000:g} CPUs" if self.millicpus else "no CPU limit"
        return f"{cpus}, {f'{self.mebibytes} MiB' if self.mebibytes else 'no memory limit'}"


def limits_of(options: Mapping[str, Any]) -> Resources:
    """The limits in a pool's options."""
    memory = options.get("memory", "0Mi")
    return Resources(round(options.get("cpus", 0) * 1000), int(float(memory[:-2]) * (1024 if memory.endswith("Gi") else 1)))


def check(pool: PoolSpec) -> Iterator[ConfigError]:
    """Refuse a memory limit with which Kubernetes itself would be killed."""
    least = _MIN_MEMORY[pool.role]
    if "memory" in pool.options and limits_of(pool.options).mebibytes < least:
        yield ConfigError(
            "local/memory-limit",
            f"{pool.options['memory']} of memory is too little for a {pool.role} node",
            where=f"spec.pools[{pool.name}].memory",
            hint=f"use at least {least}Mi",
        )


def read_docker_resources(docker: Docker) -> Resources:
    cpus, memory = docker.call("info", "--format", "{{.NCPU}} {{.MemTotal}}").split()
    return Resources(int(cpus) * 1000, int(memory) // _MIB)


def read_container_limits(docker: Docker, containers: Sequence[str]) -> list[Resources]:
    """Read the containers' limits in the form that sloth sets. A limit from a manual `docker update --cpus` is not included."""
    fields = {name: f".HostConfig.{name}" for name in ("CpuQuota", "Memory", "MemorySwap")}
    return [
        Resources(max(row["CpuQuota"], 0) * 1000 // _PERIOD, row["Memory"] // _MIB if row["Memory"] == row["MemorySwap"] else 0)
        for row in docker.rows("container", "inspect", *containers, **fields)
    ]


def docker_options(wanted: Resources, have: Resources, engine: Resources) -> list[str]:
    """Options of `docker create` or `docker update` that change the limits."""
    options = []
    if wanted.millicpus != have.millicpus:  # not --cpus, which `docker update` cannot take back
        options += [f"--cpu-period={_PERIOD}", f"--cpu-quota={wanted.millicpus * _PERIOD // 1000 or -1}"]
    if wanted.mebibytes != have.mebibytes:  # nor can it take back a memory limit, only raise it to all there is
        memory, with_swap = (wanted.mebibytes, wanted.mebibytes) if wanted.mebibytes else (engine.mebibytes, 2 * engine.mebibytes)
        options += [f"--memory={memory}m", f"--memory-swap={with_swap}m"]
    return options


def reserved(limits: Resources, engine: Resources) -> dict[str, str]:
    """Return the kubelet's `systemReserved`. The kubelet sees the whole machine, so everything beyond the limits is reserved."""
    cpu = {"cpu": f"{engine.millicpus - limits.millicpus}m"} if limits.millicpus else {}
    return cpu | ({"memory": f"{engine.mebibytes - limits.mebibytes}Mi"} if limits.mebibytes else {})
