"""Decides which location a new node inherits from its predecessor.

A cloud disk cannot leave its location, so the pod that uses the disk needs a new node in the same location.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from sloth.clouds.match_pool_to_catalogue import INHERITED, LocationSpread
from sloth.contracts.read_and_check_cloud_settings import words
from sloth.model.node import Lease
from sloth.model.pending_change import PendingChange
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec


class _NodeSlot(NamedTuple):
    provider: str
    pool: str
    role: str
    location: str


def inherit_locations(spec: ClusterSpec, record: Record, plan: Plan, names: Collection[str]) -> dict[str, str]:
    """Map each node in `names` that has a predecessor to the predecessor's location, if the node's pool lists that location.

    A recreated node's predecessor is the node's former machine. A spare's predecessor is the node that the spare stands in for.
    The other new nodes share the locations of the nodes that leave or have left: first the nodes of the same pool, then the nodes
    with the same role.
    """
    pending = record.goal or PendingChange()
    new = [lease for lease in plan.leases if lease.name in names]
    slots = {name: _NodeSlot(*(slot[key] for key in _NodeSlot._fields)) for name, slot in pending.vacated.items()}
    for lease in record.leases:
        if location := _read_held_location(record, lease, is_new=lease.name in names):
            slots[lease.name] = _NodeSlot(lease.provider, lease.pool, lease.role, location)
    inherited = {}
    spare_of = {node: spare for spare, node in pending.spares.items()}
    for lease in new:
        own = [slots[name] for name in (pending.spares.get(lease.name, lease.name), spare_of.get(lease.name)) if name in slots]
        if allowed := [slot for slot in own if _can_take_slot(spec, lease, slot)]:
            inherited[lease.name] = allowed[0].location
    staying = {*(lease.name for lease in plan.leases), *pending.spares, *spare_of}
    gone = dict.fromkeys([*(lease.name for lease in plan.remove), *pending.vacated])
    vacant = [slots[name] for name in gone if name in slots and name not in staying]
    # Successors that an earlier attempt has placed have had their share.
    arrived = {*plan.add, *plan.successors, *pending.add} - {*names, *pending.spares, *pending.vacated}
    for lease in plan.leases:
        if lease.name in arrived and (slot := slots.get(lease.name)):
            taken = [each for each in vacant if each._replace(pool=slot.pool) == slot]
            if taken:
                vacant.remove(slot if slot in taken else taken[0])
    known = _list_staying_locations(record, plan, names) | inherited
    counts = Counter((lease.pool, known[lease.name]) for lease in plan.leases if lease.name in known)
    return inherited | _assign_vacant_locations(spec, [lease for lease in new if lease.name not in inherited], vacant, counts)


def predict_locations(spec: ClusterSpec, record: Record, plan: Plan, names: Collection[str]) -> dict[str, str]:
    """Map the plan's nodes `names` to the locations that they get if their cloud has every size everywhere."""
    locations = _list_staying_locations(record, plan, names) | inherit_locations(spec, record, plan, names)
    pools = {pool.name: pool for pool in spec.pools}
    spread = LocationSpread()
    for lease in sorted(plan.leases, key=lambda lease: lease.name not in locations):
        if lease.pool in pools and (listed := _list_pool_locations(spec, lease)):
            pool = pools[lease.pool]
            spread.add(pool, locations.setdefault(lease.name, spread.order(pool, listed)[0]))
    return {name: locations[name] for name in names if name in locations}


def read_location(record: Record, lease: Lease) -> str:
    """Return the recorded location of a node; "" if it has none."""
    return str(record.placements(lease.provider).get(lease.name, {}).get("location", ""))


def _assign_vacant_locations(
    spec: ClusterSpec, new: Sequence[Lease], slots: Sequence[_NodeSlot], counts: Counter[tuple[str, str]]
) -> dict[str, str]:
    """Assign each vacated location to one new node.

    `counts` has the number of nodes by pool and location, so that too few successors still cover as many locations as possible.
    """
    vacant = Counter(slots)
    shared: dict[str, str] = {}
    choosiest_first = sorted(new, key=lambda lease: len(_list_pool_locations(spec, lease)))
    for is_within_pool in (True, False):
        for lease in choosiest_first:
            listed = _list_pool_locations(spec, lease)
            fitting = [
                each for each in +vacant if _can_take_slot(spec, lease, each) and (each.pool == lease.pool) == is_within_pool
            ]
            if fitting and lease.name not in shared:
                *_, slot = min((counts[lease.pool, each.location], listed.index(each.location), each) for each in fitting)
                shared[lease.name] = slot.location
                vacant[slot] -= 1
                counts[lease.pool, slot.location] += 1
    return shared


def _read_held_location(record: Record, lease: Lease, *, is_new: bool) -> str:
    """Return a node's location. For a node that is placed again, return its last machine's location, not the last attempt's."""
    node = record.node(lease.name)
    if node.host_keys or not is_new:
        return read_location(record, lease)
    placement = record.placements(lease.provider).get(lease.name, {})
    return str(placement.get(INHERITED, read_location(record, lease))) if node.joined else ""


def _list_staying_locations(record: Record, plan: Plan, new: Collection[str]) -> dict[str, str]:
    return {lease.name: location for lease in plan.leases if lease.name not in new and (location := read_location(record, lease))}


def _can_take_slot(spec: ClusterSpec, lease: Lease, slot: _NodeSlot) -> bool:
    return (slot.provider, slot.role) == (lease.provider, lease.role) and slot.location in _list_pool_locations(spec, lease)


def _list_pool_locations(spec: ClusterSpec, lease: Lease) -> tuple[str, ...]:
    options: Mapping[str, object] = next((pool.options for pool in spec.pools if pool.name == lease.pool), {})
    return words(options.get("location") or spec.providers.get(lease.provider, {}).get("location"))
