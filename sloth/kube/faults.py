"""Converts the API server's error responses into errors with a hint on what to do next.

The server's `Status` object (API conventions, "Response Status Kind") gives reason, message and causes; where there is none, as
from a proxy in between, the HTTP status does.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

import msgspec

from sloth.errors import KubernetesError, UsageError
from sloth.model.mask_guessable_secrets import is_for_member
from sloth.model.secret import MASK, knows_guessable_value

_REQUEST_WORDS = re.compile(r"(get|list|watch|create|replace|patch|apply|delete|log of) ([a-z][\w.-]*)(?= |$)")  # Resource.words
_WITHOUT_VALUES = (404, 409, 410, 429)  # their messages have only names
_QUOTED_OBJECT = re.compile(r'"(?:\{|map\[)(?>[^"\\]|\\.)*+"')
_MAX_BODY_LENGTH = 600  # characters of a body that is no Status


class Cause(msgspec.Struct, frozen=True):
    """The server's complaint about one field: the field (`spec.replicas`), a reason (`FieldValueInvalid`) and a message."""

    field: str
    reason: str
    message: str


class ApiError(KubernetesError):
    """An error response of the API server: the HTTP `status`, the API's `reason` (`NotFound`), and the `causes` by field."""

    def __init__(
        self,
        code: str,
        summary: str,
        *,
        hint: str,
        detail: str = "",
        where: str = "",
        status: int = 0,
        reason: str = "",
        causes: Sequence[Cause] = (),
    ) -> None:
        super().__init__(code, summary, hint=hint, detail=detail, where=where)
        self.status = status
        self.reason = reason
        self.causes = tuple(causes)
        if status == 401:
            self.exit = 11


class UnknownKindError(UsageError, ApiError):
    """The server has no kind of this name. `except ApiError` catches this error; a command treats it as a usage error."""

    def __init__(self, name: str) -> None:
        summary, hint = f"the cluster has no kind `{name}`", "sloth kube api-resources"
        ApiError.__init__(self, "kube/unknown-kind", summary, hint=hint, status=404, reason="NotFound")


class _Case(msgspec.Struct, frozen=True):
    code: str
    summary: str
    hint: str


_BY_REASON = {
    "NotFound": _Case("kube/not-found", "not found", "sloth kube get KIND --all-namespaces"),
    "AlreadyExists": _Case("kube/exists", "already exists", "sloth kube apply -f FILE updates an existing object"),
    "Conflict": _Case("kube/conflict", "changed by another client in the meantime", "read it again and repeat the change"),
    "Forbidden": _Case("kube/forbidden", "not allowed for this user", "sloth kube can-i VERB KIND"),
    "Unauthorized": _Case("kube/unauthorized", "the cluster does not accept these credentials", "sloth kubeconfig --merge"),
    "Invalid": _Case("kube/invalid", "the object is not valid", "correct these fields"),
    "BadRequest": _Case("kube/bad-request", "the server rejects the request", "correct what the server reports"),
    "Expired": _Case("kube/expired", "the server has forgotten this version of the list", "list again from the beginning"),
    "Gone": _Case("kube/expired", "the server has forgotten this version of the list", "list again from the beginning"),
    "TooManyRequests": _Case("kube/busy", "the cluster is overloaded", "try again in a minute"),
    "MethodNotAllowed": _Case(
        "kube/not-possible", "this kind does not support the operation", "sloth kube api-resources lists the verbs of each kind"
    ),
    "UnsupportedMediaType": _Case(
        "kube/not-possible",
        "this kind does not support the operation",
        "custom resources take no strategic merge patch: use a merge patch or apply",
    ),
}
_BY_STATUS = {
    400: "BadRequest", 401: "Unauthorized", 403: "Forbidden", 404: "NotFound", 405: "MethodNotAllowed", 409: "Conflict",
    410: "Gone", 415: "UnsupportedMediaType", 422: "Invalid", 429: "TooManyRequests",
}  # fmt: skip
# The status Forbidden is also that of admission (apiserver, admission/errors.go); an authorizer begins with `User "NAME"`.
_BY_ADMISSION = {
    "only dynamically provisioned pvc can be resized": _Case(
        "kube/forbidden", "its storage class cannot enlarge a volume", "set its size back to the present one"
    ),
    "is forbidden: (?![Uu]ser )|denied the request": _Case(
        "kube/forbidden", "refused by the cluster's admission control", "correct what the server reports"
    ),
}
_SERVER = _Case("kube/server", "the API server failed", "sloth status")


def build_error_from_status(status: dict[str, Any], http: int, what: str, body: bytes = b"") -> ApiError:
    """Build the ApiError for a Status object. A watch sends such an object inside a response with status 200."""
    http = int(status.get("code") or http)
    reason = str(status.get("reason") or _BY_STATUS.get(http, ""))
    if is_for_member() and knows_guessable_value():
        body = b""  # unlike the API server, a proxy before it may quote the server's credentials
    message = str(status.get("message") or body[:_MAX_BODY_LENGTH].decode(errors="replace").strip() or f"HTTP {http}")
    case = _BY_REASON.get(reason) or _BY_REASON.get(_BY_STATUS.get(http, ""), _SERVER)
    if http >= 500 and "field not declared in schema" in message:
        # What server-side apply answers to an unknown field, though nothing is wrong with the server.
        case = _BY_REASON["Invalid"]
    if http == 403:
        case = next((each for sign, each in _BY_ADMISSION.items() if re.search(sign, message)), case)
    causes = [
        Cause(str(each.get("field", "")), str(each.get("reason", "")), str(each.get("message", "")))
        for each in (status.get("details") or {}).get("causes") or ()
        if isinstance(each, dict)
    ]
    if any(cause.reason == "FieldManagerConflict" for cause in causes):
        case = _Case(
            "kube/owned", "other managers own fields that this would change", "sloth kube apply --force-conflicts takes them over"
        )
    lines = [message, *(f"{cause.field}: {cause.message}" for cause in causes if cause.message not in message)]
    return ApiError(
        case.code,
        f"{what}: {case.summary}",
        hint=_fill_hint_placeholders(case.hint, what),
        detail="\n".join(lines) if http in _WITHOUT_VALUES else _hide_values("\n".join(lines)),
        status=http,
        reason=reason,
        causes=causes,
    )


def _hide_values(message: str) -> str:
    """Redact a message. The server responds to a patch that it cannot decode with the whole stored object."""
    from sloth.model.redaction import redact  # slow to import

    return redact(_QUOTED_OBJECT.sub(lambda found: MASK if "metadata" in found[0] else found[0], message))


def _fill_hint_placeholders(hint: str, what: str) -> str:
    """Replace VERB and KIND in `hint` with the verb and kind from `what` (`get pods default/web`), if it has them."""
    found = _REQUEST_WORDS.match(what)
    if not found:
        return hint
    verb = {"apply": "patch", "replace": "update", "log of": "get"}.get(found[1], found[1])
    return hint.replace("VERB", verb).replace("KIND", found[2])


def parse_status_object(body: bytes) -> dict[str, Any]:
    """The Status object in a body; empty if it has none."""
    try:
        found = msgspec.json.decode(body)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return {}
    return found if isinstance(found, dict) and found.get("kind") == "Status" else {}


class ImmutableFields(KubernetesError):
    """The error `kube/immutable`, with the details that a caller needs to write its own message."""

    can_recreate = False  # deleting the object first would lose nothing
    detail_without_values = ""
