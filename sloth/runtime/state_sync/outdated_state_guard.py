"""Defines the base guard with which every run prevents an outdated state from changing its cluster."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Protocol

from sloth.contracts.state_backend_protocols import State
from sloth.contracts.transport import Transport
from sloth.errors import SlothError
from sloth.model.saved_cluster_state import Record
from sloth.runtime.run_context_protocol import OpenRun
from sloth.runtime.state_sync.replica_format import AppliedFiles
from sloth.runtime.state_sync.stamp_state_with_run_id import StampedState
from sloth.state.export_file import Export


class StateGuard:
    """A `ChangeGuard` that makes no comparison with the cluster. Subclasses query the cluster. All methods raise SlothError."""

    def __init__(self, store: State, record: Record) -> None:
        self.state = StampedState(store, record, self.raise_refusal)
        self.files: AppliedFiles | None = None  # those that the record names, if this run has them
        self._refusal: SlothError | None = None
        self._mutex = threading.RLock()

    def watch(self, transport: Transport) -> Transport:
        """Return the transport for the run's phases."""
        return transport

    def ask_cluster(self) -> None:
        """Compare the record with the cluster, unless that was tried already."""

    def check(self) -> None:
        self.raise_refusal()

    def before_change(self, *, may_be_unchecked: bool = False) -> bool:
        return True

    def finish(self) -> None:
        """Send to the cluster the changes that a successful run has saved only locally."""

    def close(self) -> None:
        """End the run, whatever its outcome."""

    @property
    def has_seen_copy(self) -> bool:
        """Whether a control-plane node with a state replica has responded."""
        return False

    def fetch_files(self, digest: str) -> Export | None:
        """Return the spec's files with this digest, if a node that has answered sends them."""
        return None

    def list_without_copy(self) -> list[str]:
        """List the control-plane nodes that have responded and have no state replica."""
        return []

    @property
    def is_locked_elsewhere(self) -> bool:
        """Whether the cluster has said that another computer holds its lock."""
        return False

    @property
    def is_borrowing(self) -> bool:
        """Whether this is a run of the autoscaler, to which a waiting run has lent the lock."""
        return False

    def refuse(self, error: SlothError) -> None:
        """Raise the error, now and at each later change or save."""
        with self._latch_refusal():
            raise error

    def list_silent(self) -> list[str]:
        """List the control-plane nodes that were queried and did not respond."""
        return []

    def raise_refusal(self) -> None:
        if self._refusal:
            raise self._refusal

    @contextmanager
    def _latch_refusal(self) -> Iterator[None]:
        """Hold the mutex, and make any refusal permanent, because phases catch the errors of single nodes and continue."""
        with self._mutex:
            self.raise_refusal()
            try:
                yield
            except SlothError as error:
                self._refusal = error
                raise


class GuardedRun(OpenRun, Protocol):
    """The interface of a `RunContext` that this package uses."""

    @property
    def guard(self) -> StateGuard: ...
