"""Implements `--target`, which runs the phases of `up` on selected nodes without changing the other nodes.

Every node stays in the mesh and in Kubernetes, so no peer is lost, but the machines and setup stages of other nodes are left
untouched. If skipping those nodes would be unsafe, the run is refused with an explanation.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Any

from sloth.errors import ManyErrors, SlothError, UsageError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Lease, Machine
from sloth.model.node_inspection_facts import Untouched
from sloth.model.phase_and_request_types import MakeMachines, Phase, PhaseRequest, PhaseRun, SurveyMachines, Together
from sloth.model.plan import Plan
from sloth.model.text_formatting import pluralize
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.kubernetes.apply_control_plane_settings import Settings
from sloth.phases.kubernetes.encrypt_secrets_at_rest import EncryptionKey, EncryptSecrets
from sloth.phases.kubernetes.harden import Harden
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.machines.create import Machines
from sloth.phases.mesh.configure import Mesh
from sloth.phases.nodes.keep_until_replaced import RetireOldNodes
from sloth.phases.plan_node_changes import with_removal_order
from sloth.phases.prepare_hosts_for_kubernetes import Prepare
from sloth.phases.virtual_ip_check import read_virtual_ip_facts

# Phases whose work on a node affects only that node.
_NODE_LOCAL_PHASES = (Machines.title, Connect.title, Inspect.title, Mesh.title, Prepare.title)


def narrow_plan_to_targets(cluster: Cluster, targets: Collection[str]) -> Cluster:
    """Return the cluster with its plan narrowed to add and remove only the target nodes. Raises UsageError."""
    plan = cluster.plan
    known = [lease.name for lease in (*plan.leases, *plan.remove)]
    unknown = [name for name in targets if name not in known]
    if unknown:
        raise UsageError(
            "usage/unknown-target",
            f"no such node: {', '.join(unknown)}",
            detail=f"nodes of the spec and the state: {', '.join(known) or 'none'}",
            hint=f"--target {known[0]}" if known else "sloth plan",
        )
    stay = tuple(lease for lease in plan.leases if lease.name in targets or lease.name in plan.keep)
    stay += tuple(lease for lease in plan.remove if lease.name not in targets)
    if not any(lease.role == "control-plane" for lease in stay):
        server = next(lease.name for lease in plan.leases if lease.role == "control-plane")
        raise UsageError(
            "plan/target-alone",
            f"{cluster.spec.name} has no control-plane node yet, so {', '.join(targets)} cannot join",
            hint=f"add --target {server}",
        )
    _refuse_other_nodes(
        [(lease.name, why) for lease in stay if lease.name not in targets and (why := _explain_unfinished_node(lease, cluster))]
    )
    narrowed = Plan(
        leases=stay,
        add=tuple(name for name in plan.add if name in targets),
        keep=tuple(lease.name for lease in stay if lease.name not in plan.add),
        remove=tuple(lease for lease in plan.remove if lease.name in targets),
    )
    return replace(cluster, plan=with_removal_order(narrowed, cluster.record))


def limit_phases_to_targets(phases: Iterable[Phase], targets: Collection[str]) -> list[Phase]:
    """Limit the phases to the targets."""
    narrowed: list[Phase] = []
    for phase in phases:
        if isinstance(phase, (EncryptSecrets, Settings)):
            continue  # these phases restart every control-plane node; a joining node starts with the current settings
        if isinstance(phase, (EncryptionKey, Harden)):
            phase = replace(phase, found_only=True)  # noqa: PLW2901
        if isinstance(phase, RetireOldNodes):
            phase = replace(phase, again=limit_phases_to_targets(phase.again, targets))  # noqa: PLW2901
        narrowed.append(_OnlyTargetMachines(replace(phase, targets=targets), targets) if isinstance(phase, Machines) else phase)
        if isinstance(phase, Inspect):
            narrowed.append(_SkipOtherNodes(targets))
    return narrowed


def refuse_non_target_changes(changes: Iterable[tuple[str, str, str]], cluster: Cluster, targets: Collection[str]) -> None:
    """Raise UsageError if a dry run found changes, given as (phase, node, title), on nodes other than the targets.

    Two routine changes are allowed: a control-plane node can add and remove members, and every node can update its peers.
    """
    changes = list(changes)
    servers = {lease.name for lease in cluster.plan.leases if lease.role == "control-plane"}
    peers = bool(cluster.plan.remove) or any(phase == Mesh.title and node in targets for phase, node, _ in changes)

    def fine(phase: str, node: str) -> bool:
        if node in targets or not node or (phase in (Mesh.title, RetireOldNodes.title) and peers):
            return True
        return node in servers and phase not in _NODE_LOCAL_PHASES

    _refuse_other_nodes([(node, f"{phase}: {title}") for phase, node, title in changes if not fine(phase, node)])


@dataclass(frozen=True)
class _OnlyTargetMachines:
    """Wraps the machines phase so that only the targets' machines are requested. All other machines must already exist."""

    inner: Phase
    targets: Collection[str]

    @property
    def title(self) -> str:
        return self.inner.title

    def run(self, cluster: Cluster) -> PhaseRun:
        orders = self.inner.run(cluster)
        seen: dict[str, Machine] = {}
        try:
            order = next(orders)
            while True:
                try:
                    answer = yield from self._forward_request(order, seen)
                except (SlothError, ManyErrors) as error:  # the phase may retry with another size
                    order = orders.throw(error)
                else:
                    order = orders.send(answer)
        except StopIteration as end:
            narrowed: Cluster = end.value
            return narrowed

    def _forward_request(self, order: PhaseRequest, seen: dict[str, Machine]) -> Any:
        if isinstance(order, Together):
            answers = []
            for part in order.orders:
                answers.append((yield from self._forward_request(part, seen)))
            return tuple(answers)
        if isinstance(order, MakeMachines):
            return (yield from self._create_target_machines(order, seen))
        answer = yield order
        if isinstance(order, SurveyMachines):
            seen.update({machine.name: machine for machine in answer})
        return answer

    def _create_target_machines(self, order: MakeMachines, seen: dict[str, Machine]) -> Any:
        others = [request.name for request in order.wanted if request.name not in self.targets and not request.may_stay_off]
        _refuse_other_nodes(
            [(name, "its machine does not exist or is stopped") for name in others if not _is_running(seen.get(name))]
        )
        mine = tuple(request for request in order.wanted if request.name in self.targets)
        made = (yield replace(order, wanted=mine)) if mine else ()
        both = {**seen, **{machine.name: machine for machine in made}}
        return tuple(both[request.name] for request in order.wanted)


def _is_running(machine: Machine | None) -> bool:
    return machine is not None and machine.running


@dataclass(frozen=True)
class _SkipOtherNodes:
    """A phase that makes later phases treat all stages of the other nodes as complete. Unreachable nodes are skipped anyway."""

    targets: Collection[str]
    title: str = "Leave other nodes as they are"

    def run(self, cluster: Cluster) -> PhaseRun:
        others = [node.name for node in cluster.answering if node.name not in self.targets]
        strange = [name for name in others if cluster.fact(name).get("kube.state") != "joined"]
        _refuse_other_nodes([(name, "it is not a working member of Kubernetes") for name in strange])
        virtual_ip = cluster.spec.kubernetes.virtual_ip
        address = virtual_ip.address if virtual_ip else ""
        outdated = [name for name, facts in read_virtual_ip_facts(cluster).items() if facts.installed != address]
        _refuse_other_nodes([(name, "its virtual IP changes") for name in outdated if name in others])
        untouched = {name: Untouched(**vars(cluster.fact(name))) for name in others}
        return replace(cluster, facts={**cluster.facts, **untouched})
        yield  # phases must be generators


def _explain_unfinished_node(lease: Lease, cluster: Cluster) -> str:
    """Return the reason why a node outside the targets cannot be ignored, or "" if the node can be ignored."""
    known = cluster.record.node(lease.name)
    if known.leaving:
        return "its removal is not finished"
    if known.boot_public_key or not known.joined:
        return "it has not joined the cluster yet"
    if all(pool.name != lease.pool for pool in cluster.spec.pools):
        return f"its pool {lease.pool} is no longer in the spec"
    return ""


def _refuse_other_nodes(found: Sequence[tuple[str, str]]) -> None:
    if not found:
        return
    names = list(dict.fromkeys(node for node, _ in found))
    raise UsageError(
        "plan/target-others",
        f"this needs changes on {pluralize(len(names), 'other node')}: nothing was changed",
        detail="\n".join(dict.fromkeys(f"{node}: {why}" for node, why in found)),
        hint="sloth up" if len(names) > 3 else "add " + " ".join(f"--target {name}" for name in names),
    )
