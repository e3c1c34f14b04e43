"""Defines agents, each of which checks and repairs one cluster.

`KubernetesAgent` is built in, and packages add other kinds in the entry-point group `sloth.agents`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, replace
from typing import Protocol

from sloth.errors import SlothError
from sloth.fleet.cluster_sources import ClusterInfo
from sloth.fleet.find_problems_and_fixes import (
    Remedy,
    build_simple_remedy,
    find_node_remedies,
    find_workload_remedies,
    repair_nodes,
)
from sloth.fleet.quick_health_check import Health
from sloth.kube import AsyncClient
from sloth.model.common_command_options import Options
from sloth.model.severity import Severity


@dataclass(frozen=True)
class ClusterAccess:
    """The argument from which an agent is created.

    `open()` lends a client, and `check_health()` runs the manager's health check.
    """

    cluster: ClusterInfo
    options: Options
    open: Callable[[], AbstractAsyncContextManager[AsyncClient]]
    check_health: Callable[[], Awaitable[Health]]
    evict: Callable[[], None]


class Agent(Protocol):
    """The interface of every kind of agent. An agent's class takes one argument, a `ClusterAccess`."""

    async def initialize(self) -> None:
        """Prepare the agent. The manager calls this method once, before returning the agent. Raises SlothError."""

    async def health_check(self) -> Health:
        """Return the cluster's health. An unhealthy cluster is reported in the result, and raises no exception."""

    async def self_heal(self, *, dry_run: bool = False) -> list[Remedy]:
        """Repair the cluster, and return each problem with its fix. With `dry_run`, change nothing."""

    async def shutdown(self) -> None:
        """Release the agent's resources. The manager calls this method when the cluster is removed or the manager closes."""


class KubernetesAgent:
    """The built-in agent. It manages any cluster through the API, and a cluster that sloth created also over SSH."""

    def __init__(self, access: ClusterAccess) -> None:
        self.cluster, self._access = access.cluster, access
        self._healing = asyncio.Lock()

    async def initialize(self) -> None:
        """Read the credentials. The cluster may be unreachable, which is when an agent is needed most. Raises SlothError."""
        async with self._access.open():
            pass

    async def health_check(self) -> Health:
        """Return the cluster's health. A failed check evicts the cached client."""
        return await self._access.check_health()

    async def self_heal(self, *, dry_run: bool = False) -> list[Remedy]:
        """Run the repairs that `spec.selfHeal` allows, and return both these and all other remedies. Raises SlothError."""
        async with self._healing:
            found: list[Remedy] = []
            if self.cluster.source == "record":
                options = replace(self._access.options, cluster=self.cluster.name_in_source)
                found += await asyncio.to_thread(repair_nodes, options, dry_run=dry_run)
                if any(remedy.done for remedy in found):
                    self._access.evict()  # renewed certificates include the administrator's
            health = await self.health_check()
            found += find_node_remedies(self.cluster, health, explained={remedy.target for remedy in found})
            return found if health.error else found + await self._inspect_workloads()

    async def shutdown(self) -> None:
        """Wait for a repair that is under way, and evict the client."""
        async with self._healing:
            self._access.evict()

    async def _inspect_workloads(self) -> list[Remedy]:
        try:
            async with self._access.open() as client:
                return await find_workload_remedies(self.cluster, client)
        except SlothError as error:  # must not hide the repairs that were carried out
            return [build_simple_remedy(Severity.UNKNOWN, "workloads-unknown", "", error.summary, error.hint)]
