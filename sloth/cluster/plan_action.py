"""Implements `sloth plan`, which shows what `sloth up` would change."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from sloth import registry
from sloth.cluster.append_markdown_summary import Page, write_summary
from sloth.cluster.check_imported_state import unchecked_import_warnings
from sloth.cluster.dry_run import DryRunResult, dry_run_up
from sloth.cluster.plan_file import check_output_path, save
from sloth.cluster.render_ci_job_summary import escape_markdown, plan_lines, warning_lines
from sloth.cluster.up_and_plan_requirements import PLAN
from sloth.cluster.write_spec_and_read_drafts import read_draft_spec
from sloth.engine.build_and_serialize_plan import serialize_plan
from sloth.errors import ManyErrors, SlothError, flat, is_lack_of_access
from sloth.k3s_family.distribution import K3sFamily
from sloth.model.common_command_options import Options, Outcome
from sloth.model.up_plan import PlanFile, UpPlan
from sloth.runtime.check_addon_files import require_addon_paths
from sloth.runtime.collect_addon_warnings import check_addons
from sloth.runtime.load_spec_and_state import load
from sloth.runtime.skipped_nodes import build_unreachable_failure, with_unreachable_nodes

EXIT_CODE_CHANGES = 3  # exit code of --exit-code when there is something to do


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
            check_output_path(out)
        try:
            loaded = load(options, texts=read_draft_spec())
            page.cluster = loaded.spec.name
            found = dry_run_up(options, loaded, targets)
        except (SlothError, ManyErrors) as error:
            if not (or_validate and is_lack_of_access(error)):
                raise
            return _validate_spec_only(options, page, flat([error])[0])
        plan = found.plan
        if out:
            content = replace(found.as_saved_plan(), renderings=found.seal_renderings())
            plan = replace(plan, saved=PlanFile(file=str(out), digest=save(out, content)))
        for text in (*_untested_build_warnings(found), *unchecked_import_warnings(found.cluster.record)):
            options.user.warn(text)
        # The terminal warns about an untested addon only until it is applied, but machine-readable output always has the warning.
        warnings = check_addons(found.cluster.spec, found.cluster.record, PLAN)
        warnings = list(dict.fromkeys(filter(None, [*warnings, *options.user.list_warnings()])))
        if summary:
            page.failure, page.is_risky = build_unreachable_failure(found.cluster), plan.loses_data
            page.lines = [*plan_lines(_with_display_details(plan, found), warnings), *_describe_kept_secrets(found)]
    code = EXIT_CODE_CHANGES if exit_code and (plan.has_changes or plan.leaves_drift) else 0
    outcome = Outcome(
        "Plan",
        data=serialize_plan(plan),
        warnings=tuple(warnings),
        show=lambda chosen: _print_plan(plan, found, chosen),
        exit=code,
    )
    return with_unreachable_nodes(outcome, found.cluster)


def _untested_build_warnings(found: DryRunResult) -> list[str]:
    """Return a warning if the plan creates a K3s or RKE2 cluster, because sloth is tested only with imitations of those."""
    name = found.loaded.spec.kubernetes.distribution
    is_new = not found.revision or not any(found.world.values())
    if not is_new or not isinstance(registry.distribution(name), K3sFamily):
        return []
    return [f"no released build of {name} has been tested with sloth; try one: make accept PROVIDER=local DISTRIBUTION={name}"]


def _describe_kept_secrets(found: DryRunResult) -> list[str]:
    kept = found.fetcher.plan_secrets.list_kept_secrets()
    return ["", escape_markdown(f"These secrets keep their values in the cluster: {', '.join(kept)}.")] if kept else []


def _with_display_details(data: UpPlan, found: DryRunResult) -> UpPlan:
    from sloth.cluster.collect_plan_display_details import collect_plan_details

    return replace(data, background=collect_plan_details(found))


def _print_plan(data: UpPlan, found: DryRunResult, options: Options) -> None:
    from sloth.cluster.plan_table import print_plan

    print_plan(_with_display_details(data, found), options)


def _validate_spec_only(options: Options, page: Page, reason: SlothError) -> Outcome:
    """Check the spec without any credentials. Raises ConfigError, ManyErrors."""
    loaded = load(options, offline=True)
    require_addon_paths(loaded, lambda: [addon.name for addon in loaded.spec.addons])
    text = f"The spec is valid. No plan was made, for lack of access: {reason.summary}"
    page.cluster, page.lines = loaded.spec.name, [escape_markdown(text), *warning_lines(options.user.list_warnings())]
    options.user.warn(f"no plan was made: {reason.summary}")
    pools = loaded.spec.pools
    data = {"cluster": loaded.spec.name, "nodes": sum(pool.count for pool in pools), "pools": [pool.name for pool in pools]}
    return Outcome("Validation", data=data, text=f"{loaded.spec.name}: valid", warnings=(text,))
