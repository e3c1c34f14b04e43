"""Wraps the state store so that every state that a run saves contains the run's ID."""

from __future__ import annotations

import hashlib
import secrets
import threading
import time
from collections.abc import Callable
from dataclasses import replace

from sloth.contracts.state_backend_protocols import State
from sloth.model.cli_command_catalogue import get_command_for_verb
from sloth.model.identify_change_author import find_author
from sloth.model.run_history import RunHistory
from sloth.model.saved_cluster_state import Record


def derive_first_id(record: Record) -> str:
    """Return the ID that stands for all runs of earlier sloth releases. Records with the same nodes and keys share that ID."""
    nodes = sorted((name, node.host_keys, node.mesh_public_key) for name, node in record.nodes.items())
    keys = [secret.reveal() for secret in (record.encryption, record.kubeconfig) if secret]
    return hashlib.sha256(repr((nodes, keys, record.ssh_public_key, record.kubernetes_version)).encode()).hexdigest()[:12]


class StampedState:
    """A `State` that adds the run's ID to every save. The ID is assigned in mid-phase, and the phase keeps its older record."""

    def __init__(self, store: State, record: Record, before_save: Callable[[], None]) -> None:
        self.store = store
        self.record = record  # as last saved
        self._loaded = record
        self.has_run = False
        self.is_deleted = False
        self._before_save = before_save
        self._base = record.revision  # later revisions differ only in their history
        self._saving = threading.Lock()

    def with_new_run(self, verb: str) -> Record:
        """Return the record with a new run ID in its history, to pass to `save_run`."""
        run, command = secrets.token_hex(6), get_command_for_verb(verb)
        # The second id is for this very record, if the run is killed before it has saved the history.
        history = self.record.history or RunHistory(ids=(derive_first_id(self._loaded), derive_first_id(self.record)))
        return replace(self.record, history=history.with_run(run, by=find_author(), command=command, at=int(time.time())))

    def save_run(self, record: Record) -> None:
        with self._saving:
            self.record, self.has_run = self.store.save(replace(self.record, history=record.history)), True

    def save(self, record: Record) -> Record:
        self._before_save()
        with self._saving:
            history = replace(self.record.history, saves=self.record.history.saves + self.has_run)
            revision = self.record.revision if self._base <= record.revision <= self.record.revision else record.revision
            return self.adopt(self.store.save(replace(record, history=history, revision=revision)))

    def adopt(self, saved: Record) -> Record:
        """Continue from a record that was saved directly in `store`, and keep that record's history."""
        self.record, self._base = saved, saved.revision
        return saved

    def load(self) -> Record | None:
        return self.store.load()

    def lock(self, verb: str) -> None:
        self.store.lock(verb)

    def unlock(self, *, force: bool = False) -> None:
        self.store.unlock(force=force)

    def delete(self, keep: Record | None = None) -> None:
        self._before_save()
        self.store.delete(keep)
        self.is_deleted = True
