"""Implements the steps that every command goes through to add, remove or replace nodes."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from sloth.cluster.change.confirm import require_consent
from sloth.cluster.change.pending import without_deleted_nodes
from sloth.cluster.change.planning import plan_change
from sloth.cluster.change.pre_change_safety_review import review_change
from sloth.cluster.change.request import Request
from sloth.cluster.change.result import Result, collect_result
from sloth.cluster.change.run_batches import run_batches
from sloth.cluster.change.save_pending_change import (
    finish_pending_change,
    record_applied_spec,
    record_node_edits,
    save_pending_change,
)
from sloth.cluster.data_loss_consent import Consent
from sloth.cluster.lost_volumes import LostVolumeReport, recover_lost_volumes
from sloth.config.diff_against_applied_spec import list_edited_settings
from sloth.runtime.allow_own_ip_in_firewall import record_allowed_address
from sloth.runtime.predict_workload_outages import describe_outage
from sloth.runtime.run_context import RunContext
from sloth.runtime.state_sync.refuse_outdated_spec import refuse_outdated_spec
from sloth.runtime.update_kubeconfig_address import track_api_address, update_kubeconfigs


def change_nodes(context: RunContext, request: Request, consent: Consent) -> Result:
    """Inspect the cluster, plan and review the change, ask for confirmation, and run the change.

    Raises SlothError or ManyErrors. Repeating the request, or running `up`, resumes a failed change.
    """
    if not request.is_repair:
        refuse_outdated_spec(context, document=request.unedited)
    if context.is_managed:
        return _change_managed_cluster(context, request, consent)
    change = plan_change(context, without_deleted_nodes(request, context.record), consent)
    review = review_change(context, change, consent)
    require_consent(context, change, review, consent)
    if not context.record.founded:
        context.remember_document()  # save the new cluster's initial spec in case this run is interrupted
    if request.edit or any(batch.plan.changes for batch in change.turns):
        save_pending_change(context, change.request)
    if not request.is_scaling:
        track_api_address(context.options, context.record)
    if not request.is_repair and any(pool.autoscale for pool in context.loaded.spec.pools):
        from sloth.cluster.change.keep_dns_target_node import keep_former_address_node

        keep_former_address_node(context)  # before the autoscaler learns of the new spec
    if context.adapters.lender and not (request.is_repair or request.targets):
        context.adapters.lender.prepare = partial(record_node_edits, context)
    runs = run_batches(context, change, review, consent)
    if not request.is_repair:
        record_applied_spec(context, request)
        record_allowed_address(context)
    volumes = LostVolumeReport() if request.is_scaling else recover_lost_volumes(context, change.before, runs)
    result = collect_result(context, change.before, runs, volumes)
    finish_pending_change(context, request)
    return result if request.is_scaling else replace(result, kubeconfig=update_kubeconfigs(context.options, context.record))


def _change_managed_cluster(context: RunContext, request: Request, consent: Consent) -> Result:
    """Change a managed cluster's nodes through its cloud service.

    The pending change is saved only if the request edits the spec, because the state already tracks added and removed pools in
    the managed cluster's layout.
    """
    from sloth.cluster.managed_cluster_up_workflow import run_managed_up

    if request.edit:
        save_pending_change(context, request)
    track_api_address(context.options, context.record)
    before = context.record
    data, rows, broken = run_managed_up(
        context, request.replace, consent, as_planned=request.as_planned, raises_schema=request.upgrades_state_schema
    )
    result = Result(
        data=data | describe_outage(context),
        nodes=rows,
        cluster=replace(context.cluster(as_recorded=True), broken_addons=broken),
        is_new=before.kubeconfig is None,
        edits=list_edited_settings(before.document, context.record.document),
        has_raised_schema=context.record.schema > before.schema,
    )
    finish_pending_change(context, request)
    return replace(result, kubeconfig=update_kubeconfigs(context.options, context.record))
