"""Stores the results of the demo's simulated runs: the version, the backups and the certificate lifetime."""

from __future__ import annotations

from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime

from sloth.demo.kubernetes_object_store import Object
from sloth.demo.sample_app_releases import CLAIM
from sloth.demo.shop_manifests import NEXT_VERSION, VERSION

_BYTES_PER_KEY = 9000


@dataclass
class DemoRecord:
    """The state that simulated runs change. `backups` is sorted newest first."""

    running: str = VERSION
    under_way: str = ""
    certificate_days: int = 24
    backups: list[Object] = field(default_factory=list)

    def add_backup(self, at: float, keys: int) -> Object:
        """Record a simulated backup, and return the backup's entry."""
        taken = datetime.fromtimestamp(at, UTC)
        backup = {
            "name": f"demo-{taken:%Y%m%d-%H%M%S}",
            "taken": taken.isoformat(),
            "size": keys * _BYTES_PER_KEY,
            "keys": keys,
            "kubernetes": self.running,
            "node": "control-1",
            "verified": "",
            "problem": "",
            "volumes": ["data/data-postgres-0", "data/data-postgres-1", CLAIM],
        }
        self.backups.insert(0, backup)
        return backup

    def describe(self) -> Object:
        """Return the fields, the versions that an upgrade can reach, and the recovery ranges of application databases."""
        now = datetime.now(UTC).isoformat(timespec="seconds")
        databases = [
            (claim, first["taken"]) for first in self.backups[-1:] for claim in first["volumes"] if claim.endswith("-db")
        ]
        ranges = [{"claim": claim, "start": start, "end": now} for claim, start in databases]
        return {**asdict(self), "reachable": [] if self.running == NEXT_VERSION else [NEXT_VERSION], "ranges": ranges}
