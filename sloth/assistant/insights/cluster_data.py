"""Reads the data for analytics: the cluster's objects, state and usage history. Each is read once, and only if needed."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from sloth.analytics.node_and_pod_model import Snapshot, build_snapshot
from sloth.analytics.parse_usage_history import SPAN, History, parse_histories
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.insights.prometheus import read_prometheus_history
from sloth.errors import ManyErrors, SlothError, UsageError
from sloth.fleet.request_scope import Scope
from sloth.fleet.run_in_daemon_thread import run_in_daemon_thread
from sloth.kube import EVERYWHERE
from sloth.kube.wire import Object, Request
from sloth.model.common_command_options import Options
from sloth.model.money import Money, parse_money
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec, PoolSpec
from sloth.model.text_formatting import format_short_list
from sloth.runtime.load_spec_and_state import state_of


@dataclass(frozen=True)
class UsageHistory:
    """The usage history of a cluster. `sources` and `notes` are shown to the user. `kubelets` has the settings by node."""

    history: History = field(default_factory=History)
    sources: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    kubelets: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)


@dataclass(frozen=True)
class RecordedCluster:
    """A cluster that sloth created, as the last `sloth up` left it. `notes` explain missing list prices."""

    record: Record
    spec: ClusterSpec
    notes: tuple[str, ...] = ()

    def find_pool(self, node: str) -> PoolSpec | None:
        names = {lease.pool for lease in self.record.leases if lease.name == node}
        return next((each for each in self.spec.pools if each.name in names), None)

    def find_placement(self, node: str) -> Mapping[str, Any]:
        pool = self.find_pool(node)
        return self.record.placements(pool.provider).get(node, {}) if pool else {}

    def find_price(self, node: str) -> Money | None:
        """Return the price of a node. A price in the spec takes precedence over the cloud's price."""
        pool, placement = self.find_pool(node), self.find_placement(node)
        if pool and pool.price:
            return parse_money(pool.price)
        return Money(round(placement["price"] * 100), placement.get("currency", "")) if "price" in placement else None


class Evidence:
    """Reads and caches the cluster data for one report. Methods raise SlothError.

    `machines` says whether the state and the nodes may be read; by default, only the owner may read them. `read_kept` replaces
    `read_node_history` in a server that caches the node history.
    """

    def __init__(
        self, scope: Scope, *, machines: bool | None = None, read_kept: Callable[[], Awaitable[UsageHistory]] | None = None
    ) -> None:
        self.scope, self.now, self.reader = scope, time.time(), Reader(scope)
        self.machines = scope.actor.is_owner if machines is None else machines
        self._read_kept = read_kept or (lambda: read_node_history(scope))

    async def list(self, kind: str) -> list[Object]:
        """List the objects of `kind` in all namespaces, or else in the user's own namespace."""
        found = await self.reader.try_list(kind)
        return found if found is not None else await self.reader.list(kind, self.scope.namespace or self.scope.client.namespace)

    async def can_list_nodes_and_pods(self) -> bool:
        return None not in await asyncio.gather(self.reader.try_list("nodes"), self.reader.try_list("pods", EVERYWHERE))

    async def read_snapshot(self) -> Snapshot:
        """Return a snapshot of the cluster.

        Nodes are left out if the user cannot see all pods, because the pods' shares of the nodes would be wrong.
        """

        async def read() -> Snapshot:
            kinds = ["pods", "poddisruptionbudgets"]
            kinds += ["nodes", "persistentvolumes", "namespaces"] if await self.can_list_nodes_and_pods() else []
            objects = dict(zip(kinds, await asyncio.gather(*map(self.list, kinds)), strict=True))
            recorded = await self.read_record()
            prices = {x.name: recorded.find_price(x.name) for x in recorded.record.leases} if recorded else {}
            return await asyncio.to_thread(build_snapshot, objects, {name: each for name, each in prices.items() if each})

        return await self.reader.once("snapshot", read)

    async def require_complete_snapshot(self) -> Snapshot:
        if not await self.can_list_nodes_and_pods():
            summary = "capacity depends on all nodes and all pods, and you may not list them"
            raise UsageError("analytics/forbidden", summary, hint="sloth kube auth can-i list pods --all-namespaces")
        return await self.read_snapshot()

    async def read_record(self) -> RecordedCluster | None:
        if not self.machines or self.scope.cluster.source != "record":
            return None
        return await self.reader.once("record", lambda: asyncio.to_thread(_load_record_with_prices, self.scope.options))

    async def read_usage_history(self) -> UsageHistory:
        """Return the usage history, merged from the nodes and from Prometheus where each is available."""

        async def read() -> UsageHistory:
            own, (name, other, trouble) = await asyncio.gather(
                self._read_node_history(), read_prometheus_history(self.reader, self.now)
            )
            history = own.history.merge(other)
            sources, notes = (*own.sources, *([name] if other != History() else [])), (*own.notes, *trouble)
            if not sources and not notes:
                why = "sloth did not create this cluster" if self.machines else "you may not get health.sloth.dev"
                notes = (f"There is no history: {why}, and no Prometheus was found that you may ask.",)
            return replace(own, history=history, sources=sources, notes=notes)

        return await self.reader.once("past", read)

    async def _read_node_history(self) -> UsageHistory:
        return await self._read_kept() if self.machines else UsageHistory()


async def read_node_history(scope: Scope) -> UsageHistory:
    """Read the usage history that the nodes store. The caller must have checked the permission."""
    if scope.cluster.is_demo:
        texts = await scope.client.ask(Request("GET", "/demo/history"))
        return UsageHistory(await asyncio.to_thread(parse_histories, texts, time.time()), ("simulated nodes",))
    return await read_history_over_ssh(scope.options) if scope.cluster.source == "record" else UsageHistory()


async def read_history_over_ssh(options: Options, seconds: int = SPAN) -> UsageHistory:
    """Read the usage history from the nodes over SSH. The result's notes list anything that could not be read."""
    from sloth.operations.history.actions import read_history  # with paramiko and the providers

    try:
        kept = await run_in_daemon_thread(lambda: read_history(replace(options, files=(), env=""), seconds))
    except (SlothError, ManyErrors) as error:
        return UsageHistory(
            notes=(f"The nodes could not be read: {error.summary if isinstance(error, SlothError) else error.message}",)
        )
    notes = [f"{name} could not be read: {why}" for name, why in kept.unread.items()]
    if bare := [name for name, each in kept.history.nodes.items() if not each.series]:
        notes.append(f"No history yet on {format_short_list(bare, 'nodes')}: it begins a minute after `sloth up`.")
    return UsageHistory(kept.history, ("the nodes",) if len(bare) < len(kept.history.nodes) else (), tuple(notes), kept.kubelets)


def _load_record_with_prices(options: Options) -> RecordedCluster | None:
    from sloth.assistant.insights.prices import add_list_prices  # with the providers

    if not (recorded := _load_record(options)):
        return None
    record, notes = add_list_prices(recorded.record, recorded.spec)
    return RecordedCluster(record, recorded.spec, tuple(notes))


def _load_record(options: Options) -> RecordedCluster | None:
    from sloth.config.load import load_recorded_spec  # slow to import

    record = state_of(options, options.cluster).load()
    return RecordedCluster(record, load_recorded_spec(record.document).spec) if record and record.document else None
