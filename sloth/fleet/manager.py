"""The clusters that this machine knows, with a client for each cluster and user, and an agent for each cluster."""

from __future__ import annotations

import asyncio
import builtins
import time
from collections.abc import AsyncIterator, Collection
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from typing import Self

from sloth import registry
from sloth.errors import ConnectError, SlothError, UsageError
from sloth.files.data_and_cache_directories import data_dir
from sloth.fleet.acting_user import OWNER, Actor
from sloth.fleet.client_cache import ClientCache
from sloth.fleet.cluster_repair_agent import Agent, ClusterAccess, KubernetesAgent
from sloth.fleet.cluster_sources import SOURCES, ClusterInfo, ClusterListing, Source, list_clusters, load_connection
from sloth.fleet.external_cluster_hints import choose_hint
from sloth.fleet.quick_health_check import Health, read_health
from sloth.kube import AsyncClient, Connection
from sloth.model.common_command_options import Options
from sloth.runtime.list_and_connect_clusters import Fleet


class ClusterManager:
    """Lists clusters and lends audited clients, in one event loop. As an async context manager, it closes itself.

    `sources` says where to look for clusters besides those added with `register`; `discover=False` disables that search. `only`
    restricts the manager to the named clusters.

    Names and credentials are read again after `refresh` seconds. A client is kept for `ttl` seconds, and at most `most_clients`
    clients are kept.
    """

    def __init__(
        self,
        options: Options | None = None,
        *,
        discover: bool = True,
        sources: Collection[Source] = SOURCES,
        only: Collection[str] | None = None,
        refresh: float = 5,
        ttl: float = 900,
        most_clients: int = 256,
    ) -> None:
        self.options, self.sources = options or Options(), frozenset(sources if discover else ())
        self._only, self._refresh = only, refresh
        self._registered: dict[str, Connection] = {}
        self._clients = ClientCache(
            lambda: data_dir(self.options.state_dir) / "audit", ttl=ttl, most=max(1, most_clients), refresh=refresh
        )
        self._listing: tuple[float, ClusterListing] | None = None  # with the time at which reading began
        self._changed = 0.0
        self._reading, self._storing = asyncio.Lock(), asyncio.Lock()
        self._agents: dict[tuple[str, str], Agent] = {}
        self._current = ""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    def register(self, name: str, connection: Connection) -> None:
        """Register a connection for the lifetime of this manager, replacing any connection registered under the same name."""
        self._registered[name] = connection
        self._invalidate_caches(name)

    def require_store(self) -> None:
        """Check that stored connections are among the manager's sources. Raises UsageError."""
        if "stored" not in self.sources:
            raise UsageError("fleet/not-stored", "stored connections are not in use here", hint="sloth kube clusters add --help")

    async def store(self, name: str, connection: Connection, *, replace: bool = False) -> ClusterInfo:
        """Keep a connection on disk, encrypted, as `sloth kube clusters add` does. Raises UsageError, StateError."""
        self.require_store()
        async with self._storing:
            taken = {each.source for each in await self.list(fresh=True) if each.name_in_source == name}
            if taken - {"context", *(["stored"] if replace else [])}:
                raise UsageError("kube/cluster-taken", f"a cluster named {name} exists already", hint="choose another name")
            await asyncio.to_thread(Fleet(self.options).store_connection, name, connection)
            self._invalidate_caches(name)
        return ClusterInfo(name, "stored")

    async def remove(self, name: str) -> None:
        """Forget a registered or stored connection. The cluster itself is not touched. Raises UsageError, StateError."""
        cluster = await self.find(name)
        if cluster.source not in ("registered", "stored"):
            hints = {"record": "`sloth down` deletes a cluster that sloth created", "context": "delete it from the kubeconfig"}
            summary = f"{cluster.name} is not a stored connection: its source is {cluster.source}"
            raise UsageError("fleet/not-stored", summary, hint=hints.get(cluster.source, "run the program outside the cluster"))
        for key in [key for key in self._agents if key[0] == cluster.name]:
            await self._agents.pop(key).shutdown()
        if cluster.source == "stored":
            await asyncio.to_thread(Fleet(self.options).forget_connection, cluster.name_in_source)
        else:
            self._registered.pop(cluster.name, None)
        self._invalidate_caches(cluster.name)
        if self._current == cluster.name:
            self._current = ""

    async def survey(self, *, fresh: bool = False) -> ClusterListing:
        """Return all clusters, and the errors of the sources that cannot be read."""
        oldest = max(self._changed, time.monotonic() - (0 if fresh else self._refresh))
        if self._listing is None or self._listing[0] <= oldest:
            async with self._reading:
                if self._listing is None or self._listing[0] <= oldest:
                    began = time.monotonic()
                    found = await asyncio.to_thread(list_clusters, self.options, self.sources, dict(self._registered))
                    chosen = tuple(each for each in found.clusters if self._only is None or each.name in self._only)
                    self._listing = began, ClusterListing(chosen, found.problems)
        return self._listing[1]

    async def list(self, *, fresh: bool = False) -> builtins.list[ClusterInfo]:
        """List all known clusters, without contacting any cluster."""
        return [*(await self.survey(fresh=fresh)).clusters]

    async def find(self, name: str = "", actor: Actor = OWNER) -> ClusterInfo:
        """Return the cluster with this name or ID. Without a name, return the current or only cluster. Raises UsageError."""
        name = name or self._current
        # It may be new, unless the actor's clusters are fixed: then a wrong name must not cost a listing of a bucket.
        for fresh in (False, actor.clusters is None):
            listing = await self.survey(fresh=fresh)
            usable = [each for each in listing.clusters if actor.may_use(each.name)]
            found = [each for each in usable if each.name == name] or [each for each in usable if name in (each.id, "")]
            if len(found) == 1:
                return found[0]
        if not name:
            raise UsageError("fleet/no-current", "no cluster was chosen", hint="name one, or call `switch` first")
        detail = "\n".join(each.summary for each in listing.problems) if actor.is_owner else ""
        raise UsageError("fleet/not-found", f"cluster {name} not found", detail=detail, hint="sloth kube clusters list")

    @property
    def current(self) -> str:
        """The name that `switch` chose; empty before that."""
        return self._current

    async def switch(self, name: str) -> ClusterInfo:
        """Set the default cluster for calls that name no cluster. No file is changed. Raises UsageError."""
        cluster = await self.find(name)
        self._current = cluster.name
        return cluster

    @asynccontextmanager
    async def open(self, name: str = "", actor: Actor = OWNER) -> AsyncIterator[AsyncClient]:
        """Lend a client. It stays open at least until the block ends; do not close it. Raises SlothError."""
        cluster = await self.find(name, actor)
        async with self._clients.lend(
            cluster.name, actor, partial(load_connection, self.options, cluster, self._registered)
        ) as client:
            try:
                yield client
            except SlothError as error:
                error.hint = choose_hint(error, cluster)
                raise

    async def check_health(self, name: str = "", actor: Actor = OWNER, *, timeout: float = 10) -> Health:
        """Check the cluster's health through its API. If the check fails, the actor's client is evicted.

        Raises UsageError only for an unknown name.
        """
        cluster = await self.find(name, actor)
        try:
            async with asyncio.timeout(timeout), self.open(cluster.name, actor) as client:
                return await read_health(client.with_timeout(timeout))
        except TimeoutError:
            hint = (
                f"sloth health --cluster {cluster.name}" if cluster.source == "record" else "check its address and your network"
            )
            error: SlothError = ConnectError("fleet/timeout", f"the API server timed out after {timeout:g} s", hint=hint)
        except SlothError as failure:
            error = failure
        self._clients.evict(cluster.name, actor)
        return Health(error=error)

    async def agent(self, name: str = "", kind: str = "kubernetes") -> Agent:
        """Return the cluster's initialized agent of the given `kind`. Raises SlothError."""
        cluster = await self.find(name)
        key = cluster.name, kind
        if key not in self._agents:
            access = ClusterAccess(
                cluster,
                self.options,
                open=partial(self.open, cluster.name),
                check_health=partial(self.check_health, cluster.name),
                evict=partial(self._clients.evict, cluster.name),
            )
            create = KubernetesAgent if kind == "kubernetes" else registry.agent(kind)
            agent: Agent = create(access)
            await agent.initialize()
            if self._agents.setdefault(key, agent) is not agent:  # another task was quicker
                await agent.shutdown()
        return self._agents[key]

    async def close(self) -> None:
        """Shut down all agents and close all clients. A borrowed client is closed when it is returned."""
        async with AsyncExitStack() as stack:
            stack.push_async_callback(self._clients.close)
            while self._agents:
                stack.push_async_callback(self._agents.popitem()[1].shutdown)

    def _invalidate_caches(self, name: str) -> None:
        self._changed = time.monotonic()
        self._clients.evict(name)
