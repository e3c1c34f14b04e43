"""Runs the repairs of a maintenance run: those that `spec.selfHeal` allows, and the renewal of expiring certificates."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial

from sloth import registry
from sloth.errors import KubernetesError
from sloth.health.rule_input_types import View
from sloth.model.command_preconditions import READING, Command, Gate, UnfinishedWork
from sloth.model.maintenance_state import find_unfinished_job
from sloth.model.text_formatting import format_short_list
from sloth.operations.maintenance.recreate_worker import find_lost_worker, recreate_worker
from sloth.operations.maintenance.run import MaintenanceRun
from sloth.operations.maintenance.select_problems_to_notify import (
    Problems,
    error_to_problem,
    forget_notified_problems,
    make_node_problem_key,
)
from sloth.operations.recover.actions import heal_cluster, select_self_heal_problems
from sloth.operations.recover.diagnosis import DiagnosisInput, diagnose
from sloth.phases.certificates.renew import RenewDueCertificates, find_nodes_due_for_renewal
from sloth.phases.discovery import inspect_phases
from sloth.phases.nodes.upgrade_node import LAST_BATCH_KEY
from sloth.phases.unfinished_operations import find_blocker

_SELF_HEAL = Command("self-heal", READING, artifacts="cached")
_RENEW = Command("certs", Gate(UnfinishedWork.NODES_MISSING | UnfinishedWork.AUTHORITIES), artifacts="cached")


@dataclass(frozen=True, kw_only=True)
class _Repair:
    action: str  # also its name in `MaintenanceState.tried`
    result: str
    mends: Sequence[str]  # keys of problems
    run: Callable[[], None]
    pause: int = 3600  # seconds until it is tried again


def run_repairs(this: MaintenanceRun, view: View, problems: Problems) -> None:
    """Run the repairs that are due, and remove the fixed problems from `problems`. Raises Busy."""
    state, now = this.state, int(view.now)
    if "workers" not in view.spec.self_heal:
        state.short_pool = ""
    needed = list(_list_repairs(this, view, problems))
    state.tried = {each.action: state.tried[each.action] for each in needed if each.action in state.tried}
    due = [each for each in needed if now - state.tried.get(each.action, 0) >= each.pause]
    for repair in due:
        this.actions.append(repair.action)
        with this.attempt() as failures:
            if not this.dry_run:
                repair.run()
        is_repeated = repair.action in state.tried
        state.tried[repair.action] = now
        if is_repeated:  # the first attempt did not last, so only a later probe can call it well
            continue
        if failures:
            state.outbox.append(error_to_problem(failures[0], f"Could not {repair.action}").line)
        else:
            state.outbox.append(repair.result)
            problems.found = {key: problem for key, problem in problems.found.items() if key not in repair.mends}
            forget_notified_problems(state, repair.mends)


def _list_repairs(this: MaintenanceRun, view: View, problems: Problems) -> Iterator[_Repair]:
    spec, record, state = view.spec, view.record, this.state
    members = frozenset(name for name in view.names if record.node(name).joined)
    if allowed := select_self_heal_problems(
        spec, record, diagnose(DiagnosisInput(view=view, members=members, stopped=view.stopped))
    ):
        names = sorted({each.node for each in allowed})
        expired = [each.node for each in allowed if each.cure == "certificates"]
        yield _Repair(
            action=f"repair {format_short_list(names)}",
            result=f"Repaired {'; '.join(f'{each.node} ({each.cause})' for each in allowed)}.",
            mends=[*map(make_node_problem_key, names), *map(_make_certificate_key, expired)],
            run=partial(_run_self_heal, this),
        )
    stuck = [name for name in record.upgrade.get(LAST_BATCH_KEY, ()) if name in problems.down and view.answered(name)]
    if state.halt and find_unfinished_job(record) == "patches" and stuck:
        yield _Repair(
            action=f"finish the patch of {format_short_list(stuck)}",
            result=f"Finished the patch of {format_short_list(stuck)}.",
            mends=[*map(make_node_problem_key, stuck)],
            run=partial(_finish_patch, this),
        )
    if (lost := find_lost_worker(view, problems.down)) or state.short_pool:
        pool = lost.pool if lost else state.short_pool
        yield _Repair(
            action=f"recreate the lost worker of pool {pool}",
            result=f"Recreated a worker of pool {pool}, whose machine was gone.",
            mends=[make_node_problem_key(lost.name)] if lost else [],
            run=partial(recreate_worker, this, lost),
        )
    due = find_nodes_due_for_renewal(registry.distribution(spec.kubernetes.distribution), this.cluster) if this.cluster else {}
    servers = {lease.name for lease in view.servers}
    if due and servers.isdisjoint(problems.down) and not find_blocker(spec, record, _RENEW.gate):
        advice = " Next: sloth kubeconfig --merge" if any(due.get(name) for name in servers) else ""
        yield _Repair(
            action="renew certificates",
            result=f"Renewed the certificates of {format_short_list(list(due))}.{advice}",
            mends=[*map(_make_certificate_key, due)],
            run=partial(_renew_certificates, this),
            pause=86400,  # each attempt restarts control planes
        )


def _make_certificate_key(name: str) -> str:
    return f"certificates/{name}/"


def _run_self_heal(this: MaintenanceRun) -> None:
    _, allowed, left = heal_cluster(this.options, command=_SELF_HEAL)
    if lasting := [each for each in left if each in allowed]:
        raise KubernetesError("recover/needs-decision", lasting[0].cause, where=lasting[0].node, hint="sloth recover")


def _finish_patch(this: MaintenanceRun) -> None:
    """Repeat the batch that left a node half upgraded, without starting another batch."""
    from sloth.operations.maintenance.run_window_jobs import Jobs  # slow to import for an idle round

    try:
        Jobs(this, end=0).run("patches")
    except KubernetesError as error:
        if error.code != "upgrade/paused":
            raise


def _renew_certificates(this: MaintenanceRun) -> None:
    with this.open(_RENEW) as context:
        phases = [*inspect_phases(context.tools, reads_certificates=True), RenewDueCertificates(context.tools.distribution)]
        context.run(phases, context.cluster(as_recorded=True))
