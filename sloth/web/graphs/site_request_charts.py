"""Draws the requests that Traefik has passed to a site, from the samples of all nodes."""

from __future__ import annotations

from typing import NamedTuple

from sloth.analytics.resample_usage_for_graphs import Sample, Samples
from sloth.applications.render_site_ingress import TRAEFIK, build_traefik_name
from sloth.health.request_failure_rate import count_requests
from sloth.kube import ApiError, AsyncClient
from sloth.kube.workloads.find_pod_workload import Key
from sloth.kube.workloads.typed_view_base import text
from sloth.web.graphs import chart_lines
from sloth.web.graphs.model import Chart, Gap, Graphs, Line, Values

_NOT_SAMPLED = (
    "No node has counted requests in this time. Counting begins ten minutes after `sloth up` with this version of sloth."
)
_COUNTED = "Requests include sloth's health checks. The Traefik of K3s and RKE2 counts nothing while no pod of the site is ready."


class _TrafficRates(NamedTuple):
    """The traffic per minute that one node has passed to a site."""

    requests: float
    failed: float
    timed: float  # the requests without WebSockets and event streams
    milliseconds: float


async def explain_missing_traffic(client: AsyncClient, site: Key) -> str:
    """Return why Traefik counts no requests for a site, or "" if it does. Raises SlothError."""
    try:
        ingress = await client.get("ingresses.networking.k8s.io", site.name, site.namespace)
    except ApiError as error:
        if error.status not in (403, 404):
            raise
        return f"Requests are not drawn: {'you may not get its Ingress' if error.status == 403 else 'it has no domain'}."
    return "" if text(ingress["spec"], "ingressClassName") == TRAEFIK else "Requests are counted only behind Traefik."


def add_traffic_charts(graphs: Graphs, samples: Samples, site: Key, since: float, *, named: bool) -> None:
    """Insert the request charts before the other charts. `named` allows the texts to name nodes."""
    service = build_traefik_name(site.namespace, site.name, "http")
    # A sample covers the step before it, when the name may have belonged to somebody else.
    aligned = {node: list(samples.align(node, since + samples.selection.step, "traffic")) for node in samples.nodes}
    has_traefik = [
        any(_get_sample_value(sample, "traefiks") for sample in row if sample) for row in zip(*aligned.values(), strict=True)
    ]
    if not any(has_traefik):
        graphs.notes.append(_NOT_SAMPLED)
        return
    amounts = {
        node: [
            _sum_site_traffic(sample, service) if is_counted else None
            for sample, is_counted in zip(row, has_traefik, strict=True)
        ]
        for node, row in aligned.items()
    }
    requests, failed, timed, milliseconds = (
        {node: [each[column] if each else None for each in row] for node, row in amounts.items()} for column in range(4)
    )
    totals = zip(chart_lines.sum_known_values(milliseconds), chart_lines.sum_known_values(timed), strict=True)
    means: Values = [round(total / count / 1000, 6) if total is not None and count else None for total, count in totals]
    graphs.charts[:0] = [
        Chart(title="Requests", unit="per-minute", lines=chart_lines.draw_sum_lines(requests, "Requests")),
        Chart(title="5xx responses", unit="per-minute", lines=chart_lines.draw_sum_lines(failed, "Failed")),
        Chart(title="Response time", unit="seconds", lines=[Line(name="Mean", values=means)]),
    ]
    graphs.notes.append(_COUNTED)
    first = samples.times[has_traefik.index(True)]
    for gap in chart_lines.find_gaps(samples.times, requests, samples.unread, named=named):
        if gap.end >= first and gap not in graphs.gaps:
            graphs.gaps.append(
                Gap(start=max(gap.start, first), end=gap.end, text=gap.text.replace("samples", "requests counted", 1))
            )


def _get_sample_value(sample: Sample, key: str) -> float:
    return sample.get(key, (0,))[0] or 0


def _sum_site_traffic(sample: Sample | None, service: str) -> _TrafficRates | None:
    """Sum a site's traffic in one sample. Return None if the node has no sample, or the sample had no room for this site."""
    own = {
        key.removeprefix(f"{service}/"): _get_sample_value(sample or {}, key)
        for key in sample or ()
        if key.startswith(f"{service}/")
    }
    if sample is None or ("more" in sample and not own):
        return None
    # A rate has no whole numbers, so count each status once and weigh the result.
    counts = [(rate, count_requests({int(key): 1})) for key, rate in own.items() if key.isdecimal()]
    requests, failed = (sum(rate * count[column] for rate, count in counts) for column in (0, 1))
    return _TrafficRates(requests, failed, own.get("timed", 0), own.get("ms", 0))
