"""Ensures that every node has a running machine."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace

from sloth.addon_manager.cloud_addon_facts import get_balancer_exclusion_labels
from sloth.clouds.capacity_refusals import NoCapacity
from sloth.clouds.track_node_cloud_permissions import with_roles
from sloth.errors import ManyErrors
from sloth.etcd.quorum import Tally
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Lease, Machine, Node
from sloth.model.phase_and_request_types import BeginChange, MakeMachines, PhaseRun, SurveyMachines, Together, UpdateRecord
from sloth.model.plan import MachineRequest, Plan
from sloth.model.serialize_machine import dump_machine
from sloth.model.spec import ClusterSpec, HostSpec, PoolSpec
from sloth.phases.assign_node_names_and_addresses import MakeKey
from sloth.phases.build_ssh_logins import LoginFor
from sloth.phases.hosts.uninstall import record_host_logins
from sloth.phases.machines.no_capacity_fallback import fall_back_to_next_choice, forget_refusals
from sloth.phases.machines.outdated_machines import report_outdated_machines
from sloth.phases.machines.outdated_ssh_key_guard import ensure_current_ssh_key, find_nodes_accepting_key
from sloth.phases.machines.record_pulumi_resources import record_created_resources
from sloth.phases.machines.track_size_changes import save_new_sizes


@dataclass(frozen=True)
class Machines:
    """A phase that creates missing machines and starts stopped ones, trying the next size or location if capacity runs out."""

    make_key: MakeKey
    login_for: LoginFor | None  # used to verify the SSH key for new machines; None skips the check
    title: str = "Machines"
    strict: bool = False  # Enlarge disks, and refuse (instead of warning about) a spec that the existing machines cannot follow.
    skips_silent: bool = False  # Leave nodes off if only the user can start them. `Inspect` then treats them as unreachable.
    targets: Collection[str] = ()  # if set, stopped nodes outside the targets also stay off
    restores: bool = False  # the new machines get the cluster's data from a backup instead of its control plane

    def run(self, cluster: Cluster) -> PhaseRun:
        """Survey and apply at all providers in parallel. Nodes with a new or restarted machine become `fresh`."""
        by_provider: dict[str, list[Lease]] = defaultdict(list)
        for lease in cluster.plan.leases:
            by_provider[lease.provider].append(lease)
        surveys = yield Together(orders=tuple(SurveyMachines(provider=provider, complete=True) for provider in by_provider))
        before = {machine.name: machine for survey in surveys for machine in survey}
        if self.strict:
            cluster = yield from save_new_sizes(cluster, self.targets)
        yield from report_outdated_machines(cluster, before, strict=self.strict)
        cluster = yield from self._ensure_newest_state(cluster, before)
        cluster = yield from self._check_ssh_key(cluster, before)
        cluster = yield from self._save_one_time_host_keys(cluster, [x.name for x in cluster.plan.leases if x.name not in before])
        off = _find_nodes_staying_off(cluster, before, self.targets) if self.skips_silent else frozenset()
        while True:  # each attempt rules out one size in one location
            orders = tuple(
                MakeMachines(
                    provider=provider,
                    wanted=tuple(build_machine_request(lease, cluster, may_stay_off=lease.name in off) for lease in leases),
                )
                for provider, leases in by_provider.items()
            )
            try:
                made = yield Together(orders=orders)
                break
            except (NoCapacity, ManyErrors) as failure:
                cluster = yield from fall_back_to_next_choice(cluster, failure)
        cluster = yield from forget_refusals(cluster, by_provider)
        cluster = yield from record_created_resources(cluster)
        cluster = yield from _record_roles(cluster)
        machines: dict[str, Machine] = {machine.name: machine for each in made for machine in each}
        fresh = {x.name for x in cluster.plan.leases if x.name not in before or not before[x.name].running} - off
        nodes = tuple(build_node(lease, machines[lease.name], cluster.spec) for lease in cluster.plan.leases)
        cluster = replace(cluster, nodes=nodes, fresh=frozenset(fresh), changed=cluster.changed | fresh)
        cluster = yield from _record_machines(cluster)
        return (yield from record_host_logins(cluster))

    def _ensure_newest_state(self, cluster: Cluster, surveyed: Mapping[str, Machine]) -> PhaseRun:
        """Ensure that the state is the newest before creating a machine, because an old state may list removed nodes."""
        leases = [lease for lease in cluster.plan.leases if lease.name in surveyed]
        if not cluster.record.founded or len(leases) == len(cluster.plan.leases):
            return cluster
        if (yield BeginChange(may_be_unchecked=True)):
            return cluster
        servers = {lease.name for lease in leases if lease.role == "control-plane"}
        if servers and self.login_for:  # The servers may be stopped, or their firewall may not allow this computer's address.
            started = yield from replace(self, strict=False).run(replace(cluster, plan=Plan(leases=tuple(leases))))
            yield from find_nodes_accepting_key(started, started.control_plane, self.login_for, is_reopened=True)
            cluster = replace(cluster, record=started.record)
        yield BeginChange()
        return cluster

    def _check_ssh_key(self, cluster: Cluster, surveyed: Mapping[str, Machine]) -> PhaseRun:
        """Ensure that machines that are added to an existing cluster do not receive an SSH key that has been replaced."""
        plan = cluster.plan
        new = [lease.name for lease in plan.leases if lease.name not in surveyed]
        if not (new and cluster.record.founded and self.login_for):
            return cluster
        machines = dict(surveyed)
        for provider in sorted({lease.provider for lease in plan.remove} - {lease.provider for lease in plan.leases}):
            survey = yield SurveyMachines(provider=provider)
            machines |= {machine.name: machine for machine in survey}
        leases = [lease for lease in (*plan.leases, *plan.remove) if lease.name in machines]
        nodes = tuple(build_node(lease, machines[lease.name], cluster.spec) for lease in leases)
        record = yield from ensure_current_ssh_key(
            replace(cluster, nodes=nodes), new, self.make_key, self.login_for, restores=self.restores
        )
        return replace(cluster, record=record)

    def _save_one_time_host_keys(self, cluster: Cluster, born: list[str]) -> PhaseRun:
        """Save a one-time host key for each new machine, and remove the keys of any earlier machine with the same name."""
        record = cluster.record
        known = {name: record.node(name) for name in born}
        needy = [name for name, node in known.items() if node.boot_key is None or node.host_keys or node.ssh_key]
        if not needy:
            return cluster
        keys = {name: self.make_key(f"sloth-boot-{name}") for name in needy}
        forgotten = {"host_keys": (), "mesh_public_key": "", "ssh_key": None, "round_host_key": "", "round_version": ""}
        changes: dict[str, dict[str, object]] = {
            name: {"boot_key": private, "boot_public_key": public, "ssh_sources": {}, **forgotten}
            for name, (private, public) in keys.items()
        }
        return replace(cluster, record=(yield UpdateRecord(change=lambda record: record.with_nodes(changes))))


def _find_nodes_staying_off(cluster: Cluster, machines: Mapping[str, Machine], targets: Collection[str]) -> frozenset[str]:
    """Return the joined nodes that this run cannot or may not start.

    The result is empty if etcd needs those nodes for a quorum, so that no machines are paid for in vain.
    """
    members = [lease for lease in cluster.record.leases if cluster.record.node(lease.name).joined]
    found = [machines[lease.name] for lease in members if lease.name in machines]
    off = frozenset(each.name for each in found if each.start_hint or (targets and each.name not in targets and not each.running))
    servers = {lease.name for lease in members if lease.role == "control-plane"}
    return off if Tally(voting=len(servers), healthy=len(servers - off)).has_quorum else frozenset()


def _record_machines(cluster: Cluster) -> PhaseRun:
    """Save the machines' details for computers that cannot query the provider. A stopped machine may have lost its address."""
    record = cluster.record
    made = [node for node in cluster.nodes if node.machine.id and not node.machine.existing]
    now = {node.name: dump_machine(node.machine) for node in made if node.machine.running or not record.node(node.name).machine}
    changes = {name: {"machine": values} for name, values in now.items() if record.node(name).machine != values}
    if not changes:
        return cluster
    return replace(cluster, record=(yield UpdateRecord(change=lambda record: record.with_nodes(changes))))


def _record_roles(cluster: Cluster) -> PhaseRun:
    if with_roles(cluster.record, cluster.spec).providers == cluster.record.providers:
        return cluster
    return replace(cluster, record=(yield UpdateRecord(change=lambda record: with_roles(record, cluster.spec))))


def build_machine_request(lease: Lease, cluster: Cluster, *, may_stay_off: bool = False) -> MachineRequest:
    """Build the machine request that is sent to the provider for a node."""
    pool = cluster.spec.pool(lease.pool)
    known = cluster.record.node(lease.name)
    return MachineRequest(
        name=lease.name,
        cluster=cluster.spec.name,
        pool=pool.name,
        role=lease.role,
        ssh_public_key=cluster.record.ssh_public_key,
        boot_key_private=known.boot_key,
        boot_key_public=known.boot_public_key,
        options=pool.options,
        host=_find_host_spec(lease, pool),
        placement=cluster.record.placements(lease.provider).get(lease.name, {}),
        may_stay_off=may_stay_off,
    )


def _find_host_spec(lease: Lease, pool: PoolSpec) -> HostSpec | None:
    return next((host for host in pool.hosts if f"{pool.name}-{host.name}" == lease.name), None)


def build_node(lease: Lease, machine: Machine, spec: ClusterSpec) -> Node:
    """Build a `Node` from its addresses and machine, with the labels and taints of its pool if the pool still exists."""
    pool = next((pool for pool in spec.pools if pool.name == lease.pool), None)
    labels = {**spec.labels, **machine.labels, **(pool.labels if pool else {}), "sloth.dev/pool": lease.pool}
    labels |= get_balancer_exclusion_labels(spec, lease.provider, machine)
    return Node(lease=lease, machine=machine, labels=labels, taints=pool.taints if pool else ())
