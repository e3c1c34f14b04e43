"""Tracks each pool for cluster-autoscaler: the nodes in the state, and the scaling requests not yet in the state.

gRPC calls need a response within seconds, but a scaling run takes minutes. The calls therefore only update this ledger, and the
background worker performs the requested changes.
"""

from __future__ import annotations

import secrets
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass
from enum import IntEnum

from sloth.errors import SlothError, UsageError
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec, PoolSpec


class State(IntEnum):
    """The state of an instance, with the values of `InstanceState` in cluster-autoscaler's protocol."""

    RUNNING = 1
    CREATING = 2
    DELETING = 3


@dataclass(eq=False)
class Instance:
    """A node, or a request for a node. A failed request stays until cluster-autoscaler has seen and deleted the request."""

    pool: str
    id: str  # the node's providerID once it has registered; until then one that is never used again
    name: str = ""  # of its lease
    machine: tuple[str, ...] = ()  # host keys, which tell it from a later node of the same name
    state: State = State.CREATING
    error: SlothError | None = None
    claimed: bool = False  # the worker is busy with it


class Ledger:
    """The instances of the autoscaled pools. Hold `lock` for every use."""

    def __init__(self, spec: ClusterSpec, record: Record) -> None:
        self.lock = threading.RLock()
        self.instances: list[Instance] = []
        self.failures: dict[str, tuple[float, SlothError]] = {}  # pool -> when and why it last failed to grow
        self.spec, self.record = spec, record
        self.follow(spec, record)

    @property
    def pools(self) -> dict[str, PoolSpec]:
        return {pool.name: pool for pool in self.spec.pools if pool.autoscale and pool.role == "worker"}

    def follow(self, spec: ClusterSpec, record: Record) -> None:
        """Update the instances from the spec and state that the worker or another run has saved."""
        self.spec, self.record = spec, record
        pools = self.pools
        leases = {lease.name: lease.pool for lease in record.leases if lease.pool in pools and lease.role == "worker"}

        def current(one: Instance) -> bool:
            return one.name in leases and one.machine in ((), record.node(one.name).host_keys)

        self.instances = [one for one in self.instances if one.pool in pools and (one.claimed or not one.name or current(one))]
        known = {one.name for one in self.instances}
        self.instances += [_new_instance(pool, name) for name, pool in leases.items() if name not in known]
        for one in self.instances:
            node = record.node(one.name)
            one.machine = node.host_keys
            if node.leaving:
                one.state = State.DELETING
            elif node.is_complete and one.state == State.CREATING:
                one.state = State.RUNNING
                self.failures.pop(one.pool, None)

    def pool(self, name: str) -> PoolSpec:
        """Return the pool called `name`. Raises UsageError if the pool is not autoscaled."""
        if name not in self.pools:
            raise _refusal_error(f"pool {name} is not autoscaled")
        return self.pools[name]

    def of(self, pool: str) -> list[Instance]:
        self.pool(pool)
        return [one for one in self.instances if one.pool == pool]

    def target(self, pool: str) -> int:
        return sum(one.state != State.DELETING for one in self.of(pool))

    def find(self, name: str, provider_id: str) -> Instance | None:
        """Find an instance by node name or by id. For an instance without a node, cluster-autoscaler sends the id as both."""
        by_id = name == provider_id
        return next((one for one in self.instances if name and name == (one.id if by_id else one.name)), None)

    def registered(self, name: str, provider_id: str) -> Instance | None:
        """Return a node's instance, and store its Kubernetes `provider_id`.

        With any other id, cluster-autoscaler would delete the node as never registered.
        """
        found = self.find(name, provider_id)
        if found:
            found.id = provider_id
        return found

    def increase_size(self, pool: str, delta: int) -> None:
        """Request `delta` more nodes for a pool. Raises UsageError."""
        have, most = self.target(pool), self.pool(pool).most
        if not 0 < delta <= most - have:
            raise _refusal_error(f"pool {pool} cannot grow by {delta}: it has {have} of at most {most} nodes")
        self.instances += [_new_instance(pool) for _ in range(delta)]

    def decrease_size(self, pool: str, delta: int) -> None:
        """Withdraw open requests, first the requests without a machine. Never removes a joined node. Raises UsageError."""
        open_ = sorted((one for one in self.of(pool) if one.state == State.CREATING), key=lambda one: one.name)
        if not 0 < -delta <= len(open_):
            raise _refusal_error(f"the target of pool {pool} cannot change by {delta}: {len(open_)} requests are open")
        self._drop(open_[:-delta])

    def delete(self, pool: str, nodes: Sequence[tuple[str, str]]) -> None:
        """Mark all of `nodes`, given as (name, id), for deletion, or none of them. Raises UsageError."""
        own = self.of(pool)
        found = {name: self.find(name, provider_id) for name, provider_id in nodes}
        if strange := [name for name, one in found.items() if one not in own]:
            raise _refusal_error(f"pool {pool} has no node {', '.join(strange)}")
        going = [one for one in own if one in found.values() and one.state != State.DELETING]
        left = [one for one in own if one not in going and one.state != State.DELETING and not one.error]
        fewest = self.pool(pool).count
        if any(one.state == State.RUNNING for one in going) and len(left) < fewest:
            raise _refusal_error(f"pool {pool} would fall below its minimum of {fewest}")
        self._drop(going)

    def wanted(self, pool: str = "") -> list[Instance]:
        """Return the instances that must still be created or finished."""
        return [one for one in self.instances if one.state == State.CREATING and not one.error and pool in ("", one.pool)]

    def going(self) -> list[str]:
        return [one.name for one in self.instances if one.state == State.DELETING]

    def keep(self, names: Sequence[str]) -> None:
        """Withdraw the deletion of these nodes."""
        for one in self.instances:
            if one.name in names:
                one.state = State.RUNNING

    def fail(self, requests: Sequence[Instance], error: SlothError) -> None:
        """Mark `requests` as failed and detach their leases, so that cluster-autoscaler learns why and tries another pool."""
        self.note_failure([one.pool for one in requests if one.state == State.CREATING], error)
        for one in requests:
            if one.state == State.CREATING:
                one.name, one.error = "", error

    def note_failure(self, pools: Sequence[str], error: SlothError) -> None:
        self.failures |= dict.fromkeys(pools, (time.monotonic(), error))

    def _drop(self, going: Sequence[Instance]) -> None:
        for one in going:
            one.state = State.DELETING
        self.instances = [one for one in self.instances if one.name or one not in going]


def _new_instance(pool: str, name: str = "") -> Instance:
    return Instance(pool=pool, id=f"sloth://{pool}/{secrets.token_hex(6)}", name=name)


def _refusal_error(summary: str) -> UsageError:
    return UsageError("autoscaler/refused", summary, hint="sloth autoscaler status")
