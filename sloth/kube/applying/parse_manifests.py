"""Parses multi-document YAML or JSON into manifests, expands Lists, and records where each object came from."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from sloth.errors import UsageError
from sloth.files.compose_limited_yaml import MAX_BYTES, Budget, TooLarge
from sloth.files.docker_compose_file_hint import COMPOSE_ADVICE, COMPOSE_HINT
from sloth.files.parse_yaml_like_go import UnreadableYaml, decode_yaml_bytes, parse_documents
from sloth.kube.applying.field_positions import Step, find_duplicate_key, locate_field
from sloth.kube.wire import Object

_HTML_PAGE = re.compile(r"\s*<(?:!doctype|html|head|body)\b", re.IGNORECASE)
_STORED_METADATA = ("resourceVersion", "uid", "managedFields")


@dataclass(frozen=True, slots=True)
class Manifest:
    """One object of a file; `where` is file and line, `node` its parsed YAML."""

    object: Object
    where: str
    node: Any = field(default=None, repr=False, compare=False)

    def place(self, path: Iterable[Step] = ()) -> str:
        """Return the file, line and column of a field, or of its nearest parent that exists."""
        if self.node is None:
            return self.where
        line, column = locate_field(self.node, tuple(path))
        return f"{self.where.rpartition(':')[0]}:{line}:{column}"

    @property
    def kind(self) -> str:
        """The API version and kind, such as `apps/v1/Deployment`."""
        return f"{self.object['apiVersion']}/{self.object['kind']}"

    @property
    def name(self) -> str:
        """`metadata.name`; empty if the server is to choose it."""
        return str(self.object["metadata"].get("name") or "")

    @property
    def namespace(self) -> str:
        """`metadata.namespace`, or nothing."""
        return str(self.object["metadata"].get("namespace") or "")


def parse_manifests(texts: Iterable[tuple[str, bytes]], *, need_names: bool = True) -> list[Manifest]:
    """Parse the named texts in order. Raises UsageError for invalid YAML, non-objects, missing names, duplicates, excess size."""
    budget = Budget()
    found = [manifest for name, text in texts for manifest in _parse_documents(name, text, budget)]
    seen: dict[tuple[str, str, str], Manifest] = {}
    for each in found:
        if not each.name:
            if need_names:
                generated = "`generateName` makes a new object each time: use `create`, or set `metadata.name`"
                raise _build_invalid_object_error(
                    each.where, generated if each.object["metadata"].get("generateName") else "`metadata.name` is missing"
                )
            continue
        # The version is no part of it: one object of two versions is one object twice.
        group = each.object["apiVersion"].rpartition("/")[0]
        before = seen.setdefault((f"{group}/{each.object['kind']}", each.namespace, each.name), each)
        if before is not each:
            raise _build_invalid_object_error(
                each.where, f"{each.object['kind']} {each.name} is there twice: also in {before.where}"
            )
    return found


def strip_stored_metadata(item: Object) -> Object:
    """Return a copy without the metadata of a stored object, so that the output of `get` can be created."""
    return {**item, "metadata": {key: value for key, value in item["metadata"].items() if key not in _STORED_METADATA}}


def prepare_for_apply(manifest: Manifest) -> Manifest:
    """Remove `managedFields`, and nulls as `kubectl apply` does, because the server would store `cpu:` as "0".

    Raises UsageError for a file of SOPS.
    """
    _refuse_encrypted(manifest)
    item = _without_nulls(manifest.object)
    item["metadata"].pop("managedFields", None)
    return replace(manifest, object=item)


def _refuse_encrypted(manifest: Manifest) -> None:
    """Raise UsageError if the manifest is encrypted with SOPS. Custom kinds pass, because an operator may decrypt them."""
    item = manifest.object
    version = str(item.get("apiVersion"))
    is_custom = "." in version and ".k8s.io/" not in version
    if isinstance(item.get("sops"), dict) and not is_custom:
        raise UsageError(
            "kube/encrypted",
            f"{manifest.where} is encrypted with SOPS, and sloth does not decrypt manifests",
            detail="decrypt and apply it separately; in Git, keep it outside the directories of spec.git.manifests",
            hint="sops --decrypt FILE | sloth kube diff --filename -",
        )


def _without_nulls(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _without_nulls(each) for key, each in value.items() if each is not None}
    return [_without_nulls(each) for each in value] if isinstance(value, list) else value


def _parse_documents(name: str, text: bytes, budget: Budget) -> Iterable[Manifest]:
    if len(text) > MAX_BYTES:
        raise build_too_large_error(name)
    try:
        content = decode_yaml_bytes(text)
        if _HTML_PAGE.match(content):
            raise _build_invalid_object_error(
                name, "this is a web page: of a file that a page shows, the address behind `Raw` is meant"
            )
        for value, node in parse_documents(content, budget):
            where = f"{name}:{node.start_mark.line + 1}" if node else name
            if node and (again := find_duplicate_key(node)):
                what, line, column = again
                raise _build_invalid_object_error(f"{name}:{line}:{column}", f"`{what}` is there twice")
            if value is not None:
                yield from _extract_manifests(value, where, node)
    except TooLarge as error:
        raise build_too_large_error(f"{name}:{error.line}:{error.column}", error.why) from None
    except UnreadableYaml as error:
        raise _build_invalid_object_error(f"{name}:{error.line}:{error.column}", f"this is not valid YAML: {error.why}") from None


def _extract_manifests(document: Any, where: str, node: Any) -> Iterable[Manifest]:
    if not isinstance(document, dict):
        raise _build_invalid_object_error(where, "a manifest is a mapping")
    if str(document.get("kind")).endswith("List") and "items" in document:
        yield from _extract_list_items(document, where, node)
        return
    if "kind" not in document and isinstance(document.get("services"), dict):
        summary = f"{where} is a Compose file, not a Kubernetes object"
        raise UsageError("kube/no-object", summary, detail=COMPOSE_ADVICE, hint=COMPOSE_HINT)
    for key in ("apiVersion", "kind"):
        if not isinstance(document.get(key), str) or not document[key]:
            raise _build_invalid_object_error(
                where, f"`{key}` is missing" if document.get(key) in (None, "") else f"`{key}` is not a string"
            )
    meta = document.get("metadata")
    meta = meta if isinstance(meta, Mapping) else {}
    for key in ("name", "namespace"):
        if not isinstance(meta.get(key), (str, type(None))):
            raise _build_invalid_object_error(where, f"`metadata.{key}` is not a string: put it in quotes")
    if document["kind"] == "List" and not meta.get("name"):
        raise _build_invalid_object_error(where, "`items` is missing")
    yield Manifest(document if meta else {**document, "metadata": {}}, where, node)


def _extract_list_items(listing: dict[str, Any], where: str, node: Any) -> Iterable[Manifest]:
    """Yield the items of a `List` or `ConfigMapList`. Items may omit their kind (apimachinery, unstructured/helpers.go)."""
    items = listing["items"] or []
    if not isinstance(items, list):
        raise _build_invalid_object_error(where, "`items` is not a list")
    inner = next((value for key, value in node.value if key.value == "items"), None) if node else None
    parts = inner.value if inner is not None and inner.id == "sequence" else [None] * len(items)
    head = {"apiVersion": listing.get("apiVersion"), "kind": str(listing["kind"]).removesuffix("List")}
    for item, part in zip(items, parts, strict=True):
        position = f"{where.rpartition(':')[0]}:{part.start_mark.line + 1}" if part else where
        bare = isinstance(item, dict) and not item.get("apiVersion") and not item.get("kind") and head["kind"]
        yield from _extract_manifests({**head, **item} if bare else item, position, part)


def build_too_large_error(where: str, why: str = f"the manifests have more than {MAX_BYTES >> 20} MiB together") -> UsageError:
    """The error for manifests that are past a limit."""
    return UsageError("kube/too-large", f"{where} is too large to read", detail=why, hint="correct it, or apply it in parts")


def _build_invalid_object_error(where: str, why: str) -> UsageError:
    return UsageError("kube/no-object", f"{where} is not a Kubernetes object", detail=why, hint="correct the file")
