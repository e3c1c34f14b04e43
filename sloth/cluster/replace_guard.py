"""Refuses to replace nodes that would be unable to rejoin the cluster."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from sloth.errors import ConfigError, UsageError
from sloth.mesh.invitations.invited_host_ssh_access import list_hosts
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Result, run_step
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.model.saved_cluster_state import Record


def require_replaceable(record: Record, names: Collection[str]) -> None:
    """Raise UsageError or ConfigError if these nodes cannot be replaced."""
    if invited := [name for name in names if record.node(name).host.get("address") == ""]:
        raise UsageError(
            "invite/impossible",
            f"{invited[0]} has no address, so nothing would lead to it once it has left; nothing was changed",
            hint="remove the node, put its host back into the spec, and invite it again",
        )
    stay = tuple(lease for lease in record.leases if lease.name not in names)
    if names and not any(lease.role == "control-plane" and record.node(lease.name).joined for lease in stay):
        raise ConfigError(
            "plan/control-plane-replaced",
            f"replacing {', '.join(names)} would leave no control-plane node and delete the cluster's data",
            where="spec.pools",
            hint=_control_plane_move_hint(record),
        )


def _control_plane_move_hint(record: Record) -> str:
    servers = [lease for lease in record.leases if lease.role == "control-plane"]
    if len(servers) != 1:
        return "replace the control-plane nodes in separate commands"
    if servers[0].ordinal:
        return f"sloth nodes replace {servers[0].name} --add-first --dry-run"
    return "put a new host with a new name in its place in the spec, and run `sloth up`"


@dataclass(frozen=True)
class RequireDirectRoute:
    """A phase that refuses to replace an existing host that is reachable only through the mesh.

    Such a host could not rejoin the cluster.
    """

    names: Sequence[str]
    title: str = "Check the route to hosts"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Test the login to each host that will rejoin at the same address. Raises UsageError."""
        hosts = [node for node in cluster.nodes if node.name in self.names and _returns_at_same_address(node, cluster)]
        scripts = {node.name: run_step(Ask(title="log in", run="true")) for node in hosts}
        answers = yield Each(title=self.title, scripts=scripts, gather=True, may_fail=True)
        for name, answer in answers.items():
            if isinstance(answer, Result) and answer.through:
                raise UsageError(
                    "connect/only-through-mesh",
                    f"{name} responds only through {answer.through}, so it could not join again; nothing was changed",
                    detail=f"replace it from a network in which {cluster.node(name).machine.address} leads to it",
                    where=name,
                    hint="sloth explain connect/only-through-mesh",
                )
        return cluster


def _returns_at_same_address(node: Node, cluster: Cluster) -> bool:
    host = list_hosts(cluster.spec).get(node.name)
    return node.machine.existing and (host is None or host.address == node.machine.address)
