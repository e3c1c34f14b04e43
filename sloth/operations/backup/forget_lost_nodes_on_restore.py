"""Handles the nodes that are in the state but not in the spec of a restore. The restored cluster continues without them."""

from __future__ import annotations

from collections.abc import Generator
from dataclasses import dataclass, field, replace
from operator import methodcaller
from typing import Any

from sloth.addon_manager.longhorn.read_replica_status import ADDON as LONGHORN
from sloth.errors import Interrupted, ManyErrors, SlothError, flat, is_silence
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Lease, Node
from sloth.model.node_step_types import Ask, run_step
from sloth.model.phase_and_request_types import (
    DeleteMachines,
    Each,
    PhaseRequest,
    PhaseRun,
    SurveyMachines,
    UpdateRecord,
    UseLogins,
)
from sloth.node_setup.track_and_undo_host_changes import UNINSTALL
from sloth.phases.build_ssh_logins import LoginFor
from sloth.phases.hosts.uninstall import recall_host_login, recall_machine
from sloth.phases.mesh.join_or_leave_tailscale import report_leftover_devices


def describe_former_nodes(cluster: Cluster) -> list[str]:
    """Return a warning that names the nodes which the restored cluster will lack, if there are any."""
    names = ", ".join(sorted(lease.name for lease in cluster.plan.remove))
    return [f"the restored cluster goes on without {names}: sloth forgets what is gone, and deletes no machine"] if names else []


@dataclass
class ForgetLostNodes:
    """A phase that removes a node from the state if the spec omits the node and none of the node's resources remain.

    Other omitted nodes are left for `sloth up`, which asks before deleting data.
    """

    login_for: LoginFor
    kept: list[str] = field(default_factory=list)  # sentences for the result
    dropped: list[str] = field(default_factory=list)
    title: str = "Forget lost nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Remove the lost nodes from the state. If in doubt, keep a node, because the node's cloud itself may have failed."""
        lost = []
        for lease in cluster.plan.remove:
            try:
                reason = yield from self._describe_leftovers(lease, cluster)
                if not reason:  # its provider may still have an address or a state for it
                    yield DeleteMachines(provider=lease.provider, names=(lease.name,))
            except Interrupted:
                raise
            except (SlothError, ManyErrors) as error:
                reason = f"may still exist ({flat([error])[0].summary})"
            if reason:
                self.kept.append(f"{lease.name} is not in the restored cluster, but {reason}; `sloth up` removes it")
                continue
            cluster = replace(cluster, record=(yield UpdateRecord(change=methodcaller("without_node", lease.name))))
            lost.append(lease)
            advice = "" if lease.ordinal else f"; if its host returns, run there: sudo {UNINSTALL}"
            self.dropped.append(f"{lease.name} is gone, and no longer in the state{advice}")
        yield from report_leftover_devices(cluster, lost)
        return cluster

    def _describe_leftovers(self, lease: Lease, cluster: Cluster) -> Generator[PhaseRequest, Any, str]:
        """Describe the remaining resources of a node, or return "" if none remain. Raises SlothError."""
        if lease.ordinal:
            machines = yield SurveyMachines(provider=lease.provider, complete=True)
            if any(machine.name == lease.name for machine in machines):
                return "its machine still exists"
        elif (yield from self._is_host_reachable(lease, cluster)):
            return "its host still runs, perhaps with its old pods"
        if cluster.record.placements(lease.provider).get(lease.name, {}).get("volumes"):
            return "its disks may still exist"
        has_longhorn = LONGHORN in {*cluster.record.addons, *(each.name for each in cluster.spec.addons if each.enabled)}
        return "Longhorn still knows it" if has_longhorn else ""

    def _is_host_reachable(self, lease: Lease, cluster: Cluster) -> Generator[PhaseRequest, Any, bool]:
        """Return whether the same host is still at its address. The mesh no longer reaches that host. Raises SlothError."""
        if not cluster.record.node(lease.name).host.get("address"):
            return False
        node = Node(lease=lease, machine=recall_machine(lease, cluster.record))
        login = recall_host_login(self.login_for, node, cluster.record)
        yield UseLogins(logins=(login,))
        ask = Ask(title=f"check whether {node.name} is reachable", run="true")
        answer = (yield Each(title=ask.title, scripts={node.name: run_step(ask)}, gather=True, may_fail=True))[node.name]
        has_other_key = isinstance(answer, SlothError) and answer.code == "connect/host-key-mismatch"
        if is_silence(answer) or (has_other_key and login.host_keys):  # an unknown key proves nothing
            return False
        if isinstance(answer, Exception):
            raise answer
        return True
