"""Implements the logic that all state stores share: compare-and-swap, history, and protection of unreadable states.

An unreadable state is never overwritten. Subclasses define how to read and write.
"""

from __future__ import annotations

import shlex
import shutil
from abc import ABC, abstractmethod
from contextlib import AbstractContextManager, suppress
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Protocol

from sloth.backup.query_node_volumes import list_kept_volumes, with_kept_volume
from sloth.backup.state_entries import get_keyring, with_merged_keys
from sloth.contracts.state_backend_protocols import Version
from sloth.errors import StateError
from sloth.install_hints import suggest_sloth_upgrade
from sloth.model.identify_change_author import find_author
from sloth.model.saved_cluster_state import SCHEMA, Record
from sloth.state.aes_gcm_file_format import Unsealable, parse_sealed
from sloth.state.encryption import Vault
from sloth.state.keep_ssh_key_on_rollback import with_newer_ssh_keys
from sloth.state.lock_owner import Owner
from sloth.state.moved_state_pointer import build_pointer, read_pointer

DELETED = "deleted"  # in the place of the verb: the cluster is gone, and only what opens its backups is kept
KEPT_REVISIONS = 10  # older revisions beside the current one, as record.REVISION.sloth


class Lock(Protocol):
    """The lock of a cluster."""

    note: str

    @property
    def verb(self) -> str:
        """Command for which this process holds the lock; empty if it does not."""

    def take(self, verb: str) -> None:
        """Take the lock. Raises StateError (`state/locked`)."""

    def give_back(self) -> None:
        """Release the lock if this process holds it."""

    def break_open(self) -> None:
        """Release the lock of a dead owner. Raises StateError while the owner is alive."""

    def check(self) -> None:
        """Raise StateError (`state/lock-lost`) if another run took the lock over."""

    def holder(self) -> Owner | None:
        """Owner of the lock, alive or not."""


class RecordStore(ABC):
    """The base class of `StoredState` implementations. Subclasses provide the storage.

    `local` is the record's local directory.
    """

    def __init__(self, vault: Vault, lock: Lock, where: str, local: Path | None = None) -> None:
        self._vault = vault
        self._cluster = vault.cluster
        self._lock = lock
        self._where = where  # of the current record, for messages
        self._local = local

    @abstractmethod
    def _changing(self) -> AbstractContextManager[None]:
        """Return the context in which each compare-and-swap runs."""

    @abstractmethod
    def _read(self) -> bytes | None:
        """The current record, encrypted; None if there is none."""

    @abstractmethod
    def _replace(self, blob: bytes, old: int) -> None:
        """Replace the content last returned by `_read` with `blob` and keep it as revision `old` (0 = there was none)."""

    @abstractmethod
    def _older(self) -> list[int]:
        """Numbers of the older revisions."""

    @abstractmethod
    def _read_older(self, revision: int) -> bytes | None:
        """An older revision, encrypted; None if it was deleted."""

    @abstractmethod
    def _undo(self, revision: int) -> str:
        """Command that restores an older revision."""

    @abstractmethod
    def _remove(self) -> None:
        """Remove everything, including this process's lock."""

    @abstractmethod
    def _remove_others(self) -> None:
        """Remove everything except the current record and the lock."""

    def load(self) -> Record | None:
        """Return the record, or None. Raises StateError if it is damaged, newer, or encrypted with another passphrase."""
        blob = self._read_record()
        if blob is not None:
            return self._vault.open(blob, self._where, self._recovery_hint)
        if self._older():
            raise self._error("state/damaged", "is missing, but older revisions of it exist", self._recovery_hint())
        return None

    def save(self, record: Record) -> Record:
        """Save the next revision if `record` is based on the current one. Raises StateError."""
        with self._changing():
            self._lock.check()
            current = self.load()
            revision = current.revision if current else 0
            if revision != record.revision or record.cluster != self._cluster:
                raise self._changed(revision, f"; this run expected {record.cluster} at {record.revision}")
            return self._put(_keep_schema(record, current), revision)

    def restore(self, record: Record) -> Record:
        """Save `record` as a new revision, whatever is stored now. Raises StateError, also if a newer sloth wrote the state.

        The keys of backups and of waiting copies of volumes are copied to `record`, and so is a newer SSH key.
        """
        with self._changing():
            self._lock.check()
            return self._put(self._with_present_keys(record), self._current_revision_number())

    def receive(self, record: Record) -> None:
        """Save a record from another store under its own revision, which saved plans name. Raises StateError if one exists."""
        with self._changing():
            self._lock.check()
            if current := self.load():
                raise self._changed(current.revision)
            self._put(record, record.revision - 1)

    def point_to(self, address: str) -> None:
        """Put a pointer in the place of the record, which stays as an older revision. Raises StateError."""
        with self._changing():
            self._lock.check()
            blob = self._read()
            old = _parse_revision_header(blob, 0).revision if blob else 0
            self._replace(build_pointer(self._cluster, old + 1, address), old)

    @property
    def moved_to(self) -> str:
        """The address in the pointer; empty if there is none. Raises StateError."""
        return read_pointer(self._read())

    @property
    def exists(self) -> bool:
        """Whether there is a record, even a damaged one, or a pointer. Raises StateError."""
        return self._read() is not None or bool(self._older())

    def lock(self, verb: str) -> None:
        """Take the lock for this process. Raises StateError (`state/locked`)."""
        self._lock.take(verb)

    def unlock(self, *, force: bool = False) -> None:
        """Release the lock; with `force`, also a dead owner's. Raises StateError."""
        if force:
            self._lock.break_open()
        else:
            self._lock.give_back()

    def delete(self, keep: Record | None = None) -> None:
        """Remove everything that belongs to the cluster, including the lock. Raises StateError if another run holds the lock.

        If `keep` is given, that state is saved first, and both that state and the lock remain.
        """
        if keep is None:
            self._remove()
        else:
            with self._changing():
                self._lock.check()
                self._put(keep, self._current_revision_number(), DELETED)
            self._remove_others()
        if self._local and not any(self._local.glob("record*.sloth")):  # else another state of that name lives there
            shutil.rmtree(self._local, ignore_errors=True)

    @property
    def deleted(self) -> bool:
        """Whether the cluster was deleted and only its backup keys remain. False for unreadable records."""
        with suppress(StateError, Unsealable):
            blob = self._read()
            return blob is not None and parse_sealed(blob).header.get("verb") == DELETED
        return False

    def owner(self) -> Owner | None:
        """Owner of the lock, if any."""
        return self._lock.holder()

    @property
    def is_in_use(self) -> bool:
        """Whether a run that seems alive holds the lock."""
        held = self.owner()
        return held is not None and held.seems_alive()

    @property
    def holder(self) -> str:
        """Description of the lock's owner; empty if there is none."""
        held = self.owner()
        return held.in_words() if held else ""

    @property
    def note(self) -> str:
        """Description of the dead run whose lock this run took over; empty if none."""
        return self._lock.note

    def versions(self) -> list[Version]:
        """All revisions, newest first. Raises StateError."""
        found = [_parse_revision_header(blob, 0, current=True)] if (blob := self._read()) is not None else []
        for revision in sorted(self._older(), reverse=True):
            if (blob := self._read_older(revision)) is not None:
                found.append(_parse_revision_header(blob, revision))
        return found

    def sealed(self, revision: int = 0) -> bytes:
        """One revision, encrypted; 0 = the current one. Raises StateError (`state/no-revision`)."""
        blob = self._read_record()
        if blob is not None and revision and _parse_revision_header(blob, 0).revision != revision:
            blob = None
        if blob is None and revision:
            blob = self._read_older(revision)
        if blob is None:
            what = f"has no revision {revision}" if revision else "was not found"
            hint = f"sloth state list --cluster {self._cluster}" if revision else "sloth state list"
            raise self._error("state/no-revision", what, hint)
        return blob

    def revision(self, revision: int = 0) -> Record:
        """One revision, decrypted; 0 = the current one. Raises StateError."""
        return self.opened(self.sealed(revision), f"{self._where} (revision {revision})" if revision else self._where)

    def opened(self, blob: bytes, where: str) -> Record:
        """Decrypt a record. Raises StateError."""
        return self._vault.open(blob, where, self._recovery_hint if where == self._where else lambda: "use another one")

    def _read_record(self) -> bytes | None:
        blob = self._read()
        if address := read_pointer(blob):
            hint = f"sloth state list --cluster {self._cluster} --state {shlex.quote(address)}"
            raise self._error("state/moved", f"has moved to {address}", hint)
        return blob

    def _put(self, record: Record, old: int, verb: str = "") -> Record:
        saved = replace(record, revision=old + 1)
        now = datetime.now(UTC).isoformat(timespec="seconds")
        self._replace(self._vault.seal(saved, {"saved": now, "by": find_author(), "verb": verb or self._lock.verb}), old)
        return saved

    def _current_revision_number(self) -> int:
        """Return the number of the current revision. An unreadable revision counts as the successor of the older ones."""
        blob = self._read_record()
        lost = max(self._older(), default=-1) + 1
        if blob is None:
            return lost
        try:
            header = parse_sealed(blob).header
            revision = int(header["revision"])
        except (Unsealable, ValueError, TypeError, KeyError):
            return max(lost, 1)
        if int(header.get("schema", 0)) > SCHEMA:
            raise self._error("state/newer", "was written by a newer sloth", suggest_sloth_upgrade())
        return max(revision, lost)

    def _with_present_keys(self, record: Record) -> Record:
        """Add the keys of the newest readable revision to `record`. Without them, backups or access to machines are lost."""
        blobs = (self._read(), *(self._read_older(revision) for revision in sorted(self._older(), reverse=True)))
        known = (self._vault.peek(blob) for blob in blobs if blob is not None)
        present = next(filter(None, known), None)
        if present is None:
            return record
        record = with_newer_ssh_keys(_keep_schema(record, present), present)
        for kept in list_kept_volumes(present):
            record = with_kept_volume(record, kept)
        return with_merged_keys(record, get_keyring(present))

    def _recovery_hint(self) -> str:
        for revision in sorted(self._older(), reverse=True):
            blob = self._read_older(revision)
            if blob is not None and self._vault.opens(blob):
                return self._undo(revision)
        return f"restore {self._where} from a backup"

    def _changed(self, revision: int, knew: str = "") -> StateError:
        what = f"was changed by another run (revision {revision}{knew})" if revision else f"was changed by another run{knew}"
        return self._error("state/changed-meanwhile", what, "sloth up")

    def _error(self, code: str, what: str, hint: str) -> StateError:
        return self._vault.error(code, what, self._where, hint)


def _keep_schema(record: Record, stored: Record | None) -> Record:
    """Keep the stored schema if it is higher, so that a rollback or import does not let older releases use the state again."""
    return replace(record, schema=max(record.schema, stored.schema)) if stored else record


def _parse_revision_header(blob: bytes, revision: int, *, current: bool = False) -> Version:
    try:
        header: dict[str, Any] = parse_sealed(blob).header
        saved, by, verb = (str(header.get(name, "")) for name in ("saved", "by", "verb"))
        return Version(revision=int(header["revision"]), current=current, saved=saved, by=by, verb=verb, size=len(blob))
    except (Unsealable, ValueError, TypeError, KeyError):
        return Version(revision=revision, current=current, size=len(blob), damaged=True)
