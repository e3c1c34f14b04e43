"""Logs the changes that sloth makes without a cluster's API, such as stored connections, in the same fields as API calls."""

from __future__ import annotations

import secrets
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from sloth.errors import SlothError, StateError
from sloth.kube.audit.journal import Journal
from sloth.model.identify_change_author import find_author

SUFFIX = ".sloth.dev"  # of their kinds
_EMPTY = dict.fromkeys(("cluster", "server", "namespace", "subresource", "path", "plan"), "")


def describe_change(verb: str, kind: str, name: str, by: str = "", **fields: Any) -> dict[str, Any]:
    """Build the entry for a change. `kind` is a plural without the suffix. An empty `by` means the author of this process."""
    subject = {"verb": verb, "kind": kind + SUFFIX, "name": name}
    return {"by": by or find_author(), "who": "sloth", "as": None, **_EMPTY, "dry_run": False, **subject, **fields}


def describe_result(word: str = "ok", ms: int = 0) -> dict[str, Any]:
    return {"result": {"ok": word == "ok", "word": word}, "ms": ms, "attempts": 1}


def append_entry(log: Path, entry: dict[str, Any]) -> None:
    """Append a timestamped entry to the audit log and sync it to disk. Raises StateError."""
    with closing(Journal(log)) as journal:
        journal.append({"at": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ"), **entry}, durable=True)


@contextmanager
def log_change(log: Path, change: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Log the change before the block runs, and log its result afterwards, with what the block adds to the yielded mapping.

    Raises StateError if the change cannot be logged. The block then does not run.
    """
    call, began = secrets.token_hex(6), time.monotonic()
    more: dict[str, Any] = {}

    def end(word: str) -> None:
        ended = describe_result(word, round((time.monotonic() - began) * 1000))
        ended["result"].update(more)
        with suppress(StateError):  # raising would say that the change was not made
            append_entry(log, {"event": "end", "id": call, **ended})

    append_entry(log, {"event": "begin", "id": call, **change})
    try:
        yield more
    except SlothError as error:
        end(error.code)
        raise
    end("ok")
