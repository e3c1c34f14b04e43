# Written by `make sync` from sloth/kube/_async/kinds.py: change that file.
"""Which kinds a server has: from the list of built-in ones, from memory, from a file, or by asking the server."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, TypeAlias

from sloth.errors import UsageError
from sloth.kube.builtin import BUILTIN
from sloth.kube.connection import Connection
from sloth.kube.faults import UnknownKindError
from sloth.kube.resource import Resource, match, preferred
from sloth.kube.wire import Answer, Request

if TYPE_CHECKING:
    from sloth.kube.discovery import Found
    from sloth.kube.kinds_file import KindsFile


Folder: TypeAlias = Path | Callable[[], Path]


class Kinds:
    """The kinds of one server. `cache` is a folder that keeps them between runs, or gives it."""

    def __init__(
        self, send_all: Callable[[Sequence[Request]], list[Answer]], cache: Folder | None, connection: Connection
    ) -> None:
        self._send_all, self._cache, self._connection = send_all, cache, connection
        self._found: Found | None = None

    def find(self, name: str) -> Resource:
        """The kind of that name. Raises UsageError: the server has none."""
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
        return preferred(each for each in self.all() if name in each.categories)

    def all(self, *, fresh: bool = False) -> tuple[Resource, ...]:
        """Every kind. With `fresh` the server is asked; two short answers say that nothing has changed."""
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
        from sloth.kube.kinds_file import KindsFile

        folder = self._cache() if callable(self._cache) else self._cache
        return KindsFile(Path(folder), self._connection.cluster_id())

    def _discover(self, before: Found | None = None) -> Found:
        """Ask the server. `before`: what it said last, with the tags by which it knows whether that is still so."""
        from sloth.kube import discovery

        requests = discovery.roots(before)
        answers = self._send_all(requests)
        if before and all(answer.status == 304 for answer in answers):
            return before
        if any(answer.status == 304 for answer in answers):
            return self._discover()
        found = discovery.aggregated_answers(answers, requests)
        if found is None:
            found = discovery.plain_answers(self._send_all(discovery.group_versions(*answers)))
        return found
