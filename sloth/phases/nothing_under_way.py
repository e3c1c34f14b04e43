"""Phase: refuse to go on while a restore is unfinished."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.backup.record import unfinished_restore
from sloth.errors import KubernetesError
from sloth.model.cluster import Cluster
from sloth.model.phase import PhaseRun


@dataclass(frozen=True)
class RequireNoRestore:
    """Refuse `sloth up` while a restore is not finished."""

    title: str = "No restore under way"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Raises KubernetesError `backup/restore-unfinished`."""
        now = unfinished_restore(cluster.record)
        if now:
            raise KubernetesError(
                "backup/restore-unfinished",
                f"the restore of {now.name} is not finished",
                where=now.node,
                hint=f"sloth backup restore {f'--survivor {now.node}' if now.survivor else now.name}",
            )
        return cluster
        yield  # makes this a generator, as phases are
