"""Handles the OpenAPI v3 schemas that the server publishes. Each version of a document is fetched once and then cached.

`/openapi/v3` lists a document for each group version with a hash in its address; a document of that hash never changes
(kubernetes.io, "The Kubernetes API", OpenAPI V3). Descriptions are most of a document and are not kept.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Protocol
from urllib.parse import parse_qsl, urlsplit

from sloth.kube.wire import Object, Request

_HASH = re.compile(r"[0-9A-Fa-f]{16,128}")
_REF = "#/components/schemas/"


class SchemaCache(Protocol):
    """Where documents are kept between runs, by their hash."""

    def load(self, digest: str) -> dict[str, Any] | None:
        """Return the cached schemas for `digest`, or None."""
        ...

    def save(self, digest: str, schemas: dict[str, Any]) -> None:
        """Cache the schemas under `digest`."""
        ...


@dataclass(frozen=True, slots=True)
class Schema:
    """The schema of one kind, with those that it refers to."""

    root: Mapping[str, Any]
    others: Mapping[str, Any]

    def resolved(self, schema: Mapping[str, Any]) -> Mapping[str, Any]:
        """Return `schema` with its references resolved. Keywords beside a reference are kept."""
        for _ in range(8):  # a reference leads to a schema, which may be a mere reference itself
            parts = [schema, *(each for each in schema.get("allOf") or () if "$ref" in each)]
            names = [str(part["$ref"]).removeprefix(_REF) for part in parts if "$ref" in part]
            if not names:
                break
            beside = {key: value for key, value in schema.items() if key not in ("$ref", "allOf", "default")}
            schema = {**self.others.get(names[0], {}), **beside}
        return schema


Schemas = dict[str, Schema]
"""By `apps/v1/Deployment`."""


def build_schema_requests(listing: Object, api_versions: Iterable[str]) -> list[tuple[str, Request]]:
    """Return the hash (empty if invalid) and the request for the schema document of each group version that the server has."""
    paths = listing.get("paths") or {}
    found = []
    for each in sorted(set(api_versions)):
        parts = urlsplit(str((paths.get(_get_group_version_path(each)) or {}).get("serverRelativeURL", "")))
        if parts.netloc or not parts.path.startswith("/openapi/v3/"):
            continue  # a group version that the server does not have
        query = tuple(parse_qsl(parts.query))
        digest = dict(query).get("hash", "")
        request = Request("GET", parts.path, query, what=f"read {parts.path}")
        found.append((digest if _HASH.fullmatch(digest) else "", request))
    return found


def _get_group_version_path(api_version: str) -> str:
    return f"apis/{api_version}" if "/" in api_version else f"api/{api_version}"


def strip_descriptions(schemas: Mapping[str, Any]) -> dict[str, Any]:
    """Return the schemas without their descriptions. A property named `description` is kept."""

    def schema(value: Any) -> Any:
        if isinstance(value, list):
            return [schema(each) for each in value]
        if not isinstance(value, dict):
            return value
        return {
            key: fields(inner) if key == "properties" else schema(inner) for key, inner in value.items() if key != "description"
        }

    def fields(value: Any) -> Any:
        return {key: schema(inner) for key, inner in value.items()}

    return {name: schema(each) for name, each in schemas.items()}


def index_schemas_by_kind(schemas: dict[str, Any]) -> Schemas:
    """Schemas by the kinds that they are for."""
    found: Schemas = {}
    for each in schemas.values():
        for kind in each.get("x-kubernetes-group-version-kind") or ():
            api_version = f"{kind['group']}/{kind['version']}" if kind.get("group") else kind["version"]
            found[f"{api_version}/{kind['kind']}"] = Schema(each, schemas)
    return found


def read_crd_schemas(item: Object) -> Schemas:
    """Return the schemas that a CustomResourceDefinition defines, for objects that are applied together with the definition."""
    spec = item.get("spec") or {}
    kind = (spec.get("names") or {}).get("kind", "")
    return {
        f"{spec.get('group')}/{version.get('name')}/{kind}": Schema(root, {})
        for version in spec.get("versions") or ()
        if isinstance(version, dict) and (root := (version.get("schema") or {}).get("openAPIV3Schema"))
    }
