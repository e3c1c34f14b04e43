"""Defines a request to an API server, and derives the request's subject: verb, kind and object.

Source: kubernetes.io, "Kubernetes API Concepts" (resource URIs) and "Authorization" (request verbs).
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Self
from urllib.parse import unquote, urlencode

import msgspec

from sloth.files.msgspec_thread_safety import prepare

APPLY_PATCH = "application/apply-patch+yaml"
_VERBS = {"GET": "get", "HEAD": "get", "POST": "create", "PUT": "replace", "PATCH": "patch", "DELETE": "delete"}
_CONNECT = frozenset({"exec", "attach", "portforward", "proxy"})
_NAMESPACE_SUBRESOURCES = frozenset({"status", "finalize"})
# They are created to be answered; nothing of them is kept (the groups authorization.k8s.io and authentication.k8s.io).
_REVIEW_RESOURCES = frozenset({
    "subjectaccessreviews", "selfsubjectaccessreviews", "localsubjectaccessreviews", "selfsubjectrulesreviews",
    "selfsubjectreviews", "tokenreviews",
})  # fmt: skip


class Request(msgspec.Struct, frozen=True):
    """One HTTP request. `path` begins with a slash. `what` describes the request where its path and method do not.

    `twice`: it may be sent again when its connection broke, though its method alone would not say so.
    """

    method: str
    path: str
    query: tuple[tuple[str, str], ...] = ()
    headers: Mapping[str, str] = msgspec.field(default_factory=dict)
    body: bytes = b""
    what: str = ""
    twice: bool = False

    @property
    def target(self) -> str:
        """Path and query, encoded."""
        return f"{self.path}?{urlencode(self.query)}" if self.query else self.path

    @property
    def repeatable(self) -> bool:
        """Whether the request is idempotent, so that it may be retried after a broken connection.

        A server-side apply is idempotent; other patches and creations are not (RFC 9110, 9.2.2; RFC 5789, 2).
        """
        return self.method in {"GET", "PUT", "DELETE"} or self.headers.get("Content-Type") == APPLY_PATCH

    def describe(self) -> str:
        """The request in words, for failures: `get pods default/web`."""
        subject = parse_request_subject(self)
        qualified_name = "/".join(filter(None, (subject.namespace, subject.name)))
        return self.what or (f"{subject.verb} {subject.kind} {qualified_name}".rstrip() if subject.kind else self.target)

    def with_headers(self, more: Mapping[str, str]) -> Self:
        """Return a copy of the request with additional headers."""
        return msgspec.structs.replace(self, headers={**self.headers, **more})


class Subject(msgspec.Struct, frozen=True):
    """What a request acts on. `kind` is as in RBAC (`deployments.apps`), empty for other paths; a collection has no `name`."""

    verb: str
    kind: str = ""
    namespace: str = ""
    name: str = ""
    subresource: str = ""
    changes: bool = False
    """Whether it may change something, a dry run included: commands in pods and tunnels into them count."""

    @property
    def is_connection(self) -> bool:
        """Whether the request opens a connection to a pod, a Service or a node, instead of writing an object."""
        return self.verb == "connect"


class _Meta(msgspec.Struct):
    name: str = ""
    generateName: str = ""
    namespace: str = ""


class _Body(msgspec.Struct):
    metadata: _Meta | None = None
    dryRun: list[str] | None = None


def parse_request_subject(request: Request) -> Subject:
    """Derive a request's subject from its method, path and query. The body is read only for the name of a created object."""
    parts = [unquote(part) for part in request.path.strip("/").split("/")]
    group, rest = _split_api_path(parts)
    changing = request.method not in ("GET", "HEAD")
    if not rest:
        return Subject(_VERBS.get(request.method, request.method.lower()), changes=changing)
    namespace = ""
    if rest[0] == "namespaces" and len(rest) > 2 and rest[2] not in _NAMESPACE_SUBRESOURCES:
        namespace, rest = rest[1], rest[2:]
    plural, name, subresource = [*rest[:2], "/".join(rest[2:]), "", ""][:3] if len(rest) > 2 else [*rest, "", ""][:3]
    verb = _determine_verb(request, name, subresource)
    if verb == "create" and not name:
        meta = _decode_body(request).metadata or _Meta()
        name = meta.name or (f"{meta.generateName}*" if meta.generateName else "")
    return Subject(
        verb,
        f"{plural}.{group}" if group else plural,
        namespace,
        name,
        subresource,
        (changing and plural not in _REVIEW_RESOURCES) or verb == "connect",
    )


def is_dry_run(request: Request) -> bool:
    """Return whether the request is a dry run, according to its query or, for a deletion, the options in its body."""
    return any(key == "dryRun" for key, _ in request.query) or (request.method == "DELETE" and bool(_decode_body(request).dryRun))


def _split_api_path(parts: list[str]) -> tuple[str, list[str]]:
    """Return the API group of a path, and the path segments after the version."""
    if parts[0] == "api" and len(parts) > 2:
        return "", parts[2:]
    if parts[0] == "apis" and len(parts) > 3:
        return parts[1], parts[3:]
    return "", []


def _determine_verb(request: Request, name: str, subresource: str) -> str:
    if subresource.partition("/")[0] in _CONNECT:
        return "connect"
    if request.method == "GET":
        if ("watch", "true") in request.query:
            return "watch"
        return "get" if name else "list"
    if request.method == "DELETE" and not name:
        return "deletecollection"
    if request.headers.get("Content-Type") == APPLY_PATCH:
        return "apply"
    return _VERBS.get(request.method, request.method.lower())


def _decode_body(request: Request) -> _Body:
    try:
        return msgspec.json.decode(request.body, type=prepare(_Body)) if request.body else _Body()
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return _Body()
