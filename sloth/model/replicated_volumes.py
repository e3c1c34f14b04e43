"""Describes volumes that are replicas of the same data, and decides when one of these copies can be given up."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from sloth.model.local_volume_types import Redundancy

COPY_OF = "sloth.dev/copy-of"  # on PVCs and pods: the name of their group within the namespace
INSTANCE_OF = "cnpg.io/cluster"  # on the copies of a database
SPOOL_OF = "sloth.dev/postgres"  # on the PVC under which that database is backed up
MIN_COPIES = 3  # with fewer, a write is not known to be on two of them
_ADDONS = ("cloudnative-pg", "garage")


def may_have_replicated_volumes(addons: Collection[str]) -> bool:
    """Return whether any of `addons` replicates its volumes. Other clusters are spared the requests that look for replicas."""
    return any(name in addons for name in _ADDONS)


@dataclass(frozen=True, kw_only=True)
class ReplicaGroup:
    """The copies of a database or an object store. Each acknowledged write is on at least two of them.

    All PVCs are named as `namespace/name`.
    """

    name: str  # `namespace/name`
    wanted: int
    copies: Collection[str]
    ready: Mapping[str, str]  # the node of each copy whose pod and node are Ready, except replicas that do not stream
    running: Collection[str] = ()  # the copies whose pod runs on a Ready node, although it may lack a quorum
    in_use: Collection[str] = ()  # PVCs that may be empty without a loss, because they are new or their pod is Ready
    primary: str = ""  # of a database
    next_primary: str = ""  # differs from `primary` during a switchover or failover
    spool: str = ""  # a database's PVC for the WAL on its way to the backup location, which is not a copy
    stale: Collection[str] = ()  # replicas that provably cannot catch up with the primary
    is_confirmed: bool = True  # False if a Ready primary did not say which replicas stream

    @property
    def is_complete(self) -> bool:
        return len(self.ready) >= self.wanted and self.primary == self.next_primary and self.is_confirmed

    @property
    def can_accept_writes(self) -> bool:
        return len(self.ready) >= MIN_COPIES - 1

    def judge(self, claim: str, nodes: Collection[str]) -> Redundancy:
        """Return the redundancy that the copies on other nodes provide if the PVC `claim` is lost with `nodes`."""
        others = [name for name, node in self.ready.items() if name != claim and node not in nodes]
        if claim == self.spool:
            return "spare" if others else ""
        if claim in self.ready and not self.is_complete:
            return "serving"
        has_primary = self.primary in others and self.primary == self.next_primary
        if has_primary or len(others) >= self.wanted - 1:
            return "spare"
        return "partial" if others else ""

    def find_sole_surviving_copy(self, lost: Collection[str]) -> str:
        """Return the only copy that is left, if it runs but may lack writes that the lost copies had; else ""."""
        left = [name for name in self.copies if name not in lost]
        is_alone = len(left) == 1 and left[0] in (self.ready if self.primary else self.running)
        return left[0] if is_alone and lost and left[0] != self.primary else ""

    def __str__(self) -> str:
        if not self.is_confirmed:
            return f"the primary of {self.name} does not say which replicas follow it"
        if len(self.ready) >= self.wanted and not self.is_complete:
            return f"{self.name} is changing its primary"
        return f"{self.name} has {len(self.ready)} of {self.wanted} copies ready"
