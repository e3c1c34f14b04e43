"""Implements `sloth plan`, which shows what `sloth up` would change."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from sloth import registry
from sloth.cluster.commands import PLAN
from sloth.cluster.imported import describe_import
from sloth.cluster.plan_file import check_target, save
from sloth.cluster.rehearsal import Rehearsed, rehearse
from sloth.cluster.spec_file import read_draft
from sloth.cluster.summary import plain, plan_lines, warning_lines
from sloth.cluster.summary_file import Page, write_summary
from sloth.engine.plan_data import write_plan
from sloth.errors import ManyErrors, SlothError, flat, is_lack_of_access
from sloth.k3s_family.distribution import K3sFamily
from sloth.model.options import Options, Outcome
from sloth.model.up_plan import PlanFile, UpPlan
from sloth.runtime.addon_notices import check_addons
from sloth.runtime.addon_paths import require_addon_paths
from sloth.runtime.silent_ending import explain_silence, name_silent
from sloth.runtime.spec import load

CHANGES = 3  # exit code of --exit-code when there is something to do


def show_plan(
    options: Options,
    *,
    out: Path | None = None,
    targets: Sequence[str] = (),
    exit_code: bool = False,
    summary: Path | None = None,
    or_validate: bool = False,
) -> Outcome:
    """Perform a dry run of `up`, and show the changes that it would make. Raises SlothError."""
    with write_summary(summary, "plan") as page:
        if out:
            check_target(out)
        try:
            loaded = load(options, texts=read_draft())
            page.cluster = loaded.spec.name
            found = rehearse(options, loaded, targets)
        except (SlothError, ManyErrors) as error:
            if not (or_validate and is_lack_of_access(error)):
                raise
            return _validate(options, page, flat([error])[0])
        plan = found.plan
        if out:
            content = replace(found.as_saved(), renderings=found.seal_renderings())
            plan = replace(plan, saved=PlanFile(file=str(out), digest=save(out, content)))
        for text in (*_warn_of_stand_in(found), *describe_import(found.cluster.record)):
            options.user.warn(text)
        # The terminal warns about an untested addon only until it is applied, but machine-readable output always has the warning.
        warnings = check_addons(found.cluster.spec, found.cluster.record, PLAN)
        warnings = list(dict.fromkeys(filter(None, [*warnings, *options.user.list_warnings()])))
        if summary:
            page.failure, page.is_risky = explain_silence(found.cluster), plan.loses_data
            page.lines = [*plan_lines(_with_background(plan, found), warnings), *_describe_kept_secrets(found)]
    code = CHANGES if exit_code and (plan.has_changes or plan.leaves_drift) else 0
    outcome = Outcome(
        "Plan", data=write_plan(plan), warnings=tuple(warnings), show=lambda chosen: _show(plan, found, chosen), exit=code
    )
    return name_silent(outcome, found.cluster)


def _warn_of_stand_in(found: Rehearsed) -> list[str]:
    """Return a warning if the plan creates a K3s or RKE2 cluster, because sloth is tested only with imitations of those."""
    name = found.loaded.spec.kubernetes.distribution
    is_new = not found.revision or not any(found.world.values())
    if not is_new or not isinstance(registry.distribution(name), K3sFamily):
        return []
    return [f"no released build of {name} has been tested with sloth; try one: make accept PROVIDER=local DISTRIBUTION={name}"]


def _describe_kept_secrets(found: Rehearsed) -> list[str]:
    kept = found.fetcher.plan_secrets.list_kept()
    return ["", plain(f"These secrets keep their values in the cluster: {', '.join(kept)}.")] if kept else []


def _with_background(data: UpPlan, found: Rehearsed) -> UpPlan:
    from sloth.cluster.plan_background import find_background

    return replace(data, background=find_background(found))


def _show(data: UpPlan, found: Rehearsed, options: Options) -> None:
    from sloth.cluster.plan_table import plan

    plan(_with_background(data, found), options)


def _validate(options: Options, page: Page, reason: SlothError) -> Outcome:
    """Check the spec without any credentials. Raises ConfigError, ManyErrors."""
    loaded = load(options, offline=True)
    require_addon_paths(loaded, lambda: [addon.name for addon in loaded.spec.addons])
    text = f"The spec is valid. No plan was made, for lack of access: {reason.summary}"
    page.cluster, page.lines = loaded.spec.name, [plain(text), *warning_lines(options.user.list_warnings())]
    options.user.warn(f"no plan was made: {reason.summary}")
    pools = loaded.spec.pools
    data = {"cluster": loaded.spec.name, "nodes": sum(pool.count for pool in pools), "pools": [pool.name for pool in pools]}
    return Outcome("Validation", data=data, text=f"{loaded.spec.name}: valid", warnings=(text,))
