"""Parses and checks the manifests that callers send, and cleans up the manifests that callers receive."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from sloth.errors import UsageError
from sloth.kube.applying.parse_manifests import Manifest, parse_manifests
from sloth.kube.wire import Object


def check_path_segments(*names: str) -> None:
    """Refuse names that would lead to another URL path of the API (apimachinery, api/validation/path). Raises UsageError."""
    for name in names:
        if name in (".", "..") or "/" in name or "%" in name or not name.isprintable():
            raise UsageError("web/invalid-request", f"{name!r} cannot be a name", hint="correct the name or the namespace")


async def read_manifests(files: Sequence[tuple[str, bytes]], *, need_names: bool = True) -> list[Manifest]:
    """Parse at least one object from pairs of file name and text. The names are only shown, never opened. Raises UsageError."""
    manifests = await asyncio.to_thread(parse_manifests, files, need_names=need_names)
    if not manifests:
        raise UsageError("kube/no-object", "there is no object in the text", hint="add a manifest in YAML or JSON")
    for each in manifests:
        check_path_segments(each.name, each.namespace)
        _check_mappings(each)
    return manifests


async def read_manifest(name: str, text: bytes, *, need_name: bool = True) -> Manifest:
    """Parse a text that must contain exactly one object. Raises UsageError."""
    first, *others = await read_manifests([(name, text)], need_names=need_name)
    if others:
        raise UsageError("kube/no-object", "the text must hold one object", where=others[0].where, hint="apply takes several")
    return first


def _check_mappings(manifest: Manifest) -> None:
    """Check that the fields that sloth reads before the cluster has validated them are mappings."""
    item = manifest.object
    fields = {f"metadata.{key}": item["metadata"].get(key) or {} for key in ("labels", "annotations")}
    if item["kind"] == "CustomResourceDefinition":
        spec = fields["spec"] = item.get("spec")
        fields["spec.names"] = spec.get("names") if isinstance(spec, dict) else {}
    for path, value in fields.items():
        if not isinstance(value, dict):
            where = manifest.place(path.split("."))
            raise UsageError("kube/no-object", f"`{path}` is not a mapping", where=where, hint="correct the text")


def strip_managed_fields(item: Object) -> Object:
    """A copy without `managedFields`."""
    return {**item, "metadata": {key: value for key, value in item["metadata"].items() if key != "managedFields"}}
