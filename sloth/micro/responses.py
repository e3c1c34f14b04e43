"""Builds the headers and the body of a response, for a success and for an error."""

from __future__ import annotations

import logging
from typing import Any

from sloth.micro.actions import Action, ServiceLike
from sloth.micro.asgi_types_and_helpers import Headers, Scope, Send, respond_fault
from sloth.micro.codecs import JSON, Codec
from sloth.micro.context import PARTIAL_HEADER, Context, encode_header
from sloth.micro.faults import PROBLEM_TYPE, Fault
from sloth.micro.files import File, build_file_headers
from sloth.micro.read_and_validate_routes import read_error_type
from sloth.micro.type_coercion import create_coercer
from sloth.micro.type_inspection import Mismatch

log = logging.getLogger("sloth.micro")
Content = tuple[Headers, bytes]
# They describe the answer that was not sent.
_ONLY_FOR_SUCCESS = (b"cache-control", b"expires", b"etag", b"last-modified", b"content-encoding", b"content-disposition")


def encode_response(action: Action, context: Context, codec: Codec, value: Any) -> Content:
    """Encode a response as its declared type. Raises ValueError for another type or an invalid status, and Fault (406)."""
    if not 200 <= context.status <= 599:
        raise ValueError(f"{context.status} is not the status of a response")
    headers = [(b"vary", b"accept")]
    if context.status in (204, 304) or (value is None and 300 <= context.status < 400):
        return headers, b""
    if action.returns is File:
        described = build_file_headers(value) | {"x-content-type-options": "nosniff"}
        own = dict(context.answer_headers)
        headers = [encode_header(name, text) for name, text in described.items() if name.encode() not in own]
        # Safari shows no PDF in a sandbox. With parameters, the type could end in `, text/html`, which browsers would prefer.
        is_pdf = value.media_type == "application/pdf"
        if not (value.trusted or is_pdf):  # browsers apply every policy, so a middleware's own policy does not lift the sandbox
            headers.append((b"content-security-policy", b"sandbox"))
        return headers, value.content
    headers.append((b"content-type", codec.media_type.encode()))
    try:
        return headers, codec.encode(action.shape(value))
    except Mismatch as mismatch:
        raise ValueError(f"{action.source}: the response is not of its declared type: {mismatch}") from None
    except (OverflowError, RecursionError):  # MessagePack's integers end at 64 bits, JSON's do not
        raise Fault(406, f"the response does not fit into {codec.media_type}", field="accept") from None


def add_context_headers(headers: Headers, context: Context) -> Headers:
    """Add the headers that guards, middleware and the handler have set."""
    headers += context.answer_headers
    if context.missing:
        headers = [header for header in headers if header[0] != b"cache-control"]
        headers += [encode_header(PARTIAL_HEADER, ", ".join(context.missing)), (b"cache-control", b"no-store")]
    return headers


class ErrorWriter:
    """Sends a fault as the service's own `error_body`, or as problem details if it has none or the caller asks for them."""

    def __init__(self, service: ServiceLike) -> None:
        kind = read_error_type(type(service))
        self._service = service
        self._shape = None if kind is None else create_coercer(kind)

    async def send(self, context: Context, scope: Scope, send: Send, fault: Fault) -> None:
        """Send the fault as the response, with the headers that were set before the fault."""
        kept = [header for header in context.answer_headers if header[0] not in _ONLY_FOR_SUCCESS]
        own_body = None
        if self._shape and PROBLEM_TYPE not in context.headers.get("accept", ""):
            try:
                own_body = JSON.encode(self._shape(self._service.error_body(fault)))
            except Exception:
                log.exception("%s: error_body failed", context.route)
        await respond_fault(scope, send, fault, kept, own_body)
