"""Defines how a method's arguments and response are sent over HTTP. The client and the server both use this module."""

from __future__ import annotations

import inspect
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, ClassVar, NamedTuple, Protocol
from urllib.parse import quote, urlencode

import msgspec

from sloth.micro.codecs import Codec, find_body_codec
from sloth.micro.context import Context
from sloth.micro.encode_and_parse_arguments import Parameter, ParameterLocation, read_parameters
from sloth.micro.faults import PROBLEM_TYPE, Fault
from sloth.micro.files import File, build_file_headers, parse_file_body
from sloth.micro.forms import MULTIPART, Fields, encode_form, parse_form, parse_urlencoded
from sloth.micro.provision import Recipe
from sloth.micro.pydantic_models import find_alias_mismatches
from sloth.micro.route_types_and_checks import Rules
from sloth.micro.type_coercion import Coercer, create_coercer
from sloth.micro.type_inspection import Mismatch, find_class, walk_type

PLACEHOLDER = re.compile(r"\{([^{}/]*)\}")

Middleware = Callable[[Context, Callable[[], Awaitable[Any]]], Awaitable[Any]]


class Guard(Protocol):
    """Runs before the request's body is read. Raises Fault or returns False to refuse; may set `context.caller`."""

    async def __call__(self, context: Context, /) -> bool | None: ...


@dataclass(frozen=True)
class Header:
    """`Annotated[str, Header()]`: the argument is a header. `if_match` is read from `if-match`."""

    name: str = ""


@dataclass(frozen=True)
class Query:
    """`Annotated[list[int], Query()]`: the argument is in the query, whatever the method."""

    name: str = ""


@dataclass(frozen=True)
class Body:
    """Marks an argument of a simple type as the request body: `Annotated[str, Body()]`."""

    max_bytes: int | None = field(default=None, kw_only=True)  # in place of the class's `max_body_bytes`


@dataclass(frozen=True)
class Form:
    """Marks an argument as a field of an HTML form: `Annotated[str, Form()]`.

    A Struct or dataclass reads one form field for each of its own fields.
    """

    name: str = ""
    max_bytes: int | None = field(default=None, kw_only=True)  # of the whole form


MARKERS = (Header, Query, Body, Form)


class Request(NamedTuple):
    """An encoded call. `target` is the percent-encoded path with the query. `messages` is what a client sends to a stream."""

    target: str
    headers: dict[str, str]
    body: bytes | None
    messages: AsyncIterator[Any] | None


@dataclass(frozen=True, kw_only=True)
class Action:
    """One method of a service. For a stream, `returns` is the type of one message; 204 has no body."""

    name: str
    method: str
    path: str
    rules: Rules
    websocket: bool
    source: str
    parameters: tuple[Parameter, ...]
    returns: Any
    status: int
    signature: inspect.Signature  # without `self` and provided parameters
    timeout: float | None = None  # seconds
    doc: str = ""
    guards: tuple[Guard, ...] = ()
    use: tuple[Middleware, ...] = ()
    recipes: Mapping[str, Recipe] = field(default_factory=dict, compare=False)
    max_body_bytes: int | None = None
    has_error_body: bool = False

    def find(self, place: ParameterLocation) -> Parameter | None:
        """Return the first parameter that is sent in this part of the request, or None."""
        return next((parameter for parameter in self.parameters if parameter.place == place), None)

    def to_request(self, args: tuple[Any, ...], kwargs: Mapping[str, Any], codec: Codec) -> Request:
        """Build the request for a call. Raises TypeError as the method would, and Fault (422) for an unsendable value."""
        if kwargs or self.recipes or len(args) != len(self.parameters):
            given = self.signature.bind(*args, **kwargs).arguments
        else:
            given = dict(zip(self.signature.parameters, args, strict=True))
        path, query, body, messages = quote(self.path, safe="/{}:@"), [], None, None
        headers = {"accept": "*/*" if self.returns is File else codec.media_type}
        if self.has_error_body:
            headers["accept"] += f", {PROBLEM_TYPE}"
        values = {it.name: given.get(it.name, it.default) for it in self.parameters}
        for parameter in self.parameters:
            value = values[parameter.name]
            if parameter.place == "path":
                path = path.replace(f"{{{quote(parameter.key)}}}", _encode_path_segment(parameter, value))
            elif parameter.place == "messages":
                messages = value
            elif parameter.place == "body":
                body = _write_body(parameter, value, codec, headers)
            elif parameter.place == "query":
                query += [(parameter.key, text) for text in parameter.write(value)]
            elif parameter.place == "header":
                headers.update((parameter.key, _check_header(parameter, text)) for text in parameter.write(value))
        if self.form:
            body, headers["content-type"] = _write_form(self.form, values)
        return Request(f"{path}?{urlencode(query)}" if query else path, headers, body, messages)

    def read_arguments(self, segments: list[str], query: bytes, headers: Mapping[str, str]) -> dict[str, Any]:
        """The arguments in path, query and headers. `segments` are the path's values, in order. Raises Fault (400, 422)."""
        if not self._head_parameters:
            return {}
        locations: dict[str, Fields] = {"query": parse_urlencoded(query, "query") if query else {}, "path": {}, "header": {}}
        for index, name in enumerate(self._placeholders):
            locations["path"][name] = [segments[index]]
        for parameter in self._head_parameters:
            if parameter.place == "header" and parameter.key in headers:
                locations["header"][parameter.key] = [headers[parameter.key]]
            elif parameter.many and parameter.key not in locations["query"]:
                self._refuse_misplaced_list(parameter, locations["query"], headers)
        return read_parameters(self._head_parameters, locations)

    def _refuse_misplaced_list(self, parameter: Parameter, query: Fields, headers: Mapping[str, str]) -> None:
        """Refuse a list that was not sent as repeated query parameters, because an absent list often means "all".

        FastAPI's callers send the list of a DELETE as the body, and axios sends `ids[]=1`.
        """
        key = parameter.key
        has_body = headers.get("content-length", "0") != "0" or "transfer-encoding" in headers
        ignores_body = has_body and self.method == "DELETE" and not (self.body or self.form)
        if ignores_body or (query.keys() & {f"{key}[]", f"{key}[0]"}) - {it.key for it in self._head_parameters}:
            raise parameter.refuse(f"expected in the query, as {key}=1&{key}=2")

    def read_body(self, data: bytes, headers: Mapping[str, str], codecs: Sequence[Codec]) -> dict[str, Any]:
        """The arguments in the body. Raises Fault (400, 415, 422)."""
        body, content_type = self.body, headers.get("content-type", "")
        if body is None:
            return read_parameters(self.form, {"form": parse_form(data, content_type)})
        if not body.takes_files:
            return {body.name: body.decode(data, find_body_codec(content_type, codecs)) if data else body.absent()}
        if content_type.lower().startswith(MULTIPART):  # the handler would store the boundaries as part of the file
            raise Fault(415, "this route takes the file as the whole body, not in a form", field="content-type")
        return {body.name: parse_file_body(data, headers)}

    @cached_property
    def body(self) -> Parameter | None:
        """The parameter that is the body."""
        return self.find("body")

    @cached_property
    def form(self) -> list[Parameter]:
        """The parameters that are in a form."""
        return [parameter for parameter in self.parameters if parameter.place == "form"]

    @cached_property
    def shape(self) -> Coercer:
        """The function that reduces a response, or a message of a stream, to the declared type."""
        return (lambda _: None) if self.returns is type(None) else create_coercer(self.returns)

    @cached_property
    def unreadable_field(self) -> str:
        """The name of a response field that the response's own model could not read back, or ""."""
        classes = map(find_class, walk_type(msgspec.inspect.type_info(self.returns)))
        return next((name for cls in classes for name in find_alias_mismatches(cls)), "")

    @cached_property
    def _head_parameters(self) -> list[Parameter]:
        return [parameter for parameter in self.parameters if parameter.place in ("path", "query", "header")]

    @cached_property
    def _placeholders(self) -> list[str]:
        return PLACEHOLDER.findall(self.path)


def _write_body(parameter: Parameter, value: Any, codec: Codec, headers: dict[str, str]) -> bytes:
    """Encode the body, and add the headers that describe it."""
    if not parameter.takes_files:
        headers["content-type"] = codec.media_type
        is_absent = value is parameter.default and (value is None or value is msgspec.UNSET)
        return b"" if is_absent else parameter.encode(value, codec)
    try:
        headers.update(build_file_headers(value))
    except Mismatch as mismatch:
        raise parameter.refuse(mismatch.reason) from None
    if parse_file_body(value.content, headers) != value:
        raise parameter.refuse("a file's name has no directory and no control character")
    return bytes(value.content)


def _write_form(parameters: Sequence[Parameter], values: Mapping[str, Any]) -> tuple[bytes, str]:
    written: list[tuple[Parameter, list[Any]]] = []
    for parameter in parameters:
        value = values[parameter.name]
        if not all(hasattr(value, member.name) for member in parameter.members):
            raise parameter.refuse(f"a {type(value).__name__} lacks fields of the form")
        pairs = [(member, getattr(value, member.name)) for member in parameter.members] or [(parameter, value)]
        written += [(each, each.write(part)) for each, part in pairs]
    multipart = any(each.takes_files for each, _ in written)
    body, content_type = encode_form({each.key: items for each, items in written}, multipart=multipart)
    arrived = parse_form(body, content_type)
    for each, items in written:
        if arrived.get(each.key, []) != items:
            raise each.refuse("a file needs content or a name, and its name has no directory and no control character")
    return body, content_type


def _encode_path_segment(parameter: Parameter, value: Any) -> str:
    text = "".join(parameter.write(value))
    if text in ("", ".", ".."):  # proxies would turn it into another path
        raise parameter.refuse(f"{text!r} cannot be part of a path")
    return quote(text, safe="")


def _check_header(parameter: Parameter, text: str) -> str:
    if not (text.isascii() and text.isprintable()) or text != text.strip():
        raise parameter.refuse("a header takes printable ASCII only, without blanks at its ends")
    return text


class ServiceLike(Protocol):
    """What the server and the client need from a `Service`. They cannot import that class, because its `client` uses both."""

    max_body_bytes: ClassVar[int]
    threads_per_handler: ClassVar[int]
    pass_headers: ClassVar[Sequence[str]]
    forward_token: ClassVar[bool | None]
    service_codecs: ClassVar[Sequence[Codec]]

    async def on_start(self) -> None: ...
    async def on_stop(self) -> None: ...
    async def is_ready(self) -> bool: ...
    def error_body(self, fault: Fault) -> Any: ...
    @classmethod
    def service_name(cls) -> str: ...
    @classmethod
    def actions(cls) -> tuple[Action, ...]: ...
