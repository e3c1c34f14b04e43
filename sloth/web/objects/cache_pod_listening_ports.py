"""Tells an object's page on which ports a pod listens, as `ask` does, without an `exec` at each refresh."""

from __future__ import annotations

from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.web_page_cluster_readers import PassiveReader
from sloth.assistant.probing.in_container_network_probes import Socket
from sloth.errors import flat
from sloth.fleet.request_scope import Scope
from sloth.health.applications.verdict import Verdict
from sloth.kube.workloads.object_health import list_container_statuses
from sloth.kube.workloads.typed_view_base import Map, part, text
from sloth.web.overview.cache import CachedResult, LruCache
from sloth.web.overview.data_sources import Sources

KeptSockets = LruCache[CachedResult[list[Socket]]]
_SHORTEST, _AFTER_FAILURE, _LONGEST = 15.0, 120.0, 600.0  # seconds for which a result is reused


class PageReader(PassiveReader):
    """A reader that also runs the probe `ports`, as the page's user. No other user gets the probe's result."""

    def __init__(self, scope: Scope, kept: KeptSockets, sources: Sources | None = None) -> None:
        super().__init__(scope)
        self._kept = kept
        self._sources = sources

    async def read_verdicts(self) -> list[Verdict]:
        """Return the applications' verdicts from the overview's probe, if the user may see the probe."""
        answer = await self._sources.peek_probe() if self._sources else None
        if answer and not answer.value:
            self.gaps.append(f"the application ({flat([answer.error])[0].summary if answer.error else 'its check runs'})")
        return answer.value.applications if answer and answer.value else []

    async def list_sockets(self, pod: Map) -> list[Socket]:
        runs = tuple(text(part(part(status, "state"), "running"), "startedAt") for status in list_container_statuses(pod))
        cached = self._kept[self.scope.cluster.name, self.scope.actor, pod["metadata"]["uid"], runs]
        # A program that has just started may still open ports.
        age = max(_SHORTEST, self.measure_age(max(runs, default="")) / 2)
        age = min(age, _AFTER_FAILURE if cached.has_failed else _LONGEST)
        answer = await cached.get(lambda: Reader.list_sockets(self, pod), age=age, patience=None)
        if answer.error:
            raise flat([answer.error])[0].with_traceback(None)
        return answer.unwrap()
