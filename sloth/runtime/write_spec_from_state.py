"""Recreates the spec file and sloth.lock from the cluster's state, for a process that has only the state."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from sloth.config.load import Loaded, load_recorded_spec
from sloth.model.saved_cluster_state import Record
from sloth.runtime.find_version_lock_file import LOCK


def write_recorded_spec(record: Record, folder: Path, document: Mapping[str, Any] | None = None) -> Loaded:
    """Write the spec of the last `up`, or `document`, and its sloth.lock into `folder`. Return the loaded spec."""
    path = folder / "sloth.yaml"
    path.write_text(json.dumps(document or record.document), encoding="utf-8")
    if record.pins:
        (folder / LOCK).write_text(record.pins, encoding="utf-8")
    return replace(load_recorded_spec(document or record.document), files=(str(path),))
