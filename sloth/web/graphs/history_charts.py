"""Draws charts from the usage samples that nodes have stored. Each function raises NoHistory if there is nothing to draw."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import cache
from pathlib import PurePosixPath

from sloth.analytics.resample_usage_for_graphs import Sample, Samples
from sloth.web.graphs import chart_lines
from sloth.web.graphs.model import Chart, Gap, Graphs, Line, NoHistory, Span, Unit, Values

_KIB = 1024
_POD_CHARTS: tuple[tuple[str, Unit, float], ...] = (("CPU", "cores", 0.001), ("Memory", "bytes", _KIB), ("Pods", "count", 1))
_Aligned = dict[str, list[Sample | None]]  # by node


def draw_cluster(span: Span, samples: Samples, busiest: int) -> Graphs:
    return _draw_machines(span, samples, {node: list(samples.align(node)) for node in samples.nodes}, busiest)


def draw_node(span: Span, samples: Samples, node: str) -> Graphs:
    if node not in samples.nodes:
        raise NoHistory("sloth did not create this node, so it keeps no history.")
    aligned = {node: list(samples.align(node))}
    graphs = _draw_machines(span, samples, aligned, 0)
    for mount in _list_mounts(aligned[node]):
        graphs.charts.append(_draw_disk(f"Disk {mount}", aligned[node], f"disk:{mount}"))
    return graphs


def draw_directory_volume(span: Span, samples: Samples, node: str, folder: str) -> Graphs:
    """Draw the usage of the disk that holds a volume's directory."""
    graphs = draw_node(span, samples, node)
    mounts = [mount for mount in _list_mounts(samples.align(node)) if PurePosixPath(folder).is_relative_to(mount)]
    if not mounts:
        raise NoHistory(f"This volume is a directory on {node}, on a disk that is not measured.")
    graphs.charts = [chart for chart in graphs.charts if chart.title == f"Disk {max(mounts, key=len)}"]
    graphs.notes.append(f"This volume is a directory on {node}. The graph shows the whole disk that it shares.")
    return graphs


def draw_volume(span: Span, samples: Samples, volume: str, since: float) -> Graphs:
    """Draw a volume's usage from the samples of all nodes.

    A volume moves with its pod, and counts once if several nodes mount it.
    """
    key = f"volume:{volume}"
    rows = zip(*(samples.align(node, since) for node in samples.nodes), strict=True)
    joined = [next((sample for sample in row if sample and key in sample), None) for row in rows]
    if not any(joined):
        raise NoHistory("No node that responds has measured this volume. Unmounted volumes and network shares are not measured.")
    chart = _draw_disk("File system", joined, key)
    gaps = _build_absence_gaps(samples, [not sample for sample in joined], since, "Not mounted, or no samples from its node")
    note = "A volume that is a directory, as with local-path, shows the whole disk that it shares."
    return Graphs(span=span, times=samples.times, charts=[chart], gaps=gaps, notes=[note])


def draw_pods(span: Span, samples: Samples, owns: Callable[[str], bool], since: float, *, node: str = "", named: bool) -> Graphs:
    """Draw the total usage of the pods whose names `owns` accepts.

    `node` is the node of a single pod, and `named` allows the texts to name nodes.
    """
    owns = cache(owns)
    sums = {
        name: [_sum_pod_usage(sample, owns) for sample in samples.align(name)] for name in ([node] if node else samples.nodes)
    }
    tables = [{name: [row[column] for row in rows] for name, rows in sums.items()} for column in range(len(_POD_CHARTS))]
    gaps = chart_lines.find_gaps(samples.times, tables[-1], samples.unread, named=named)
    counts = chart_lines.sum_known_values(tables[-1])
    if not chart_lines.has_values(counts):
        raise NoHistory(_explain_missing_samples(gaps, has_answer=any(name in samples.texts for name in sums)))
    # A sample is up to one step old, and an earlier object of this name may have been somebody else's.
    first = since + samples.selection.step
    if first > samples.at:
        raise NoHistory(f"This graph begins {samples.selection.step // 60} minutes after the object was created.")
    shown = [bool(count) and at >= first for at, count in zip(samples.times, counts, strict=True)]
    if not any(shown):
        missing = "".join(f" {text}." for text in sorted({gap.text for gap in gaps if gap.end == samples.at}))
        raise NoHistory(f"No running pod was sampled on the present nodes in this time.{missing}")
    charts = []
    for (title, unit, _), table in zip(_POD_CHARTS, tables, strict=True):
        masked = {name: [x if keep else None for x, keep in zip(values, shown, strict=True)] for name, values in table.items()}
        charts.append(Chart(title=title, unit=unit, lines=chart_lines.draw_sum_lines(masked)))
    charts[-1].lines[0].name = "Running"
    gaps = [gap for gap in gaps if gap.end >= first]
    gaps += _build_absence_gaps(
        samples, [count == 0 for count in counts], first, "No running pod was sampled on the present nodes"
    )
    if node:
        note = "The pod's containers are added up; peaks between samples are not seen."
        return Graphs(span=span, times=samples.times, charts=charts[:2], gaps=gaps, notes=[note])
    return Graphs(span=span, times=samples.times, charts=charts, gaps=gaps)


def _sum_pod_usage(sample: Sample | None, owns: Callable[[str], bool]) -> Values:
    """Sum the usage of the pods that `owns` accepts, and return one value for each chart."""
    if sample is None:
        return [None] * len(_POD_CHARTS)
    pods = [numbers for name, numbers in sample.items() if owns(name) and len(numbers) == len(_POD_CHARTS)]
    columns = [([numbers[column] for numbers in pods], scale) for column, (_, _, scale) in enumerate(_POD_CHARTS)]
    return [None if None in values else sum(filter(None, values)) * scale for values, scale in columns]


def _draw_machines(span: Span, samples: Samples, aligned: _Aligned, busiest: int) -> Graphs:
    tables = {resource: _tabulate_usage(aligned, resource) for resource in chart_lines.RESOURCES}
    gaps = chart_lines.find_gaps(samples.times, tables["cpu"][0], samples.unread)  # CPU begins one sample after memory
    if not chart_lines.has_values(chart_lines.sum_known_values(tables["cpu"][0])):
        raise NoHistory(_explain_missing_samples(gaps, has_answer=any(node in samples.texts for node in aligned)))
    return Graphs(span=span, times=samples.times, charts=chart_lines.draw_node_charts(tables, busiest), gaps=gaps)


def _draw_disk(title: str, row: Sequence[Sample | None], key: str) -> Chart:
    """Draw a disk's used space as `df` reports it, and the level at which the disk is full: its size minus reserved blocks."""
    taken, sizes, reserves = (_read_column(row, key, column) for column in range(3))
    first = next((reserve for reserve in reserves if reserve is not None), None)

    def subtract_reserve(values: Values) -> Values:
        # Older samples lack the reserve, which hardly changes.
        known = ((first or 0) if reserve is None else reserve for reserve in reserves)
        return [value and max(0, value - reserve) for value, reserve in zip(values, known, strict=True)]

    drawn = [Line(name="Used or reserved" if first is None else "Used", values=subtract_reserve(taken))]
    if any(reserves):
        drawn.append(Line(name="Full at", role="limit", values=subtract_reserve(sizes)))
    return Chart(title=title, unit="bytes", lines=[*drawn, Line(name="Capacity", role="capacity", values=sizes)])


def _tabulate_usage(aligned: _Aligned, key: str) -> tuple[chart_lines.Table, chart_lines.Table]:
    """Return the used and the total amounts."""
    used, totals = ({node: _read_column(row, key, column) for node, row in aligned.items()} for column in (0, 1))
    return used, totals


def _read_column(row: Iterable[Sample | None], key: str, column: int) -> Values:
    found = ((sample or {}).get(key, ()) for sample in row)
    values = (numbers[column] if len(numbers) > column else None for numbers in found)
    return [value and value * (1 if key == "cpu" else _KIB) for value in values]


def _list_mounts(row: Iterable[Sample | None]) -> list[str]:
    return sorted({key.removeprefix("disk:") for sample in row for key in sample or () if key.startswith("disk:")})


def _build_absence_gaps(samples: Samples, absent: Sequence[bool], since: float, text: str) -> list[Gap]:
    missing = (is_absent and at >= since for at, is_absent in zip(samples.times, absent, strict=True))
    return [Gap(start=start, end=end, text=text) for start, end in chart_lines.find_missing_periods(samples.times, missing)]


def _explain_missing_samples(gaps: Sequence[Gap], *, has_answer: bool) -> str:
    advice = ["This history begins a few minutes after `sloth up` with this version of sloth."] if has_answer else []
    return " ".join([*(f"{gap.text}." for gap in gaps), *advice])
