"""Sends a notification when a node cannot start its maintenance runs.

The state may be unreadable, so the spec of the last successful start is used.
"""

from __future__ import annotations

import json
import time
from contextlib import suppress
from pathlib import Path

from sloth.config.load import Loaded
from sloth.errors import SlothError
from sloth.model.maintenance_settings import get_local_node_name
from sloth.operations.maintenance.send_webhook_notifications import compose_message, send_message
from sloth.runtime.maintenance.node_workspace import load_without_state

_SPEC, _FAILED, _NOTIFIED = "last-spec.json", "start-failed", "start-failure-told"
_NOTIFY_DELAY = 900  # seconds; a newer sloth's `up` writes the state before it installs itself


def record_successful_start(home: Path, loaded: Loaded) -> None:
    """Save the spec for later notifications, and announce the recovery if a failed start was reported."""
    with suppress(OSError, SlothError):  # a full disk or the webhook must not stop the round
        (home / _FAILED).unlink(missing_ok=True)
        file, text = home / _SPEC, json.dumps(dict(loaded.raw)).encode()
        if not file.exists() or file.read_bytes() != text:
            file.write_bytes(text)
        if (home / _NOTIFIED).exists():
            _send_notification(loaded, f"Well again: {get_local_node_name()} starts its maintenance runs.")
            (home / _NOTIFIED).unlink()


def report_failed_start(home: Path, secrets: Path, error: SlothError) -> None:
    """Record a failed start, and send one notification once the failure has lasted 15 minutes."""
    failed, told = home / _FAILED, home / _NOTIFIED
    with suppress(OSError, ValueError, SlothError):  # the next start tries again
        if not failed.exists():
            failed.touch()
        elif not told.exists() and time.time() - failed.stat().st_mtime >= _NOTIFY_DELAY:
            line = f"{get_local_node_name()} cannot start its maintenance runs: {error.summary}. Next: sloth up"
            _send_notification(load_without_state(home / _SPEC, secrets), line)
            told.touch()


def _send_notification(loaded: Loaded, line: str) -> None:
    send_message(loaded.spec, compose_message(loaded.spec.name, [line]))
