"""Remembers that this computer gained access with its user's SSH key, so that removing that key revokes the access."""

from __future__ import annotations

import os
from pathlib import Path

from sloth.files.atomic_write import explain_write_errors
from sloth.files.directory_helpers import private
from sloth.model.cluster_id import get_cluster_id
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.runtime.load_spec_and_state import data_root


def has_authorized_keys(spec: ClusterSpec) -> bool:
    return bool(spec.host.authorized_keys) or any(pool.host.authorized_keys for pool in spec.pools)


def uses_user_key(options: Options, record: Record) -> bool:
    return os.path.exists(_marker_path(options, record))


def mark_user_key_used(options: Options, record: Record) -> None:
    """Create the marker file. It is kept outside the record, which other computers may share. Raises StateError."""
    mark = _marker_path(options, record)
    with explain_write_errors(mark):
        private(mark.parent)
        mark.touch(mode=0o600)


def _marker_path(options: Options, record: Record) -> Path:
    return data_root(options) / "clusters" / record.cluster / f"own-key-{get_cluster_id(record).encode().hex()}"
