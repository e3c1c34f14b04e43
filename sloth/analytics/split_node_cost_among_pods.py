"""Divides the price of each node among its pods by their requests. Capacity that no pod requests counts as idle."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Literal

from sloth.analytics.node_and_pod_model import Node, Pod, Snapshot, sum_requests
from sloth.kube.workloads.find_pod_workload import format_key
from sloth.model.money import Money, split_money, sum_by_currency

Grouping = Literal["namespace", "workload", "pool"]
_RESOURCES = ("cpu", "memory")


@dataclass(frozen=True, kw_only=True)
class CostLine:
    """One line of the cost report. `cpu` is in cores, and `memory` is in bytes.

    `monthly` is the price by currency, and is empty if no price is known. `partial` means that some prices are missing.
    """

    name: str
    idle: bool
    cpu: float
    memory: int
    monthly: dict[str, float]
    partial: bool


@dataclass(frozen=True, kw_only=True)
class Cost:
    """The cost report. The lines add up to `monthly`, which excludes the nodes in `unpriced`."""

    by: Grouping
    lines: list[CostLine]
    monthly: dict[str, float]
    unpriced: list[str]


@dataclass(frozen=True)
class _Share:
    cpu: int
    memory: int
    price: Money | None


def divide_cost(snapshot: Snapshot, by: Grouping, namespace: str = "") -> Cost:
    """Build the cost report, with the most expensive line first and idle capacity last.

    When grouped by pool, each pool has an idle line. Pods that wait for a node cost nothing.

    With a `namespace`, only its pods count, also for the total.
    """
    shares: dict[tuple[bool, str], list[_Share]] = defaultdict(list)
    for name in sorted({*snapshot.nodes, *(pod.node for pod in snapshot.pods)} - {""}):
        node = snapshot.nodes.get(name) or Node(name=name, allocatable={}, labels={"sloth.dev/pool": "unknown"})
        for pod, share in _divide_node_price(node, snapshot.by_node[name]):
            if namespace in ("", pod and pod.namespace) and (pod or name in snapshot.nodes):
                shares[pod is None, _get_group_name(by, node, pod)].append(share)
    lines = [
        CostLine(
            name=name,
            idle=idle,
            cpu=sum(each.cpu for each in some) / 1000,
            memory=sum(each.memory for each in some),
            monthly=sum_by_currency(each.price for each in some if each.price),
            partial=len({each.price is None for each in some}) == 2,
        )
        for (idle, name), some in shares.items()
    ]
    total = sum_by_currency(each.price for some in shares.values() for each in some if each.price)
    # Currencies cannot be compared, but shares of their totals can.
    lines.sort(key=lambda x: (x.idle, -sum(v / (total[k] or 1) for k, v in x.monthly.items()), -x.cpu, -x.memory, x.name))
    return Cost(by=by, lines=lines, monthly=total, unpriced=sorted(x.name for x in snapshot.nodes.values() if not x.price))


def _get_group_name(by: Grouping, node: Node, pod: Pod | None) -> str:
    if by == "pool":
        return node.pool if pod else f"{node.pool} (idle)"
    if pod is None:
        return "(idle)"
    if by == "namespace":
        return pod.namespace
    kind = pod.workload.kind.partition(".")[0].removesuffix("s")
    return f"{format_key(pod.workload)} ({kind})"


def _divide_node_price(node: Node, pods: Sequence[Pod]) -> Iterator[tuple[Pod | None, _Share]]:
    """Divide a node's price among its pods and idle capacity.

    The busy fraction of the node is the requested fraction of CPU or of memory, whichever is larger. The pods share the busy
    fraction in proportion to each pod's larger share of CPU or memory.
    """

    def rate(requests: dict[str, int]) -> float:
        return max((requests.get(x, 0) / node.allocatable[x] for x in _RESOURCES if node.allocatable.get(x)), default=0)

    requested, weights = sum_requests(pods), [rate(each.requests) for each in pods]
    busy, total = min(1.0, rate(requested)), sum(weights) or 1
    parts = [*(busy * each / total for each in weights), 1 - busy]
    prices: Sequence[Money | None] = split_money(node.price, parts) if node.price else [None] * len(parts)
    for pod, price in zip(pods, prices, strict=False):
        yield pod, _Share(pod.requests.get("cpu", 0), pod.requests.get("memory", 0), price)
    cpu, memory = (max(0, node.allocatable.get(each, 0) - requested[each]) for each in _RESOURCES)
    yield None, _Share(cpu, memory, prices[-1])
