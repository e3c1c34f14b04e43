"""Builds the timeline of a cluster's changes, including the runs of this server."""

from __future__ import annotations

import asyncio

from sloth.errors import SlothError
from sloth.fleet.change_timeline import (
    Change,
    can_list_runs,
    choose_newest,
    read_audit_changes,
    read_deploys,
    read_operation_log,
    read_rollouts_and_events,
)
from sloth.fleet.list_permitted_objects import choose_namespace
from sloth.fleet.request_scope import Scope
from sloth.kube.workloads.object_health import Tone
from sloth.terminal.format_time import age
from sloth.web.overview.cache import CachedResult
from sloth.web.overview.data_sources import Sources, is_outage
from sloth.web.runs.store import Run, RunStore

_AGE = 5.0  # seconds
_RUN_TONES: dict[str, Tone] = {"succeeded": "good", "running": "neutral", "failed": "bad", "killed": "bad"}


async def list_changes(sources: Sources, namespace: str) -> list[Change]:
    """List the recent changes. While the API server is down, the owner still gets the changes that this machine knows of.

    Raises SlothError or ManyErrors.
    """

    async def load() -> list[Change]:
        found: list[Change] = []
        async with sources.server.clusters.open(sources.cluster.name, sources.caller.actor) as client:
            try:
                place = await choose_namespace(client, namespace)
                found += await read_rollouts_and_events(sources.follow(client), place) + await read_deploys(client, place)
            except SlothError as error:
                if not (is_outage(error) and sources.caller.actor.is_owner):
                    raise
            options, actor = sources.server.clusters.options, sources.caller.actor
            scope = Scope(cluster=sources.cluster, client=client, options=options, actor=actor, namespace=namespace)
            found += await read_audit_changes(scope)
            if await can_list_runs(scope):
                found += await asyncio.to_thread(_read_runs, scope, RunStore(sources.server.folder))
        return choose_newest(found, None)

    cached: CachedResult[list[Change]] = sources.caches.answers[*sources.key, "timeline", namespace]
    return (await cached.get(load, age=_AGE, patience=None)).unwrap()


def _read_runs(scope: Scope, store: RunStore) -> list[Change]:
    """List the server's runs and the runs in the operation log.

    A logged run that began during a server run is the same run, because the lock allows only one run at a time.
    """
    runs = store.list(scope.cluster.name)
    return [*map(_describe_run, runs), *read_operation_log(scope, [(each.started, each.ended) for each in runs])]


def _describe_run(run: Run) -> Change:
    took = f" after {age(int((run.ended - run.started).total_seconds()))}" if run.ended else ""
    why = f": {run.errors[0].summary}" if run.errors else ""
    tone = _RUN_TONES.get(run.state, "warning")
    return Change(
        at=run.started, source="run", tone=tone, subject=run.title, summary=f"{run.state}{took}{why}", by=run.by, run=run.id
    )
