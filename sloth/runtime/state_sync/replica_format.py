"""Defines the state replica's format: an unencrypted export without local-only data, compressed, as one line of Base64."""

from __future__ import annotations

import base64
import gzip
import hashlib
import zlib
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING

from sloth.errors import StateError
from sloth.install_hints import suggest_sloth_upgrade
from sloth.model.saved_cluster_state import FIRST_SCHEMA, Record
from sloth.node_setup.state_copy import Head
from sloth.runtime.collect_spec_for_export import collect_files
from sloth.runtime.state_sync.local_only_data import remove_local_data
from sloth.state.encryption import UNREADABLE
from sloth.state.export_file import Export, dump_export, parse_export
from sloth.state.record_json import NewerRecord, dump_record

if TYPE_CHECKING:
    from sloth.config.load import Loaded

MAX_FILE_BYTES = 4 << 20  # they cross the operator's line once for each node, and come back in one answer


@dataclass(frozen=True)
class AppliedFiles:
    """A spec with sloth.lock and the files that it refers to."""

    export: Export  # its record is empty

    @cached_property
    def digest(self) -> str:
        # Git may give each computer other line endings.
        files = {name: content.replace(b"\r\n", b"\n") for name, content in self.export.files.items()}
        return _digest(dump_export(remove_local_data(replace(self.export, files=files)), None))


def collect_applied_files(loaded: Loaded) -> AppliedFiles:
    """Read the files of a spec that came from files. Raises OSError."""
    found = collect_files(loaded, MAX_FILE_BYTES)
    # The digest must not depend on the release, and an older sloth on the nodes reads these files until the first `up`.
    record = Record(cluster=loaded.spec.name, schema=FIRST_SCHEMA)
    return AppliedFiles(Export(record=record, spec=tuple(found.spec), files=found.files, needs=tuple(found.left_out)))


def make_replica_header(record: Record) -> Head:
    shared = remove_local_data(Export(record=record)).record
    return Head(record.history.last, record.history.saves, _digest(dump_record(shared)))


def pack_replica(export: Export) -> bytes:
    plain = dump_export(remove_local_data(export), None)
    return base64.b64encode(gzip.compress(plain, compresslevel=3, mtime=0)) + b"\n"


def unpack_replica(line: str | bytes, source: str) -> Export:
    """Parse a packed state replica. `source` names the node or the backup that it came from. Raises StateError."""
    try:
        return parse_export(gzip.decompress(base64.b64decode(line)))
    except NewerRecord as error:
        summary = f"the state from {source} was written by a newer sloth ({error})"
        raise StateError("state/newer", summary, where=source, hint=suggest_sloth_upgrade()) from error
    except (*UNREADABLE, OSError, EOFError, zlib.error) as error:
        summary = f"the state replica from {source} is damaged"
        raise StateError("state/damaged", summary, where=source, hint="sloth explain state/damaged") from error


def _digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()[:32]
