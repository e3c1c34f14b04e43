"""Records unfinished rotations that leave no other trace in the state, so that every computer can report an interruption.

The notes are in `Record.backup`, because the older sloth on the nodes keeps unknown keys of that map, but refuses a new field.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun, UpdateRecord
from sloth.model.saved_cluster_state import Record

_KEY = "rotations_begun"
_COMMANDS = {"certificates": "sloth certs rotate", "mesh keys": "sloth certs rotate --mesh-keys"}


def list_unfinished_rotations(record: Record) -> dict[str, str]:
    """Map the subject of each interrupted rotation, such as "mesh keys", to the command that repeats the rotation."""
    return {what: command for what, command in _COMMANDS.items() if what in record.backup.get(_KEY, ())}


@dataclass(frozen=True)
class RecordRotationProgress:
    """A phase that records the start or the end of a rotation."""

    what: str
    is_finished: bool = False
    title: str = "Record the rotation"

    def run(self, cluster: Cluster) -> PhaseRun:
        return replace(cluster, record=(yield UpdateRecord(change=self._update_record)))

    def _update_record(self, record: Record) -> Record:
        begun = {*list_unfinished_rotations(record), self.what} - ({self.what} if self.is_finished else set())
        others = {key: value for key, value in record.backup.items() if key != _KEY}
        return replace(record, backup={**others, _KEY: sorted(begun)} if begun else others)
