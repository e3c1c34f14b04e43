"""Phase: replace the keys with which backups are encrypted and signed."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.backup.keys import make_keys
from sloth.backup.record import keyring, with_keyring
from sloth.contracts.distribution import Distribution
from sloth.contracts.saves import require_backups
from sloth.model.cluster import Cluster
from sloth.model.missed import BACKUP_KEY, with_missed
from sloth.model.phase import PhaseRun, UpdateRecord
from sloth.phases.backup_key import update_keys


@dataclass(frozen=True)
class RotateBackupKey:
    """Save a new key beside the old ones, then give it to the nodes.

    Every run makes another key: that of an interrupted run may be the one that has leaked.
    """

    distribution: Distribution
    title: str = "Replace the backup key"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Each node counts as having missed the key until it has it, so `status` shows an interruption, and `up` ends it."""
        require_backups(self.distribution)
        keys = make_keys(cluster.spec.name, replacing=keyring(cluster.record))
        record = yield UpdateRecord(change=lambda record: with_missed(with_keyring(record, [keys]), record.nodes, BACKUP_KEY))
        return (yield from update_keys(replace(cluster, record=record), self.distribution))
