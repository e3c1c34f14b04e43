"""Reports the cost of the machines by namespace, workload or pool."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass

from sloth.analytics.node_and_pod_model import PRICE_ANNOTATION
from sloth.analytics.split_node_cost_among_pods import Cost, Grouping, divide_cost
from sloth.assistant.insights.cluster_data import Evidence
from sloth.model.text_formatting import format_short_list


@dataclass(frozen=True, kw_only=True)
class CostReport(Cost):
    """The cost of the machines, excluding disks, traffic, load balancers and tax. `notes` explain missing prices."""

    notes: list[str]


async def report_cost(evidence: Evidence, by: Grouping) -> CostReport:
    """Break down the machines' cost. If the scope has a namespace, show only its pods and no idle line. Raises SlothError."""
    snapshot, namespace = await evidence.read_snapshot(), evidence.scope.namespace
    cost, notes = await asyncio.to_thread(divide_cost, snapshot, by, namespace), []
    if not await evidence.can_list_nodes_and_pods():
        notes.append("No price is shown: a share of a node depends on all its pods, and you may not list those, or the nodes.")
    elif cost.unpriced:
        how = f"annotate each node with {PRICE_ANNOTATION}='12.50 EUR'"
        if evidence.scope.cluster.source == "record":
            how = (
                "give the pool a `price`, such as 12.50 EUR, and run `sloth up`"
                if evidence.machines
                else "that needs `get health`"
            )
        notes.append(f"No price is known for {format_short_list(cost.unpriced, 'nodes')}: {how}.")
        notes += recorded.notes if (recorded := await evidence.read_record()) else ()
    if evidence.scope.cluster.is_demo:
        notes.append("These prices are simulated.")
    return CostReport(**vars(cost), notes=notes)
