"""Defines the scope of a request: one cluster, its client, and the user who acts on it."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from sloth.fleet.acting_user import OWNER, Actor
from sloth.fleet.cluster_sources import ClusterInfo, Source
from sloth.fleet.manager import ClusterManager
from sloth.kube import AsyncClient
from sloth.model.common_command_options import Options

if TYPE_CHECKING:
    from sloth.health.applications.verdict import Verdict


@dataclass(frozen=True, kw_only=True)
class Scope:
    """A cluster and its user. `options` name the cluster for operations; unqualified names are sought in `namespace` first."""

    cluster: ClusterInfo
    client: AsyncClient
    options: Options
    actor: Actor = OWNER
    namespace: str = ""
    # The web server's shared health check, for a user who may get health but not reach the nodes. None without that right.
    read_shared_verdicts: Callable[[], Awaitable[list[Verdict] | None]] | None = None

    @property
    def reaches_nodes(self) -> bool:
        """Whether state, spec and SSH may be used: sloth created the cluster, and the user has this machine's credentials."""
        return self.cluster.source == "record" and self.actor.is_owner


@asynccontextmanager
async def open_scope(clusters: ClusterManager, name: str, actor: Actor = OWNER, namespace: str = "") -> AsyncIterator[Scope]:
    """Find the cluster `name`, connect to it as `actor`, and yield the scope. Raises SlothError."""
    cluster = await clusters.find(name, actor)
    options = replace(clusters.options, cluster=cluster.name_in_source) if cluster.source == "record" else clusters.options
    async with clusters.open(cluster.name, actor) as client:
        yield Scope(cluster=cluster, client=client, options=options, actor=actor, namespace=namespace)


@asynccontextmanager
async def open_owner_scope(options: Options, source: Source, name: str, namespace: str = "") -> AsyncIterator[Scope]:
    """Yield the owner's scope of one cluster, without reading other sources. Raises SlothError."""
    async with ClusterManager(options, sources=[source]) as clusters, open_scope(clusters, name, namespace=namespace) as scope:
        yield scope
