"""Phase: replace the keys with which backups are encrypted and signed."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

from sloth.backup.key_rotation import generate_successor_keys, list_trusted_digests, with_successor_keys
from sloth.backup.location import BackupLocation
from sloth.contracts.backup_capabilities import require_backups
from sloth.contracts.distribution import Distribution
from sloth.errors import Interrupted, SlothError
from sloth.model.cluster import Cluster
from sloth.model.phase import PhaseRun, Say, UpdateRecord
from sloth.phases.backup.key import update_keys


@dataclass(frozen=True)
class RotateBackupKey:
    """Save a new key beside the old ones, then give it to the nodes.

    Every run makes another key: that of an interrupted run may be the one that has leaked.
    """

    distribution: Distribution
    find_place: Callable[[], BackupLocation]  # raises SlothError
    title: str = "Replace the backup key"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Rotate the key.

        Until a node has the key, it counts as having missed it, so `status` shows an interruption, and `up` completes the
        rotation.
        """
        require_backups(self.distribution)
        trusted: set[str] = set()
        try:
            trusted = list_trusted_digests(self.find_place(), cluster.record)
        except Interrupted:
            raise
        except SlothError as error:  # a leaked key must go, also while the place is away
            yield Say(text=f"{error.summary}; older backups will need their name and --allow-data-loss", warning=True)
        keys = generate_successor_keys(cluster.record, trusted)
        record = yield UpdateRecord(change=lambda record: with_successor_keys(record, keys))
        return (yield from update_keys(replace(cluster, record=record), self.distribution))
