"""Holds the options of `sloth nodes update`, and selects the nodes that match them."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.errors import KubernetesError, UsageError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.operations.nodes.action_exec import require_pools
from sloth.phases.find_control_plane_node import require_known_names

RESUME = "sloth nodes update --resume"


@dataclass(frozen=True, kw_only=True)
class Request:
    """The command's options. An empty filter selects all nodes."""

    names: tuple[str, ...] = ()
    role: str = ""
    pools: tuple[str, ...] = ()
    dry_run: bool = False
    resume: bool = False
    canary: bool | None = None
    batch: str = ""
    accept_outage: bool = False

    @property
    def resume_command(self) -> str:
        """The command that resumes this update with the same batch, canary and outage options."""
        words = [RESUME]
        if self.batch:
            words.append(f"--batch {self.batch}")
        if self.canary is not None:
            words.append("--canary" if self.canary else "--no-canary")
        if self.accept_outage:
            words.append("--accept-outage")
        return " ".join(words)

    def select(self, cluster: Cluster) -> list[str]:
        """Return the matching nodes, or the rest of an unfinished update. Raises UsageError, KubernetesError."""
        require_known_names(cluster, self.names)
        require_pools(cluster, self.pools)
        leases = cluster.record.leases
        matching = [
            lease.name
            for lease in leases
            if self.role in ("", lease.role)
            and (not self.names or lease.name in self.names)
            and (not self.pools or lease.pool in self.pools)
        ]
        if not matching:
            raise UsageError("usage/no-node", f"no node of {cluster.spec.name} matches", hint="sloth nodes list")
        progress = cluster.record.update
        if progress is None:
            return matching
        remaining = [lease.name for lease in leases if lease.name in progress.remaining]
        others = [name for name in remaining if name not in matching]
        if others:
            summary = f"an update of {', '.join(others)} is not finished"
            raise KubernetesError("update/unfinished", summary, detail="`sloth nodes update --abort` gives it up", hint=RESUME)
        return remaining
