"""Phase of `sloth status --drift`: compare the API's DNS name with its zone."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.errors import ConfigError, CredentialsError, MachinesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.drift import Drifted
from sloth.model.phase_and_request_types import PhaseRun
from sloth.operations.health.phase_drift import Reporter
from sloth.phases.machines.publish_api_dns_name import Dns


@dataclass(frozen=True)
class DnsDrift:
    """Dry-runs the publication of the API's DNS record. Each resulting step is a difference from the zone."""

    report: Reporter
    title: str = "Compare the DNS record"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Compare the DNS record. An unreadable zone is reported, not raised, so that the other layers are still compared."""
        try:
            yield from Dns().run(cluster)
        except (ConfigError, CredentialsError, MachinesError) as error:
            self.report(Drifted(layer="machines", node="", what=error.summary, detail=error.detail, unread=True))
        return cluster
