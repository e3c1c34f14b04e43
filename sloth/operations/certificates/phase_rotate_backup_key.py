"""Phase: replace the keys with which backups are encrypted and signed."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

from sloth.backup.key_rotation import generate_successor_keys, list_trusted_digests, with_successor_keys
from sloth.backup.location import BackupLocation
from sloth.contracts.distribution import Distribution
from sloth.contracts.distribution_backup_protocol import require_backups
from sloth.errors import Interrupted, SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun, Say, UpdateRecord
from sloth.phases.backup.key import update_keys


@dataclass(frozen=True)
class RotateBackupKey:
    """Save a new backup key next to the old keys, then send the new key to the nodes.

    Every run generates a new key, because the key of an interrupted run may be the leaked key.
    """

    distribution: Distribution
    find_place: Callable[[], BackupLocation]  # raises SlothError
    title: str = "Replace the backup key"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Rotate the backup key.

        A node counts as having missed the rotation until the node has the new key. `sloth status` therefore shows an
        interruption, and `sloth up` completes the rotation.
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
