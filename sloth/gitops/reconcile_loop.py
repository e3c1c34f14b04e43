"""Runs `sloth reconcile` once or in a loop, and reports the outcome of each run."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from sloth.errors import Interrupted, ManyErrors, SlothError, flat
from sloth.fleet.plans.plan import SHORT_DIGEST_LENGTH, Plan, format_plan
from sloth.kube.applying.plan_types import Change
from sloth.model.change import Mend, RunOperation
from sloth.model.common_command_options import Options, Outcome
from sloth.model.text_formatting import make_printable
from sloth.operations.backup.prune_unattended import prune_unattended
from sloth.operations.reconcile.actions import ReconcileResult, reconcile
from sloth.operations.reconcile.preview import PendingApproval
from sloth.runtime.load_spec_and_state import data_root
from sloth.runtime.locate_spec_in_git import GitSource
from sloth.runtime.rerun_after_state_update import restart_after_catch_up

EXIT_NEEDS_APPROVAL = 3  # the exit code; that of `sloth plan --exit-code` for pending changes
LONGEST_PAUSE = 900.0  # seconds, after failures


def reconcile_once(
    options: Options,
    source: GitSource | None = None,
    *,
    dry_run: bool = False,
    accept: str = "",
    approved: str = "",
    prune: bool = False,
) -> Outcome:
    """Reconcile once, and store the changes that need approval as a plan. `source` is the branch, if it was just fetched.

    Raises SlothError, ManyErrors.
    """
    pruning = partial(prune_unattended, dry_run=dry_run) if prune else None
    result = restart_after_catch_up(
        partial(reconcile, options, dry_run=dry_run, accept=accept, approved=approved, prune=pruning, source=source)
    )
    source, waiting = result.source, result.waiting
    plan = _store_plan(options, source.cluster, source.label, waiting) if waiting and not dry_run else None
    data: dict[str, object] = {
        **describe_source(source),
        "dry_run": dry_run,
        "spec": list(result.spec),
        "objects": [_describe_object(preview.change) for preview in result.objects],
        "waiting": waiting and {"lines": waiting.lines, "risks": waiting.risks, "digest": plan.digest if plan else ""},
    }
    data |= {"silent": list(result.silent)} if result.silent else {}
    data |= {"held": list(result.held)} if result.held else {}
    data |= {"pruned_backups": list(result.pruned)} if prune else {}
    text = make_printable("\n".join(_format_result(result, plan, dry_run=dry_run)), lines=True)
    failure = result.failure
    if result.errors:
        errors = [*flat([failure] if failure else []), *result.errors]
        failure = errors[0] if len(errors) == 1 else ManyErrors("the cluster is not as the commit says", errors)
    code = failure.exit if failure else EXIT_NEEDS_APPROVAL if waiting else 0
    return Outcome(
        "Reconcile", data=data, text=text, exit=code, warnings=(*result.warnings, *result.backup_notes), failure=failure
    )


def describe_source(source: GitSource) -> dict[str, object]:
    """Return the JSON fields of a reconcile run that name the cluster and the commit."""
    return {"cluster": source.cluster, "repository": source.copy.remote.url, "branch": source.branch, "commit": source.commit}


def reconcile_repeatedly(
    once: Callable[[], Outcome], every: float, show: Callable[[Outcome | Exception], None], pause: Callable[[float], None]
) -> int:
    """Call `once` until Ctrl-C, and return the last exit code.

    Shows only new results; each failure in a row doubles the pause.
    """
    last: object = None
    code = failures = 0
    try:
        while True:
            result: Outcome | Exception
            try:
                result = once()
                if result.data.get("skipped"):  # only Git was asked, so nothing is new and nothing has failed
                    failures = 0
                    pause(every)
                    continue
                news, code = (result.text, result.exit), result.exit
            except Interrupted:
                raise
            except (SlothError, ManyErrors, OSError) as error:
                result, news, code = error, (str(error), 0), getattr(error, "exit", SlothError.exit)
            if news != last or (isinstance(result, Outcome) and not result.data["dry_run"] and _has_changes(result)):
                show(result)
            last, failures = news, min(failures + 1, 20) if has_failed(result) else 0
            pause(max(every, min(every * 2**failures, LONGEST_PAUSE)))
    except KeyboardInterrupt:
        return code


def has_failed(result: Outcome | Exception) -> bool:
    """Return whether a run failed.

    An unreachable node, or a deploy that is not repeated, does not count, because neither is a reason to wait longer for the next
    commit.
    """
    if not isinstance(result, Outcome):
        return True
    if excused := [*result.data.get("silent", ()), *result.data.get("held", ())]:
        return len(flat([result.failure])) > len(excused)
    return result.exit not in (0, EXIT_NEEDS_APPROVAL)


def _has_changes(outcome: Outcome) -> bool:
    return bool(outcome.data["spec"] or outcome.data["objects"])


def _describe_object(change: Change) -> dict[str, object]:
    identity = {key: getattr(change.entry, key) for key in ("group", "kind", "namespace", "name")}
    return {"action": change.action, **identity, "losses": [loss.as_data() for loss in change.losses]}


def _store_plan(options: Options, cluster: str, label: str, waiting: PendingApproval) -> Plan:
    """Store the waiting changes as a plan. The same outcome keeps its digest, so a timer never replaces a plan being read."""
    from sloth.fleet.plans.planned_change import Part
    from sloth.fleet.plans.propose import list_fingerprints, propose
    from sloth.fleet.plans.store import PlanStore
    from sloth.fleet.request_scope import open_owner_scope

    fix = Mend(title=f"Apply {label}", changes=(RunOperation(verb="reconcile"),))
    marks = [list_fingerprints(Part(lines=waiting.lines, risks=waiting.risks, marks=[waiting.digest]))]
    for kept in PlanStore(data_root(options)).list():
        if (kept.origin.name, kept.marks) == (cluster, marks):
            return kept.plan

    async def keep() -> Plan:
        async with open_owner_scope(replace(options, files=(), env=""), "record", cluster) as scope:
            return await propose(scope, fix, via="reconcile")

    return asyncio.run(keep())


def _format_result(result: ReconcileResult, plan: Plan | None, *, dry_run: bool) -> list[str]:
    source, waiting = result.source, result.waiting
    changes = [*result.spec, *(line for each in result.objects for line in each.lines)]
    done = ("would be applied" if dry_run else "applied") if changes else "nothing to change"
    if waiting or result.failure or result.held:
        done = f"{done} in part" if changes else "nothing was changed"
    if result.failure and result.warnings and not changes:  # they name the objects whose outcome is unknown
        done = "may be applied in part"
    lines = [*changes, f"{source.cluster}: {source.label}: {done}", *result.warnings]
    lines += [f"backup {name} {'would be' if dry_run else 'was'} deleted" for name in result.pruned]
    lines += result.backup_notes
    for error in flat([result.failure] if result.failure else []):
        lines += [f"manifests failed ({error.code}): {' '.join(filter(None, (error.where, error.summary)))}"]
        lines += [f"  {line}" for line in error.detail.splitlines()]
    for error in result.errors:
        lines += [*error.summary.splitlines(), *(f"  {line}" for line in error.detail.splitlines())]
    lines += [f"next: {hint}" for hint in dict.fromkeys(error.hint for error in result.errors)]
    if plan:
        lines += ["", format_plan(plan, ""), f"next: sloth approve {plan.digest[:SHORT_DIGEST_LENGTH]}"]
    elif waiting:
        lines += [
            "",
            "This would wait for an approval:",
            *(f"  {x}" for x in waiting.lines),
            *(f"  risk: {x}" for x in waiting.risks),
        ]
    return lines
