"""Builds chart lines from the values of nodes. A missing value never counts as zero."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby

from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import ENDED
from sloth.kube.workloads.pod_resources import has_resource_limit, sum_resource
from sloth.kube.workloads.typed_view_base import part
from sloth.model.text_formatting import format_short_list, pluralize
from sloth.web.graphs.model import Chart, Gap, Graphs, Line, Unit, Values

RESOURCES: dict[str, tuple[str, Unit]] = {"cpu": ("CPU", "cores"), "memory": ("Memory", "bytes")}
Table = Mapping[str, Values]  # by node
_FIRST_VALUE = 600  # seconds after a node's creation: its CPU needs two samples


def has_values(values: Iterable[float | None]) -> bool:
    return any(value is not None for value in values)


def sum_known_values(table: Table) -> Values:
    rows = zip(*table.values(), strict=True)
    return [round(sum(filter(None, row)), 4) if has_values(row) else None for row in rows]


def draw_sum_lines(table: Table, name: str = "Used") -> list[Line]:
    """Return a line with the sum where all nodes have a value, and a second line where only some nodes have a value."""
    sums = list(zip(sum_known_values(table), (None not in row for row in zip(*table.values(), strict=True)), strict=True))
    whole = Line(name=name, values=[value if is_whole else None for value, is_whole in sums])
    rest = [value if value and not is_whole else None for value, is_whole in sums]  # zero would look like an idle workload
    partial = Line(name="Without missing nodes", role="partial", values=rest)
    return [whole, partial] if has_values(partial.values) else [whole]


def draw_with_capacity(title: str, unit: Unit, used: Table, totals: Table) -> Chart:
    capacity = Line(name="Capacity", role="capacity", values=[value or None for value in sum_known_values(totals)])
    return Chart(title=title, unit=unit, lines=[*draw_sum_lines(used), *([capacity] if has_values(capacity.values) else [])])


def draw_node_charts(tables: Mapping[str, tuple[Table, Table]], busiest: int) -> list[Chart]:
    """Draw the used and total amount of each resource, either summed over all nodes or in percent for the `busiest` nodes."""
    if not busiest:
        return [draw_with_capacity(*RESOURCES[resource], *pair) for resource, pair in tables.items()]
    shares = {
        key: {node: _compute_percentages(used[node], totals[node]) for node in used} for key, (used, totals) in tables.items()
    }
    peaks = {node: max(value or 0 for table in shares.values() for value in table[node]) for node in shares["cpu"]}
    chosen = sorted(sorted(peaks, key=lambda node: -peaks[node])[:busiest])
    return [
        Chart(title=RESOURCES[resource][0], unit="percent", lines=[Line(name=node, values=table[node]) for node in chosen])
        for resource, table in shares.items()
    ]


def _compute_percentages(used: Values, totals: Values) -> Values:
    pairs = zip(used, totals, strict=True)
    return [round(100 * value / total, 2) if value is not None and total else None for value, total in pairs]


def find_missing_periods(times: Sequence[float], missing: Iterable[bool]) -> Iterator[tuple[float, float]]:
    """Yield the first and last time of each period in which values are missing."""
    for is_missing, group in groupby(zip(times, missing, strict=True), key=lambda pair: pair[1]):
        stretch = [at for at, _ in group]
        if is_missing:
            yield stretch[0], stretch[-1]


def find_gaps(times: Sequence[float], table: Table, unread: Mapping[str, str], *, named: bool = True) -> list[Gap]:
    """Return the periods in which nodes have no values. With `named` the text names the nodes, and otherwise counts them."""
    found: dict[tuple[float, float, str], list[str]] = defaultdict(list)
    for node, values in table.items():
        for start, end in find_missing_periods(times, (value is None for value in values)):
            found[start, end, f" ({unread[node]})" if node in unread else ""].append(node)
    gaps = []
    for (start, end, why), nodes in sorted(found.items()):
        names = format_short_list(nodes, "nodes") if named else pluralize(len(nodes), "node")
        gaps.append(Gap(start=start, end=end, text=f"No samples from {names}{why}"))
    return gaps


def drop_gaps_before(graphs: Graphs, created: float) -> None:
    """Remove the gaps from before the graphed object was created, because no sample is missing there."""
    drawn = (at for line in graphs.charts[0].lines for at, x in zip(graphs.times, line.values, strict=True) if x is not None)
    first = min([created + _FIRST_VALUE, *drawn])
    graphs.gaps = [Gap(start=max(gap.start, first), end=gap.end, text=gap.text) for gap in graphs.gaps if gap.end >= first]


def add_request_limit_lines(graphs: Graphs, requests: Mapping[str, float], limits: Mapping[str, float]) -> None:
    """Add the current requests and limits of each resource to the charts as horizontal lines."""
    resources = {title: resource for resource, (title, _) in RESOURCES.items()}
    for chart in graphs.charts:
        resource = resources.get(chart.title, "")
        if request := requests.get(resource):
            chart.lines.append(Line(name="Requests now", role="request", values=[request] * len(graphs.times)))
        if limit := limits.get(resource):
            chart.lines.append(Line(name="Limits now", role="limit", values=[limit] * len(graphs.times)))


def sum_requests_and_limits(pods: Iterable[Object]) -> tuple[dict[str, float], dict[str, float]]:
    """Sum the requests and limits of the scheduled, unfinished pods. If one container has no limit, the sum has no limit."""
    specs = [pod["spec"] for pod in pods if pod["spec"].get("nodeName") and part(pod, "status").get("phase") not in ENDED]
    limited = [name for name in RESOURCES if all(has_resource_limit(spec, name) for spec in specs)]
    return (
        {name: float(sum(sum_resource(spec, "requests", name) for spec in specs)) for name in RESOURCES},
        {name: float(sum(sum_resource(spec, "limits", name) for spec in specs)) for name in limited},
    )
