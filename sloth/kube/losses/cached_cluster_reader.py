"""Reads the cluster for the loss rules, fetches each list only once, and tracks the kinds that could not be read."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from http import HTTPStatus

from sloth.errors import ConnectError, KubernetesError
from sloth.kube.generator_calls import Call, defer_to_client
from sloth.kube.losses.object_properties import group_of, is_custom_group, namespace_of, uid_of
from sloth.kube.resource import Resource, select_preferred_versions
from sloth.kube.selectors_patches_and_pages import EVERY, PAGE, parse_list_page
from sloth.kube.wire import JSON, METADATA, Answer, Object, Request, loads

_DISCOVERY = Resource("", "v1", "the list of kinds", "")
_MAX_SINGLE_READS = 10  # of one kind in one namespace; after that, a list is quicker
READ_ERRORS = (ConnectError, KubernetesError)


class Reader:
    """A cached view of the cluster for one search. A failed read returns nothing, and adds its kind to `unreadable`."""

    def __init__(self) -> None:
        self.unreadable: set[Resource] = set()
        self._kinds: list[Resource] | None = None
        self._lists: dict[tuple[str, str], list[Object] | None] = {}
        self._single_reads: Counter[str] = Counter()
        self._by_name: dict[str, dict[str, Object]] = {}
        self._has_discovery_failed = False

    def read_kinds(self) -> Call[list[Resource]]:
        """Return the kinds whose objects can be deleted."""
        if self._kinds is None:
            try:
                served = yield from defer_to_client(lambda client: client.resources(fresh=True))
            except READ_ERRORS:
                self._has_discovery_failed = True
                served = ()
            self._kinds = [kind for kind in select_preferred_versions(served) if {"list", "delete"} <= set(kind.verbs)]
        if self._has_discovery_failed:
            self.unreadable.add(_DISCOVERY)
        return self._kinds

    def find_kind(self, item: Object) -> Call[Resource | None]:
        """Find the kind of an object or of an owner reference."""
        kinds = yield from self.read_kinds()
        wanted = (group_of(item), item.get("kind"))
        return next((kind for kind in kinds if (kind.group, kind.kind) == wanted), None)

    def read_one(self, kind: Resource, name: str, namespace: str = "") -> Call[Object | None]:
        """Read an object. Return None if the object is not found or cannot be read; the caller then reports what is unknown."""
        path = kind.path(namespace)
        self._single_reads[path] += 1
        if self._single_reads[path] > _MAX_SINGLE_READS and path not in self._by_name:
            yield from self._fetch([kind], namespace, JSON)
            self._by_name[path] = {item["metadata"]["name"]: item for item in self._lists[path, JSON] or ()}
        if name in self._by_name.get(path, ()):
            return self._by_name[path][name]
        try:
            answer: Answer = yield kind.get_request(namespace, name)
            return loads(answer.body) if answer.status == HTTPStatus.OK else None
        except READ_ERRORS:
            return None

    def read_full_object(self, item: Object) -> Call[Object]:
        """Read the rest of an object of which only the metadata was listed."""
        kind = yield from self.find_kind(item)
        if kind is None:
            return item
        whole = yield from self.read_one(kind, item["metadata"]["name"], namespace_of(item))
        if whole:
            return whole
        # The list tells an object that is gone from one that is unreadable.
        listed = yield from self.read_all([kind], namespace_of(item), whole=True)
        return next((other for other in listed if uid_of(other) == uid_of(item)), item)

    def read_all(self, kinds: Sequence[Resource], namespace: str, *, whole: bool = False) -> Call[list[Object]]:
        """List the kinds concurrently, in `namespace` or, if it is empty, everywhere. Only metadata is read, unless `whole`."""
        accept = JSON if whole else METADATA
        # Apart, so that a broken extension of the API does not hide the claims and Secrets.
        yield from self._fetch([kind for kind in kinds if not is_custom_group(kind.group)], namespace, accept)
        yield from self._fetch([kind for kind in kinds if is_custom_group(kind.group)], namespace, accept)
        found: list[Object] = []
        for kind in kinds:
            items = self._lists[kind.path(namespace), accept]
            if items is None:
                self.unreadable.add(kind)
            else:
                found += items
        return found

    def _fetch(self, kinds: Sequence[Resource], namespace: str, accept: str) -> Call[None]:
        for kind in kinds:
            everywhere = self._lists.get((kind.path(""), accept))
            if everywhere is not None and (kind.path(namespace), accept) not in self._lists:
                self._lists[kind.path(namespace), accept] = [item for item in everywhere if namespace_of(item) == namespace]
        missing = [kind for kind in kinds if (kind.path(namespace), accept) not in self._lists]
        if not missing:
            return
        try:
            answers = yield from _send_without_warnings([_build_page_request(kind, namespace, accept) for kind in missing])
            for kind, answer in zip(missing, answers, strict=True):
                self._lists[kind.path(namespace), accept] = yield from _read_pages(kind, namespace, accept, answer)
        except READ_ERRORS:
            for kind in missing:
                self._lists.setdefault((kind.path(namespace), accept), None)


def _send_without_warnings(requests: Sequence[Request]) -> Call[list[Answer]]:
    """Send without passing warnings on: the user did not ask for a deprecated kind, and `--warnings-as-errors` would fail."""
    return defer_to_client(lambda client: client.with_warnings(lambda _: None).send_all(requests))


def _build_page_request(kind: Resource, namespace: str, accept: str, token: str = "") -> Request:
    return Request("GET", kind.path(namespace), tuple(EVERY.query(PAGE, token)), {"Accept": accept})


def _read_pages(kind: Resource, namespace: str, accept: str, answer: Answer) -> Call[list[Object] | None]:
    """Read all pages of a list, starting from its first response. Return None if a page is refused."""
    if answer.status == HTTPStatus.NOT_FOUND:
        return []  # the kind is gone, and its objects with it
    items: list[Object] = []
    while answer.status == HTTPStatus.OK:
        page = parse_list_page(loads(answer.body))
        items += [{**item, "apiVersion": kind.api_version, "kind": kind.kind} for item in page.items]
        if not page.token:
            return items
        (answer,) = yield from _send_without_warnings([_build_page_request(kind, namespace, accept, page.token)])
    return None
