"""Suggests fewer or cheaper machines for worker pools."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Sequence
from statistics import quantiles

from sloth import registry
from sloth.analytics.forecast_time_to_limit import MIN_DAYS, find_daily_peaks
from sloth.analytics.node_and_pod_model import Amounts, Node, Snapshot
from sloth.analytics.parse_usage_history import History
from sloth.analytics.pool_downsizing import MachineOffer, find_cheaper_machine_type, find_surplus_nodes
from sloth.assistant.insights.cluster_data import Evidence, RecordedCluster
from sloth.assistant.insights.common_fixes import build_replace_node_fix, can_replace_node
from sloth.assistant.insights.findings import Report
from sloth.assistant.insights.report_format import format_amount
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import SlothError
from sloth.model.change import EditSpec, Mend
from sloth.model.cloud_plugin_types import Size
from sloth.model.money import Money, sum_by_currency
from sloth.model.spec import PoolSpec


async def suggest_pool_savings(evidence: Evidence, report: Report) -> None:
    """Add suggestions for fewer or cheaper machines to `report`.

    Only a healthy cluster is evaluated, because a node that is down or a pending pod makes the other nodes look idle. Raises
    SlothError.
    """
    snapshot, recorded, past = await evidence.read_snapshot(), await evidence.read_record(), await evidence.read_usage_history()
    if any(not each.ready or each.cordoned for each in snapshot.nodes.values()) or snapshot.by_node[""]:
        report.notes.append("Machines were not evaluated: a node is not ready or cordoned, or a pod waits for one.")
        return
    if "persistentvolumes" in evidence.reader.unread:
        return
    pools = defaultdict(list)
    for name in sorted(snapshot.nodes, key=lambda each: (len(each), each)):  # a lower count removes the highest numbers
        if not snapshot.nodes[name].is_control_plane:
            pools[snapshot.nodes[name].pool].append(name)
    for title, nodes in pools.items():
        used, pool = _measure_peak_usage(past.history, nodes, evidence.now), recorded.find_pool(nodes[0]) if recorded else None
        if used is None:
            report.notes.append(f"Too little history for the machines of pool {title}: {MIN_DAYS} days are needed.")
        elif not (pool and pool.autoscale) and (going := await asyncio.to_thread(find_surplus_nodes, snapshot, nodes, used)):
            _suggest_fewer_machines(report, [snapshot.nodes[each] for each in going], len(nodes) - len(going), pool, used)
        elif recorded and pool:
            await asyncio.to_thread(_suggest_cheaper_machines, report, snapshot, recorded, pool, used)


def _measure_peak_usage(history: History, nodes: Sequence[str], now: float) -> Amounts | None:
    """Sum each node's peak memory usage, and each node's 95th percentile of CPU usage."""
    used = {"cpu": 0, "memory": 0}
    for name in nodes:
        series = history.nodes[name].series if name in history.nodes else {}
        if any(each not in series or len(find_daily_peaks(series[each].points, now)) < MIN_DAYS for each in used):
            return None
        used["cpu"] += round(1000 * quantiles((value for _, value in series["cpu"].points), n=20)[-1])
        used["memory"] += round(max(value for _, value in series["memory"].points))
    return used


def _describe_usage_evidence(used: Amounts) -> list[str]:
    amounts = f"{format_amount(used['cpu'] / 1000, 'cores')} and {format_amount(used['memory'], 'bytes')}"
    return [f"its nodes used up to {amounts} together", "all pods still find a place if one more node fails"]


def _suggest_fewer_machines(report: Report, going: Sequence[Node], left: int, pool: PoolSpec | None, used: Amounts) -> None:
    title, prices, fix = going[0].pool, [each.price for each in going], None
    if pool and not pool.hosts:
        change = EditSpec(values={f"pools.{pool.name}.count": left})
        fix = Mend(title=f"Remove {', '.join(each.name for each in going)} from pool {title}", changes=(change,))
    sums = sum_by_currency(each for each in prices if each) if all(prices) else {}
    price = ", ".join(Money(round(100 * amount), currency).format_monthly_change(-1) for currency, amount in sums.items())
    summary = f"pool {title} has {left + len(going)} nodes, and {left} are enough"
    report.add("fewer-machines", title, summary, fix, evidence=_describe_usage_evidence(used), price=price)


def _suggest_cheaper_machines(
    report: Report, snapshot: Snapshot, recorded: RecordedCluster, pool: PoolSpec, used: Amounts
) -> None:
    from sloth.runtime.fetch_cloud_prices import price_list  # the phases are slow to import

    nodes = [name for name in sorted(snapshot.nodes) if snapshot.nodes[name].pool == pool.name]
    cloud, placements = registry.provider(pool.provider), {name: recorded.find_placement(name) for name in nodes}
    if not isinstance(cloud, Cloud) or pool.price or pool.options.get("spot") or not all(placements.values()):
        return
    try:
        listed = price_list(cloud)
    except SlothError as error:
        report.notes.append(f"Other machine types for pool {pool.name} were not compared: {error.summary}.")
        return
    sizes, locations = (listed.sizes or {}) if listed else {}, {each["location"] for each in placements.values()}
    prices = {name: price for name in nodes if (price := recorded.find_price(name))}
    if not listed or len(prices) < len(nodes) or any(each["size"] not in sizes for each in placements.values()):
        return
    present = {name: _build_offer(sizes[each["size"]], prices[name]) for name, each in placements.items()}
    architecture = sizes[placements[nodes[0]]["size"]].architecture
    usable = (each for each in sizes.values() if each.architecture == architecture and locations <= set(each.prices))
    offers = [_build_offer(x, Money(round(100 * max(x.prices[each] for each in locations)), listed.currency)) for x in usable]
    if not (offer := find_cheaper_machine_type(snapshot, present, used, offers)):
        return
    old = [name for name in nodes if present[name].name != offer.name]
    saving = Money(sum(present[name].price.cents - offer.price.cents for name in old), listed.currency)
    # Machines keep their type, so it takes one plan for the spec, then one for each node.
    edit = EditSpec(values={f"pools.{pool.name}.size": offer.name})
    fix: Mend | None = Mend(title=f"Use {offer.name} for new nodes of pool {pool.name}", changes=(edit,))
    if cloud.choices(recorded.spec, pool, "size")[:1] == (offer.name,):
        fix = next(
            (build_replace_node_fix(name, f"by a {offer.name}") for name in old if can_replace_node(recorded, snapshot, name)),
            None,
        )
    lines = [
        *_describe_usage_evidence(used),
        f"the price falls as {', '.join(old)} are replaced; `sloth suggest` then plans one at a time",
    ]
    summary = f"pool {pool.name} also fits on machines of type {offer.name}"
    report.add("cheaper-machines", pool.name, summary, fix, evidence=lines, price=saving.format_monthly_change(-1))


def _build_offer(size: Size, price: Money) -> MachineOffer:
    return MachineOffer(size.name, {"cpu": size.cpus * 1000, "memory": size.memory << 20}, price)
