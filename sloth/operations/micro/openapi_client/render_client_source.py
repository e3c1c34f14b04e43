"""Generates the source of a client module: a Service class with one method for each OpenAPI operation."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from sloth.micro.actions import PLACEHOLDER
from sloth.micro.forms import MULTIPART, URLENCODED
from sloth.micro.openapi import STREAM_EXTENSION
from sloth.micro.route_types_and_checks import METHODS, check_path
from sloth.micro.service import Service
from sloth.operations.micro.openapi_client.identifiers import (
    RESERVED_NAMES,
    claim_class_name,
    claim_member_name,
    render_docstring,
    render_literal,
)
from sloth.operations.micro.openapi_client.schemas_to_python_types import NULL, Object, Schemas, Union, merge_unions, render_union

_CALLABLE = ("GET", "POST", "PUT", "PATCH", "DELETE")
_HEADER = re.compile(r"[\w!#$%&'*+.^`|~-]+", re.ASCII)
_OWN_HEADERS = ("accept", "content-type", "authorization")  # OpenAPI says to ignore parameters of these names
_JSON = re.compile(r"application/(\S+\+)?json\b|\*/\*")
_SIMPLE_LIST = re.compile(r"list\[(str|int|float|bool|UUID|dt\.\w+|Literal\[.*\])\]")
_WIDTH = 100
_HEAD = '''"""A typed client, written by `sloth micro generate client`."""

from __future__ import annotations

{imports}


def _not_here() -> micro.Fault:
    return micro.Fault(501, "this class is only a client: give client() a URL, or set SLOTH_REGISTRY")'''


class Module(NamedTuple):
    """A generated client module. `skipped` lists the operations and parameters that the client lacks, with the reasons."""

    source: str
    class_name: str
    methods: list[str]
    skipped: list[str]


class _Parameter(NamedTuple):
    name: str
    annotation: str
    required: bool


def render_client_module(name: str, document: Object, *, forward_token: bool) -> Module:
    """Generate the client module for the service `name`.

    Raises ValueError, and TypeError, LookupError or AttributeError for a malformed document.
    """
    taken: set[str] = set()
    class_name = claim_class_name(name, taken)
    writer = _MethodWriter(Schemas(document, taken))
    methods = [text for path, item in document["paths"].items() if path[:2] != "x-" for text in writer.write_path(path, item)]
    head = [f"class {class_name}(micro.Service, name={render_literal(name)}):"]
    head += render_docstring(document.get("info", {}).get("title"), "    ")
    if not forward_token:
        head += ["", "    forward_token = False  # True passes the token of your own caller on to this API"]
    body = "\n\n\n".join([*writer.schemas.write_classes(), "\n\n".join(["\n".join(head), *methods])])
    return Module(f"{_HEAD.format(imports=_render_imports(body))}\n\n\n{body}\n", class_name, writer.methods, writer.skipped)


def _render_imports(body: str) -> str:
    used = {name for name in RESERVED_NAMES if re.search(rf"\b{name}\b", body)}
    typing = ", ".join(sorted(used & {"Annotated", "Any", "Literal"}))
    lines = {
        "import datetime as dt": "dt" in used,
        "from collections.abc import AsyncIterator": "AsyncIterator" in used,
        f"from typing import {typing}": typing,
        "from uuid import UUID": "UUID" in used,
        "": used & {"dt", "UUID", "AsyncIterator"} or typing,
        "import msgspec": "msgspec" in used,
        "from sloth import micro": True,
    }
    return "\n".join(line for line, wanted in lines.items() if wanted)


class _Unsupported(Exception):
    """Raised with the reason why no client method can be generated for an operation."""


class _MethodWriter:
    def __init__(self, schemas: Schemas) -> None:
        self.schemas, self.methods, self.skipped = schemas, list[str](), list[str]()
        self._taken, self._shapes = set(dir(Service)), set[str]()

    def write_path(self, path: str, item: Object) -> Iterator[str]:
        item = self.schemas.resolve(item)
        for method in METHODS:
            if operation := item.get(method.lower()):
                try:
                    yield self._write_method(method, path, operation, item.get("parameters", []))
                except _Unsupported as reason:
                    self.skipped.append(f"{method} {path}: {reason}")

    def _write_method(self, method: str, path: str, operation: Object, shared: list[Any]) -> str:
        shape = f"{method} {PLACEHOLDER.sub('{}', path)}"
        if method not in _CALLABLE or shape in self._shapes:
            raise _Unsupported("another operation has the same route" if shape in self._shapes else "clients lack this method")
        title = self._choose_title(method, path, operation)
        taken: set[str] = set()
        in_path = {key: claim_member_name(key, taken) for key in dict.fromkeys(PLACEHOLDER.findall(path))}
        template = PLACEHOLDER.sub(lambda found: f"{{{in_path[found[1]]}}}", path)
        if problem := check_path(template):
            raise _Unsupported(problem)
        stream = operation.get(STREAM_EXTENSION, {})
        if stream:
            returns = self._read_stream_type(stream["sends"], f"{title} answer")
        else:
            returns = self._read_response_type(operation.get("responses", {}), f"{title} answer")
        given = [self.schemas.resolve(each) for each in (*shared, *operation.get("parameters", []))]
        described = {(each["in"], each["name"].lower() if each["in"] == "header" else each["name"]): each for each in given}
        parameters = [self._read_path_parameter(name, described.get(("path", key), {})) for key, name in in_path.items()]
        parameters += self._read_body(method, operation, title, taken)
        if "receives" in stream:
            kind = self._read_stream_type(stream["receives"], f"{title} message")
            parameters.append(_Parameter(claim_member_name("messages", taken), kind, True))
        parameters += self._read_parameters(f"{method} {path}", described, taken)
        name = claim_member_name(title, self._taken)
        self._shapes.add(shape)
        self.methods.append(name)
        docstring = render_docstring(operation.get("description") or operation.get("summary"), " " * 8)
        decorator = f"    @micro.{'stream' if stream else method.lower()}({render_literal(template)})"
        body = ["        raise _not_here()", *(["        yield"] if stream else [])]
        return "\n".join([decorator, _render_signature(name, parameters, returns), *docstring, *body])

    def _read_stream_type(self, schema: Object, title: str) -> str:
        return f"AsyncIterator[{render_union(self.schemas.read(schema, title))}]"

    def _choose_title(self, method: str, path: str, operation: Object) -> str:
        title = str(operation.get("operationId") or f"{method.lower()} {path}")
        # FastAPI appends path and method to the function's name.
        return title.removesuffix(re.sub(r"\W", "_", path) + f"_{method.lower()}")

    def _read_content(self, content: Object, title: str) -> Union:
        for media_type, about in content.items():
            if _JSON.match(media_type):
                return self.schemas.read((about or {}).get("schema"), title)
        raise _Unsupported(f"it needs {', '.join(content)}, and clients use JSON")

    def _read_response_type(self, responses: Object, title: str) -> str:
        if "101" in responses:
            raise _Unsupported("it is a WebSocket, whose messages OpenAPI does not describe")
        good = [answer for status, answer in responses.items() if status.startswith("2")] or [responses.get("default", {})]
        contents = [self.schemas.resolve(answer).get("content") for answer in good]
        if all(each and self._is_non_json(each) for each in contents):
            return "micro.File"
        return render_union(merge_unions(self._read_content(each, title) if each else NULL for each in contents))

    def _read_body(self, method: str, operation: Object, title: str, taken: set[str]) -> list[_Parameter]:
        if not (body := self.schemas.resolve(operation.get("requestBody"))):
            return []
        if method == "GET":
            raise _Unsupported("it is a GET with a body")
        required, content = bool(body.get("required")), body["content"]
        if self._is_non_json(content):
            if content.keys() & {URLENCODED, MULTIPART}:
                return list(self._read_form(content, taken))
            return [_Parameter(claim_member_name("body", taken), "Annotated[micro.File, micro.Body()]", True)]
        union = self._read_content(body["content"], f"{title} body") | ({} if required else NULL)
        return [_Parameter(claim_member_name("body", taken), f"Annotated[{render_union(union)}, micro.Body()]", required)]

    def _is_non_json(self, content: Object) -> bool:
        """Whether none of the media types is JSON. `*/*` counts as JSON unless its schema is a file."""
        return all(
            not _JSON.match(name) or (name == "*/*" and self._is_file((about or {}).get("schema")))
            for name, about in content.items()
        )

    def _is_file(self, schema: Any) -> bool:
        schema = self.schemas.resolve(schema) if isinstance(schema, dict) else {}
        return schema.get("format") == "binary" or ("contentMediaType" in schema and "contentEncoding" not in schema)

    def _read_form(self, content: Object, taken: set[str]) -> Iterator[_Parameter]:
        schema = self.schemas.resolve((content.get(MULTIPART) or content.get(URLENCODED) or {}).get("schema", {}))
        if not schema.get("properties"):
            raise _Unsupported("its form names no fields")
        for key, field in schema["properties"].items():
            required = key in schema.get("required", ())
            if not (key and (union := self._read_form_field(field))):
                raise _Unsupported(f"clients cannot send its form field {key}")
            annotation = f"Annotated[{render_union(union | ({} if required else NULL))}, micro.Form({render_literal(key)})]"
            yield _Parameter(claim_member_name(key, taken), annotation, required)

    def _read_form_field(self, schema: Object) -> Union:
        schema = self.schemas.resolve(schema)
        for choice in schema.get("anyOf", [schema]):
            if self._is_file(choice):
                return {"object": "micro.File"}
            if self._is_file(choice.get("items")):
                return {"array": "list[micro.File]"}
        return self._read_parameter_type({"schema": schema}, lists=True)

    def _read_path_parameter(self, name: str, about: Object) -> _Parameter:
        return _Parameter(name, render_union(self._read_parameter_type(about, lists=False) or {"string": "str"}), True)

    def _read_parameters(self, route: str, described: dict[tuple[str, str], Object], taken: set[str]) -> Iterator[_Parameter]:
        for (location, key), about in described.items():
            if location == "path" or (location == "header" and key in _OWN_HEADERS):
                continue
            required = bool(about.get("required"))
            union = self._read_parameter_type(
                about, lists=location == "query" and about.get("explode", about.get("style", "form") == "form")
            )
            if not (union and key and (location == "query" or (location == "header" and _HEADER.fullmatch(key)))):
                if required:
                    raise _Unsupported(f"clients cannot send its {location} parameter {key}")
                self.skipped.append(f"{route}: the optional {location} parameter {key}")
                continue
            name, annotation = claim_member_name(key, taken), render_union(union | ({} if required else NULL))
            if location == "header" or name != key or "array" in union:
                annotation = f"Annotated[{annotation}, micro.{location.title()}({render_literal(key)})]"
            yield _Parameter(name, annotation, required)

    def _read_parameter_type(self, about: Object, *, lists: bool) -> Union:
        """Return the type of a parameter, or an empty union if its value cannot be sent as text."""
        union = {kind: text for kind, text in self.schemas.read(about.get("schema"), "parameter").items() if kind != "null"}
        if "array" in union:
            text = "list[str]" if union["array"] == "list[Any]" else union["array"]
            return {"array": text} if lists and _SIMPLE_LIST.fullmatch(text) else {}
        return {} if "object" in union else {"string": "str"} if "any" in union else union


def _render_signature(name: str, parameters: list[_Parameter], returns: str) -> str:
    optional = [f"{each.name}: {each.annotation} = None" for each in parameters if not each.required]
    parts = [
        "self",
        *(f"{each.name}: {each.annotation}" for each in parameters if each.required),
        *(optional and ["*", *optional]),
    ]
    line = f"    async def {name}({', '.join(parts)}) -> {returns}:"
    if len(line) <= _WIDTH:
        return line
    return "\n".join([f"    async def {name}(", *(f"        {part}," for part in parts), f"    ) -> {returns}:"])
