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

from sloth.install_hints import suggest_extra_install
from sloth.kube.merge_schema import MergeSchema, list_builtin_resources
from sloth.kube.resource import Resource
from sloth.testing import fake_kube_discovery, fake_kube_patch, fake_kube_pod_logs, fake_kube_scale_evict_auth
from sloth.testing.fake_kube_object_store import Change, State
from sloth.testing.fake_kube_patch import Refused
from sloth.testing.fake_kube_selectors_tables import build_table, matches_selectors


def _decode_protobuf(body: bytes) -> Any:
    """Decode a request's body. Raises ValueError, and Refused if the extra is not installed."""
    try:
        from sloth.kube.protobuf.decoding import NotUnderstoodError, decode
    except ImportError as error:
        message = f"the fake API server needs the extra `protobuf` to read this request: {suggest_extra_install('protobuf')}"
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
class ParsedRequest:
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
    def wants_table(self) -> bool:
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


def handle_request(state: State, asked: ParsedRequest, user: str | None, stopping: threading.Event) -> Reply:
    """Respond to one request. Failures are returned as Status objects."""
    try:
        if user is None:
            raise Refused(401, "Unauthorized", "Unauthorized")
        with state.lock:
            return _serve_fixed_path(state, asked) or _serve_review(state, asked, user) or _serve_resource(state, asked, stopping)
    except Refused as refused:
        status = {
            "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "message": refused.message,
            "reason": refused.reason, "code": refused.status, "details": {"causes": refused.causes},
        }  # fmt: skip
        return _build_json_reply(status, refused.status)


def _build_json_reply(value: Any, status: int = 200, **headers: str) -> Reply:
    return Reply(status, encode_json(value), {"Content-Type": "application/json", **headers})


def encode_json(value: Any) -> bytes:
    """Encode the value as compact JSON."""
    return json.dumps(value, separators=(",", ":")).encode()


def _serve_fixed_path(state: State, asked: ParsedRequest) -> Reply | None:
    """Serve the paths that do not address objects, such as discovery, health and version. Return None for other paths."""
    if asked.path in ("/api", "/apis"):
        return _serve_discovery(state, asked)
    if asked.path.count("/") < 4 and (kinds := fake_kube_discovery.list_api_resources(state.resources, asked.path)):
        return _build_json_reply(kinds)
    if asked.path in ("/readyz", "/livez"):
        return Reply(200, b"ok", {"Content-Type": "text/plain"})
    if asked.path == "/version":
        return _build_json_reply({"major": "1", "minor": "36", "gitVersion": "v1.36.0"})
    if asked.path == "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews":
        return _build_json_reply({**asked.document(), "status": {"allowed": True}}, 201)
    return None


def _serve_review(state: State, asked: ParsedRequest, user: str) -> Reply | None:
    found = (
        fake_kube_scale_evict_auth.serve_auth_review(state, asked.path, asked.document(), user)
        if asked.method == "POST"
        else None
    )
    return _build_json_reply(found, 201) if found else None


def _serve_resource(state: State, asked: ParsedRequest, stopping: threading.Event) -> Reply:
    target = _parse_resource_path(state, asked.path)
    if target.name:
        return _serve_object(state, asked, target, stopping)
    if asked.method == "GET":
        watch = asked.query.get("watch") == "true"
        return _serve_watch(state, asked, target, stopping) if watch else _serve_list(state, asked, target)
    if asked.method == "POST":
        return _build_json_reply(
            state.create(target.resource, target.namespace, asked.document(), asked.manager, dry=asked.dry), 201
        )
    raise Refused(405, "MethodNotAllowed", "the server does not allow this method on the requested resource")


def _parse_resource_path(state: State, path: str) -> _Target:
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


def _serve_object(state: State, asked: ParsedRequest, target: _Target, stopping: threading.Event) -> Reply:
    resource, namespace, name = target.resource, target.namespace, target.name
    if target.part == "scale":
        live = state.get(resource, namespace, name)
        return _build_json_reply(
            fake_kube_scale_evict_auth.serve_scale(
                state, resource, live, method=asked.method, body=asked.body, manager=asked.manager, dry=asked.dry
            )
        )
    if resource.plural == "pods" and target.part in ("eviction", "log"):
        return _serve_pod_subresource(state, asked, target, stopping)
    if asked.method == "GET":
        item = state.get(resource, namespace, name)
        return _build_json_reply(build_table(state.get_columns(resource), [item], asked.included) if asked.wants_table else item)
    if asked.method == "DELETE":
        return _build_json_reply(state.delete(resource, namespace, name, asked.document() if asked.body else {}))
    if asked.headers.get("content-type") == "application/apply-patch+yaml":
        made = (resource.group, resource.plural, namespace, name) not in state.objects
        force = asked.query.get("force") == "true"
        item = state.apply(resource, namespace, name, asked.document(), asked.manager, force=force, dry=asked.dry)
        return _build_json_reply(item, 201 if made else 200)
    live = state.get(resource, namespace, name)
    item = asked.document() if asked.method == "PUT" else _apply_patch(live, asked, resource, state.shape(resource))
    item = _limit_to_subresource(live, item, target.part)
    return _build_json_reply(state.update(resource, namespace, name, item, asked.manager, dry=asked.dry, part=target.part))


def _serve_pod_subresource(state: State, asked: ParsedRequest, target: _Target, stopping: threading.Event) -> Reply:
    pod = state.get(target.resource, target.namespace, target.name)
    if target.part == "eviction":
        return _build_json_reply(fake_kube_scale_evict_auth.evict_pod(state, target.resource, pod, asked.document()), 201)
    return Reply(200, fake_kube_pod_logs.read_log(state, pod, asked.query, stopping), {"Content-Type": "text/plain"})


def _apply_patch(live: dict[str, Any], asked: ParsedRequest, resource: Resource, shape: MergeSchema) -> Any:
    kind, patch = asked.headers.get("content-type", ""), asked.document()
    if kind == "application/merge-patch+json":
        return fake_kube_patch.merge_patch(live, patch)
    if kind == "application/json-patch+json":
        return fake_kube_patch.json_patch(live, patch)
    if kind == "application/strategic-merge-patch+json" and resource in list_builtin_resources():
        return fake_kube_patch.strategic_merge_patch(live, patch, shape)
    raise Refused(415, "UnsupportedMediaType", f"the body of the request was in an unknown format: {kind}")


def _limit_to_subresource(live: dict[str, Any], item: dict[str, Any], sub: str) -> dict[str, Any]:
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


def _serve_list(state: State, asked: ParsedRequest, target: _Target) -> Reply:
    query, resource = asked.query, target.resource
    items = [item for item in state.listed(resource, target.namespace) if matches_selectors(item, query)]
    limit, version, start = int(query.get("limit") or 0), state.version, 0
    if query.get("continue"):
        version, start = json.loads(base64.urlsafe_b64decode(query["continue"]))
        if version < state.floor:
            raise Refused(410, "Expired", "The provided continue parameter is too old to display a consistent list result.")
    meta: dict[str, Any] = {"resourceVersion": str(version)}
    if limit and start + limit < len(items):
        meta["continue"] = base64.urlsafe_b64encode(encode_json([version, start + limit])).decode()
        meta["remainingItemCount"] = len(items) - start - limit
    page = items[start : start + limit if limit else None]
    if asked.wants_table:
        return _build_json_reply({**build_table(state.get_columns(resource), page, asked.included), "metadata": meta})
    bare = [{key: value for key, value in item.items() if key not in ("apiVersion", "kind")} for item in page]
    return _build_json_reply(
        {"kind": f"{resource.kind}List", "apiVersion": resource.api_version, "metadata": meta, "items": bare}
    )


def _serve_watch(state: State, asked: ParsedRequest, target: _Target, stopping: threading.Event) -> Reply:
    """Start a watch from a resource version.

    Without a version, all existing objects are sent first (kubernetes.io, "Kubernetes API Concepts", Semantics for watch).
    """
    query, kind = asked.query, {"Content-Type": "application/json"}
    streaming = query.get("sendInitialEvents")  # as newer client-go asks for: the end of the list is a bookmark
    whole = streaming == "true" or (query.get("resourceVersion", "0") in ("", "0") and streaming != "false")
    since = state.version if whole else int(query.get("resourceVersion") or state.version)
    if since < state.floor:
        return Reply(200, iter([_build_expired_event(f"too old resource version: {since} ({state.floor})")]), kind)
    there = state.listed(target.resource, target.namespace) if whole else []
    first = [("ADDED", item) for item in there if matches_selectors(item, query)]
    if streaming == "true":
        first.append(("BOOKMARK", _build_bookmark(target.resource, since, {"k8s.io/initial-events-end": "true"})))
    return Reply(200, _stream_watch_events(state, asked, target, stopping, (since, first)), kind)


def _build_bookmark(resource: Resource, version: int, notes: Mapping[str, str]) -> dict[str, Any]:
    meta = {"resourceVersion": str(version), **({"annotations": notes} if notes else {})}
    return {"kind": resource.kind, "apiVersion": resource.api_version, "metadata": meta}


def _build_expired_event(message: str) -> bytes:
    """Return the 410 error event of a watch. A real server also sends this event inside a response with status 200."""
    status = {"kind": "Status", "code": 410, "reason": "Expired", "message": message}
    return encode_json({"type": "ERROR", "object": status}) + b"\n"


def _stream_watch_events(
    state: State,
    asked: ParsedRequest,
    target: _Target,
    stopping: threading.Event,
    start: tuple[int, list[tuple[str, dict[str, Any]]]],
) -> Iterator[bytes]:
    """Yield the events of a watch. `start` holds a version and the events up to that version; later changes follow."""
    head, resource = True, target.resource
    since, new = start
    while not stopping.is_set():
        lines = []
        for word, item in new:
            # As a real server does it: titles once.
            tabled = asked.wants_table and word != "BOOKMARK"
            shown = build_table(state.get_columns(resource), [item], asked.included, head=head) if tabled else item
            lines.append(encode_json({"type": word, "object": shown}) + b"\n")
            head = head and not tabled
        if lines:
            yield b"".join(lines)
        changes, at, expired = _wait_for_changes(state, since, stopping)
        if expired:
            yield _build_expired_event("the history is gone")
            return
        new = [found for change in changes if (found := _convert_to_watch_event(change, resource, target.namespace, asked.query))]
        if not new and asked.query.get("allowWatchBookmarks") == "true" and at > since:
            new = [("BOOKMARK", _build_bookmark(resource, at, {}))]
        since = at


def _wait_for_changes(state: State, since: int, stopping: threading.Event) -> tuple[list[Change], int, bool]:
    """Wait for changes after `since`. Return the changes, the current version, and whether `since` has expired."""
    with state.lock:
        state.lock.wait_for(lambda: stopping.is_set() or state.version > since or state.floor > since)
        return [change for change in state.history if change.version > since], state.version, state.floor > since


def _convert_to_watch_event(
    change: Change, resource: Resource, namespace: str, query: Mapping[str, str]
) -> tuple[str, dict[str, Any]] | None:
    """Return the watch event for a change, or None. Entering the selection is ADDED, and leaving the selection is DELETED."""
    if (change.resource.group, change.resource.plural) != (resource.group, resource.plural) or namespace not in (
        "",
        change.namespace,
    ):
        return None
    was, now = change.before is not None and matches_selectors(change.before, query), matches_selectors(change.object, query)
    kind = change.type
    if kind == "MODIFIED":
        kind = "MODIFIED" if was and now else "ADDED" if now else "DELETED" if was else ""
    elif not now:
        kind = ""
    return (kind, change.object) if kind else None


def _serve_discovery(state: State, asked: ParsedRequest) -> Reply:
    core = asked.path == "/api"
    if "as=APIGroupDiscoveryList" not in asked.headers.get("accept", ""):
        return _build_json_reply(fake_kube_discovery.list_api_groups(state.resources, core=core))
    document = encode_json(fake_kube_discovery.build_aggregated_discovery(state.resources, core=core))
    tag = f'"{hashlib.sha256(document).hexdigest()}"'
    if asked.headers.get("if-none-match") == tag:
        return Reply(304, b"", {"ETag": tag})
    return Reply(200, document, {"Content-Type": fake_kube_discovery.AGGREGATED, "ETag": tag})
