"""Watches objects as tables that the API server renders. Each event is a Table with one row.

Each row is converted to an object with the row's `metadata`, so that resuming, bookmarks and expired resource versions work as in
any other watch. See kubernetes.io, "Kubernetes API Concepts", on receiving resources as Tables.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from sloth.kube.resource import Resource
from sloth.kube.retry import DEFAULT, Policy
from sloth.kube.selectors_patches_and_pages import EVERY, Select
from sloth.kube.watch import Event, Follow, Relist, Watch
from sloth.kube.wire import TABLE, Object, Pause


class TableWatch(Watch):
    """A watch whose objects are rows: `metadata`, and `cells` in the order of `columns`."""

    def __init__(self, resource: Resource, namespace: str, select: Select = EVERY, policy: Policy = DEFAULT) -> None:
        super().__init__(resource, namespace, select, policy)
        self.columns: Sequence[Mapping[str, Any]] = ()
        self._rest = b""

    def plan(self) -> Relist | Follow | Pause:
        """Plan the next request as any watch does, but ask a stream for Tables."""
        wanted = super().plan()
        if not isinstance(wanted, Follow):
            return wanted
        return Follow(wanted.request.with_headers({"Accept": TABLE}))

    def rows(self, page: Mapping[str, Any]) -> list[Object]:
        """Return the rows of one page of a list as objects, for `listed`."""
        self.columns = self.columns or page.get("columnDefinitions") or ()
        return [_row_to_object(row) for row in page.get("rows") or ()]

    def page(self, items: Sequence[Object]) -> Object:
        """Convert row objects back to a Table, for `sloth.cli.kube.formats.json_yaml`."""
        rows = [{"cells": item["cells"], "object": {"metadata": item["metadata"]}} for item in items]
        return {"columnDefinitions": list(self.columns), "rows": rows}

    def feed(self, data: bytes) -> list[Event]:
        """Parse the next bytes of the stream, which may be split anywhere, into events. Raises ApiError, ConnectError."""
        whole, newline, self._rest = (self._rest + data).rpartition(b"\n")
        if not newline:
            return super().feed(b"")
        return super().feed(b"\n".join(self._line(line) for line in whole.split(b"\n")) + b"\n")

    def ended(self) -> None:
        """Handle the end of the stream. An unfinished line is dropped, because it will be sent again."""
        cut, self._rest = bool(self._rest), b""
        if cut:
            super().feed(b"{")  # known as cut off, so that it is not asked for again at once
        super().ended()

    def failed(self, error: Any) -> None:
        """Handle the failure of a list or a stream. Raises `error` if continuing is pointless."""
        self._rest = b""
        super().failed(error)

    def _line(self, line: bytes) -> bytes:
        """Convert an event about a row to an event about an object. Return any other line unchanged, for the watch to handle."""
        try:
            frame = msgspec.json.decode(line)
            table = frame["object"]
            if table["kind"] != "Table":
                return line
            self.rows({"columnDefinitions": table.get("columnDefinitions")})
            rows = table.get("rows") or ()
            frame["object"] = _row_to_object(rows[0]) if rows else {"metadata": table["metadata"]}
            return msgspec.json.encode(frame)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError, TypeError, KeyError):
            return line


def _row_to_object(row: Mapping[str, Any]) -> Object:
    return {"metadata": row["object"]["metadata"], "cells": row["cells"]}
