"""Remembers that this computer gained access with its user's SSH key, so that removing that key revokes the access."""

from __future__ import annotations

import os
from pathlib import Path

from sloth.files.durable import explain_write_errors
from sloth.files.folders import private
from sloth.model.identity import id_of
from sloth.model.options import Options
from sloth.model.record import Record
from sloth.model.spec import ClusterSpec
from sloth.runtime.spec import data_root


def admits_keys(spec: ClusterSpec) -> bool:
    return bool(spec.host.authorized_keys) or any(pool.host.authorized_keys for pool in spec.pools)


def uses_own_key(options: Options, record: Record) -> bool:
    return os.path.exists(_locate_mark(options, record))


def remember_own_key(options: Options, record: Record) -> None:
    """Create the marker file. It is kept outside the record, which other computers may share. Raises StateError."""
    mark = _locate_mark(options, record)
    with explain_write_errors(mark):
        private(mark.parent)
        mark.touch(mode=0o600)


def _locate_mark(options: Options, record: Record) -> Path:
    return data_root(options) / "clusters" / record.cluster / f"own-key-{id_of(record).encode().hex()}"
