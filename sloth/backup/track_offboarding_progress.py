"""Stores the remaining steps of `sloth offboard` in the state, so that every computer can report and finish them.

The steps are in `Record.backup`, beside the rotations that a restore must repeat. The older sloth on the nodes keeps unknown keys
of that map, but would refuse a state with a new field.
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from sloth.files.data_and_cache_directories import cluster_dir
from sloth.model.saved_cluster_state import Record

BACKUP_STEP, MERGE_STEP = "backup create", "kubeconfig --merge"
_KEY = "offboarding"


@dataclass(frozen=True, kw_only=True)
class Offboarding:
    """The unfinished removal of a colleague."""

    name: str  # as given to the command; "" without a name
    keys: Mapping[str, str]  # the Base64 text of each SSH key -> its comment
    steps: Sequence[str]  # the commands that remain, without `sloth`

    @property
    def command(self) -> str:
        """The command that finishes the removal."""
        return shlex.join(["sloth", "offboard", *([self.name] if self.name else [])])


def find_offboarding(record: Record) -> Offboarding | None:
    """Return the unfinished removal in the state, if any."""
    values = record.backup.get(_KEY)
    return Offboarding(**values) if values else None


def with_offboarding(record: Record, offboarding: Offboarding | None) -> Record:
    """Store the remaining steps. A removal without steps is finished, and is deleted."""
    others = {key: value for key, value in record.backup.items() if key != _KEY}
    return replace(record, backup={**others, _KEY: asdict(offboarding)} if offboarding and offboarding.steps else others)


def without_backup_step(record: Record) -> Record:
    """Finish a removal that waited only for a backup. Call this for the state inside a backup, which is that very backup."""
    offboarding = find_offboarding(record)
    return with_offboarding(record, None) if offboarding and list(offboarding.steps) == [BACKUP_STEP] else record


def locate_progress_file(root: Path, cluster: str) -> Path:
    """Return the file in which release 0.5.0 stored the remaining steps."""
    return cluster_dir(root, cluster) / "offboarding.json"


def read_offboarding(root: Path, record: Record) -> Offboarding | None:
    """Return the unfinished removal in the state, or else the removal that release 0.5.0 left unfinished on this computer."""
    if stored := find_offboarding(record):
        return stored
    try:
        values = json.loads(locate_progress_file(root, record.cluster).read_bytes())
        steps = [str(step) for step in values["steps"] if step != MERGE_STEP]
        return Offboarding(name=str(values["name"]), keys=dict(values["keys"]), steps=steps) if steps else None
    except (OSError, ValueError, TypeError, KeyError):
        return None
