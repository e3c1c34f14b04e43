"""How a server merges the fields of an object: which lists are maps or sets, by which keys, and what is replaced as a whole.

For built-in kinds this is in `merging.gz`, made of Kubernetes' OpenAPI document by `python -m tests.merging VERSION`; custom
kinds say it in their own schema (kubernetes.io, "Server-Side Apply", Merge strategy).
"""

from __future__ import annotations

import gzip
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cache
from importlib import resources
from typing import Any

from sloth.kube.builtin_kinds import BUILTIN
from sloth.kube.resource import Resource

_META = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"
# The only key of a list that may be left out: "default": "TCP" in the OpenAPI v3 schemas of ContainerPort and ServicePort.
_DEFAULTS = {"protocol": "TCP"}


@cache
def _load_merge_data() -> dict[str, Any]:
    packed = resources.files("sloth.kube").joinpath("merging.gz").read_bytes()
    found: dict[str, Any] = json.loads(gzip.decompress(packed))
    return found


@cache
def list_builtin_resources() -> tuple[Resource, ...]:
    """Return the resources that every server has: first the client's built-in list, then the others."""
    known = {(each.group, each.version, each.plural) for each in BUILTIN}
    others = [
        Resource(group, version, plural, kind, inside, kind.lower())
        for group, version, plural, kind, inside in _load_merge_data()["resources"]
        if (group, version, plural) not in known
    ]
    return (*BUILTIN, *others)


@dataclass(frozen=True, slots=True)
class MergeSchema:
    """The merge rules for one value. By default, a map is merged and a list is replaced."""

    schema: Mapping[str, Any] = field(default_factory=dict)

    def field(self, name: str) -> MergeSchema:
        """Return the merge rules for the field `name`."""
        fields = self.schema.get("properties") or {}
        return _resolve_schema(fields.get(name) or self.schema.get("additionalProperties"))

    @property
    def item(self) -> MergeSchema:
        """The merge rules for the items of a list."""
        return _resolve_schema(self.schema.get("items"))

    @property
    def whole(self) -> bool:
        """Whether a map is one value, which one manager owns."""
        return self.schema.get("x-kubernetes-map-type") == "atomic"

    @property
    def is_set(self) -> bool:
        """Whether a list has each value once."""
        return self.schema.get("x-kubernetes-list-type") == "set"

    @property
    def keys(self) -> tuple[str, ...]:
        """The keys by which server-side apply identifies the items of a list. Without keys, the list is one value."""
        return tuple(self.schema.get("x-kubernetes-list-map-keys") or ()) if self.is_map else ()

    @property
    def is_map(self) -> bool:
        """Whether the items of a list have keys."""
        return self.schema.get("x-kubernetes-list-type") == "map"

    @property
    def merge_key(self) -> str:
        """The key by which a strategic merge patch identifies the items of a list. Such a patch supports only one key."""
        return str(self.schema.get("x-kubernetes-patch-merge-key") or "") if self.merged else ""

    @property
    def merged(self) -> bool:
        """Whether a strategic merge patch adds to a list."""
        return bool(self.schema.get("x-kubernetes-patch-strategy") == "merge")

    @property
    def replaced(self) -> bool:
        """Whether a strategic merge patch replaces a map as a whole."""
        return bool(self.schema.get("x-kubernetes-patch-strategy") == "replace")

    def key(self, item: Any) -> str:
        """Return the identifier of a list item as `managedFields` writes it: `k:{"name":"app"}`."""
        keys = {key: item.get(key, _DEFAULTS.get(key)) for key in sorted(self.keys)} if isinstance(item, dict) else {}
        return "k:" + json.dumps(keys, separators=(",", ":"))


def _resolve_schema(schema: Any) -> MergeSchema:
    """Return the merge rules for a schema, and resolve its reference to a named type."""
    if not isinstance(schema, Mapping):
        return MergeSchema()
    name = schema.get("$ref")
    return MergeSchema({**_load_merge_data()["types"][name], **schema}) if name else MergeSchema(schema)


def get_builtin_merge_schema(api_version: str, kind: str) -> MergeSchema:
    """Return the merge rules for a built-in kind."""
    return _resolve_schema(
        {"$ref": _load_merge_data()["kinds"].get(f"{api_version}/{kind}")}
        if f"{api_version}/{kind}" in _load_merge_data()["kinds"]
        else {}
    )


def build_custom_merge_schema(schema: Mapping[str, Any]) -> MergeSchema:
    """Return the merge rules for a custom kind from its `openAPIV3Schema`. The metadata follows the standard rules."""
    fields = {**(schema.get("properties") or {}), "metadata": {"$ref": _META}}
    return MergeSchema({**schema, "properties": fields})
