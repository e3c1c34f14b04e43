"""Checks the clocks of nodes. A certificate is valid from the time on the clock of the node that issues it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from sloth.errors import SlothError, StepError, raise_all
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts

CLOCK_LIMIT = 30.0  # seconds


def check_clock(node: Node, facts: Facts) -> Iterator[SlothError]:
    """Yield an error if the node's clock differs too much from this machine's clock."""
    offset = facts.clock_offset
    if abs(offset) > CLOCK_LIMIT:
        yield StepError(
            "node/clock-skew",
            f"{node.name}: its clock is {abs(offset):.0f} s {'ahead of' if offset > 0 else 'behind'} this machine's",
            detail=f"the limit is {CLOCK_LIMIT:.0f} s, because certificates would be invalid",
            where=node.name,
            hint=f"sloth ssh {node.name} -- timedatectl set-ntp true",
        )


def require_issuer_clocks(nodes: Iterable[Node], cluster: Cluster) -> None:
    """Raise an error for each control-plane node whose clock is too wrong to issue certificates."""
    issuers = [node for node in nodes if node.is_control_plane]
    raise_all("nodes have wrong clocks", [error for node in issuers for error in check_clock(node, cluster.fact(node.name))])
