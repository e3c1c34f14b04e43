"""Converts responses of the API server to rows. Kinds without columns in sloth get the server's columns, as in `kubectl get`.

Format: kubernetes.io, "Kubernetes API Concepts", receiving resources as Tables.
"""

from __future__ import annotations

import re
import sys
import time
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from typing import Any, TypedDict

import msgspec

from sloth.kube import Resource
from sloth.kube.resource import format_object_key
from sloth.kube.wire import JSON, TABLE, Object
from sloth.kube.workloads.object_health import RESTARTING, summarize_state
from sloth.kube.workloads.typed_view_base import Map, part, parts
from sloth.web.tables.column_definitions import FIELDS, Cell, Form, parse_unix_time

Row = tuple[Cell, ...]
"""Name, namespace, tone, state, labels as `a=b c=d`, time of creation; then the cells of its kind."""
_NAME, _NAMESPACE, _TONE, _STATE, _LABELS, _CREATED, _OWN = range(7)
LONGEST_CELL = 400  # characters
_LONGEST_LIST = 20_000  # characters of a cell that lists hosts or addresses: the filter must find the last one
_WITH_LISTS = ("Ingress", "Endpoints", "EndpointSlice")
_WITHOUT_VALUES = ("secrets", "configmaps")  # only their metadata is fetched: the rest is large, or secret
_UNITS = {"s": 1, "m": 60, "h": 3600, "d": 86400, "y": 365 * 86400}
_FORMS: dict[str, Form] = {"integer": "number", "number": "number", "date": "time"}


class Column(msgspec.Struct, frozen=True):
    """A table column. `at` is the position of the column's cell in a row."""

    title: str
    at: int
    form: Form = "text"


class _Container(TypedDict, total=False):
    name: str
    restartPolicy: str


class _PodSpec(TypedDict, total=False):
    nodeName: str
    restartPolicy: str
    containers: list[_Container] | None
    initContainers: list[_Container] | None


class _Metadata(TypedDict, total=False):
    name: str
    namespace: str
    labels: Any
    creationTimestamp: Any
    deletionTimestamp: Any


class _Pod(TypedDict, total=False):
    metadata: _Metadata
    spec: _PodSpec
    status: Any


class _PodList(TypedDict, total=False):
    """A list of pods with only the fields that rows need. Skipping the rest makes a long list several times faster."""

    apiVersion: str
    kind: str
    metadata: Any
    items: list[_Pod] | None


_DECODERS: dict[str, msgspec.json.Decoder[Any]] = {"pods": msgspec.json.Decoder(_PodList)}
_WHOLE = msgspec.json.Decoder(dict[str, Any])


class Layout:
    """The columns of one kind, and the request options that fetch the kind's rows. The first column links to the object."""

    def __init__(self, resource: Resource) -> None:
        self._resource = resource
        self._fields = FIELDS.get(resource.full_name) if resource.version == "v1" else None
        self._printed: list[tuple[int, Column]] = []  # by their positions in the server's table
        self.decoder = _DECODERS.get(resource.full_name, _WHOLE)  # of a page of the list
        self.accept, self.query = JSON, tuple[tuple[str, str], ...]()
        if self._fields is None:
            self.accept = TABLE
            self.query = (("includeObject", "Metadata" if resource.full_name in _WITHOUT_VALUES else "Object"),)
        self.columns = self._arrange_columns(
            [Column(each.title, _OWN + at, each.form) for at, each in enumerate(self._fields or ())]
        )

    def read(self, document: Object) -> Iterator[tuple[str, Row]]:
        """Yield the key and row of an object, or of each object in a Table. A Table's own columns replace `columns`."""
        if document.get("kind") != "Table" or not str(document.get("apiVersion")).startswith("meta.k8s.io/"):
            yield format_object_key(document), _make_row(document, [each.read(document) for each in self._fields or ()])
            return
        if definitions := parts(document, "columnDefinitions"):
            self._adopt_server_columns(definitions)
        for row in parts(document, "rows"):
            item, cells = dict(part(row, "object")), dict(enumerate(row.get("cells") or ()))
            yield (
                format_object_key(item),
                _make_row(item, [_convert_server_cell(cells.get(at), column.form) for at, column in self._printed]),
            )

    def _adopt_server_columns(self, definitions: Sequence[Map]) -> None:
        shown = [
            (at, each)
            for at, each in enumerate(definitions)
            if not each.get("priority") and str(each.get("name")).lower() not in ("name", "age", "created at")
        ]
        self._printed = [
            (at, Column(str(each.get("name")), _OWN + index, _FORMS.get(str(each.get("type")), "text")))
            for index, (at, each) in enumerate(shown)
        ]
        self.columns = self._arrange_columns([column for _, column in self._printed])

    def _arrange_columns(self, own: Sequence[Column]) -> list[Column]:
        namespace_column = [Column("Namespace", _NAMESPACE)] if self._resource.namespaced else []
        if self._fields and self._resource.plural == "events":  # their names and ages say nothing
            return [own[0], Column("Type", _STATE, "state"), *namespace_column, *own[1:]]
        state = Column("Condition" if any(each.title.lower() == "status" for each in own) else "Status", _STATE, "state")
        return [Column("Name", _NAME), state, *namespace_column, *own, Column("Age", _CREATED, "time")]


def is_restarting(row: Row) -> bool:
    return row[_STATE] == RESTARTING


def mark_restarting(row: Row) -> Row:
    """Mark the row of a workload whose pod is between two crashes as restarting. A row that already shows a fault is kept."""
    return (*row[:_TONE], "warning", RESTARTING, *row[_LABELS:]) if row[_TONE] == "good" else row


def _make_row(item: Object, cells: Sequence[Cell]) -> Row:
    meta, (tone, state) = part(item, "metadata"), summarize_state(item, datetime.now(UTC))
    labels = " ".join(f"{key}={value}" for key, value in part(meta, "labels").items())
    created = parse_unix_time(meta.get("creationTimestamp"))
    longest = _LONGEST_LIST if item.get("kind") in (*_WITH_LISTS, "Event") else LONGEST_CELL
    # Interned, because most texts are the same in many rows.
    return (
        meta.get("name", ""),
        sys.intern(meta.get("namespace", "")),
        tone,
        _truncate_cell(state),
        sys.intern(labels),
        created,
        *[_truncate_cell(cell, longest) for cell in cells],
    )


def _truncate_cell(cell: Cell, longest: int = LONGEST_CELL) -> Cell:
    if not isinstance(cell, str):
        return cell
    return sys.intern(cell) if len(cell) <= longest else f"{cell[:longest]}…"


def _convert_server_cell(value: Any, form: Form) -> Cell:
    """Convert a cell of the server's table. The server sends dates as ages such as `3h5m`, which the page could not update."""
    if form == "time" and isinstance(value, str):
        if re.fullmatch(r"(\d+[smhdy])+", value):
            return int(time.time()) - sum(int(count) * _UNITS[unit] for count, unit in re.findall(r"(\d+)(\w)", value))
        return parse_unix_time(value) or value
    if value is None or value in ("<none>", "<unset>"):
        return None
    return value if type(value) in (str, int, float) else msgspec.json.encode(value).decode()
