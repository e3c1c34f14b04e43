"""Implements `sloth up`, which creates or updates a cluster."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.addon_manager.locate_ingress_controller import list_ingress_with_balancer
from sloth.cluster.append_markdown_summary import write_summary
from sloth.cluster.change.node_change_workflow import change_nodes
from sloth.cluster.change.request import UP, Request
from sloth.cluster.change.result import Result
from sloth.cluster.change.result_text import describe_result
from sloth.cluster.change.update_spec_file import with_spec_edit
from sloth.cluster.data_loss_consent import Consent
from sloth.cluster.open_node_change_context import allow_own_address, open_change_context
from sloth.config.load import Loaded
from sloth.managed.unsupported_commands import NO_REMOVE_FIRST, refuse_managed
from sloth.manifests.plan_with_unreadable_secrets import PlanSecrets
from sloth.model.common_command_options import Options, Outcome
from sloth.model.pending_change import format_command_key
from sloth.runtime.applied_spec import is_replaced_reference
from sloth.runtime.load_spec_and_state import load, peek_record
from sloth.runtime.lock_retry import require_unlocked, retry_while_locked
from sloth.runtime.refuse_wrong_spec import check_spec_location
from sloth.runtime.state_move import offer_state_move

if TYPE_CHECKING:
    from sloth.cluster.dry_run import DryRunResult
    from sloth.runtime.run_context import RunContext


def bring_up(
    options: Options,
    *,
    yes: bool,
    lose_volumes: bool = False,
    plan: Path | None = None,
    targets: Sequence[str] = (),
    to_replace: Sequence[str] = (),
    remove_first: bool = False,
    summary: Path | None = None,
) -> Outcome:
    """Make the cluster match its spec, and finish any pending change.

    The arguments correspond to the flags of `sloth up`. Raises SlothError.
    """
    request = Request(
        command=format_command_key(UP, (f"--replace {name}" for name in to_replace)),
        replace=to_replace,
        order="remove-first" if remove_first else "default",
        targets=targets,
    )
    options = replace(options, has_saved_plan=plan is not None)
    consent = Consent(yes=yes or plan is not None, allows_data_loss=lose_volumes, covers_addons=not to_replace)
    with write_summary(summary, "up") as page:
        loaded = load(options)
        page.cluster = loaded.spec.name
        if remove_first:
            refuse_managed(loaded.spec, NO_REMOVE_FIRST)
        change = partial(_check_and_run_change, options, loaded, request, consent, plan)
        result = retry_while_locked(options, change)  # retry inside the summary, which then reports only one attempt
        outcome = describe_result(options, result)
        if summary:  # import only when needed, because the table code is slow to load
            from sloth.cluster.render_ci_job_summary import up_lines, volume_lines

            page.failure = outcome.failure
            page.lines = [*up_lines(result.data, result.nodes, result.cluster.silent), *volume_lines(result.volumes)]
    return outcome


def _check_and_run_change(options: Options, loaded: Loaded, request: Request, consent: Consent, plan: Path | None) -> Result:
    """Check a saved plan or the targets, and run the change. Raises SlothError."""
    if loaded.spec.state and (record := peek_record(options, loaded.spec.name)):
        # Check this first, so that a second spec cannot move the state.
        check_spec_location(options, loaded, record, changes=options.dry_run is None)
    has_moved_state = offer_state_move(options, loaded.spec, yes=consent.yes)
    request = with_spec_edit(request, loaded, peek_record(options, loaded.spec.name))
    if checked := _verify_by_dry_run(options, loaded, plan, request.targets):
        request = replace(request, targets=checked.plan.targets, silent=checked.cluster.silent, as_planned=plan is not None)
    with open_change_context(options, loaded, request) as context:
        if checked and checked.saved:
            from sloth.cluster.dry_run import require_same_revision

            require_same_revision(checked, replace(context.record, revision=context.first_revision))
            context.fetcher.require(checked.fetcher)
        else:
            context.fetcher.plan_secrets = PlanSecrets(is_replaced=partial(is_replaced_reference, context.record, context.loaded))
        result = check_sites(context, change_nodes(context, request, consent), waits=request.finishes_pending_change)
        result = _with_dependencies(context, result)
    return replace(result, has_moved_state=has_moved_state)


def check_sites(context: RunContext, result: Result, *, waits: bool) -> Result:
    """Test the spec's sites and, with `waits`, wait for the load balancer. Raises SlothError."""
    spec = context.loaded.spec
    has_sites = any(entry.enabled and entry.has_domain for entry in spec.addons)
    if not (has_sites or list_ingress_with_balancer(spec)):
        return result
    from sloth.cluster.change.check_websites_after_up import (
        check_sites_after_up,
    )  # imported late because it loads the Kubernetes client

    return check_sites_after_up(context, result, waits=waits)


def _with_dependencies(context: RunContext, result: Result) -> Result:
    if context.options.dry_run is not None or not any(entry.use for entry in result.cluster.spec.addons):
        return result
    from sloth.runtime.app_node_dependency_report import (
        list_dependency_lines,
    )  # imported late because it loads the Kubernetes client

    resolved = {site.name: site.resolved for site in result.sites}
    return replace(result, dependencies=list_dependency_lines(context, result.cluster, resolved=resolved))


def _verify_by_dry_run(options: Options, loaded: Loaded, plan: Path | None, targets: Sequence[str]) -> DryRunResult | None:
    """Use a dry run to reject an outdated saved plan, or targets that need changes on other nodes. Raises SlothError."""
    if plan is None and not targets:
        return None
    from sloth.cluster.dry_run import dry_run_up, verify_saved_plan

    if plan is not None:
        from sloth.cluster.plan_file import load as load_plan

        if options.lock_wait.timeout:  # the plan would not match a cluster that another run is still changing
            require_unlocked(options, loaded)
        return verify_saved_plan(load_plan(plan, loaded.spec.name), options, loaded)
    allow_own_address(options, loaded)
    return dry_run_up(options, loaded, targets)
