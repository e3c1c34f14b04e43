"""Inspects a cluster and plans the change that a request requires."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from sloth.cluster.change.batches import Batch, list_due_replacements, plan_batches, plan_scaling
from sloth.cluster.change.control_plane_move import check_server_move, with_server_move
from sloth.cluster.change.pending import with_request
from sloth.cluster.change.request import Request
from sloth.cluster.data_loss_consent import Consent
from sloth.cluster.initial_up_and_restore_phases import machine_phases
from sloth.cluster.limit_up_to_target_nodes import narrow_plan_to_targets
from sloth.cluster.replace_guard import require_replaceable
from sloth.cluster.select_versions_during_upgrade import refuse_version_mismatch
from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.phases.discovery import find_server_phases
from sloth.phases.plan_node_changes import is_node_in_spec, with_removal_order
from sloth.runtime.confirmation import confirm
from sloth.runtime.run_context import RunContext


@dataclass(frozen=True, kw_only=True)
class Change:
    """A request together with the batches that carry it out."""

    request: Request
    turns: Sequence[Batch]
    before: Record
    replaced: Sequence[str] = ()  # nodes that get new machines
    kept: Sequence[str] = ()  # the replaced nodes whose volumes are temporarily stored in the backup location

    @property
    def going(self) -> list[str]:
        """List the existing nodes whose machines will be deleted, in order of deletion."""
        present = {lease.name for lease in self.before.leases}
        return list(dict.fromkeys(name for batch in self.turns for name in batch.going if name in present))


def plan_change(context: RunContext, request: Request, consent: Consent) -> Change:
    """Plan the batches for this request and for the pending change in the state. Raises SlothError."""
    spec, before = context.loaded.spec, context.record
    if request.is_scaling:
        return Change(request=request, turns=[plan_scaling(with_request(spec, before, request), request)], before=before)
    refuse_version_mismatch(context.cluster(as_recorded=True))
    request = with_server_move(context, request)
    wanted = with_request(spec, before, request)
    replaced = list_due_replacements(wanted, request)
    require_replaceable(before, replaced)
    ready = _query_ready_nodes(context, wanted, request, consent) if replaced and not request.is_repair else []
    batches = plan_batches(spec, wanted, request, ready)
    if request.targets:
        batches = [replace(batches[0], plan=narrow_plan_to_targets(context.cluster(), request.targets).plan)]
    check_server_move(context, batches)
    kept = [name for name in replaced if wanted.goal and name in wanted.goal.keep_volumes]
    return Change(request=request, turns=batches, before=before, replaced=replaced, kept=kept)


def _query_ready_nodes(context: RunContext, wanted: Record, request: Request, consent: Consent) -> list[str]:
    """Query the control plane for the nodes that are Ready. Raises SlothError."""
    try:
        return _list_ready_nodes(context.run(find_server_phases(context.tools), context.cluster(as_recorded=True)))
    except KubernetesError as error:
        begun = [name for name in list_due_replacements(wanted, request) if wanted.node(name).leaving]
        if error.code != "kubernetes/no-server" or not (begun or request.finishes_pending_change):
            raise
        summary = error.summary
    # No control-plane node responds. Start the remaining machines here, because advising `up` would lead to this same error.
    if not consent.yes:
        confirm(context.options.user, f"{summary}. The other machines and their firewalls are brought up first. Continue?")
    cluster = context.cluster(as_recorded=True)
    going = tuple(
        lease for lease in cluster.plan.leases if not is_node_in_spec(cluster.spec, lease) or wanted.node(lease.name).leaving
    )
    staying = tuple(lease for lease in cluster.plan.leases if lease not in going)
    nodes = with_removal_order(Plan(leases=staying, remove=going), cluster.record)
    if context.rehearsal is None:  # in a dry run, the first batch shows these changes
        context.run(machine_phases(context.tools), replace(cluster, plan=nodes))
    return [lease.name for lease in staying]  # a node that is still starting must not count as broken


def _list_ready_nodes(seen: Cluster) -> list[str]:
    """List the nodes that are Ready. If the API did not respond, every running node counts as Ready."""
    states = dict(word.rpartition(":")[::2] for fact in seen.facts.values() for word in fact.get("kube.nodes").split())
    if not states:
        return [node.name for node in seen.nodes]
    return [name for name, state in states.items() if state == "Ready"]
