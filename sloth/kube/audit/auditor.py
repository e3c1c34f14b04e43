"""Defines the client observer that writes API calls to the audit log.

A call that may change something is logged twice. The first entry is on disk before the call is sent, so the call is not sent if
the log cannot be written. The second entry has the result. A dry run changes nothing, so a dry run is logged once, without
waiting for the disk.
"""

from __future__ import annotations

import logging
import secrets
import threading
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

from sloth.errors import SlothError
from sloth.kube.audit.identity_from_credentials import identity
from sloth.kube.audit.journal import Journal
from sloth.kube.request import is_dry_run
from sloth.kube.telemetry.observer import About, Begun, Outcome
from sloth.model.exclude_from_audit_log import IS_PROBE
from sloth.model.identify_change_author import find_author, person

__all__ = ["Auditor", "describe", "person", "result_of"]

_log = logging.getLogger(__name__)


class Auditor:
    """A client observer that writes the audit log. Closing the client also flushes the results to disk."""

    def __init__(self, journal: Journal, now: Callable[[], datetime] = lambda: datetime.now(UTC), *, by: str = "") -> None:
        self._journal, self._now, self._by = journal, now, by
        self._lock = threading.Lock()
        self._run, self._count = secrets.token_hex(6), 0

    def waits(self, about: About) -> bool:
        """Return whether this observer blocks on the call. It does for logged changes, since an fsync takes milliseconds."""
        return about.subject.changes

    def begin(self, about: About) -> Begun | None:
        """Log that a changing call is about to be sent. Raises StateError."""
        if not about.subject.changes:
            return None
        with self._lock:
            self._count += 1
            call = f"{self._run}-{self._count}"
        entry = {"at": self._format_now(), "id": call, **describe(about, self._by)}
        dry = bool(entry["dry_run"])
        if not dry:
            self._journal.append({"event": "begin", **entry}, durable=True)

        def end(outcome: Outcome) -> None:
            result = {"result": result_of(outcome), "ms": round(outcome.seconds * 1000, 1), "attempts": outcome.attempts}
            line = (
                {"event": "call", **entry, **result} if dry else {"event": "end", "at": self._format_now(), "id": call, **result}
            )
            try:
                self._journal.append(line, durable=False)
            except SlothError as error:
                # The call is made and stands in the log; raising would say that it was not made.
                _log.warning("the result of %s is missing in the audit log: %s", call, error.detail)

        return Begun(end)

    def flush(self) -> None:
        """Flush the latest results to disk. Raises StateError."""
        self._journal.close()

    def _format_now(self) -> str:
        return self._now().strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def describe(about: About, by: str = "") -> dict[str, Any]:
    """Return the audit log fields that say who does what to which object."""
    connection, subject = about.connection, about.subject
    acting = connection.acting_as
    return {
        "by": by or connection.author or find_author(),
        "who": identity(connection),
        "as": {"user": acting.user, "groups": acting.groups, "uid": acting.uid, "extra": dict(acting.extra)} if acting else None,
        "cluster": connection.name,
        "server": connection.server,
        "verb": subject.verb,
        "kind": subject.kind,
        "namespace": subject.namespace,
        "name": subject.name,
        "subresource": subject.subresource,
        "path": "" if subject.kind else _redact_path(about.request.path),
        "dry_run": is_dry_run(about.request),
        "plan": about.plan,
        **({"probe": True} if IS_PROBE.get() else {}),
    }


def _redact_path(path: str) -> str:
    from sloth.model.redaction import redact  # slow to import

    return redact(path)


def result_of(outcome: Outcome) -> dict[str, Any]:
    """Return the result fields of an entry: the status or error code, and the call's id in the server's own audit log."""
    result: dict[str, Any] = {"ok": 0 < outcome.status < 400, "word": outcome.word}
    audit_id = outcome.headers.get("audit-id", "")
    return {**result, "audit_id": audit_id} if audit_id else result
