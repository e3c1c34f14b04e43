"""Gives the server the cluster's state: from a URL, or from the state replica of the control-plane node on which it runs."""

from __future__ import annotations

import shutil
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path

from sloth.errors import StateError
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.node_setup.state_copy import STATE_FILE
from sloth.operations.autoscaler.prepare_state_and_pulumi import require_record
from sloth.runtime.load_spec_and_state import state_of
from sloth.runtime.maintenance.node_workspace import enter_node_workspace


class Store:
    """The state that the options name. Methods raise SlothError."""

    def __init__(self, options: Options, name: str) -> None:
        self.name = name
        self._options, self._state = options, state_of(options, name)

    def load(self) -> Record:
        return require_record(self._state, self.name)

    @contextmanager
    def open(self) -> Iterator[Options]:
        """Yield the options for one run."""
        yield self._options


class NodeStore(Store):
    """An in-memory state store that is recreated between runs whenever the node's state replica or secrets have changed.

    The store therefore cannot diverge from the state replica. While the replica is unchanged, the store keeps the data that a run
    has fetched from other nodes.
    """

    def __init__(self, options: Options, name: str, *, copies: Path, secrets: Path, folder: Path) -> None:
        super().__init__(replace(options, cluster=name, state=(folder / "state").as_uri()), name)
        self._copies, self._secrets, self._folder = copies, secrets, folder
        self._mutex = threading.Lock()
        self._is_open = False
        self._sources: list[tuple[str, int, int]] | None = None  # of the present store

    def load(self) -> Record:
        with self._mutex:
            self._renew()
            return super().load()

    @contextmanager
    def open(self) -> Iterator[Options]:
        with self._mutex:
            self._renew()
            self._is_open = True
        try:
            yield self._options
        finally:
            self._is_open = False

    def _renew(self) -> None:
        if self._is_open or (sources := self._list_sources()) == self._sources:
            return
        self._sources = None
        shutil.rmtree(self._folder, ignore_errors=True)
        self._folder.mkdir()
        if enter_node_workspace(self._copies, self._secrets, self._folder) is None:
            raise StateError("autoscaler/waiting", "this node has no state replica yet", hint="sloth up")
        self._state, self._sources = state_of(self._options, self.name), sources

    def _list_sources(self) -> list[tuple[str, int, int]]:
        found = []
        for file in (self._copies / STATE_FILE, *sorted(self._secrets.glob("*"))):
            with suppress(FileNotFoundError):
                status = file.stat()
                found.append((file.name, status.st_ino, status.st_mtime_ns))
        return found
