"""Provides the overview's data for one caller and cluster, and caches the data between requests."""

from __future__ import annotations

import asyncio
import shlex
import time
from dataclasses import dataclass, field, replace
from typing import Annotated, Any

import msgspec
from fastapi import Depends, Request

from sloth.add_options_to_hints import add_cluster_option, add_selection_options
from sloth.analytics.resample_usage_for_graphs import Samples
from sloth.assistant.diagnosis.cluster_reader import LogCounts
from sloth.assistant.probing.in_container_network_probes import Socket
from sloth.errors import ConnectError, SlothError
from sloth.files.msgspec_thread_safety import prepare
from sloth.fleet import ClusterInfo
from sloth.fleet.authorize_sloth_operations import GROUP
from sloth.fleet.list_permitted_objects import API_TIMEOUT
from sloth.fleet.request_scope import open_scope
from sloth.fleet.run_in_daemon_thread import run_in_daemon_thread
from sloth.health.machine_readable_result import Probe
from sloth.kube import ApiError, AsyncClient, wire
from sloth.model.common_command_options import Options
from sloth.web import permissions
from sloth.web.accepted_warnings import Acceptance, read_acceptances
from sloth.web.caller_and_session_types import Caller
from sloth.web.failures import Refusal
from sloth.web.overview.cache import Answer, CachedResult, LruCache
from sloth.web.overview.diagnose_cluster_problems import Survey, take_survey
from sloth.web.overview.group_workloads_into_apps import Applications, read_applications
from sloth.web.overview.list_visible_objects import Inventory, take_inventory
from sloth.web.overview.usage_history import History
from sloth.web.overview.watched_object_cache import WatchedLists
from sloth.web.route_dependencies import CallerDep, ClusterDep, ServerDep
from sloth.web.shared_server_state import Server

# Seconds
PROBE_AGE, URGENT_PROBE_AGE, OUTDATED_PROBE_AGE = 30.0, 10.0, 3.0
INVENTORY_AGE = 3.0
SURVEY_AGE = 15.0  # it costs a request for each kind
PAGE_WAIT_SECONDS = 2.0  # a page gets what there is by then
PERMISSION_GRACE_SECONDS = 15 * 60.0  # while the API server cannot review the right again


@dataclass
class _PermissionReview:
    allowed_at: float = float("-inf")
    answer: CachedResult[bool] = field(default_factory=CachedResult)


@dataclass
class Caches:
    """The overview's caches. Probes use the server's keys, so all permitted users share one probe.

    The rest is cached per user.
    """

    probes: LruCache[CachedResult[Probe]] = field(default_factory=lambda: LruCache(CachedResult))
    answers: LruCache[CachedResult[Any]] = field(default_factory=lambda: LruCache(CachedResult))
    sockets: LruCache[CachedResult[list[Socket]]] = field(default_factory=lambda: LruCache(CachedResult, most=1024))
    log_counts: LruCache[LogCounts] = field(default_factory=lambda: LruCache(dict))
    histories: LruCache[History] = field(default_factory=lambda: LruCache(History))
    reviews: LruCache[_PermissionReview] = field(default_factory=lambda: LruCache(_PermissionReview))
    lists: WatchedLists = field(default_factory=WatchedLists)
    # For graphs, and shared like probes: samples are large, and each reader logs in to every node of its cluster.
    samples: LruCache[CachedResult[Samples | None]] = field(default_factory=lambda: LruCache(CachedResult, most=24))
    readers: LruCache[asyncio.Semaphore] = field(default_factory=lambda: LruCache(lambda: asyncio.Semaphore(2)))

    async def close(self) -> None:
        tasks = [each.task for each in (*self.probes.kept.values(), *self.answers.kept.values()) if each.task]
        tasks += [each.task for each in self.samples.kept.values() if each.task]
        tasks += [each.task for each in self.sockets.kept.values() if each.task]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await self.lists.close()


@dataclass(frozen=True)
class Sources:
    """The data sources for one cluster: the Kubernetes API as the caller, and the nodes over SSH if the caller has permission."""

    server: Server
    caller: Caller
    cluster: ClusterInfo
    caches: Caches

    @property
    def key(self) -> tuple[object, ...]:
        return self.cluster.name, self.caller.actor

    @property
    def has_machines(self) -> bool:
        return self.cluster.source == "record" or self.server.demo

    def follow(self, client: AsyncClient) -> AsyncClient:
        """Return the caller's client with lists that watches keep current, for data that a page reads repeatedly."""
        return self.caches.lists.attach(client, self.server.clusters, self.cluster.name, self.caller.actor)

    async def read_inventory(self, namespace: str = "", patience: float | None = PAGE_WAIT_SECONDS) -> Answer[Inventory]:
        async def load() -> Inventory:
            try:
                async with self.server.clusters.open(self.cluster.name, self.caller.actor) as client:
                    return await take_inventory(self.follow(client), namespace)
            except SlothError:
                self.caches.lists.forget(self.cluster.name, self.caller.actor)  # a watch on a cut line is only silent
                raise

        return await self.caches.answers[*self.key, "inventory", namespace].get(load, age=INVENTORY_AGE, patience=patience)

    async def read_survey(self, namespace: str, inventory: Inventory) -> Answer[Survey]:
        async def load() -> Survey:
            async with open_scope(self.server.clusters, self.cluster.name, self.caller.actor) as scope:
                watched = replace(scope, client=self.follow(scope.client))
                return await take_survey(watched, namespace, self.caches.log_counts[*self.key, namespace])

        cached = self.caches.answers[*self.key, "survey", namespace]
        cached.expire_on_change((inventory.ready_pods, inventory.states))
        return await cached.get(load, age=INVENTORY_AGE if cached.has_failed else SURVEY_AGE, patience=PAGE_WAIT_SECONDS)

    async def read_applications(self, namespace: str) -> Answer[Applications]:
        async def load() -> Applications:
            async with self.server.clusters.open(self.cluster.name, self.caller.actor) as client:
                return await read_applications(self.follow(client), namespace)

        return await self.caches.answers[*self.key, "applications", namespace].get(
            load, age=INVENTORY_AGE, patience=PAGE_WAIT_SECONDS
        )

    async def read_acceptances(self) -> dict[str, Acceptance]:
        async def load() -> dict[str, Acceptance]:
            async with self.server.clusters.open(self.cluster.name, self.caller.actor) as client:
                return await read_acceptances(client)

        return (
            await self.caches.answers[*self.key, "acceptances"].get(load, age=INVENTORY_AGE, patience=PAGE_WAIT_SECONDS)
        ).value or {}

    def forget_acceptances(self) -> None:
        self.caches.answers.kept.pop((*self.key, "acceptances"), None)

    async def peek_probe(self, *, urgent: bool = False, is_outdated: bool = False) -> Answer[Probe] | None:
        """Return the last health probe while the next probe may be running, or None if this caller gets no probe.

        An `urgent` probe is repeated sooner. If the caller sets `is_outdated`, wait briefly for the next probe.
        """
        if not self.has_machines or not await self.may_probe():
            return None
        age = OUTDATED_PROBE_AGE if is_outdated else URGENT_PROBE_AGE if urgent else PROBE_AGE
        cached = self.caches.probes[self.cluster.name]
        return await cached.get(
            self._run_probe, age=age, patience=PAGE_WAIT_SECONDS if is_outdated else 0, urgent=urgent or is_outdated
        )

    async def await_probe(self) -> Probe:
        """Return a recent probe, and wait for a new probe if necessary. Raises SlothError or ManyErrors."""
        if not self.has_machines:
            summary, hint = "sloth did not create this cluster, so it cannot reach its machines", "see its overview"
            raise Refusal(409, "web/no-record", summary, hint=hint)
        if not await self.may_probe():
            hint = f"ask an administrator for a ClusterRole with the verb get on health.{GROUP}"
            raise Refusal(403, "web/forbidden", f"{self.caller.name} may not get health", hint=hint)
        return (await self.caches.probes[self.cluster.name].get(self._run_probe, age=PROBE_AGE, patience=None)).unwrap()

    def complete_hint(self, hint: str) -> str:
        """Add the options for this cluster to a suggested command. Only the owner's command names the server's directories."""
        name = "NAME" if self.server.demo else self.cluster.name_in_source  # a real cluster may have the demo's name
        if self.cluster.source == "in-cluster":  # nobody's terminal knows it by that name
            return hint
        if self.cluster.source == "context":
            return hint.replace("sloth kube ", f"sloth kube --context {shlex.quote(name)} ", 1)
        options = self.server.clusters.options if self.caller.actor.is_owner and not self.server.demo else Options()
        return add_selection_options(
            add_cluster_option(hint, shlex.quote(name)), replace(options, cluster=name, files=(), env="", command=())
        )

    async def may_probe(self) -> bool:
        """Whether the caller may see what is read from the machines."""
        if self.caller.actor.is_owner:
            return True
        review = self.caches.reviews[self.key]

        async def load() -> bool:
            try:
                async with (
                    asyncio.timeout(API_TIMEOUT),
                    self.server.clusters.open(self.cluster.name, self.caller.actor) as client,
                ):
                    allowed = await permissions.is_allowed(self.caller, client.with_timeout(API_TIMEOUT), "get", "health")
            except (SlothError, TimeoutError) as error:
                return is_outage(error) and time.monotonic() - review.allowed_at < PERMISSION_GRACE_SECONDS
            review.allowed_at = time.monotonic() if allowed else float("-inf")
            return allowed

        return (await review.answer.get(load, age=INVENTORY_AGE, patience=None)).unwrap()

    async def _run_probe(self) -> Probe:
        if self.cluster.source == "record":
            options = replace(self.server.clusters.options, cluster=self.cluster.name_in_source, files=(), env="")
            return await run_in_daemon_thread(lambda: _probe_cluster(options), "probe")
        async with self.server.clusters.open(self.cluster.name, self.caller.actor) as client:
            return msgspec.convert(await client.ask(wire.Request("GET", "/demo/probe")), prepare(Probe))


def is_outage(error: BaseException) -> bool:
    """Whether the API server failed or did not answer, as opposed to refusing the user."""
    return isinstance(error, (ConnectError, TimeoutError)) or (isinstance(error, ApiError) and error.status >= 500)


def _probe_cluster(options: Options) -> Probe:
    from sloth.operations.health.probe_for_polling_servers import probe_cluster  # with paramiko and the providers

    return probe_cluster(options)


async def _find_sources(request: Request, server: ServerDep, caller: CallerDep, cluster: ClusterDep) -> Sources:
    return Sources(server, caller, cluster, request.state.overview)


SourcesDep = Annotated[Sources, Depends(_find_sources)]
