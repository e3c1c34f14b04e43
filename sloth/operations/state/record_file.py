"""Exported records: written encrypted or in plain text, and read back."""

from __future__ import annotations

import json
from pathlib import Path

from sloth.contracts.state import History
from sloth.errors import StateError, UsageError
from sloth.files.durable import create_file, explain_write_errors
from sloth.install_hints import upgrade_hint
from sloth.model.record import SCHEMA, Record
from sloth.state.encryption import is_sealed
from sloth.state.record_json import NewerRecord, dump, parse


def write_export(path: Path, data: bytes) -> None:
    """Create a file with mode 0600. Raises UsageError if it exists, StateError if it cannot be written."""
    with explain_write_errors(path.parent):
        try:
            create_file(path, data)
        except FileExistsError as error:
            raise UsageError(
                "usage/file-exists", f"{path} exists and was not overwritten", where=str(path), hint="choose another name"
            ) from error


def in_plain(record: Record) -> bytes:
    """The record with its secrets in plain text. `read_export` reads it."""
    return json.dumps(json.loads(dump(record)), indent=2).encode() + b"\n"


def read_export(path: Path, state: History, cluster: str) -> Record:
    """Read that cluster's record from a file, encrypted or plain. Raises UsageError, StateError."""
    try:
        blob = path.read_bytes()
    except OSError as error:
        raise UsageError(
            "usage/no-file", f"cannot read {path}", detail=str(error), where=str(path), hint=f"ls -l {path}"
        ) from error
    record = state.opened(blob, str(path)) if is_sealed(blob) else _plain(blob, path)
    if record.cluster != cluster:
        raise StateError(
            "state/other-cluster",
            f"{path} contains the record of {record.cluster}, not of {cluster}",
            where=str(path),
            hint=f"sloth state import {path} --cluster {record.cluster}",
        )
    return record


def _plain(blob: bytes, path: Path) -> Record:
    try:
        record = parse(blob)
        if record.schema > SCHEMA:
            raise NewerRecord(f"schema {record.schema}; this version knows {SCHEMA}")
    except NewerRecord as error:
        raise StateError(
            "state/newer", f"{path} was written by a newer sloth ({error})", where=str(path), hint=upgrade_hint()
        ) from error
    except (ValueError, TypeError, KeyError, AttributeError, RecursionError) as error:
        raise StateError(
            "state/no-export",
            f"{path} was not written by `sloth state export`",
            detail=f"{type(error).__name__}: {error}",
            where=str(path),
            hint="fill in `sloth state export FILE`",
        ) from error
    return record
