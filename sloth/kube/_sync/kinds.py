# Written by `make sync` from sloth/kube/_async/kinds.py: change that file.
"""Finds the kinds that a server has, in the built-in list, in memory, in a cache file or through API discovery."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, TypeAlias

from sloth.errors import UsageError
from sloth.kube.builtin_kinds import BUILTIN
from sloth.kube.connection import Connection
from sloth.kube.faults import UnknownKindError
from sloth.kube.resource import Resource, match, select_preferred_versions
from sloth.kube.wire import Answer, Request

if TYPE_CHECKING:
    from sloth.kube.discovery import Found
    from sloth.kube.discovery_cache import KindsFile


Folder: TypeAlias = Path | Callable[[], Path]


class Kinds:
    """The kinds of one server. `cache` is a directory that stores the kinds between runs, or a function that returns one."""

    def __init__(
        self, send_all: Callable[[Sequence[Request]], list[Answer]], cache: Folder | None, connection: Connection
    ) -> None:
        self._send_all, self._cache, self._connection = send_all, cache, connection
        self._found: Found | None = None

    def find(self, name: str) -> Resource:
        """Return the kind with the given name. Raises UsageError if the server has no such kind."""
        found = match(BUILTIN, name)
        if found:
            return found
        if name == "all":
            raise UsageError("kube/unknown-kind", "`all` is a category, not a kind", hint="name one kind")
        for fresh in (False, True):
            found = match(self.all(fresh=fresh), name)
            if found:
                return found
        raise UnknownKindError(name)

    def category(self, name: str) -> list[Resource]:
        """The preferred versions of the kinds in a category."""
        return select_preferred_versions(each for each in self.all() if name in each.categories)

    def all(self, *, fresh: bool = False) -> tuple[Resource, ...]:
        """Return all kinds. `fresh` queries the server, which takes only two short responses if nothing has changed."""
        file = self._file()
        found = self._found or (file.load() if file else None)
        if found is None or fresh:
            before = found
            found = self._discover(before)
            if file and found != before:
                file.save(found)
        self._found = found
        return found.resources

    def _file(self) -> KindsFile | None:
        if self._cache is None:
            return None
        from sloth.kube.discovery_cache import KindsFile

        folder = self._cache() if callable(self._cache) else self._cache
        return KindsFile(Path(folder), self._connection.cluster_id())

    def _discover(self, before: Found | None = None) -> Found:
        """Query the server's kinds. `before` is the previous result, whose tags let the server report that it is current."""
        from sloth.kube import discovery

        requests = discovery.build_discovery_requests(before)
        answers = self._send_all(requests)
        if before and all(answer.status == 304 for answer in answers):
            return before
        if any(answer.status == 304 for answer in answers):
            return self._discover()
        found = discovery.parse_aggregated_responses(answers, requests)
        if found is None:
            found = discovery.parse_legacy_responses(self._send_all(discovery.build_group_version_requests(*answers)))
        return found
