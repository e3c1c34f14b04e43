"""Converts errors to HTTP responses. The body is the envelope that commands print with `--output json`."""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence
from typing import Any, Literal

from fastapi import FastAPI
from fastapi.exceptions import RequestValidationError
from pydantic import BaseModel
from starlette.exceptions import HTTPException
from starlette.requests import HTTPConnection
from starlette.responses import Response

from sloth import errors
from sloth.errors import InternalError, ManyErrors, SlothError
from sloth.kube import ApiError
from sloth.model.redaction import redact
from sloth.runtime.show_errors import as_failure
from sloth.terminal.json_view import format_json_envelope, list_individual_errors
from sloth.web.login.redact_errors_for_team import explain_api_rejection, hide_server_details

MAX_BODY_BYTES = 8 << 20  # bytes
_THEN_VALIDATE = ", then run `sloth validate`"
_log = logging.getLogger(__name__)
_BY_CLASS: tuple[tuple[type[SlothError], int], ...] = (
    (errors.UsageError, 400),
    (errors.ConfigError, 422),
    (errors.KubernetesError, 409),
    (errors.StateError, 409),
    (errors.InternalError, 500),
)
_BY_CODE = {
    "fleet/not-found": 404,
    "fleet/no-release": 404,
    "assistant/no-plan": 404,
    "web/no-change": 404,
    "web/no-plan": 404,
    "web/forbidden": 403,
    "fleet/identity-unproved": 403,
    "web/invalid-request": 422,
    "web/spec-field": 403,
    "web/spec-unknown": 409,
    "web/spec-not-applied": 409,
}
# pydantic's types of errors, as the rest of a sentence about a field.
_VALIDATION_MESSAGES = {
    "missing": "is missing",
    "extra_forbidden": "is not a known field",
    "greater_than": "must be more than {gt}",
    "greater_than_equal": "must be at least {ge}",
    "less_than": "must be less than {lt}",
    "less_than_equal": "must be at most {le}",
    "string_too_short": "is too short: the minimum length is {min_length}",
    "string_too_long": "is too long: the maximum length is {max_length}",
    "too_short": "has too few items: the minimum is {min_length}",
    "too_long": "has too many items: the maximum is {max_length}",
    "literal_error": "must be {expected}",
    "union_tag_invalid": "must have one of these as {discriminator}: {expected_tags}",
    "json_invalid": "is not valid JSON",
    **dict.fromkeys(("int_type", "int_parsing", "int_from_float"), "must be a whole number"),
}


class Refusal(errors.UsageError):
    """An error of the server itself, with its HTTP status."""

    def __init__(
        self, status: int, code: str, summary: str, *, hint: str, detail: str = "", headers: Mapping[str, str] | None = None
    ) -> None:
        super().__init__(code, summary, hint=hint, detail=detail)
        self.status, self.headers = status, headers


class Problem(BaseModel):
    """An error. `sloth explain CODE` prints the explanation."""

    code: str
    summary: str
    detail: str
    where: str
    hint: str
    exit: int


class Failure(BaseModel):
    """The body of every response with a status of 400 or more."""

    apiVersion: str
    kind: str
    ok: Literal[False]
    data: Any
    warnings: list[str]
    errors: list[Problem]


def convert_exception(error: BaseException) -> SlothError | ManyErrors:
    """Convert any exception to an error for the caller. The traceback of an internal error goes only to the server's log."""
    if isinstance(error, RequestValidationError):
        return build_validation_error([_explain_invalid_field(each) for each in error.errors()[:20]])
    if isinstance(error, HTTPException):
        if error.status_code in (401, 413):
            return build_too_large_error() if error.status_code == 413 else build_not_logged_in_error()
        return Refusal(
            error.status_code, "web/invalid-request", error.detail.lower(), hint="see /api/docs", headers=error.headers
        )
    failure = as_failure(error)
    if isinstance(failure, ApiError):
        return explain_api_rejection(failure)
    if isinstance(failure, InternalError):
        _log.error("%s\n%s", failure.summary, redact(failure.detail))
        return InternalError(failure.code, f"internal error: {type(error).__name__}", hint="report the output of `sloth ui`")
    for each in list_individual_errors(failure):  # the text may exist only in an editor, where no command reaches it
        each.hint = "replace the tab with spaces" if each.code == "config/tab" else each.hint.removesuffix(_THEN_VALIDATE)
    return hide_server_details(failure) if isinstance(failure, SlothError) else failure


def build_validation_error(faults: Sequence[str]) -> Refusal:
    """Return the error for a request with wrong values. Each fault is a sentence about one field."""
    first, *others = dict.fromkeys(faults)
    return Refusal(422, "web/invalid-request", first, detail="\n".join(others), hint="correct the value, and try again")


def _explain_invalid_field(fault: Mapping[str, Any]) -> str:
    """Describe a pydantic error in a sentence. The input is left out, because the input may be a password."""
    names = [step for step in fault["loc"][1:] if isinstance(step, str)]
    demand = _VALIDATION_MESSAGES.get(fault["type"], "is not valid").format_map(fault.get("ctx", {}))
    return f"`{names[-1]}` {demand}" if names else f"the request {demand}"


def serialize_error(error: BaseException) -> dict[str, object]:
    """Return the JSON form of an error that ends a stream."""
    return list_individual_errors(convert_exception(error))[0].as_dict()


def build_too_large_error() -> Refusal:
    return Refusal(413, "web/too-large", f"the body is larger than {MAX_BODY_BYTES >> 20} MiB", hint="send it in smaller parts")


def build_not_logged_in_error() -> Refusal:
    hint, headers = "log in, or send a token of `sloth ui tokens create`", {"WWW-Authenticate": "Bearer"}
    return Refusal(401, "web/not-logged-in", "you are not logged in", hint=hint, headers=headers)


def build_error_response(error: BaseException) -> Response:
    failure = convert_exception(error)
    first = list_individual_errors(failure)[0]
    headers = first.headers if isinstance(first, Refusal) else None
    return Response(format_json_envelope("Error", error=failure), _choose_http_status(first), headers, "application/json")


def _choose_http_status(error: SlothError) -> int:
    if isinstance(error, Refusal):
        return error.status
    if isinstance(error, ApiError):
        # A cluster's 401 is not the end of the caller's session here.
        return error.status if 400 <= error.status < 500 and error.status != 401 else 502
    return _BY_CODE.get(error.code) or next((status for kind, status in _BY_CLASS if isinstance(error, kind)), 502)


def register_error_handlers(app: FastAPI) -> None:
    async def handle(connection: HTTPConnection, error: Exception) -> Response:
        return build_error_response(error)

    for kind in (SlothError, ManyErrors, HTTPException, RequestValidationError, Exception):
        app.add_exception_handler(kind, handle)
