"""Parses and encodes queries and both kinds of HTML form, as lists of values by name. Uses python-multipart for the parts."""

from __future__ import annotations

import secrets
from collections.abc import Mapping
from typing import Any
from urllib.parse import parse_qsl, urlencode

from sloth.micro.faults import Fault
from sloth.micro.files import File, sanitize_received_file

URLENCODED, MULTIPART = "application/x-www-form-urlencoded", "multipart/form-data"
MAX_FIELDS = 1000
Fields = dict[str, list[Any]]  # texts, in which bytes that are not UTF-8 are surrogates, and files


def parse_urlencoded(data: bytes, location: str) -> Fields:
    """Parse a query or a URL-encoded form. Raises Fault (400)."""
    text = data.decode(errors="surrogateescape")
    try:
        pairs = parse_qsl(text, keep_blank_values=True, errors="surrogateescape", max_num_fields=MAX_FIELDS)
    except ValueError:
        raise _too_many_fields_error(location) from None
    fields: Fields = {}
    for key, value in pairs:
        fields.setdefault(key, []).append(value)
    return fields


def parse_form(data: bytes, content_type: str) -> Fields:
    """Parse a URL-encoded or multipart form. Raises Fault (400, 415)."""
    media_type = content_type.partition(";")[0].strip().lower()
    if media_type == URLENCODED or not data:
        return parse_urlencoded(data, "form")
    if media_type != MULTIPART:
        raise Fault(415, f"content-type must be one of {URLENCODED}, {MULTIPART}", field="content-type")
    try:
        return _parse_multipart(data, content_type)
    except (ValueError, KeyError):
        raise Fault(400, f"form: not valid {MULTIPART}", code="malformed", field="form") from None


def encode_form(fields: Mapping[str, list[Any]], *, multipart: bool) -> tuple[bytes, str]:
    """Encode a form, and return the body and its content type."""
    pairs = [(key, value) for key, values in fields.items() for value in values]
    if not (multipart and pairs):
        return urlencode(pairs).encode(), URLENCODED
    boundary, chunks = secrets.token_hex(16), []
    for key, value in pairs:
        head = f"--{boundary}\r\nContent-Disposition: form-data; name={_quote_header_parameter(key)}"
        if isinstance(value, File):
            head += f"; filename={_quote_header_parameter(value.name)}\r\nContent-Type: {value.media_type}"
        chunks += [head.encode(errors="replace"), b"", value.content if isinstance(value, File) else value.encode()]
    return b"\r\n".join([*chunks, f"--{boundary}--\r\n".encode()]), f"{MULTIPART}; boundary={boundary}"


def _quote_header_parameter(name: str) -> str:
    return '"' + name.translate({ord("\\"): "\\\\", ord('"'): '\\"', ord("\r"): "%0D", ord("\n"): "%0A"}) + '"'


def _too_many_fields_error(location: str) -> Fault:
    return Fault(400, f"the {location} has more than {MAX_FIELDS} fields", code="malformed", field=location)


def _parse_multipart(data: bytes, content_type: str) -> Fields:
    from python_multipart.multipart import MultipartParser, parse_options_header  # most services and the gateway never need it

    collector = _PartCollector()
    callbacks: Any = {name: getattr(collector, name) for name in dir(collector) if name.startswith("on_")}
    MultipartParser(parse_options_header(content_type)[1][b"boundary"], callbacks).write(data)
    if not collector.is_complete:  # the parser itself accepts a body that was cut off
        raise ValueError("the last boundary is missing")
    fields: Fields = {}
    for headers, chunks in collector.parts:
        if headers.get(b"content-transfer-encoding", b"").lower() in (b"base64", b"quoted-printable"):  # RFC 7578, 4.7
            raise Fault(415, "the parts of a form must not have a Content-Transfer-Encoding", field="form")
        options, content = parse_options_header(headers[b"content-disposition"])[1], b"".join(chunks)
        values = fields.setdefault(options[b"name"].decode(errors="replace"), [])
        if b"filename" not in options:
            values.append(content.decode(errors="surrogateescape"))
        elif content or options[b"filename"]:  # a browser sends an empty part if no file was chosen
            media_type = headers.get(b"content-type", b"").decode("latin-1")
            values.append(sanitize_received_file(content, media_type, options[b"filename"].decode(errors="replace")))
    return fields


class _PartCollector:
    """Collects the parts of a form through the multipart parser's callbacks."""

    def __init__(self) -> None:
        self.parts: list[tuple[dict[bytes, bytes], list[bytes]]] = []
        self.is_complete = False
        self._name = self._value = b""

    def on_part_begin(self) -> None:
        if len(self.parts) == MAX_FIELDS:
            raise _too_many_fields_error("form")
        self.parts.append(({}, []))

    def on_header_field(self, data: bytes, start: int, end: int) -> None:
        self._name += data[start:end]

    def on_header_value(self, data: bytes, start: int, end: int) -> None:
        self._value += data[start:end]

    def on_header_end(self) -> None:
        self.parts[-1][0][self._name.lower()] = self._value.strip()
        self._name = self._value = b""

    def on_part_data(self, data: bytes, start: int, end: int) -> None:
        self.parts[-1][1].append(data[start:end])

    def on_end(self) -> None:
        self.is_complete = True
