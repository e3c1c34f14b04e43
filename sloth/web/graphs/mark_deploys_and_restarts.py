"""Marks rollouts, deploys and restarts on a graph."""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from sloth.analytics.resample_usage_for_graphs import Restart
from sloth.fleet.change_timeline import Change, build_reference, read_deploys, read_rollouts_and_events
from sloth.kube import AsyncClient
from sloth.kube.wire import Object
from sloth.kube.workloads.find_pod_workload import Key
from sloth.kube.workloads.object_health import list_container_statuses
from sloth.kube.workloads.times import when
from sloth.kube.workloads.typed_view_base import part
from sloth.web.graphs.model import Graphs, Mark
from sloth.web.overview.data_sources import Sources

_AGE = 20.0  # seconds
_MOST_TEXTS = 3  # of one mark


async def mark_rollouts(sources: Sources, namespace: str, workload: Key | None = None) -> list[Mark]:
    """Return marks for the rollouts in the timeline, which is read with the caller's permissions."""

    async def load() -> list[Change]:
        async with sources.server.clusters.open(sources.cluster.name, sources.caller.actor) as client:
            return [
                change
                for change in await read_rollouts_and_events(sources.follow(client), namespace)
                if change.source == "rollout"
            ]

    answer = await sources.caches.answers[*sources.key, "rollouts", namespace].get(load, age=_AGE, patience=None)
    return [
        Mark(at=change.at.timestamp(), kind="rollout", text=f"{change.subject}: {change.summary}")
        for change in answer.value or ()
        if not workload or change.about == build_reference(workload)
    ]


async def mark_deploys(client: AsyncClient, site: Key) -> list[Mark]:
    """Return marks for the deploys in an application's operation log. Unlike rollouts, deploys include rollbacks.

    Raises SlothError.
    """
    deploys = [change for change in await read_deploys(client, site.namespace) if change.about == build_reference(site)]
    return [Mark(at=change.at.timestamp(), kind="rollout", text=f"{change.subject}: {change.summary}") for change in deploys]


def mark_restarts(recorded: Sequence[Restart], pods: Iterable[Object] = ()) -> Iterator[Mark]:
    """Yield marks for the restarts that nodes recorded, and for each container's last restart if that is not yet recorded."""
    for restart in recorded:
        times = f" {restart.times} times" if restart.times > 1 else ""
        yield Mark(at=restart.at, kind="restart", text=f"{restart.namespace}/{restart.pod} restarted{times}")
    latest = {(restart.namespace, restart.pod): restart.at for restart in sorted(recorded)}
    for pod in pods:
        namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
        for container in list_container_statuses(pod):
            end = part(part(container, "lastState"), "terminated")
            # While a container waits, `lastState` is the run that its last restart began.
            state = part(container, "state")
            started = when((part(state, "running") or part(state, "terminated") or end).get("startedAt"))
            if container.get("restartCount") and started and started.timestamp() > latest.get((namespace, name), 0):
                reason = f" ({end['reason']})" if end.get("reason") else ""
                yield Mark(at=started.timestamp(), kind="restart", text=f"{namespace}/{name} restarted{reason}")


def add_marks(graphs: Graphs, marks: Iterable[Mark]) -> None:
    """Add the marks since the graph's start. Marks of the same kind between two samples are merged, to limit their number."""
    groups: dict[tuple[int, str], list[Mark]] = defaultdict(list)
    for mark in sorted(marks, key=lambda each: each.at):
        if graphs.times and mark.at >= graphs.times[0]:
            groups[bisect_left(graphs.times, mark.at), mark.kind].append(mark)
    for group in groups.values():
        more = f"; and {len(group) - _MOST_TEXTS} more" if len(group) > _MOST_TEXTS else ""
        text = "; ".join(mark.text for mark in group[:_MOST_TEXTS]) + more
        graphs.marks.append(Mark(at=group[0].at, kind=group[0].kind, text=text))
