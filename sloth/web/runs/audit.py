"""Writes the start, stop and end of runs to the audit log."""

from __future__ import annotations

import secrets
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from sloth.kube.audit.non_api_changes import append_entry, describe_change, describe_result
from sloth.web.runs.run_files import RunFolder, Start


def log_run_start(log: Path, run: str, start: Start) -> None:
    """Log the start of a run. Raises StateError, so that a run that cannot be logged is not started."""
    append_entry(log, {"event": "begin", "id": run, **_build_audit_entry(run, start, start.request["verb"], start.by)})


def log_run_stop(log: Path, run: str, start: Start, by: str) -> None:
    """Log that the user `by` has stopped a run. Raises StateError."""
    append_entry(
        log, {"event": "call", "id": secrets.token_hex(6), **_build_audit_entry(run, start, "stop", by), **describe_result()}
    )


def log_run_end(log: Path, folder: RunFolder, code: int) -> None:
    """Log the result and the duration of a run. Raises StateError or OSError."""
    envelope = folder.read_result()
    word = next((each["code"] for each in envelope.get("errors", ())), "ok" if envelope else f"exit {code}")
    ms = round((datetime.now(UTC) - folder.read_start().at).total_seconds() * 1000)
    append_entry(log, {"event": "end", "id": folder.id, **describe_result(word, ms)})


def _build_audit_entry(run: str, start: Start, verb: str, by: str) -> dict[str, Any]:
    about = {"cluster": start.cluster, "dry_run": start.preview, "command": ["sloth", *start.words], "title": start.title}
    return describe_change(verb, "runs", run, by, who="sloth ui", **about)
