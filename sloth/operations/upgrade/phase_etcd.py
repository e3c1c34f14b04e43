"""Phase: upgrade etcd before Kubernetes, one version and one member at a time."""

from __future__ import annotations

from collections.abc import Generator, Mapping
from dataclasses import dataclass, replace
from typing import Any

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import ChoosesEtcd, HasEtcd
from sloth.errors import KubernetesError
from sloth.etcd.member_and_snapshot_steps import wait_healthy
from sloth.etcd.upgrade_path_rules import find_upgrade_problem
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, UpdateRecord
from sloth.operations.upgrade.etcd_plan import CLEARED, list_outdated_members, plan_etcd
from sloth.operations.upgrade.halt_on_failure import RESUME, halt_on_failure
from sloth.operations.upgrade.phase_inspect import read_etcd_versions
from sloth.phases.fetch_running_etcd_version import fetch_etcd, record_component_versions
from sloth.phases.hosts.record_changes_for_undo import build_prepare_inventory_steps
from sloth.phases.kubernetes.etcd_quorum_guard import find_other_server, guard_restart


@dataclass(frozen=True)
class UpgradeEtcd:
    """A phase that upgrades the etcd members if sloth chooses the etcd version. A bundled etcd is upgraded with its node."""

    distribution: Distribution
    title: str = "Upgrade etcd"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Upgrade the members through each planned version, and skip those that already run it. Raises KubernetesError."""
        plan = plan_etcd(self.distribution, cluster)
        if not plan.members:
            return cluster
        members = plan.members
        for version in plan.route if isinstance(self.distribution, ChoosesEtcd) else ():
            cluster = yield from fetch_etcd(cluster, {cluster.version: version})
            stopping = halt_on_failure(f"etcd could not be upgraded to {version}", cluster)
            members = yield from stopping(self._upgrade_members(cluster, members, version))
        cluster = yield from record_component_versions(cluster)
        upgrade = {**cluster.record.upgrade, CLEARED: cluster.version}
        saved = yield UpdateRecord(change=lambda record: replace(record, upgrade=upgrade))
        return replace(cluster, record=saved)

    def _upgrade_members(
        self, cluster: Cluster, members: Mapping[str, str], version: str
    ) -> Generator[PhaseRequest, Any, Mapping[str, str]]:
        """Upgrade the members to `version` one at a time. Return the members' versions once all have reported `version`."""
        for name in list_outdated_members(members, version):
            node = cluster.node(name)
            yield from guard_restart(self.distribution, cluster, find_other_server(node, cluster), node, then=RESUME)
            steps = self._build_upgrade_steps(node, cluster.at(name), version)
            yield Each(title=f"upgrade etcd on {name} to {version}", scripts={name: script_from_steps(steps)})
        members = yield from read_etcd_versions(self.distribution, cluster)
        late = list_outdated_members(members, version)
        if late:
            raise _build_wrong_version_error(late[0], members, f"expected {version}", "sloth health")
        return members

    def _build_upgrade_steps(self, node: Node, cluster: Cluster, version: str) -> list[Step]:
        distribution = self.distribution
        assert isinstance(distribution, ChoosesEtcd) and isinstance(distribution, HasEtcd)  # noqa: S101  it has a route
        return [
            *build_prepare_inventory_steps(distribution, node, cluster, list(distribution.prepare(node, cluster))),
            *distribution.move_etcd(node, cluster, version),
            wait_healthy(distribution.etcd_access(), node.mesh_address, node.name),
        ]


def guard_bundled_etcd(
    distribution: Distribution, cluster: Cluster, upgraded: Node, node: Node
) -> Generator[PhaseRequest, Any, None]:
    """Refuse to upgrade `node` if its etcd cannot move to the bundled version, which is known only from the `upgraded` node."""
    if isinstance(distribution, ChoosesEtcd):
        return
    members = yield from read_etcd_versions(distribution, cluster)
    running, released = members.get(node.name), members.get(upgraded.name)
    problem = find_upgrade_problem(running, released) if running and released else ""
    if problem:
        hint = "fill in a later patch: `sloth upgrade apply --to VERSION`"
        raise _build_wrong_version_error(node.name, members, f"{problem}, and {cluster.version} has it", hint)


def _build_wrong_version_error(name: str, members: Mapping[str, str], problem: str, hint: str) -> KubernetesError:
    return KubernetesError(
        "etcd/wrong-version",
        f"{name} runs etcd {members[name] or 'of an unknown version'}: {problem}",
        detail="\n".join(f"{member}: {version or 'no response'}" for member, version in members.items()),
        where=name,
        hint=hint,
    )
