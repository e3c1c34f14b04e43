"""The one error format of services, clients and the gateway: problem details (RFC 9457) with `code` and `field`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from http import HTTPStatus

import msgspec

PROBLEM_TYPE = "application/problem+json"
CLOSE_OFFSET = 4000  # a stream that fails is closed with this number plus the status
_REASON_BYTES = 123  # what fits into a close frame (RFC 6455, 5.5)
_TITLES = {status.value: status.phrase for status in HTTPStatus}
# Python renames some phrases from one version to the next; a code must stay.
_CODES = {413: "too-large", 422: "invalid", 500: "internal", 503: "unavailable", 504: "deadline-exceeded"}


class FieldError(msgspec.Struct, frozen=True):
    """One input that is wrong, such as `lines[0].count`, and why."""

    field: str
    detail: str


class Problem(msgspec.Struct, kw_only=True, omit_defaults=True):
    """An error. `code` is for programs, `detail` for people; `field` names the input that is wrong."""

    title: str = ""
    status: int = 0
    code: str = ""
    detail: str = ""
    field: str = ""
    errors: list[FieldError] = []


class Fault(Exception):
    """An error that the caller may see. A handler raises it, and the client raises it again on the other side."""

    def __init__(
        self,
        status: int,
        detail: str = "",
        *,
        code: str = "",
        field: str = "",
        headers: Mapping[str, str] | None = None,
        errors: Sequence[FieldError] = (),
    ) -> None:
        super().__init__(status, detail)
        self.status = status
        self.title = _TITLES.get(status, "Error")
        self.code = code or _CODES.get(status) or self.title.lower().replace(" ", "-")
        self.detail = str(detail) or self.title
        self.field = field
        self.errors = list(errors) or ([FieldError(field, self.detail)] if field else [])
        self._lists_errors = bool(errors)
        self.headers = dict(headers or {})
        self.public: Fault | None = None  # of a call's fault: what our own caller gets in its place

    def __str__(self) -> str:
        return f"{self.status} {self.code}: {self.detail}"

    def encode(self) -> bytes:
        """Encode the fault as a response body, which has the media type `PROBLEM_TYPE` whatever the caller accepts."""
        detail, field = _replace_surrogates(self.detail), _replace_surrogates(self.field)
        errors = [
            FieldError(_replace_surrogates(it.field), _replace_surrogates(it.detail)) for it in self.errors if self._lists_errors
        ]
        problem = Problem(title=self.title, status=self.status, code=self.code, detail=detail, field=field, errors=errors)
        return msgspec.json.encode(problem)

    @classmethod
    def decode(cls, status: int, body: bytes) -> Fault:
        """Parse the fault in a response. Any other body, such as a proxy's page, gives a fault with only the status."""
        try:
            problem = _decode_problem(body)
        except (msgspec.DecodeError, UnicodeError, RecursionError):
            problem = Problem()
        return cls(status, problem.detail, code=problem.code, field=problem.field, errors=problem.errors)

    def to_close(self) -> tuple[int, str]:
        """The code and reason of a WebSocket's close frame. The reason is the problem, cut to fit."""
        problem = Problem(
            code=self.code[:40],
            detail=_replace_surrogates(self.detail[:_REASON_BYTES]),
            field=_replace_surrogates(self.field[:40]),
        )
        while len(reason := msgspec.json.encode(problem)) > _REASON_BYTES:
            part = "detail" if problem.detail else "field" if problem.field else "code"
            setattr(problem, part, getattr(problem, part)[:-1])
        return CLOSE_OFFSET + self.status, reason.decode()

    @classmethod
    def from_close(cls, code: int, reason: str) -> Fault:
        """The fault of a stream that was closed with another code than 1000."""
        if CLOSE_OFFSET + 400 <= code < CLOSE_OFFSET + 600:
            return cls.decode(code - CLOSE_OFFSET, reason.encode(errors="replace"))
        return cls(503, f"the stream was closed with code {code}")


def _decode_problem(body: bytes) -> Problem:
    members = msgspec.json.decode(body, type=dict)
    try:
        return msgspec.convert(members, Problem)
    except msgspec.ValidationError:  # other APIs have `errors` of their own form
        return msgspec.convert(members | {"errors": []}, Problem)


def _replace_surrogates(text: str) -> str:
    return text.encode(errors="replace").decode()  # a lone surrogate has no UTF-8
