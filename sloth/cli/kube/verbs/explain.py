"""`sloth kube explain`: the fields of a kind, as the cluster documents them."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Annotated, Any

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, verb
from sloth.errors import KubernetesError, UsageError
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.openapi_schemas import Schema
    from sloth.kube.resource import Resource

Field = Annotated[str, Argument("KIND[.FIELD]", "Kind, or a field of it: pods, deployment.spec.strategy.")]
Deep = Annotated[bool, Option("--recursive", "-R", help="List all fields below, without their descriptions.")]
MaxDepth = Annotated[int, Option("--max-depth", metavar="LEVELS", help="With --recursive: stop after so many levels.")]
Version = Annotated[str, Option("--api-version", metavar="GROUP/VERSION", help="This version of the kind: apps/v1.")]
_WIDTH = 80  # as kubectl


@verb("explain", "sloth kube explain pod.spec.containers", "sloth kube explain deploy --recursive")
def explain(target: KubeTarget, field: Field, *, deep: Deep = False, max_depth: MaxDepth = 0, version: Version = "") -> Outcome:
    """Show the documentation of a kind or of one of its fields."""
    if max_depth < 0 or (max_depth and not deep):
        summary = "--max-depth needs --recursive, and a number that is not negative"
        raise UsageError("kube/explain", summary, hint="sloth kube explain pods --recursive --max-depth 2")
    with target.client() as client:
        kind, path = _resolve_kind_and_path(client, field, version)
        schema = _fetch_schema(client, kind)
    node: Mapping[str, Any] = schema.resolved(schema.root)
    for step in path:
        inner = _resolve_element_schema(schema, node)
        fields = inner.get("properties") or {}
        if step not in fields:
            near = ", ".join(sorted(fields)) or "none"
            field_path = f"{kind.singular or kind.kind.lower()}.{'.'.join(path)}"
            raise UsageError(
                "kube/explain",
                f"{field_path}: unknown field {step}",
                detail=f"fields: {near}",
                hint=f"sloth kube explain {kind.plural}",
            )
        node = fields[step]
    lines = [f"{'GROUP:':<12}{kind.group}"] if kind.group else []
    lines += [f"{'KIND:':<12}{kind.kind}", f"{'VERSION:':<12}{kind.version}", ""]
    if path:
        lines += [f"FIELD: {path[-1]} <{_format_type(schema, node)}>", ""]
    lines += [*_format_enum(schema, node), "DESCRIPTION:", *_wrap_text(_field_description(schema, node) or "<empty>", 4), ""]
    fields = _resolve_element_schema(schema, node)
    if fields.get("properties"):
        lines += ["FIELDS:", *(_format_field_tree(schema, fields, 1, max_depth) if deep else _format_fields(schema, fields))]
    return Outcome("KubeExplain", text="\n".join(lines))


def _resolve_kind_and_path(client: Client, field: str, version: str) -> tuple[Resource, list[str]]:
    """Split `field` into a kind and a field path. `deployments.apps` is a kind with its group, but `pod.spec` is not.

    Raises UsageError.
    """
    word, *path = [each for each in field.split(".") if each]
    found = client.resource(f"{version}/{word}" if version else word)
    group = found.group.split(".") if found.group else []
    return found, path[len(group) :] if group and path[: len(group)] == group else path


def _fetch_schema(client: Client, kind: Resource) -> Schema:
    """Fetch the kind's OpenAPI schema with its descriptions. Raises KubernetesError if the server publishes none."""
    from urllib.parse import parse_qsl, urlsplit

    from sloth.kube.applying.openapi_schemas import Schema

    group = f"apis/{kind.api_version}" if kind.group else f"api/{kind.api_version}"
    url = str(((_fetch_json(client, "/openapi/v3").get("paths") or {}).get(group) or {}).get("serverRelativeURL", ""))
    parts = urlsplit(url)
    if parts.path.startswith("/openapi/v3/"):
        schemas = _fetch_json(client, parts.path, tuple(parse_qsl(parts.query)))["components"]["schemas"]
        wanted = {"group": kind.group, "version": kind.version, "kind": kind.kind}
        for each in schemas.values():
            if wanted in (each.get("x-kubernetes-group-version-kind") or ()):
                return Schema(each, schemas)
    raise KubernetesError(
        "kube/explain", f"the cluster documents no fields of {kind.full_name}", hint=f"sloth kube get {kind.plural} -o yaml"
    )


def _fetch_json(client: Client, path: str, query: tuple[tuple[str, str], ...] = ()) -> dict[str, Any]:
    import json

    from sloth.kube.wire import Request

    with client.open(Request("GET", path, query, what=f"get {path}")) as chunks:
        return dict(json.loads(b"".join(chunks)))


def _resolve_element_schema(schema: Schema, node: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the schema of the object in a field. For a list or a map, return the schema of the elements."""
    node = schema.resolved(node)
    for _ in range(8):
        below = node.get("items") or node.get("additionalProperties")
        if node.get("properties") or not isinstance(below, dict):
            break
        node = schema.resolved(below)
    return node


def _format_type(schema: Schema, node: Mapping[str, Any]) -> str:
    """Return the name of a field's type, such as `string`, `[]Container`, `map[string]string` or `PodSpec`."""
    names = [str(part["$ref"]) for part in (node, *(node.get("allOf") or ())) if "$ref" in part]
    whole = schema.resolved(node)
    if isinstance(whole.get("items"), dict):
        return f"[]{_format_type(schema, whole['items'])}"
    if isinstance(whole.get("additionalProperties"), dict):
        return f"map[string]{_format_type(schema, whole['additionalProperties'])}"
    if names and whole.get("type", "object") == "object":
        return names[0].rpartition(".")[2]
    return (
        "Object" if whole.get("type") == "object" else names[0].rpartition(".")[2] if names else str(whole.get("type", "Object"))
    )


def _field_description(schema: Schema, node: Mapping[str, Any]) -> str:
    """Return the description of the field, followed by the description of the field's type."""
    own = str(node.get("description", ""))
    names = [str(part["$ref"]) for part in (node, *(node.get("allOf") or ())) if "$ref" in part]
    below = node.get("items") or node.get("additionalProperties")
    names += (
        [str(part["$ref"]) for part in (below, *(below.get("allOf") or ())) if "$ref" in part] if isinstance(below, dict) else []
    )
    other = str(schema.others.get(names[0].rpartition("/")[2], {}).get("description", "")) if names else ""
    return "\n".join(dict.fromkeys(each for each in (own, other) if each))


def _format_enum(schema: Schema, node: Mapping[str, Any]) -> list[str]:
    values = schema.resolved(node).get("enum") or ()
    return ["ENUM:", *(f"    {each}" for each in values), ""] if values else []


def _wrap_text(text: str, indent: int) -> list[str]:
    lines: list[str] = []
    for line in text.split("\n"):
        lines += textwrap.wrap(line, _WIDTH - indent, break_long_words=False, break_on_hyphens=False) or [""]
    return [f"{' ' * indent}{line}".rstrip() for line in lines]


def _format_fields(schema: Schema, node: Mapping[str, Any]) -> Iterator[str]:
    for name, each in sorted(node["properties"].items()):
        yield from _format_field(schema, node, name, "  ")
        yield from _wrap_text(str(each.get("description") or "<no description>"), 4)
        yield ""


def _format_field(schema: Schema, node: Mapping[str, Any], name: str, indent: str) -> Iterator[str]:
    """Yield a line with the field's name and type, and a line with the allowed values if the field is an enum."""
    each = node["properties"][name]
    yield f"{indent}{name}\t<{_format_type(schema, each)}>{' -required-' if name in (node.get('required') or ()) else ''}"
    if values := schema.resolved(each).get("enum"):
        yield f"{indent}enum: {', '.join(map(str, values))}"


def _format_field_tree(
    schema: Schema, node: Mapping[str, Any], depth: int, max_depth: int, seen: tuple[int, ...] = ()
) -> Iterator[str]:
    """Yield the lines of all nested fields. A recursive type, such as JSONSchemaProps, is expanded only once."""
    for name, each in sorted(node["properties"].items()):
        yield from _format_field(schema, node, name, "  " * depth)
        below = _resolve_element_schema(schema, each)
        if depth != max_depth and below.get("properties") and id(below["properties"]) not in seen:
            yield from _format_field_tree(schema, below, depth + 1, max_depth, (*seen, id(below["properties"])))
