"""Performs one scaling run under the cluster's lock, by passing the ledger's pending requests to `change_nodes`."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial, reduce

from sloth.addon_manager.locate_ingress_controller import find_address_node
from sloth.cluster.change.node_change_workflow import change_nodes
from sloth.cluster.change.request import Request
from sloth.cluster.data_loss_consent import Consent
from sloth.errors import ManyErrors, SlothError, UsageError, flat
from sloth.model.autoscaler_server_placement import SERVE
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Lease
from sloth.model.phase_and_request_types import Phase
from sloth.model.saved_cluster_state import Record
from sloth.operations.autoscaler import flow
from sloth.operations.autoscaler.phase_inspect import FindAllMachines, list_autoscaled_nodes, list_vanished_nodes
from sloth.operations.autoscaler.track_nodes_and_requests import Instance, Ledger, State
from sloth.phases.nodes.leave_check import mark_leaving
from sloth.phases.plan_node_changes import plan_node_changes, with_pool_counts
from sloth.runtime.run_context import RunContext

_REQUEST = Request(command=SERVE, is_repair=True, is_scaling=True)
_LASTING_REFUSALS = ("volumes/would-be-lost", "kube/would-be-lost", "usage/protected")


@dataclass
class Scaling:
    """One scaling run. A failure ends only the step in which it happens, and is collected in `errors`."""

    context: RunContext
    ledger: Ledger
    refresh: Callable[[], None]  # has the ledger follow the record
    errors: list[SlothError] = field(default_factory=list)

    def run(self, pools: Sequence[str]) -> bool:
        """Remove nodes, then grow `pools`. Return whether every member was told of the changes. Raises SlothError."""
        self._shrink_pools()
        for pool in pools:
            self._grow_pool(pool)
        cluster = self._change(replace(_REQUEST, list_phases=flow.catch_up_phases))
        # A node whose API server is still starting gets its peers, but its record of the cluster's services stays outdated.
        informed = {name for name, fact in cluster.facts.items() if fact.get("kube.api") != "down"}
        return all(name in informed for name, node in cluster.record.nodes.items() if node.joined)

    def _shrink_pools(self) -> None:
        with self.ledger.lock:
            going = self.ledger.going()
        if self.context.guard.is_borrowing:  # the run that has lent the lock still counts on every member
            going = [name for name in going if not self._select_members([name])]
        cluster = self._run([FindAllMachines()])
        if (name := find_address_node(cluster)) in self._select_members(going) and cluster.node(name).machine.id:
            summary, detail = "the sites' DNS records name its address", cluster.node(name).machine.address
            self._keep_refused_node(
                name, UsageError("autoscaler/refused", summary, detail=detail, hint="sloth autoscaler status")
            )
            going.remove(name)
        vanished, members = list_vanished_nodes(cluster), self._select_members(going)
        if not (going or vanished):
            return
        # Machines that an interrupted run did not get to create are in the engine's way; they will be requested again.
        others = {*going, *_list_uncreated_nodes(cluster)}.difference(members)
        self._save(mark_leaving(self.context.record, others))
        self._remove_members(members)
        if (others or vanished) and self._select_members(members) == members:  # else that removal has taken them along
            with self._part():
                self._change(replace(_REQUEST, list_phases=flow.shrink_phases))

    def _remove_members(self, members: Sequence[str]) -> None:
        """Remove `members` together. After a refusal, try each node alone, and keep any node that is refused again."""
        if not members:
            return
        with self._part():
            try:
                self._run(flow.drain_check_phases(self.context.tools, members))
                self._change(replace(_REQUEST, remove=members, list_phases=flow.shrink_phases))
            except SlothError as error:
                has_begun = self._select_members(members) != list(members)
                if has_begun or error.code not in _LASTING_REFUSALS:
                    raise
                if len(members) == 1:
                    self._keep_refused_node(members[0], error)
                else:
                    for name in members:
                        self._remove_members(self._select_members([name]))

    def _keep_refused_node(self, name: str, refusal: SlothError) -> None:
        self.context.warn(f"{name} is not removed: {refusal.summary}\n{refusal.detail}")
        self._run(flow.keep_node_phases(self.context.tools, name))
        with self.ledger.lock:
            self.ledger.keep([name])

    def _select_members(self, names: Iterable[str]) -> list[str]:
        record = self.context.record
        return [name for name in names if record.node(name).joined and not record.node(name).leaving]

    def _grow_pool(self, pool: str) -> None:
        with self.ledger.lock:
            requests = self.ledger.wanted(pool)
            leases = self._lease(pool, requests)
            new = [one.name for one in requests if one.name]
        before = len(self.errors)
        try:
            with self._part():
                if new:
                    provider = self.context.loaded.spec.pool(pool).provider
                    members = [name for name, node in self.context.record.nodes.items() if node.joined]
                    grow = partial(flow.grow_phases, provider=provider, new=new, members=members)
                    self._change(replace(_REQUEST, add=leases, list_phases=grow))
        finally:
            for one in requests:
                one.claimed = False
        if self.errors[before:]:
            unfinished = [name for name in new if not self.context.record.node(name).is_complete]
            self._abandon_requests(requests, unfinished, self.errors[before])

    def _lease(self, pool: str, requests: Sequence[Instance]) -> list[Lease]:
        """Return an address allocation for each newly requested node.

        Nodes that could not be removed count toward the pool's maximum, because those nodes still cost money.
        """
        spec, record = self.context.loaded.spec, self.context.record
        have = [lease.name for lease in record.leases if lease.pool == pool]
        unnamed = [one for one in requests if not one.name and one.state == State.CREATING]
        more = max(0, min(len(unnamed), spec.pool(pool).most - len(have)))
        staying = sum(not record.node(name).leaving for name in have)
        planned = plan_node_changes(with_pool_counts(spec, {pool: staying + more}), record)
        leases = [lease for lease in planned.leases if lease.pool == pool and lease.name in planned.add][:more]
        for one, lease in zip(unnamed, leases, strict=False):
            one.name, one.claimed = lease.name, True
        full = UsageError("autoscaler/refused", f"pool {pool} has its maximum of machines", hint="sloth autoscaler status")
        self.ledger.fail(unnamed[len(leases) :], full)
        return leases

    def _abandon_requests(self, requests: Sequence[Instance], names: Sequence[str], error: SlothError) -> None:
        """Fail the requests, and at once delete the machines that did not join or whose later commands failed."""
        with self.ledger.lock:
            self.ledger.fail(requests, error)
        record = self.context.record
        begun = [name for name in names if name in record.nodes]  # a machine's key is saved before it is ordered
        self._save(mark_leaving(reduce(Record.without_node, set(names) - set(begun), record), begun))
        self.refresh()  # a request that was withdrawn may have a name that was never saved
        self.context.end()  # what the clouds listed before the failure is out of date
        self._shrink_pools()

    @contextmanager
    def _part(self) -> Iterator[None]:
        try:
            yield
        except (SlothError, ManyErrors) as error:
            self.context.adapters.stop.check()
            self.errors += flat([error])
            self.context.record = self.context.adapters.state.load() or self.context.record
        self.refresh()

    def _change(self, request: Request) -> Cluster:
        return change_nodes(self.context, request, Consent(removals=frozenset(request.remove))).cluster

    def _run(self, phases: Sequence[Phase]) -> Cluster:
        return self.context.run(phases, self.context.cluster(as_recorded=True))

    def _save(self, record: Record) -> None:
        if record != self.context.record:
            self.context.save(record)
            self.refresh()


def _list_uncreated_nodes(cluster: Cluster) -> set[str]:
    return list_autoscaled_nodes(cluster) & {
        x.name for x in cluster.nodes if not x.machine.id and not cluster.record.node(x.name).joined
    }
