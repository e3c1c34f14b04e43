"""Finds fewer or cheaper machines for a pool that would still hold all pods after the loss of one more node."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from sloth.analytics.capacity import simulate_each_node_failure, simulate_node_removal
from sloth.analytics.node_and_pod_model import Amounts, Node, Snapshot, sum_requests
from sloth.model.money import Money

_MAX_UTILIZATION = 0.8  # of what is left after the loss of a node, at the highest use that was measured
_MAX_REMOVED_NODES = 5


@dataclass(frozen=True)
class MachineOffer:
    """A machine type; `size` has `cpu` and `memory`."""

    name: str
    size: Amounts
    price: Money


def find_surplus_nodes(snapshot: Snapshot, pool: Sequence[str], used: Amounts) -> list[str]:
    """List the nodes at the end of the pool that can be removed. `used` is the sum of the nodes' measured peaks."""
    going: list[str] = []
    for name in reversed(pool[2:][-_MAX_REMOVED_NODES:]):
        smaller = simulate_node_removal(snapshot, name)
        if smaller is None or not _has_enough_capacity(smaller, pool[: -len(going) - 1], used):
            break
        snapshot, going = smaller, [name, *going]
    return going


def find_cheaper_machine_type(
    snapshot: Snapshot, present: Mapping[str, MachineOffer], used: Amounts, offers: Iterable[MachineOffer]
) -> MachineOffer | None:
    """Return the cheapest machine type that suits all nodes of a pool and saves at least 10 %, or None.

    Each node keeps its pods and the same reserve for its system.
    """
    dearest = max((each.price for each in present.values()), key=lambda each: each.cents)
    cheaper = (x for x in offers if x.price.currency == dearest.currency and x.price.cents <= 0.9 * dearest.cents)
    needs = {name: sum_requests(snapshot.by_node[name]) for name in present}
    for offer in sorted(cheaper, key=lambda each: (each.price.cents, each.name)):
        nodes = {name: _resize_node(snapshot.nodes[name], old, offer) for name, old in present.items()}
        fits = all(needs[name][each] <= node.allocatable[each] for name, node in nodes.items() for each in offer.size)
        if fits and _has_enough_capacity(replace(snapshot, nodes={**snapshot.nodes, **nodes}), list(present), used):
            return offer
    return None


def _resize_node(node: Node, old: MachineOffer, new: MachineOffer) -> Node:
    changed = {name: node.allocatable.get(name, 0) + amount - old.size[name] for name, amount in new.size.items()}
    return replace(node, allocatable=node.allocatable | changed)


def _has_enough_capacity(snapshot: Snapshot, pool: Sequence[str], used: Amounts) -> bool:
    """Return whether the pool survives the loss of one node, by both requests and measured use.

    Pods may use more than they request, or request nothing.
    """
    for name, amount in used.items():
        sizes = [snapshot.nodes[each].allocatable.get(name, 0) for each in pool]
        if amount > _MAX_UTILIZATION * (sum(sizes) - max(sizes)):
            return False
    return not any(each.lacks_room for each in simulate_each_node_failure(snapshot))
