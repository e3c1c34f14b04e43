"""Records the cluster's responses while Helm renders a chart."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Collection, Iterable
from http import HTTPStatus
from typing import Any

from sloth.kube.resource import format_object_title
from sloth.kube.wire import Answer, Object

_OBJECTS = re.compile(r"(api|apis/[^/]+)/[^/]+/.+")  # shorter paths are discovery documents
_TIME = re.compile(r"last\w+Time")
# Controllers write these parts all the time, so they count only for a chart that names them.
_OPTIONAL_PARTS = {
    "status": re.compile(rb'\.status\b|"status"'),
    "labels": re.compile(rb'metadata\)?\.labels\b|"labels"'),
    "annotations": re.compile(rb'metadata\)?\.annotations\b|"annotations"'),
    "uid": re.compile(rb'metadata\)?\.uid\b|"uid"'),
    "resourceVersion": re.compile(rb'\.resourceVersion\b|"resourceVersion"'),
}


def find_referenced_fields(templates: Iterable[bytes]) -> set[str]:
    """Return the parts of `status` and `metadata` that these templates may read."""
    return {part for text in templates for part, pattern in _OPTIONAL_PARTS.items() if pattern.search(text)}


class ResponseLog:
    """The cluster's responses during one rendering. `lookups` maps each object's title to a digest of its content."""

    def __init__(self, named_parts: Collection[str]) -> None:
        self.lookups: dict[str, str] = {}
        self._named_parts = named_parts
        self._answers: dict[str, str] = {}

    def add(self, path: str, answer: Answer) -> None:
        """Record a response. `path` has no leading slash."""
        if answer.status != HTTPStatus.OK:
            self._answers[path] = str(int(answer.status))
        elif _OBJECTS.fullmatch(path):
            objects = _list_objects(json.loads(answer.body))
            self._answers[path] = _hash_json(objects)
            self.lookups.update({format_object_title(item): _hash_json(self._select_content(item)) for item in objects})
        else:
            self._answers[path] = hashlib.sha256(answer.body).hexdigest()

    def digest(self, files: str) -> str:
        """Return a single digest of all responses and of `files`, which is the digest of the chart's files."""
        return _hash_json([files, self._answers])

    def _select_content(self, item: Object) -> Object:
        content = {key: value for key, value in item.items() if key not in ("apiVersion", "metadata", "status")}
        optional = {**item["metadata"], "status": _strip_timestamps(item.get("status"))}
        return {"content": content, **{part: optional.get(part) for part in self._named_parts}}


def _list_objects(document: Object) -> list[Object]:
    """Return the objects in a response. Helm releases are left out, because sloth writes them after each rendering."""
    objects = [document]
    if "items" in document and document["kind"].endswith("List"):
        objects = [{"kind": document["kind"].removesuffix("List"), **item} for item in document["items"] or ()]
    return [item for item in objects if "metadata" in item and item.get("type") != "helm.sh/release.v1"]


def _strip_timestamps(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _strip_timestamps(inner) for key, inner in value.items() if not _TIME.fullmatch(key)}
    return [_strip_timestamps(item) for item in value] if isinstance(value, list) else value


def _hash_json(value: object) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()
