"""Provides the audit log as a lazy observer, so that read-only commands do not load the audit code."""

from __future__ import annotations

import threading
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

import msgspec

from sloth.model.exclude_from_audit_log import IS_BOOKKEEPING

if TYPE_CHECKING:
    from sloth.kube.telemetry.observer import About, Begun

_LOCK = threading.Lock()


class AuditLog(msgspec.Struct, eq=False):
    """An observer that creates an `Auditor` for the directory `folder` at the first call that changes something.

    `folder` may be a function, which is called at that time. `by` is the user that the log names; the default is the user of this
    machine.
    """

    folder: Path | Callable[[], Path]
    by: str = ""
    _auditor: Any = None

    only_changes = True

    def waits(self, about: About) -> bool:
        """Return whether this observer blocks on the call, which it does for the changes that it logs."""
        return about.subject.changes

    def begin(self, about: About) -> Begun | None:
        """Log that a changing call is about to be sent. Raises StateError."""
        return self._made().begin(about) if about.subject.changes and not IS_BOOKKEEPING.get() else None

    def flush(self) -> None:
        """Flush the latest results to disk. Raises StateError."""
        if self._auditor:
            self._auditor.flush()

    def _made(self) -> Any:
        from sloth.kube.audit.auditor import Auditor
        from sloth.kube.audit.journal import Journal

        with _LOCK:
            folder = self.folder() if callable(self.folder) else self.folder
            self._auditor = self._auditor or Auditor(Journal(folder), by=self.by)
            return self._auditor
