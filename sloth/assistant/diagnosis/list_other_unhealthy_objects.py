"""Finds the unhealthy objects of all kinds that have no diagnosis rules of their own."""

from __future__ import annotations

import asyncio
from collections import Counter, defaultdict
from contextlib import suppress
from datetime import datetime

from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.object_lookup import find_builtin_resource
from sloth.errors import SlothError
from sloth.kube import EVERYWHERE, ApiError, Resource
from sloth.kube.resource import select_preferred_versions
from sloth.kube.wire import Object
from sloth.kube.workloads.find_hung_and_outdated_runs import drop_outdated_runs, is_recurring_run
from sloth.kube.workloads.object_health import is_sick, read_state, summarize_state
from sloth.kube.workloads.unhealthy_state_to_finding import is_problem
from sloth.model.text_formatting import format_short_list, pluralize

_AT_ONCE = 8
_IDLE_TIMEOUT, _SECONDS = 15, 60  # for the next objects of one kind, and for all kinds
_MOST, _LEAST = 500, 3  # objects to examine: in all, and beyond that of each kind
_BATCH = 250  # objects


async def list_unhealthy_objects(reader: Reader, namespace: str) -> list[Object]:
    """List each kind once, and return the unhealthy objects. Unread kinds and omitted objects are noted in `reader`."""
    served = filter(_may_have_state, select_preferred_versions(await reader.client.resources()))
    kinds = [kind for kind in served if kind.namespaced or namespace == EVERYWHERE]
    unfinished = {kind.full_name for kind in kinds}
    slots, sample = asyncio.Semaphore(_AT_ONCE), _Sample(reader.now)

    async def read(kind: Resource) -> None:
        try:
            async with slots:
                await _read_kind(reader, kind, namespace, sample)
        except TimeoutError:
            reader.note_failure(kind.full_name, f"timed out after {_IDLE_TIMEOUT} s")
        except SlothError as error:
            status = error.status if isinstance(error, ApiError) else 0
            if status == 403:
                reader.unread.add(kind.full_name)
            elif status != 404:
                reader.note_failure(kind.full_name, error.detail or error.summary)
        unfinished.discard(kind.full_name)

    with suppress(TimeoutError):
        async with asyncio.timeout(_SECONDS):
            await asyncio.gather(*map(read, kinds))
    if unfinished:
        why = f"the {_SECONDS} s for all kinds ended before {format_short_list(sorted(unfinished), 'kinds')}; choose a namespace"
        reader.note_failure(pluralize(len(unfinished), "kind"), why)
    if sample.left_out:
        why = f"too many have a problem, among {format_short_list(sorted(sample.left_out), 'kinds')}; choose a namespace"
        reader.note_failure(pluralize(sample.left_out.total(), "more object"), why)
    return [*(item for kind in kinds for item in sample.problems[kind.full_name]), *sample.under_way]


class _Sample:
    """A limited number of unhealthy objects. Neither a single kind nor objects in progress can crowd out other problems."""

    def __init__(self, now: datetime) -> None:
        self.problems: dict[str, list[Object]] = defaultdict(list)
        self.under_way: list[Object] = []
        self.left_out: Counter[str] = Counter()
        self._now, self._room = now, _MOST

    def add(self, kind: str, item: Object) -> None:
        if not is_problem(item, read_state(item), self._now):
            if len(self.under_way) < _MOST:
                self.under_way.append(item)
        elif self._room > 0 or len(self.problems[kind]) < _LEAST:
            self.problems[kind].append(item)
            self._room -= 1
        else:
            self.left_out[kind] += 1


async def _read_kind(reader: Reader, kind: Resource, namespace: str, sample: _Sample) -> None:
    """Add the unhealthy objects of one kind to the sample. Raises SlothError, TimeoutError."""
    repeated: list[Object] = []
    count, crowded = 0, _BATCH
    async with asyncio.timeout(_IDLE_TIMEOUT) as deadline:
        async for item in reader.client.each(kind, namespace):
            if is_recurring_run(item):
                repeated.append(item)
            elif _is_unhealthy(item) and drop_outdated_runs([item], reader.now):
                sample.add(kind.full_name, item)
            if len(repeated) > crowded:
                repeated = drop_outdated_runs(repeated, reader.now)
                crowded = _BATCH + 2 * len(repeated)
            count += 1
            if count % _BATCH == 0:
                deadline.reschedule(asyncio.get_running_loop().time() + _IDLE_TIMEOUT)
                await asyncio.sleep(0)  # the server has other requests to answer
    for item in filter(_is_unhealthy, drop_outdated_runs(repeated, reader.now)):
        sample.add(kind.full_name, item)


def _is_unhealthy(item: Object) -> bool:
    return is_sick(summarize_state(item)[0])


def _may_have_state(kind: Resource) -> bool:
    """Return whether a kind is worth listing. Metrics cannot be watched, and scanners' reports are large and are not faults."""
    if find_builtin_resource(kind.full_name):
        return kind.full_name == "persistentvolumes"
    return "watch" in kind.verbs and not kind.plural.endswith("reports")
