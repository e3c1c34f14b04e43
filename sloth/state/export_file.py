"""Defines the format of `sloth state export`: the state, and the other data that a new machine needs.

The content is the state's JSON with one more field, `kit`. The file is either encrypted like a state
(`sloth.state.aes_gcm_file_format`) or plain.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from typing import Any

from sloth.model.saved_cluster_state import Record
from sloth.state.aes_gcm_file_format import Keys, seal
from sloth.state.migrations import build_missing_kit, migrate_stored_spec
from sloth.state.record_json import NewerRecord, dump_record, parse_record

_KIT = "kit"
_FIELDS = {"spec", "files", "stacks", "needs"}


@dataclass(frozen=True, kw_only=True)
class Export:
    """The content of an export. Paths are relative to the spec's folder."""

    record: Record
    spec: tuple[str, ...] = ()  # the spec and its overlays, in the order in which they are merged
    files: Mapping[str, bytes] = field(default_factory=dict)  # those, sloth.lock, and what the spec refers to
    stacks: Mapping[str, bytes] = field(default_factory=dict)  # the engine's state, by file name
    needs: tuple[str, ...] = ()  # what a new machine must get from elsewhere, in words


def dump_export(export: Export, keys: Keys | None) -> bytes:
    """Return the file's content: encrypted with `keys`, or plain JSON without. Raises CredentialsError."""
    kit = {
        "spec": export.spec,
        "files": _encode_files(export.files),
        "stacks": _encode_files(export.stacks),
        "needs": export.needs,
    }
    values = {**json.loads(dump_record(export.record)), _KIT: kit}
    if keys is None:
        return json.dumps(values, indent=2).encode() + b"\n"
    about = {"schema": export.record.schema, "cluster": export.record.cluster, "revision": export.record.revision}
    return seal(json.dumps(values).encode(), keys, about)


def parse_export(plain: bytes) -> Export:
    """Parse decrypted content. Raises NewerRecord; ValueError, TypeError, KeyError or AttributeError for other input."""
    values = json.loads(plain)
    kit = values.pop(_KIT, None)
    record = parse_record(json.dumps(values).encode())
    kit = kit or build_missing_kit(dict(record.document))
    if unknown := set(kit) - _FIELDS:
        raise NewerRecord(f"unknown fields: {', '.join(sorted(unknown))}")
    files, stacks = _decode_files(kit["files"]), _decode_files(kit["stacks"])
    if any("/" in name for name in stacks) or not set(kit["spec"]) <= set(files):
        raise ValueError("its list of files is wrong")
    files |= {name: migrate_stored_spec(files[name]) for name in kit["spec"]}
    return Export(record=record, spec=tuple(kit["spec"]), files=files, stacks=stacks, needs=tuple(map(str, kit["needs"])))


def is_portable_path(name: str) -> bool:
    """Return whether an export may contain this path. It must stay in the directory, and out of hidden ones like `.git`."""
    path = PurePosixPath(name)
    is_plain = bool(path.parts) and str(path) == name and not path.is_absolute() and "\0" not in name
    return is_plain and path.name != ".." and not any(part.startswith(".") for part in path.parts[:-1])


def _encode_files(files: Mapping[str, bytes]) -> dict[str, str]:
    return {name: base64.b64encode(data).decode() for name, data in files.items()}


def _decode_files(files: Mapping[str, Any]) -> dict[str, bytes]:
    for name in files:
        if not is_portable_path(name):
            raise ValueError(f"the path {name!r} is not allowed")
    return {name: base64.b64decode(text, validate=True) for name, text in files.items()}
