"""Handles the requests of the fake API server: resolves paths to objects, and responds in the API's formats."""

from __future__ import annotations

import base64
import hashlib
import json
import threading
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import unquote

from sloth.install_hints import extra_hint
from sloth.kube.resource import Resource
from sloth.kube.shape import Shape, served
from sloth.testing import kube_discovery, kube_logs, kube_patch, kube_workloads
from sloth.testing.kube_patch import Refused
from sloth.testing.kube_select import selected, table
from sloth.testing.kube_state import Change, State


def _decode_protobuf(body: bytes) -> Any:
    """Decode a request's body. Raises ValueError, and Refused if the extra is not installed."""
    try:
        from sloth.kube.protobuf.decoding import NotUnderstoodError, decode
    except ImportError as error:
        message = f"the fake API server needs the extra `protobuf` to read this request: {extra_hint('protobuf')}"
        raise Refused(415, "UnsupportedMediaType", message) from error
    try:
        return decode(body)
    except NotUnderstoodError as error:
        raise ValueError from error


@dataclass(slots=True)
class Reply:
    """An HTTP response. The body is either bytes or an iterator of chunks."""

    status: int
    body: bytes | Iterator[bytes]
    headers: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Asked:
    """A parsed HTTP request. Header names are in lower case."""

    method: str
    path: str
    query: Mapping[str, str]
    headers: Mapping[str, str]
    body: bytes

    def document(self) -> Any:
        """Decode the body from JSON, or from protobuf, which kubectl uses for built-in kinds. Raises Refused."""
        try:
            if self.body.startswith(b"k8s\0"):
                return _decode_protobuf(self.body)
            return json.loads(self.body)
        except ValueError as error:
            raise Refused(400, "BadRequest", "the object provided is unrecognized") from error

    @property
    def as_table(self) -> bool:
        """Whether the client requests the Table format."""
        return "as=Table" in self.headers.get("accept", "")

    @property
    def included(self) -> str:
        """How much of each object is included in the rows of a table."""
        return self.query.get("includeObject", "Metadata")

    @property
    def manager(self) -> str:
        """The field manager."""
        return self.query.get("fieldManager", "unknown")

    @property
    def dry(self) -> bool:
        """Whether the request is a dry run."""
        return bool(self.query.get("dryRun"))


@dataclass(frozen=True, slots=True)
class _Target:
    resource: Resource
    namespace: str
    name: str
    part: str


def reply(state: State, asked: Asked, user: str | None, stopping: threading.Event) -> Reply:
    """Respond to one request. Failures are returned as Status objects."""
    try:
        if user is None:
            raise Refused(401, "Unauthorized", "Unauthorized")
        with state.lock:
            return _fixed(state, asked) or _review(state, asked, user) or _objects(state, asked, stopping)
    except Refused as refused:
        status = {
            "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "message": refused.message,
            "reason": refused.reason, "code": refused.status, "details": {"causes": refused.causes},
        }  # fmt: skip
        return _json(status, refused.status)


def _json(value: Any, status: int = 200, **headers: str) -> Reply:
    return Reply(status, dumps(value), {"Content-Type": "application/json", **headers})


def dumps(value: Any) -> bytes:
    """Encode the value as compact JSON."""
    return json.dumps(value, separators=(",", ":")).encode()


def _fixed(state: State, asked: Asked) -> Reply | None:
    """Serve the paths that do not address objects, such as discovery, health and version. Return None for other paths."""
    if asked.path in ("/api", "/apis"):
        return _discovery(state, asked)
    if asked.path.count("/") < 4 and (kinds := kube_discovery.one(state.resources, asked.path)):
        return _json(kinds)
    if asked.path in ("/readyz", "/livez"):
        return Reply(200, b"ok", {"Content-Type": "text/plain"})
    if asked.path == "/version":
        return _json({"major": "1", "minor": "36", "gitVersion": "v1.36.0"})
    if asked.path == "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews":
        return _json({**asked.document(), "status": {"allowed": True}}, 201)
    return None


def _review(state: State, asked: Asked, user: str) -> Reply | None:
    found = kube_workloads.reviews(state, asked.path, asked.document(), user) if asked.method == "POST" else None
    return _json(found, 201) if found else None


def _objects(state: State, asked: Asked, stopping: threading.Event) -> Reply:
    target = _parse(state, asked.path)
    if target.name:
        return _one(state, asked, target, stopping)
    if asked.method == "GET":
        watch = asked.query.get("watch") == "true"
        return _watch(state, asked, target, stopping) if watch else _list(state, asked, target)
    if asked.method == "POST":
        return _json(state.create(target.resource, target.namespace, asked.document(), asked.manager, dry=asked.dry), 201)
    raise Refused(405, "MethodNotAllowed", "the server does not allow this method on the requested resource")


def _parse(state: State, path: str) -> _Target:
    parts = [unquote(part) for part in path.strip("/").split("/")]
    try:
        group, version, *rest = ["", *parts[1:]] if parts[0] == "api" else parts[1:]
    except ValueError as error:
        raise Refused(404, "NotFound", "the server could not find the requested resource") from error
    namespace = ""
    if rest[:1] == ["namespaces"] and len(rest) > 2:
        namespace, rest = rest[1], rest[2:]
    plural, name, part = [*rest, "", "", ""][:3]
    return _Target(state.resource(group, version, plural), namespace, name, part)


def _one(state: State, asked: Asked, target: _Target, stopping: threading.Event) -> Reply:
    resource, namespace, name = target.resource, target.namespace, target.name
    if target.part == "scale":
        live = state.get(resource, namespace, name)
        return _json(
            kube_workloads.scale(
                state, resource, live, method=asked.method, body=asked.body, manager=asked.manager, dry=asked.dry
            )
        )
    if resource.plural == "pods" and target.part in ("eviction", "log"):
        return _of_pod(state, asked, target, stopping)
    if asked.method == "GET":
        item = state.get(resource, namespace, name)
        return _json(table(state.get_columns(resource), [item], asked.included) if asked.as_table else item)
    if asked.method == "DELETE":
        return _json(state.delete(resource, namespace, name, asked.document() if asked.body else {}))
    if asked.headers.get("content-type") == "application/apply-patch+yaml":
        made = (resource.group, resource.plural, namespace, name) not in state.objects
        force = asked.query.get("force") == "true"
        item = state.apply(resource, namespace, name, asked.document(), asked.manager, force=force, dry=asked.dry)
        return _json(item, 201 if made else 200)
    live = state.get(resource, namespace, name)
    item = asked.document() if asked.method == "PUT" else _patched(live, asked, resource, state.shape(resource))
    item = _part(live, item, target.part)
    return _json(state.update(resource, namespace, name, item, asked.manager, dry=asked.dry, part=target.part))


def _of_pod(state: State, asked: Asked, target: _Target, stopping: threading.Event) -> Reply:
    pod = state.get(target.resource, target.namespace, target.name)
    if target.part == "eviction":
        return _json(kube_workloads.evict(state, target.resource, pod, asked.document()), 201)
    return Reply(200, kube_logs.log(state, pod, asked.query, stopping), {"Content-Type": "text/plain"})


def _patched(live: dict[str, Any], asked: Asked, resource: Resource, shape: Shape) -> Any:
    kind, patch = asked.headers.get("content-type", ""), asked.document()
    if kind == "application/merge-patch+json":
        return kube_patch.merge_patch(live, patch)
    if kind == "application/json-patch+json":
        return kube_patch.json_patch(live, patch)
    if kind == "application/strategic-merge-patch+json" and resource in served():
        return kube_patch.strategic(live, patch, shape)
    raise Refused(415, "UnsupportedMediaType", f"the body of the request was in an unknown format: {kind}")


def _part(live: dict[str, Any], item: dict[str, Any], sub: str) -> dict[str, Any]:
    """Apply only the status for a request to the `status` subresource, and everything but the status for other requests."""
    if sub == "status":
        return {
            **live,
            "status": item.get("status", {}),
            "metadata": {**live["metadata"], "resourceVersion": item["metadata"].get("resourceVersion")},
        }
    return {
        **{key: value for key, value in item.items() if key != "status"},
        **({"status": live["status"]} if "status" in live else {}),
    }


def _list(state: State, asked: Asked, target: _Target) -> Reply:
    query, resource = asked.query, target.resource
    items = [item for item in state.listed(resource, target.namespace) if selected(item, query)]
    limit, version, start = int(query.get("limit") or 0), state.version, 0
    if query.get("continue"):
        version, start = json.loads(base64.urlsafe_b64decode(query["continue"]))
        if version < state.floor:
            raise Refused(410, "Expired", "The provided continue parameter is too old to display a consistent list result.")
    meta: dict[str, Any] = {"resourceVersion": str(version)}
    if limit and start + limit < len(items):
        meta["continue"] = base64.urlsafe_b64encode(dumps([version, start + limit])).decode()
        meta["remainingItemCount"] = len(items) - start - limit
    page = items[start : start + limit if limit else None]
    if asked.as_table:
        return _json({**table(state.get_columns(resource), page, asked.included), "metadata": meta})
    bare = [{key: value for key, value in item.items() if key not in ("apiVersion", "kind")} for item in page]
    return _json({"kind": f"{resource.kind}List", "apiVersion": resource.api_version, "metadata": meta, "items": bare})


def _watch(state: State, asked: Asked, target: _Target, stopping: threading.Event) -> Reply:
    """Start a watch from a resource version.

    Without a version, all existing objects are sent first (kubernetes.io, "Kubernetes API Concepts", Semantics for watch).
    """
    query, kind = asked.query, {"Content-Type": "application/json"}
    streaming = query.get("sendInitialEvents")  # as newer client-go asks for: the end of the list is a bookmark
    whole = streaming == "true" or (query.get("resourceVersion", "0") in ("", "0") and streaming != "false")
    since = state.version if whole else int(query.get("resourceVersion") or state.version)
    if since < state.floor:
        return Reply(200, iter([_gone(f"too old resource version: {since} ({state.floor})")]), kind)
    there = state.listed(target.resource, target.namespace) if whole else []
    first = [("ADDED", item) for item in there if selected(item, query)]
    if streaming == "true":
        first.append(("BOOKMARK", _mark(target.resource, since, {"k8s.io/initial-events-end": "true"})))
    return Reply(200, _events(state, asked, target, stopping, (since, first)), kind)


def _mark(resource: Resource, version: int, notes: Mapping[str, str]) -> dict[str, Any]:
    meta = {"resourceVersion": str(version), **({"annotations": notes} if notes else {})}
    return {"kind": resource.kind, "apiVersion": resource.api_version, "metadata": meta}


def _gone(message: str) -> bytes:
    """Return the 410 error event of a watch. A real server also sends this event inside a response with status 200."""
    status = {"kind": "Status", "code": 410, "reason": "Expired", "message": message}
    return dumps({"type": "ERROR", "object": status}) + b"\n"


def _events(
    state: State, asked: Asked, target: _Target, stopping: threading.Event, start: tuple[int, list[tuple[str, dict[str, Any]]]]
) -> Iterator[bytes]:
    """Yield the events of a watch. `start` holds a version and the events up to that version; later changes follow."""
    head, resource = True, target.resource
    since, new = start
    while not stopping.is_set():
        lines = []
        for word, item in new:
            # As a real server does it: titles once.
            tabled = asked.as_table and word != "BOOKMARK"
            shown = table(state.get_columns(resource), [item], asked.included, head=head) if tabled else item
            lines.append(dumps({"type": word, "object": shown}) + b"\n")
            head = head and not tabled
        if lines:
            yield b"".join(lines)
        changes, at, expired = _news(state, since, stopping)
        if expired:
            yield _gone("the history is gone")
            return
        new = [found for change in changes if (found := _seen(change, resource, target.namespace, asked.query))]
        if not new and asked.query.get("allowWatchBookmarks") == "true" and at > since:
            new = [("BOOKMARK", _mark(resource, at, {}))]
        since = at


def _news(state: State, since: int, stopping: threading.Event) -> tuple[list[Change], int, bool]:
    """Wait for changes after `since`. Return the changes, the current version, and whether `since` has expired."""
    with state.lock:
        state.lock.wait_for(lambda: stopping.is_set() or state.version > since or state.floor > since)
        return [change for change in state.history if change.version > since], state.version, state.floor > since


def _seen(change: Change, resource: Resource, namespace: str, query: Mapping[str, str]) -> tuple[str, dict[str, Any]] | None:
    """Return the watch event for a change, or None. Entering the selection is ADDED, and leaving the selection is DELETED."""
    if (change.resource.group, change.resource.plural) != (resource.group, resource.plural) or namespace not in (
        "",
        change.namespace,
    ):
        return None
    was, now = change.before is not None and selected(change.before, query), selected(change.object, query)
    kind = change.type
    if kind == "MODIFIED":
        kind = "MODIFIED" if was and now else "ADDED" if now else "DELETED" if was else ""
    elif not now:
        kind = ""
    return (kind, change.object) if kind else None


def _discovery(state: State, asked: Asked) -> Reply:
    core = asked.path == "/api"
    if "as=APIGroupDiscoveryList" not in asked.headers.get("accept", ""):
        return _json(kube_discovery.names(state.resources, core=core))
    document = dumps(kube_discovery.aggregated(state.resources, core=core))
    tag = f'"{hashlib.sha256(document).hexdigest()}"'
    if asked.headers.get("if-none-match") == tag:
        return Reply(304, b"", {"ETag": tag})
    return Reply(200, document, {"Content-Type": kube_discovery.AGGREGATED, "ETag": tag})
