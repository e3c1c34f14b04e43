# Written by `make sync` from sloth/kube/_async/core.py: change that file.
"""The verbs of the API, for objects of every kind. Objects are plain dicts."""

from __future__ import annotations

import threading
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any, TypeAlias

from sloth.errors import SlothError
from sloth.kube._sync.base import Base
from sloth.kube._sync.transport import Body
from sloth.kube.convert_secret_string_data import fold_string_data, list_string_data_paths
from sloth.kube.faults import ApiError
from sloth.kube.resource import Resource
from sloth.kube.selectors_patches_and_pages import (
    EVERY,
    PAGE,
    PATCHES,
    Page,
    PatchKind,
    Propagation,
    Select,
    Selector,
    find_replaced_lists,
    named,
    parse_list_page,
    resolve_single_namespace,
)
from sloth.kube.threads import alarm, sleep, together
from sloth.kube.wire import APPLY_PATCH, JSON, SILENCE, Object, Pause, Request, document, dumps, ok
from sloth.kube.write_listener import WRITE_LISTENER

if TYPE_CHECKING:
    from sloth.kube.watch import Event, Follow, Watch

Objects: TypeAlias = list[Object]
Events: TypeAlias = "list[Event]"


class Core(Base):
    """The verbs of the API. `Client` has these and more."""

    def get(self, kind: str | Resource, name: str, namespace: str | None = None, *, subresource: str = "") -> Object:
        """Read one object.

        >>> client.get("configmaps", "greeting")["data"]
        {'text': 'hello'}
        """
        resource = self.resource(kind)
        return self.ask(resource.get_request(resolve_single_namespace(self, resource, namespace), named(name), subresource))

    def get_many(self, kind: str | Resource, names: Iterable[str], namespace: str | None = None) -> Objects:
        """Read several objects in parallel. Returns them in the order of `names`.

        >>> [item["metadata"]["name"] for item in client.get_many("replicasets", ["web-2", "web-1"])]
        ['web-2', 'web-1']
        """
        resource = self.resource(kind)
        place = resolve_single_namespace(self, resource, namespace)
        return together([partial(self.ask, resource.get_request(place, named(name))) for name in names])

    def look_up(self, wanted: Iterable[tuple[Resource, str, str]]) -> list[Object | None]:
        """Read objects by resource, namespace and name in parallel. None stands for each that does not exist.

        >>> maps = client.resource("configmaps")
        >>> [item and item["data"] for item in client.look_up([(maps, "default", "greeting"), (maps, "default", "x")])]
        [{'text': 'hello'}, None]
        """
        requests = [resource.get_request(place, name) for resource, place, name in wanted]
        answers = self.send_all(requests)
        return [
            None if answer.status == 404 else document(answer, request) for answer, request in zip(answers, requests, strict=True)
        ]

    def page(
        self,
        kind: str | Resource,
        namespace: str | None = None,
        *,
        select: Select = EVERY,
        limit: int = PAGE,
        token: str = "",
        accept: str = JSON,
        query: Iterable[tuple[str, str]] = (),
    ) -> Page:
        """Read one page of a list; `limit` 0 reads everything at once. Raises ApiError with status 410 if `token` has expired.

        >>> page = client.page("replicasets", limit=1)
        >>> len(page.items), page.left
        (1, 1)
        """
        return parse_list_page(self.ask(self._listing(kind, namespace, accept, [*select.query(limit, token), *query])))

    def _listing(self, kind: str | Resource, namespace: str | None, accept: str, query: Iterable[tuple[str, str]]) -> Request:
        resource = self.resource(kind)
        place = self.place(resource, namespace)
        return Request("GET", resource.path(place), tuple(query), {"Accept": accept})

    def pages(
        self,
        kind: str | Resource,
        namespace: str | None = None,
        *,
        labels: Selector = "",
        fields: Selector = "",
        limit: int = PAGE,
        accept: str = JSON,
    ) -> Iterator[Page]:
        """Read a list page by page. Raises ApiError with status 410 if the list has expired on the server.

        >>> [len(page.items) for page in client.pages("replicasets", limit=1)]
        [1, 1]
        """
        token = ""
        while True:
            page = self.page(kind, namespace, select=Select(labels, fields), limit=limit, token=token, accept=accept)
            yield page
            token = page.token
            if not token:
                return

    def each(
        self,
        kind: str | Resource,
        namespace: str | None = None,
        *,
        labels: Selector = "",
        fields: Selector = "",
        limit: int = PAGE,
    ) -> Iterator[Object]:
        """Iterate over the objects of a list. Each is decoded when it is reached, which saves memory.

        >>> [pod["metadata"]["name"] for pod in client.each("pods", "*", labels="app=web")]
        ['web-0']
        """
        from sloth.kube.decode_list_pages_lazily import decode_page_lazily

        token = ""
        while True:
            request = self._listing(kind, namespace, JSON, Select(labels, fields).query(limit, token))
            token, items = decode_page_lazily(ok(self.send(request), request))
            yield from items
            if not token:
                return

    def list(
        self,
        kind: str | Resource,
        namespace: str | None = None,
        *,
        labels: Selector = "",
        fields: Selector = "",
        limit: int = PAGE,
    ) -> Objects:
        """List all objects of a kind, read in pages of `limit`.

        >>> [node["metadata"]["name"] for node in client.list("nodes")]
        ['work-1']
        """
        return [item for page in self.pages(kind, namespace, labels=labels, fields=fields, limit=limit) for item in page.items]

    def create(self, item: Object, namespace: str | None = None, *, kind: str | Resource = "", dry_run: bool = False) -> Object:
        """Create an object. With `kind` it needs no `apiVersion` and `kind` of its own.

        >>> item = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "new"}, "data": {"text": "hi"}}
        >>> client.create(item)["data"]
        {'text': 'hi'}
        """
        if kind:
            given = self.resource(kind)
            item = {"apiVersion": given.api_version, "kind": given.kind, **item}
        resource, place, _ = self._whose(item, namespace, kind)
        return self._write("POST", resource.path(place), self._query(dry_run), JSON, item)

    def replace(self, item: Object, namespace: str | None = None, *, subresource: str = "", dry_run: bool = False) -> Object:
        """Replace an object. If `item` has a resourceVersion, only that version is replaced (else `kube/conflict`).

        >>> item = client.get("configmaps", "greeting")
        >>> client.replace({**item, "data": {"text": "good day"}})["data"]
        {'text': 'good day'}
        """
        resource, place, name = self._whose(item, namespace)
        path = resource.path(place, named(name), subresource)
        return self._write("PUT", path, self._query(dry_run), JSON, item)

    def patch(
        self,
        kind: str | Resource,
        name: str,
        patch: Any,
        namespace: str | None = None,
        *,
        how: PatchKind | None = None,
        subresource: str = "",
        dry_run: bool = False,
    ) -> Object:
        """Change a part of an object: a merge patch, a list of JSON patch operations (`json`), or a `strategic` merge patch.

        Without `how`, a list is a JSON patch and a dict a merge patch. A merge patch replaces lists whole, so there is a warning
        if it has a list such as `containers`.

        >>> client.patch("configmaps", "greeting", {"data": {"more": "1"}})["data"]
        {'text': 'hello', 'more': '1'}
        >>> client.patch("configmaps", "greeting", [{"op": "remove", "path": "/data/more"}], how="json")["data"]
        {'text': 'hello'}
        """
        resource = self.resource(kind)
        place = resolve_single_namespace(self, resource, namespace)
        path = resource.path(place, named(name), subresource)
        if how is None:
            how = "json" if isinstance(patch, list) else "merge"
            for field in find_replaced_lists(patch) if how == "merge" else ():
                self._warn(f'a merge patch replaces all of {field}: say how="strategic" to merge by name, or how="merge"')
        return self._write("PATCH", path, self._query(dry_run), PATCHES[how], patch)

    def apply(
        self,
        item: Object,
        namespace: str | None = None,
        *,
        force: bool = False,
        dry_run: bool = False,
        subresource: str = "",
        manager: str = "",
    ) -> Object:
        """Server-side apply. ApiError `kube/owned` lists the fields that other managers own, unless `force`.

        >>> item = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "new"}, "data": {"text": "hi"}}
        >>> client.apply(item)["data"]
        {'text': 'hi'}
        """
        resource, place, name = self._whose(item, namespace)
        path = resource.path(place, named(name), subresource)
        query = (*self._query(dry_run, manager), *((("force", "true"),) if force else ()))
        stored = fold_string_data(item)
        try:
            return self._write("PATCH", path, query, APPLY_PATCH, stored)
        except ApiError as error:
            if error.code != "kube/owned" or not error.causes:
                raise
            # With kubectl, `stringData` overwrites the values of others without a conflict.
            plain = list_string_data_paths(item)
            error.causes = tuple(cause for cause in error.causes if cause.field.removeprefix(".") not in plain)
            if error.causes:
                raise
        return self._write("PATCH", path, (*query, ("force", "true")), APPLY_PATCH, stored)

    def _write(self, method: str, path: str, query: tuple[tuple[str, str], ...], form: str, content: object) -> Object:
        """Send an object or a patch. Raises UsageError if it would store a mask as a value."""
        from sloth.kube.refuse_masked_writes import refuse_masked_request

        request = Request(method, path, query, {"Content-Type": form}, dumps(content))
        self.run(refuse_masked_request(request, content))
        answer = self.ask(request)
        if (listener := WRITE_LISTENER.get()) and "dryRun" not in dict(query):
            listener(content, answer)
        return answer

    def delete(
        self,
        kind: str | Resource,
        name: str,
        namespace: str | None = None,
        *,
        propagation: Propagation = "Background",
        uid: str = "",
        version: str = "",
        grace: int | None = None,
        dry_run: bool = False,
    ) -> Object:
        """Delete an object. With `uid` or `version` only if it still has them.

        >>> found = client.delete("configmaps", "greeting")
        >>> client.get("configmaps", "greeting")
        Traceback (most recent call last):
        ApiError: get configmaps default/greeting: not found
        """
        resource = self.resource(kind)
        place = resolve_single_namespace(self, resource, namespace)
        only = {key: value for key, value in (("uid", uid), ("resourceVersion", version)) if value}
        body: dict[str, Any] = {"propagationPolicy": propagation, **({"preconditions": only} if only else {})}
        body |= {} if grace is None else {"gracePeriodSeconds": grace}
        body |= {"dryRun": ["All"]} if dry_run else {}
        path = resource.path(place, named(name))
        return self.ask(Request("DELETE", path, (), {"Content-Type": JSON}, dumps(body)))

    def _whose(self, item: Object, namespace: str | None, kind: str | Resource = "") -> tuple[Resource, str, str]:
        """Return the resource, namespace and name of an object."""
        if not isinstance(item.get("kind"), str) or not isinstance(item.get("apiVersion"), str):
            from sloth.errors import UsageError

            raise UsageError("kube/no-object", "an object needs `apiVersion` and `kind`", hint="add the missing field")
        resource = self.resource(kind or f"{item['apiVersion']}/{item['kind']}")
        meta = item.get("metadata") or {}
        return resource, resolve_single_namespace(self, resource, namespace or meta.get("namespace")), meta.get("name", "")

    def _query(self, dry_run: bool, manager: str = "") -> tuple[tuple[str, str], ...]:
        validation = "Strict" if self.strict else "Warn" if self.warn_of_unknown_fields else "Ignore"
        params = (("fieldManager", manager or self.manager), ("fieldValidation", validation))
        return (*params, ("dryRun", "All")) if dry_run else params

    def watch(
        self,
        kind: str | Resource,
        namespace: str | None = None,
        *,
        labels: Selector = "",
        fields: Selector = "",
        stop: threading.Event | None = None,
        seconds: float | None = None,
        version: str = "",
    ) -> Generator[Event, None, None]:
        """Yield all objects as ADDED, then every change, until `stop` is set or `seconds` have passed.

        The watch reconnects by itself. An object that was deleted in between is reported as DELETED. With a resource `version`,
        only the changes after it are yielded; raises ApiError with status 410 if the server has forgotten it.

        >>> for event in client.watch("pods", labels="app=web"):
        ...     print(event.type, event.object["metadata"]["name"])
        ...     break
        ADDED web-0
        """
        from sloth.kube.watch import Deadline, Watch

        resource = self.resource(kind)
        machine = Watch(resource, self.place(resource, namespace), Select(labels, fields), self.transport.policy)
        machine.version = version
        deadline = Deadline(threading.Event())
        following = closing(self.follow(machine, opened=deadline.opened, stop=deadline.ended))
        with alarm(deadline.end, stop, seconds), following as events:
            for event in events:
                if stop and stop.is_set():
                    return
                yield event

    def follow(
        self, machine: Watch, stop: threading.Event | None = None, opened: Callable[[Body], None] | None = None
    ) -> Generator[Event, None, None]:
        """Run the state machine of a watch. `opened` gets each stream when it opens.

        >>> from sloth.kube.watch import Watch
        >>> events = client.follow(Watch(client.resource("pods"), "default"))
        >>> next(events).type
        'ADDED'
        >>> events.close()
        """
        from sloth.kube.watch import Relist

        stop = stop or threading.Event()
        while not stop.is_set():
            wanted = machine.plan()
            try:
                if isinstance(wanted, Pause):
                    sleep(wanted.seconds, stop)
                elif isinstance(wanted, Relist):
                    for event in self._relist(machine):
                        yield event
                else:
                    with closing(self._stream(machine, wanted, stop, opened)) as events:
                        for event in events:
                            yield event
            except SlothError as error:
                if not stop.is_set():
                    machine.failed(error)

    def _relist(self, machine: Watch) -> Events:
        items: Objects = []
        version = ""
        pages = self.pages(machine.resource, machine.namespace, labels=machine.select.labels, fields=machine.select.fields)
        for page in pages:
            items += page.items
            version = version or page.version
        return machine.listed(items, version)

    def _stream(
        self, machine: Watch, wanted: Follow, stop: threading.Event, opened: Callable[[Body], None] | None
    ) -> Generator[Event, None, None]:
        request, frames = wanted.request, None
        if self._protobuf:
            from sloth.kube.protobuf.negotiation import WatchFrameDecoder

            request, frames = self._protobuf.prefer(request), WatchFrameDecoder()
        with self.transport.stream(request, SILENCE) as body:
            if opened:
                opened(body)
            for piece in body:
                yield from machine.feed(frames.feed(piece) if frames else piece)
                machine.check()
                if stop.is_set():
                    return
                if self._protobuf and frames and not frames.understood:
                    self._protobuf.give_up(request)
                    break
        machine.ended()

    @contextmanager
    def open(self, request: Request, silence: float = SILENCE) -> Iterator[Iterator[bytes]]:
        r"""Stream the body of an answer, such as a log.

        >>> query = [("container", "app"), ("tailLines", "1")]
        >>> with client.open(client.run(client.api.log_request("web-0", query=query))) as chunks:
        ...     b"".join([chunk for chunk in chunks])
        b'GET /\n'
        """
        with self.transport.stream(request, silence) as body:
            yield iter(body)
