"""`sloth status --drift`: all differences from the spec."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import asdict, replace
from typing import Any

from sloth.add_options_to_hints import add_selection_options
from sloth.cluster import managed_cluster_up_workflow
from sloth.cluster.up_and_plan_requirements import COMPARE
from sloth.errors import KubernetesError, ManyErrors
from sloth.model.cloud_drift import NOT_COMPARED
from sloth.model.common_command_options import Options, Outcome
from sloth.model.drift import Drifted
from sloth.model.plan import MachineChange
from sloth.model.severity import Severity, find_worst_severity
from sloth.operations.health.drift_flow import drift_phases
from sloth.operations.health.git_manifest_drift import find_manifest_drift
from sloth.operations.health.phase_addon_drift import list_addon_drift
from sloth.operations.health.phase_dns_drift import DnsDrift
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.run_context import RunContext, run_context


def show_drift(options: Options) -> Outcome:
    """Compare the cluster with its spec. Exit 4 if something differs, 5 if something could not be compared."""
    with run_context(options, load_selected_spec(options), COMPARE, rehearse=True) as context:
        found = _find_managed_drift(context) if context.is_managed else find_drift(context)
        name, version = context.loaded.spec.name, context.cluster().version
        may_be_off = not context.is_managed and any(row.unread for row in found)
        hint = "sloth start" if may_be_off and context.is_switched_off() else "sloth health"
        has_manifests = context.loaded.spec.git.manifests and context.record.kubeconfig
    found += find_manifest_drift(options) if has_manifests else []
    severity = find_worst_severity([Severity.HEALTHY, *(Severity.UNKNOWN if each.unread else Severity.WARNING for each in found)])
    data = {
        "cluster": name,
        "kubernetes": version,
        "severity": severity.word,
        "drift": [asdict(each) for each in found],
    }
    return Outcome(
        "Drift",
        data=data,
        show=lambda chosen: _print_drift(data, chosen),
        exit=severity.exit,
        failure=_build_comparison_error(found, add_selection_options(hint, options)),
    )


def find_drift(context: RunContext) -> list[Drifted]:
    """Find the drift with a dry run, and return it in the order of the layers."""
    assert context.rehearsal is not None  # noqa: S101  this is a rehearsal
    cluster = context.cluster()
    leaving = context.rehearsal.leaving = cluster.plan.leaving
    found: list[Drifted] = []
    context.run(drift_phases(context.tools, found.append), cluster)
    dry_run = context.rehearsal
    staying = [change for change in dry_run.machines if change.node not in leaving.get(change.provider, ())]
    names = [Drifted(layer="machines", node="", what=step.title) for step in dry_run.changes if step.phase == DnsDrift.title]
    unread = [Drifted(layer="machines", node="", what=text, unread=True) for text in dry_run.warnings.get(DnsDrift.title, ())]
    return [*list_machine_drift(staying), *names, *unread, *found]


def _find_managed_drift(context: RunContext) -> list[Drifted]:
    """Find the drift of a managed cluster with a dry run of `up`."""
    assert context.rehearsal is not None  # noqa: S101  this is a rehearsal
    cluster = replace(context.cluster(), lose_volumes=True, confirm=lambda _: None)
    after = context.run(managed_cluster_up_workflow.list_managed_up_phases(context, (), lambda nodes, addons: None), cluster)
    found = list_machine_drift(context.rehearsal.machines)
    for plan in after.addon_plans.values():
        if plan.predicted:
            found.append(Drifted(layer="addons", node="", what=f"{plan.name} was not compared", unread=True))
        else:
            found += list_addon_drift([plan])
    return found


def list_machine_drift(changes: Iterable[MachineChange]) -> list[Drifted]:
    """Convert planned changes to drift. A `keep` with a cause is a difference that `up` leaves."""
    found = []
    for change in changes:
        detail = ", ".join(change.cause) or change.detail
        unread = NOT_COMPARED in change.cause
        if change.action != "keep":
            what = change.title
        elif unread:
            what = f"{change.kind} {change.name} at {change.provider} could not be compared"
        elif change.cause:
            what = f"{change.kind} {change.name} differs, and `up` leaves it"
        else:
            continue
        found.append(Drifted(layer="machines", node=change.node, what=what, detail=detail, unread=unread))
    return found


def _build_comparison_error(found: list[Drifted], hint: str) -> Any:
    """Return the error for the parts that could not be compared, if any. Drift itself is a result, not a failure."""
    errors = []
    for each in found:
        if each.unread:
            error = KubernetesError("health/unknown", f"{each.layer} {each.node}: {each.what}", where=each.node, hint=hint)
            error.exit = Severity.UNKNOWN.exit
            errors.append(error)
    return errors[0] if len(errors) == 1 else ManyErrors("not everything could be compared", errors) if errors else None


def _print_drift(data: dict[str, Any], options: Options) -> None:
    from sloth.operations.health.print_command_output import print_drift

    print_drift(data, options)
