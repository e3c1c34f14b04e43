"""Phase: report the quorum before one control-plane node continues alone."""

from __future__ import annotations

from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Any

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasEtcd
from sloth.errors import KubernetesError, SlothError
from sloth.etcd.member_and_snapshot_steps import query_members
from sloth.etcd.parse_member_list import Member, find_member
from sloth.etcd.quorum import count_voters, describe_sole_survivor
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun


@dataclass(frozen=True)
class CheckSurvivorQuorum:
    """A phase that reports etcd's quorum and any unreadable data.

    The phase queries only the surviving node, because the other control-plane nodes are lost.
    """

    distribution: Distribution
    name: str  # of the node
    report: Callable[[str], None]
    title: str = "Quorum guard"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Report the quorum, and change nothing. Raises KubernetesError `backup/majority-there` if etcd has quorum."""
        if isinstance(self.distribution, HasEtcd):
            self.report((yield from self._describe_quorum(self.distribution, cluster)))
        return cluster

    def _describe_quorum(self, distribution: HasEtcd, cluster: Cluster) -> Generator[PhaseRequest, Any, str]:
        node = next((node for node in cluster.nodes if node.name == self.name), None)
        if node is None:
            return f"the members are unknown: the machine of {self.name} is not running yet"
        access = distribution.etcd_access()
        answers = yield Each(title="count etcd members", scripts={node.name: query_members(access, node, cluster)}, gather=True)
        members: list[Member] | Exception = answers[node.name]
        if isinstance(members, Exception):
            why = members.summary if isinstance(members, SlothError) else str(members)
            return f"the members are unknown: {why}"
        self._refuse_if_has_quorum(members)
        own = find_member(members, [access.peer(node.mesh_address)])
        if own is None:
            known = ", ".join(each.label for each in members) or "nobody"
            return f"{self.name} is no longer a member, so its data is old; members: {known}"
        return describe_sole_survivor(members, own)

    def _refuse_if_has_quorum(self, members: list[Member]) -> None:
        now = count_voters(members)
        if members and now.has_quorum:
            raise KubernetesError(
                "backup/majority-there",
                f"etcd has quorum: nothing was changed ({now})",
                detail="\n".join(f"{member.label}: {member.state}" for member in members),
                where=self.name,
                hint="sloth recover",
            )
