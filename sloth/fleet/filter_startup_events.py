"""Filters out warning events that are normal at startup, such as a probe that failed before its program listened."""

from __future__ import annotations

import asyncio
from datetime import timedelta

from sloth.errors import SlothError
from sloth.kube import AsyncClient
from sloth.kube.object_readiness import index_conditions
from sloth.kube.wire import Object
from sloth.kube.workloads.filter_and_format_events import get_last_seen_time, sort_by_last_seen
from sloth.kube.workloads.health_result_type import RECONCILING, STARTING
from sloth.kube.workloads.object_health import list_container_statuses, summarize_state
from sloth.kube.workloads.times import when
from sloth.kube.workloads.typed_view_base import part, text

_MOST_OBJECTS = 30  # each costs a request; the warnings of further ones stay
_BEFORE_CREATION = 60  # seconds
_Identity = tuple[str, ...]


async def drop_start_warnings(client: AsyncClient, warnings: list[Object]) -> list[Object]:
    """Remove the startup warnings of pods and nodes that became ready soon and without a restart."""
    newest_first = dict.fromkeys(_identify_involved_object(warning) for warning in reversed(sort_by_last_seen(warnings)))
    wanted = [identity for identity in newest_first if identity[0] in ("Pod", "Node")][:_MOST_OBJECTS]
    items = dict(
        zip(wanted, await asyncio.gather(*(_read_involved_object(client, *identity) for identity in wanted)), strict=True)
    )
    return [warning for warning in warnings if not _is_startup_warning(warning, items.get(_identify_involved_object(warning)))]


def _identify_involved_object(warning: Object) -> _Identity:
    return tuple(text(part(warning, "involvedObject"), key) for key in ("kind", "namespace", "name"))


async def _read_involved_object(client: AsyncClient, kind: str, namespace: str, name: str) -> Object | None:
    try:
        return await client.get(f"{kind.lower()}s", name, namespace or None) if name else None
    except SlothError:  # gone, hidden, or no possible name
        return None


def _is_startup_warning(warning: Object, item: Object | None) -> bool:
    if text(warning, "reason") == "FailedToCreateEndpoint" and text(warning, "message").endswith("already exists"):
        return True  # for a new Service, the controller's cache lagged behind its own write
    if (
        item is None
        or summarize_state(item)[0] != "good"
        or any(status.get("restartCount") for status in list_container_statuses(item))
    ):
        return False
    created = when(item["metadata"].get("creationTimestamp"))
    ready = when(index_conditions(item).get("Ready", {}).get("lastTransitionTime"))
    seen = when(get_last_seen_time(warning))
    if not (created and ready and seen):
        return False
    # A node's setup restarts a kubelet that is already Ready, and a pod that has just started can miss a probe.
    ready = max(ready, created + timedelta(seconds=STARTING))
    # A kubelet reports before it has created its Node and its static pods. Older warnings are of a namesake.
    is_in_start = (seen - created).total_seconds() >= -_BEFORE_CREATION and seen.replace(microsecond=0) <= ready
    return is_in_start and (ready - created).total_seconds() <= RECONCILING
