"""Defines the interfaces for storing a cluster's state, which the code calls a `Record`."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from typing import Any, Protocol

from sloth.model.saved_cluster_state import Record


class State(Protocol):
    """Stores and locks the state of a single cluster. All methods can raise StateError."""

    def load(self) -> Record | None:
        """Return the saved state, or None if there is none.

        A state that is damaged or was written by a newer sloth raises an error and is never overwritten.
        """

    def save(self, record: Record) -> Record:
        """Save the state atomically if its revision is still current, and return the state with the next revision number."""

    def lock(self, verb: str) -> None:
        """Acquire the lock for this process, or raise a StateError that reports the lock's owner, host, PID and age."""

    def unlock(self, *, force: bool = False) -> None:
        """Release the lock. With `force`, also release another process's lock, unless that process is running on this host."""

    def delete(self, keep: Record | None = None) -> None:
        """Remove everything that is stored for this cluster. If `keep` is given, that state is kept, without any history."""


@contextmanager
def hold_lock(state: State, verb: str) -> Iterator[None]:
    state.lock(verb)
    try:
        yield
    finally:
        state.unlock()


class ChangeGuard(Protocol):
    """Prevents a run with an outdated state from changing the cluster. All methods can raise StateError."""

    @property
    def state(self) -> State:
        """Return the state backend that a run must use for saving when the run changes the cluster."""

    def check(self) -> None:
        """Stop the run if the nodes have reported a newer state than the local one, or an active run on another computer."""

    def before_change(self, *, may_be_unchecked: bool = False) -> bool:
        """Prepare for a change by taking the cluster's lock and storing this run's ID in the cluster.

        With `may_be_unchecked`, an unreachable cluster makes this method return False instead of raising an error.
        """


class LockLender(Protocol):
    """Temporarily hands the cluster's lock to the autoscaler, which can then add nodes while this run waits for pods."""

    prepare: Callable[[], None]  # called before the lock is handed over, to save what the autoscaler needs to know

    @property
    def record(self) -> Record:
        """Return the newest state, which includes the nodes that the autoscaler has added."""

    def lend_while_waiting(self, client: Any, say: Callable[[str], None]) -> AbstractContextManager[None]:
        """Lend the lock to the autoscaler if a pod fits on no node during the `with` block. Raises SlothError.

        The lock is taken back afterwards.
        """


@dataclass(frozen=True, kw_only=True)
class Version:
    """The metadata of a saved revision, which can be read without decrypting the state."""

    revision: int
    current: bool = False
    saved: str = ""  # ISO 8601 in UTC; empty if an older version of sloth saved the revision without a timestamp
    by: str = ""  # the author
    verb: str = ""
    size: int = 0  # bytes
    damaged: bool = False


class History(Protocol):
    """A state backend that keeps earlier revisions. All methods can raise StateError."""

    def versions(self) -> list[Version]:
        """List all revisions, newest first."""

    def sealed(self, revision: int = 0) -> bytes:
        """Return a revision in encrypted form. Revision 0 means the current revision."""

    def revision(self, revision: int = 0) -> Record:
        """Return a decrypted revision. Revision 0 means the current revision."""

    def opened(self, blob: bytes, where: str) -> Record:
        """Decrypt a state that was read from another source, described by `where`. The state must belong to this cluster."""

    def restore(self, record: Record) -> Record:
        """Save `record` as a new revision, even if the existing state is unreadable.

        A state that was written by a newer version of sloth is never overwritten.
        """


class StoredState(State, History, Protocol):
    """The state backend that the command line uses."""

    @property
    def note(self) -> str:
        """Describe the dead run whose lock this run took over, or return "" if no lock was taken over."""

    @property
    def exists(self) -> bool:
        """Return whether the cluster has a stored state, even a damaged state, or a pointer to the state's new location."""

    @property
    def deleted(self) -> bool:
        """Return whether the cluster was deleted and only its backup keys remain."""

    @property
    def is_in_use(self) -> bool:
        """Return whether the lock is held by a run that appears to be alive."""

    @property
    def holder(self) -> str:
        """Describe the owner of the lock, or return "" if the state is not locked."""
