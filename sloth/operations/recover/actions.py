"""Implements `sloth recover` and self-healing: diagnoses the cluster and repairs the problems."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import asdict, replace
from functools import partial
from typing import Any

from sloth.backup.query_node_volumes import list_kept_volumes
from sloth.certificates.distribution_protocols import RenewsKubeletLogins
from sloth.cluster.change.confirm import describe_removals, require_consent
from sloth.cluster.change.node_change_workflow import change_nodes
from sloth.cluster.change.pending import is_repeated_command
from sloth.cluster.change.planning import Change, plan_change
from sloth.cluster.change.pre_change_safety_review import Review, run_guards
from sloth.cluster.change.request import Request
from sloth.cluster.change.result import Result
from sloth.cluster.change.result_text import with_closing_messages
from sloth.cluster.data_loss_consent import Consent
from sloth.cluster.lost_volumes import LostVolumeReport, restore_lost_volumes, with_lost_volume_advice
from sloth.cluster.predict_volume_loss import (
    Loss,
    find_volume_loss,
    refuse_data_loss,
    with_pool_volumes,
    with_volume_backups,
    with_volume_moves,
)
from sloth.config.diff_against_applied_spec import format_extra_edits_warning, list_node_edits
from sloth.errors import ConfigError, KubernetesError, SlothError, StateError, UsageError
from sloth.managed.unsupported_commands import NO_RECOVERY
from sloth.model.command_preconditions import ALL_SECRETS, CHANGING_NODES, READING, RECOVERING, Command, Gate, UnfinishedWork
from sloth.model.common_command_options import Options, Outcome
from sloth.model.local_volume_types import REBUILT
from sloth.model.lost_node_hints import REPLACING_DELETES, advise_replacement
from sloth.model.maintenance_state import find_unfinished_job
from sloth.model.match_affinity_and_taints import is_node_ready
from sloth.model.pending_change import format_command_key
from sloth.model.phase_and_request_types import Phase
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.model.text_formatting import pluralize
from sloth.operations.recover import flow as recover
from sloth.operations.recover.defer_control_plane_move_to_up import with_unfinished_move
from sloth.operations.recover.diagnosis import REPAIRS_APPLYING_RECORD, Problem
from sloth.operations.recover.flow import diagnosis_phases
from sloth.operations.recover.replicated_volumes import LostCopies
from sloth.phases.find_machines import Survey
from sloth.phases.injected_tools import Tools
from sloth.phases.unfinished_operations import (
    build_unchecked_import_error,
    find_blocker,
    find_unfinished_replacement,
    is_unchecked_import,
)
from sloth.phases.volumes.guard import describe_data_recovery
from sloth.runtime.applied_spec import find_applied_spec, index_addons
from sloth.runtime.observe_applications import query_api
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.state_sync.refuse_outdated_secrets import refuse_replaced_secrets
from sloth.runtime.state_sync.refuse_outdated_spec import is_any_path, is_in_spec

# A diagnosis needs no download: `_run_repairs` fetches for the repairs that prepare nodes.
_RECOVER = Command("recover", READING, on_managed=NO_RECOVERY, artifacts="cached", secrets=ALL_SECRETS, applies_nodes=True)
_SELF_HEALING = Gate(UnfinishedWork.RESTORE | UnfinishedWork.UPGRADE | UnfinishedWork.UPDATE)


def recover_cluster(
    options: Options, *, dry_run: bool = False, yes: bool = False, to_replace: Sequence[str] = (), lose_volumes: bool = False
) -> Outcome:
    """Find problems and repair them. Raises SlothError. Never makes decisions that could destroy data."""
    repair = replace(_RECOVER, gate=CHANGING_NODES if to_replace else RECOVERING)
    with _open_with_applied_spec(options, _RECOVER if dry_run else repair, lock=not dry_run) as context:
        found = _diagnose_cluster(context, to_replace)
        found += _list_unfinished_repairs(context, found, to_replace)
        copies = LostCopies.find(context, found, may_lose_writes=lose_volumes)
        found += copies.problems
        plan = [problem for problem in found if _can_repair_now(problem, to_replace)]
        if not found:  # an interrupted run may have left claims without their copies
            return _describe_success(context, found, LostVolumeReport() if dry_run else restore_lost_volumes(context, []))
        _warn_about_spec_edits(context, plan)
        if dry_run:
            loss = replace(with_volume_backups(context, _find_repair_loss(context, found)), is_prompt=False)
            return _describe_problems(context, found, loss, _predict_refusal(context, found, plan, lose_volumes=lose_volumes))
        loss = _review_repairs(context, found, plan, lose_volumes=lose_volumes)
        repairs = f"{_format_problems(context, found)}\n{len(plan)} of {len(found)} problems can be repaired now."
        change = _plan_repairs(context, plan, repairs)
        require_consent(context, change, Review(loss=loss), Consent(yes=yes, allows_data_loss=lose_volumes))
        copies.repair(context)
        result = _run_repairs(context, plan, to_replace, lose_volumes=lose_volumes)
        left = [each for each in _diagnose_cluster(context) if each.kind != "api-down"]  # after a repair it may still be starting
        left += LostCopies.find(context, left, may_lose_writes=False).problems
        if left:
            raise _build_decision_error(context, left)
        return _describe_success(context, found, result or restore_lost_volumes(context, []))


def _open_with_applied_spec(options: Options, command: Command, *, lock: bool = True) -> AbstractContextManager[RunContext]:
    """Open a run with the spec that the nodes have, so that a repair applies no edit of the file."""
    return run_context(options, find_applied_spec(options), command, lock=lock)


def _warn_about_spec_edits(context: RunContext, plan: Sequence[Problem]) -> None:
    """Warn if a repair applies more than the last finished run did: the spec file's logins, or an unfinished run's spec."""
    edits = list_node_edits(context.record.document, context.loaded.raw)
    if edits and any(problem.cure in REPAIRS_APPLYING_RECORD for problem in plan):
        context.warn(format_extra_edits_warning(edits))


def _format_recover_command(to_replace: Sequence[str]) -> str:
    return format_command_key("recover", (f"--replace {name}" for name in to_replace))


def _list_unfinished_repairs(context: RunContext, found: Sequence[Problem], to_replace: Sequence[str]) -> list[Problem]:
    """Report an interrupted run of this command as a problem, since the diagnosis cannot detect a node that the run deleted."""
    command = _format_recover_command(to_replace)
    if (
        not is_repeated_command(context.record, command)
        or context.record.moving_server
        or any(each.cure == "up" for each in found)
    ):
        return []
    return [
        Problem(node="", kind="half-replaced", cause="the last repair is not finished", cure="up", command=f"sloth {command}")
    ]


def heal_cluster(
    options: Options, *, dry_run: bool = False, command: Command = _RECOVER
) -> tuple[list[Problem], list[Problem], list[Problem]]:
    """Repair only the problems that `spec.selfHeal` allows. Raises SlothError.

    Returns the problems that were found, the problems whose repair is allowed, and the problems that remain.
    """
    with _open_with_applied_spec(options, command, lock=False) as context:
        found = _diagnose_cluster(context)
        allowed = select_self_heal_problems(context.loaded.spec, context.record, found)
    if dry_run or not allowed:
        return found, allowed, found
    # A healthy cluster is never locked, so an agent's rounds hold up no command. Under the lock, look again.
    with _open_with_applied_spec(options, command) as context:
        found = _diagnose_cluster(context)
        allowed = select_self_heal_problems(context.loaded.spec, context.record, found)
        _run_repairs(context, allowed, (), lose_volumes=False)
        return found, allowed, _diagnose_cluster(context)


def select_self_heal_problems(spec: ClusterSpec, record: Record, found: Sequence[Problem]) -> list[Problem]:
    """Select the problems whose repair `spec.selfHeal` allows."""
    # An unfinished restore or upgrade, and a leaving node, stop services on purpose.
    # A round's own job does so only while it holds the lock.
    if find_blocker(spec, record, RECOVERING if find_unfinished_job(record) else _SELF_HEALING):
        return []
    return [each for each in found if each.cure in spec.self_heal and not record.node(each.node).leaving]


def _find_import_refusal(context: RunContext, plan: Sequence[Problem]) -> SlothError | None:
    """Return an error if the repairs rely on an unchecked imported state. An outdated state cannot be told from damage."""
    relying = [problem for problem in plan if problem.cure in REPAIRS_APPLYING_RECORD]
    if not relying or not is_unchecked_import(context.record):
        return None
    return build_unchecked_import_error(context.record)


def _find_repair_loss(context: RunContext, problems: Sequence[Problem]) -> Loss:
    """List the data that the repairs lose.

    The API may respond only after the first repair; the guard then stops at any volume.
    """
    loss = find_volume_loss(context, _list_nodes_losing_disks(context, problems))
    removed = _list_removed_nodes(context, problems)  # only these lose the disks of their pools
    loss = with_pool_volumes(replace(loss, volumes=loss.lost_with_machines), context.record, removed)
    if loss.error or not removed:
        return loss
    disks = [volume for volume in find_volume_loss(context, removed, disks=True).volumes if volume.on_pool_disk]
    going = tuple(lease for lease in context.record.leases if lease.name in removed)
    removal = Plan(leases=tuple(lease for lease in context.record.leases if lease not in going), remove=going)
    return with_volume_moves(context, replace(loss, volumes=[*loss.volumes, *disks]), [removal])


def _list_removed_nodes(context: RunContext, problems: Sequence[Problem]) -> list[str]:
    """List the nodes that these repairs remove."""
    vanished = {problem.node for problem in problems if problem.kind == "machine-lost" and problem.cure != "replace"}
    return [name for name in _list_nodes_losing_disks(context, problems) if name not in vanished]


def _review_repairs(context: RunContext, found: Sequence[Problem], plan: Sequence[Problem], *, lose_volumes: bool) -> Loss:
    """Check the repairs, and return the data loss for the confirmation prompt.

    Guards that need the API run after the repairs that start the API. Raises SlothError.
    """
    if not plan:
        raise _build_decision_error(context, found)
    if refusal := _find_import_refusal(context, plan):
        raise refusal
    if any(problem.cure in REPAIRS_APPLYING_RECORD for problem in plan):
        run_guards(context, _plan_repairs(context, plan), without_api=True)
    loss = _find_repair_loss(context, plan)
    uncopied = _drop_backed_up_volumes(context, loss)
    return loss if lose_volumes or uncopied.volumes else uncopied  # a refusal names all that the flag would lose


def _predict_refusal(
    context: RunContext, found: Sequence[Problem], plan: Sequence[Problem], *, lose_volumes: bool
) -> SlothError | None:
    """Return the error with which the real run would end before its first repair."""
    try:
        loss = _review_repairs(context, found, plan, lose_volumes=lose_volumes)
        refuse_data_loss(Loss() if lose_volumes else loss)
    except (ConfigError, KubernetesError, StateError, UsageError) as error:
        return error
    return None


def _drop_backed_up_volumes(context: RunContext, loss: Loss) -> Loss:
    """Omit the volumes whose backup waits to be restored. The guard stops at their node later, after the repairs."""
    copied = {kept.copy.volume for kept in list_kept_volumes(context.record)}
    return replace(loss, volumes=[volume for volume in loss.volumes if volume.name not in copied])


def _list_nodes_losing_disks(context: RunContext, problems: Sequence[Problem]) -> list[str]:
    """List the nodes whose machine these repairs delete, or whose machine is already deleted."""
    names = [problem.node for problem in problems if problem.cure == "replace" or problem.kind == "machine-lost"]
    if any(problem.cure in REPAIRS_APPLYING_RECORD for problem in problems):
        names += plan_change(context, _build_request(context, ()), Consent()).going  # what other runs have begun
    return list(dict.fromkeys(names))


def _build_request(context: RunContext, problems: Sequence[Problem], to_replace: Sequence[str] = ()) -> Request:
    pending = context.record.goal.replace if context.record.goal else ()
    names = [problem.node for problem in problems if problem.cure == "replace"] + [name for name in to_replace if name in pending]
    phases = partial(recover.up_phases_for_repair, addons=_list_repaired_addons(context))
    return Request(command=_format_recover_command(to_replace), replace=names, is_repair=True, list_phases=phases)


def _list_repaired_addons(context: RunContext) -> list[str]:
    """List the addons that the state fully describes. The files of other addons may contain drafts."""
    applied, wanted = index_addons(context.record.document), index_addons(context.record.nodes_document)
    return [
        each.name for each in context.loaded.spec.addons if not each.external and applied.get(each.name) == wanted.get(each.name)
    ]


def _plan_repairs(context: RunContext, problems: Sequence[Problem], repairs: str = "") -> Change:
    request = replace(_build_request(context, problems), repairs=repairs)
    if not any(problem.cure in REPAIRS_APPLYING_RECORD for problem in problems):
        return Change(request=request, turns=(), before=context.record)
    return plan_change(context, request, Consent())


def _can_repair_now(problem: Problem, to_replace: Sequence[str]) -> bool:
    """Return whether the problem can be repaired now.

    An unreachable node may hold the only copy of data, so it must be in `to_replace`.
    """
    return problem.is_repairable or (problem.cure == "replace" and problem.node in to_replace)


def _diagnose_cluster(context: RunContext, to_replace: Sequence[str] = ()) -> list[Problem]:
    found: list[Problem] = []
    context.run(diagnosis_phases(context.tools, found.extend), context.cluster(as_recorded=True))
    # sloth never offers to replace a node that may be healthy. The user can still name it.
    found = [replace(each, cure="by-hand") if each.may_be_healthy and each.node not in to_replace else each for each in found]
    if replacement := find_unfinished_replacement(context.loaded.spec, context.record):
        # Only the replacement may touch these nodes: a repair would remove them without a successor.
        found = [problem for problem in found if problem.node not in replacement.nodes]
        error = replacement.error
        found.append(Problem(node="", kind="half-replaced", cause=error.summary, cure="by-hand", command=error.hint))
    return with_unfinished_move(context.record, found)


def _run_repairs(context: RunContext, plan: Sequence[Problem], to_replace: Sequence[str], *, lose_volumes: bool) -> Result | None:
    """Run the repairs; return the result of changing nodes, or None if no machine was touched."""
    consent = Consent(allows_data_loss=lose_volumes, removals=frozenset([*_list_nodes_losing_disks(context, plan), *to_replace]))
    cures = {problem.cure for problem in plan}
    prepares_nodes = not cures.isdisjoint(REPAIRS_APPLYING_RECORD)
    if prepares_nodes or cures & {"services", "containerd"}:  # these use the applied spec, but this computer's secrets
        refuse_replaced_secrets(context, is_any_path if prepares_nodes else is_in_spec)
    if prepares_nodes or "containerd" in cures:
        context.require_artifacts()
    _repair_in_place(context, plan, registers=not prepares_nodes)  # the phases of `up` register nodes too
    return change_nodes(context, _build_request(context, plan, to_replace), consent) if prepares_nodes else None


def _repair_in_place(context: RunContext, plan: Sequence[Problem], *, registers: bool) -> None:
    # Other distributions renew a kubelet's certificate together with the node's others.
    signs_logins = isinstance(context.tools.distribution, RenewsKubeletLogins)
    locked_out = [problem for problem in plan if signs_logins and problem.locks_out_kubelet]

    def of(cure: str) -> list[str]:
        return [problem.node for problem in plan if problem.cure == cure and problem not in locked_out]

    def run(flow: Callable[[Tools, Sequence[str]], list[Phase]], names: Sequence[str]) -> None:
        if names:
            context.run(flow(context.tools, names), context.cluster(as_recorded=True))

    broken: list[str] = []
    run(recover.kubelet_login_renewal_phases, [problem.node for problem in locked_out])
    run(recover.containerd_reset_phases, of("containerd"))
    run(partial(recover.service_start_phases, report_broken=broken.append), of("services"))
    if broken:
        context.warn(f"services did not start on {', '.join(broken)}: installing them again")
        context.require_artifacts()
        run(recover.reinstall_phases, broken)
    if registers and any(problem.kind == "node-deleted" for problem in plan):
        context.run(recover.register(context.tools), context.cluster(as_recorded=True))
    run(recover.certificate_renewal_phases, of("certificates"))
    run(recover.member_removal_phases, of("member"))


def _format_problems(context: RunContext, found: Sequence[Problem]) -> str:
    return "\n".join(
        f"  {problem.node or 'cluster'}: {problem.cause} -> {_describe_repair(context, problem)}" for problem in found
    )


def _describe_repair(context: RunContext, problem: Problem) -> str:
    """Describe the repair of a problem for the user. sloth never deletes the machine of an existing host."""
    if problem.may_be_healthy and problem.cure == "by-hand":
        return "left as it is"
    is_host = any(lease.name == problem.node and not lease.ordinal for lease in context.record.leases)
    if (problem.kind, problem.cure) == ("node-silent", "replace"):
        if is_host:
            return "bring its host back, or put another one into the spec"
        return "restart its machine at the provider; only --replace deletes the machine and its volumes, and recreates it"
    if problem.cure != "replace" or not is_host:
        return _REPAIR_DESCRIPTIONS.get(problem.kind, _REPAIR_DESCRIPTIONS[problem.cure])
    return "clean its host and join it again (name it with --replace)"


_REPAIR_DESCRIPTIONS = {  # by a problem's kind, or else by its cure
    "node-deleted": "restart its kubelet",
    "containerd": "stop its pods, move containerd's data aside, and deliver its images again; volumes are kept",
    "services": "start its services",
    "certificates": "renew its certificates",
    "member": "remove the member, move its data aside, and rejoin with a copy of the others' data",
    "up": "restore it as `sloth up` does",
    "replace": "delete its machine and volumes, and recreate it (name it with --replace)",
    "copies": "go on with the other copies, and rebuild the lost ones from them",
    "by-hand": "needs your decision",
}


def _build_decision_error(context: RunContext, found: Sequence[Problem]) -> KubernetesError:
    first = found[0]
    lines, hint = [_format_problems(context, found)], first.command
    unreachable = [problem.node for problem in found if problem.kind == "node-silent" and problem.cure == "replace"]
    loss = with_volume_backups(context, find_volume_loss(context, unreachable, strays=False)) if unreachable else Loss()
    lines += _describe_unreachable_nodes(context, unreachable, loss)
    lines += [REPLACING_DELETES] if any(problem.cure == "replace" for problem in found) else []
    if _is_database_down(context, loss):
        lines.append("the database is down until you restore it with the next command; if its node is back first: sloth up")
        hint = _format_restore_command(loss)
    elif first.node in unreachable and first.kind == "node-silent":  # silence alone is no reason to replace it
        lines.append("when it is back, type the next command")
        hint = "sloth up"
    return KubernetesError(
        "recover/needs-decision",
        f"{pluralize(len(found), 'problem')} cannot be repaired without a decision",
        detail="\n".join(lines),
        where=first.node,
        hint=hint,
    )


def _describe_unreachable_nodes(context: RunContext, names: Sequence[str], loss: Loss) -> list[str]:
    """Describe each unreachable node's volumes, the backups of these volumes, and how to continue without the node."""
    copies = {view.volume.name: view.backup_details for view in loss.copied}
    lines = [loss.error.summary] if loss.error else []
    for lease in (lease for lease in context.record.leases if lease.name in names):
        volumes = [volume for volume in loss.volumes if lease.name in volume.nodes]
        lines += [
            f"{lease.name} has {volume.title}: {copies.get(volume.name, 'no backup contains its data')}" for volume in volumes
        ]
        lines += [f"{lease.name} has {volume.title}, which {REBUILT}" for volume in loss.rebuilt if lease.name in volume.nodes]
        lines.append(f"if {lease.name} is gone for good: {advise_replacement(lease, has_volumes=bool(volumes))}")
    if loss.copied:
        command = _format_restore_command(loss)
        lines += [*describe_data_recovery(copies.values()), f"to start their pods on other nodes before that: {command}"]
    return lines


def _format_restore_command(loss: Loss) -> str:
    return shlex.join(["sloth", "volumes", "restore", *(view.volume.id for view in loss.copied)])


def _is_database_down(context: RunContext, loss: Loss) -> bool:
    """Return whether a database with a WAL archive is on a node that is not Ready. On a Ready node, only SSH has failed."""
    names = {view.volume.nodes[0] for view in loss.copied if view.wal_until}
    if not names:
        return False
    cluster = context.run([Survey()], context.cluster(as_recorded=True))
    nodes = query_api(context, cluster, "Check nodes", lambda client: client.list("nodes"))
    return not isinstance(nodes, SlothError) and bool(names - {each["metadata"]["name"] for each in nodes if is_node_ready(each)})


def _build_json_result(context: RunContext, found: Sequence[Problem], left: Sequence[Problem]) -> dict[str, Any]:
    return {
        "cluster": context.loaded.spec.name,
        "found": [asdict(problem) for problem in found],
        "left": [asdict(problem) for problem in left],
        "seconds": round(context.elapsed, 1),
    }


def _describe_success(context: RunContext, found: Sequence[Problem], after: Result | LostVolumeReport) -> Outcome:
    text, command = f"recovered\n{_format_problems(context, found)}" if found else "no problems found", "sloth health"
    if not found and not context.record.leases:
        text = "no nodes are recorded here, so nothing was checked\n"
        text += "if another computer created the cluster: sloth state import FILE"
        command = "sloth state list"
    data = _build_json_result(context, found, ())
    if isinstance(after, Result) and after.cluster.moved_volumes:
        data["moved_volumes"] = after.data["moved_volumes"]
        text = "\n".join([text, *(f"moved {move}" for move in after.cluster.moved_volumes)])
    outcome = Outcome("Recovery", data=data, text=f"{context.loaded.spec.name}: {text}")
    return (
        with_closing_messages(outcome, after, command)
        if isinstance(after, Result)
        else with_lost_volume_advice(outcome, after, command)
    )


def _describe_problems(context: RunContext, found: Sequence[Problem], loss: Loss, refusal: SlothError | None) -> Outcome:
    data = _build_json_result(context, found, found)
    data |= {"volumes": [volume.as_dict() for volume in loss.volumes]} if loss.volumes else {}
    data |= {"refusal": {"code": refusal.code, "summary": refusal.summary, "detail": refusal.detail}} if refusal else {}
    refused = f"the real run is refused ({refusal.code}): {refusal.summary}\n" if refusal else ""
    is_restore_next = refusal and refusal.hint.startswith("sloth volumes restore ")
    step = refusal.hint if refusal and (is_restore_next or refusal.code == "state/outdated-import") else "sloth recover"
    step = next(
        (each.command for each in found if each.cure == "by-hand" and (each.may_be_healthy or each.kind == "copy-lost")), step
    )
    # Without the replacements, which are listed already, and may be impossible.
    change = _plan_repairs(context, [replace(each, cure="up") if each.cure == "replace" else each for each in found])
    listed = "".join(f"{part}\n" for part in (_format_problems(context, found), describe_removals(context, change)) if part)
    text = f"{data['cluster']}: found problems\n{listed}{loss.text}{refused}next: {step}"
    return Outcome("Recovery", data=data, text=text, exit=3)
