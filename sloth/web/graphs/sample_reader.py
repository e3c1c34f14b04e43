"""Reads samples from the nodes with the server's keys. All users share the result, so callers check permissions first."""

from __future__ import annotations

import time
from dataclasses import dataclass, replace

from sloth import registry
from sloth.analytics.parse_usage_history import DAY, HOUR
from sloth.analytics.resample_usage_for_graphs import File, Samples, Selection
from sloth.engine import operation_log
from sloth.errors import SlothError
from sloth.files.data_and_cache_directories import cluster_dir, data_dir
from sloth.fleet.run_in_daemon_thread import run_in_daemon_thread
from sloth.kube.wire import Request
from sloth.model.common_command_options import Options
from sloth.web.graphs.model import NoHistory, Span
from sloth.web.overview.data_sources import Sources

SPANS = {"hour": (HOUR, 300), "day": (DAY, 300), "week": (7 * DAY, HOUR)}  # seconds in all, and between two values
AGES = {"hour": 60.0, "day": 300.0, "week": 300.0}  # seconds for which a reading is kept


@dataclass(frozen=True)
class RecordedSamples(Samples):
    """Samples of a cluster that sloth created."""

    is_local: bool  # some nodes share this computer's kernel, and so its figures
    removed_at: float  # Unix seconds at which a node was last removed; 0 if none is known


async def read_samples(sources: Sources, span: Span, file: File, namespace: str = "") -> Samples:
    """Return the nodes' samples for `span`. Raises NoHistory, which has no message if the caller asked for live samples."""
    if span == "live":
        raise NoHistory
    if not sources.has_machines:
        raise NoHistory("There is no history: sloth has no state for this cluster, so it cannot read its nodes.")
    selection = Selection(file, *SPANS[span], namespace)
    cached = sources.caches.samples[sources.cluster.name, selection]
    answer = await cached.get(
        lambda: _load_samples(sources, selection), age=AGES["hour" if cached.has_failed else span], patience=None
    )
    if answer.error:
        why = answer.error.summary if isinstance(answer.error, SlothError) else answer.error.message
        raise NoHistory(f"The nodes could not be read: {why}." if await sources.may_probe() else "The nodes could not be read.")
    if not answer.value:
        raise NoHistory("There is no history: the nodes of a managed cluster keep none.")
    return answer.value


async def _load_samples(sources: Sources, selection: Selection) -> Samples | None:
    if sources.cluster.source != "record":
        async with sources.server.clusters.open(sources.cluster.name, sources.caller.actor) as client:
            texts = await client.ask(Request("GET", f"/demo/samples/{'/'.join(map(str, selection))}"))
        return Samples(selection, int(time.time()), texts, {})
    options = replace(sources.server.clusters.options, cluster=sources.cluster.name_in_source, files=(), env="")
    async with sources.caches.readers[sources.cluster.name]:
        return await run_in_daemon_thread(lambda: _read_over_ssh(options, selection), "samples")


def _read_over_ssh(options: Options, selection: Selection) -> Samples | None:
    from sloth.operations.history import actions  # with paramiko and the providers
    from sloth.runtime.load_spec_and_state import load_selected_spec

    samples = actions.read_samples(options, selection)
    if not samples:
        return None
    spec = load_selected_spec(options).spec
    is_local = any(registry.provider(pool.provider).runs_here for pool in spec.pools)
    removed_at = _find_last_node_removal(options, spec.name)
    return RecordedSamples(samples.selection, samples.at, samples.texts, samples.unread, is_local, removed_at)


def _find_last_node_removal(options: Options, cluster: str) -> float:
    """Return the time of the last node removal from the local operation log.

    Neither the state nor Kubernetes remembers a removed node.
    """
    from sloth.phases.nodes.keep_until_replaced import RetireOldNodes
    from sloth.phases.nodes.remove import RemoveNodes

    phases = (RemoveNodes.title, RetireOldNodes.title)  # the autoscaler's phase has the first title too
    files = cluster_dir(data_dir(options.state_dir), cluster).glob("journal*.jsonl")
    lines = (line for file in files for line in operation_log.read_operation_log(file))
    return max((float(line["at"]) for line in lines if line.get("phase") in phases and line.get("changed")), default=0)
