"""Performs a dry run of `sloth up`, for `sloth plan` and for commands that must know the changes in advance."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth import __version__
from sloth.addon_manager.list_stored_secret_references import list_stored_secrets
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.backup.query_node_volumes import list_kept_volumes
from sloth.cluster import managed_cluster_up_workflow
from sloth.cluster.addon_preview import preview_addons
from sloth.cluster.change.batches import Batch
from sloth.cluster.change.control_plane_move import with_move_notice
from sloth.cluster.change.keep_dns_target_node import keep_former_address_node
from sloth.cluster.change.planning import plan_change
from sloth.cluster.change.pre_change_safety_review import list_node_steps, warn_of_single_location
from sloth.cluster.change.request import Request
from sloth.cluster.change.run_batches import list_phases, predict_batches
from sloth.cluster.change.update_spec_file import with_spec_edit
from sloth.cluster.cost_estimate import build_bill
from sloth.cluster.data_loss_consent import Consent, check_protections
from sloth.cluster.limit_up_to_target_nodes import refuse_non_target_changes
from sloth.cluster.list_plan_cloud_accounts import list_accounts
from sloth.cluster.predict_plan_outages import find_plan_outages
from sloth.cluster.predict_volume_loss import (
    Loss,
    find_volume_loss,
    include_leaving_hosts,
    shorten_outages,
    with_volume_backups,
    with_volume_moves,
)
from sloth.cluster.up_and_plan_requirements import PLAN
from sloth.cluster.upgrade_state_schema import describe_new_schema, with_schema_step
from sloth.config.diff_against_applied_spec import list_edited_settings
from sloth.engine.build_and_serialize_plan import add_addon_changes, add_deferred_removals, build_plan, serialize_plan
from sloth.engine.outdated_plan import describe_changes, list_changed_addons, list_changed_inputs
from sloth.errors import ManyErrors, SlothError, StateError
from sloth.managed.unsupported_commands import NO_TARGET, refuse_managed
from sloth.manifests.plan_with_unreadable_secrets import PlanSecrets
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.common_command_options import Options
from sloth.model.node import Machine
from sloth.model.phase_and_request_types import Phase
from sloth.model.plan import SERVER, SavedPlan
from sloth.model.saved_cluster_state import SCHEMA, Record
from sloth.model.text_formatting import pluralize
from sloth.model.up_plan import RestoredVolume, StoredSecret, UpPlan
from sloth.phases.find_machines import list_provider_names
from sloth.phases.mesh.configure import Mesh
from sloth.phases.nodes.zone_guard import refuse_stranded_disks
from sloth.runtime.applied_spec import is_new_reference
from sloth.runtime.fetch_node_artifacts import refuse_unbuildable
from sloth.runtime.load_spec_and_state import peek_record
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.state_sync.refuse_outdated_spec import digest_overwritten_values, warn_about_outdated_spec
from sloth.runtime.state_sync.store_keys_beside_backups import describe_first_storage

if TYPE_CHECKING:
    from sloth.config.load import Loaded
    from sloth.manifests.addon_source_cache import ExternalAddons

MachineSnapshot = Mapping[str, Mapping[str, Mapping[str, Any]]]  # provider -> node -> the machine's ID and whether it is running

_MAX_SHOWN_DIFFERENCES = 18  # how many differences the error for an outdated plan lists; the error panel shows 20 lines


@dataclass(frozen=True, kw_only=True)
class DryRunResult:
    """The inputs and results of a dry run of `up`."""

    loaded: Loaded
    document: Mapping[str, Any]  # the spec as `up` would record it
    revision: int  # the state's revision, or 0 if there is no state
    version: str  # the Kubernetes version
    plan: UpPlan
    world: MachineSnapshot
    cluster: Cluster  # as the run would leave it
    fetcher: ExternalAddons  # holds the addon sources that the dry run read
    saved: SavedPlan | None = None  # the saved plan that this dry run has confirmed
    dependencies: Sequence[str] = ()  # one line for each application
    seal_renderings: Callable[[], str] = str  # returns the rendered Helm charts, encrypted for a plan file

    @property
    def edits(self) -> list[str]:
        """List the paths of the settings that differ from the applied spec."""
        return list_edited_settings(self.cluster.record.document, self.document)

    def as_saved_plan(self) -> SavedPlan:
        content = build_saved_plan(self.loaded, revision=self.revision, version=self.version, plan=self.plan, world=self.world)
        overwritten = digest_overwritten_values(self.loaded, self.cluster.record)
        return replace(content, edits=self.edits, overwritten=overwritten, unread_secrets=dict(self.fetcher.plan_secrets.unread))


def dry_run_up(
    options: Options, loaded: Loaded, targets: Sequence[str] = (), *, repeating: SavedPlan | None = None
) -> DryRunResult:
    """Run the phases of `up` as a dry run, which changes nothing and does not take the lock. Raises SlothError.

    `repeating` is a saved plan that is being verified. The dry run then reuses that plan's rendered Helm charts, and skips the
    secrets that were not read for that plan.
    """
    if targets:
        refuse_managed(loaded.spec, NO_TARGET)
    request = with_spec_edit(Request(targets=targets), loaded, peek_record(options, loaded.spec.name))
    with run_context(options, request.edit.loaded if request.edit else loaded, PLAN, rehearse=True) as context:
        assert context.rehearsal is not None  # noqa: S101  this is a rehearsal
        seal = context.tools.seal
        assert seal  # noqa: S101  every run has one
        if repeating and repeating.renderings:
            context.fetcher.open_samples(repeating.renderings, seal)
        context.fetcher.plan_secrets = PlanSecrets(
            unread=dict(repeating.unread_secrets) if repeating else {},
            is_dry_run=True,
            is_new=None if repeating else partial(is_new_reference, context.record, context.loaded),
            warn=context.warn,
        )
        cluster, after, plan = _dry_run_managed(context) if context.is_managed else _dry_run_batches(context, request)
        if context.is_managed:
            world = managed_cluster_up_workflow.collect_plan_facts(after)
        else:
            world = {name: _describe_machines(context.adapters.machines(name).survey()) for name in list_provider_names(cluster)}
        fetcher = context.fetcher
        plan = add_addon_changes(plan, preview_addons(after, cluster, fetcher, context.warn))
        if secrets := list_stored_secrets(each for each in chosen(after.spec, after.version) if each.name in after.addon_plans):
            kept = fetcher.plan_secrets.list_kept_secrets()
            plan = replace(plan, secrets=[StoredSecret(**x) for x in secrets if f"{x['addon']}/{x['value']}" not in kept])
        _warn_of_side_effects(context, loaded, cluster, after.record)
        if request.upgrades_state_schema and cluster.record.schema < SCHEMA:
            context.warn(describe_new_schema(cluster.record))
            plan = with_schema_step(plan)
        dependencies = () if repeating or targets else _list_dependencies(context, after, plan)
    revision = cluster.record.revision
    return DryRunResult(
        loaded=loaded,
        document=context.loaded.raw,
        revision=revision,
        version=cluster.version,
        plan=plan,
        world=world,
        cluster=replace(after, record=cluster.record),
        fetcher=fetcher,
        dependencies=dependencies,
        seal_renderings=partial(fetcher.seal_samples, seal),
    )


def _list_dependencies(context: RunContext, cluster: Cluster, plan: UpPlan) -> list[str]:
    """Describe what each application will depend on. If nodes are added or removed, the current pods cannot show this."""
    names = {entry.name for entry in cluster.spec.addons if entry.use}
    if not names:
        return []
    from sloth.runtime.app_node_dependency_report import list_dependency_lines  # loads the Kubernetes client

    changing = names if plan.add or plan.remove or plan.machines else {addon.name for addon in plan.addons}
    return list(list_dependency_lines(context, cluster, changing=changing).values())


def _warn_of_side_effects(context: RunContext, loaded: Loaded, cluster: Cluster, after: Record) -> None:
    """Warn about the effects of `up` that no step of the plan shows, and about spec values that `up` will not apply."""
    warn_about_outdated_spec(context, document=loaded.raw)
    for name, kept in after.deployed_images.items():
        context.warn(f"{name} keeps {kept.image} from `sloth app` until `image` is edited; the spec has {kept.written}")
    if lacking := context.guard.list_without_copy():
        context.warn(f"`up` stores a state replica on {', '.join(lacking)}, for root only; that restarts nothing")
    if text := describe_first_storage(context.options, loaded.spec, cluster.record):
        context.warn(text)


def _dry_run_managed(context: RunContext) -> tuple[Cluster, Cluster, UpPlan]:
    """Perform the dry run for a managed cluster, and return the cluster before and after the run, and the plan."""
    losses: list[str] = []
    cluster = context.cluster()
    after, plan = _run_phases(
        context, managed_cluster_up_workflow.list_managed_up_phases(context, (), lambda nodes, _: losses.extend(nodes)), cluster
    )
    return (
        cluster,
        after,
        replace(managed_cluster_up_workflow.with_managed_details(plan, cluster, after, losses), outage=context.outages),
    )


def _dry_run_batches(context: RunContext, request: Request) -> tuple[Cluster, Cluster, UpPlan]:
    """Simulate the first batch of node changes. Returns the cluster before and after that batch, and the plan for all batches."""
    change = plan_change(context, request, Consent(yes=True))
    first, *later = change.turns
    cluster = replace(context.cluster(as_recorded=True), plan=first.plan)
    refuse_unbuildable(cluster.spec, cluster.version, cluster.delivery)
    check_protections(context, change.going)
    warn_of_single_location(context, change)
    keep_former_address_node(context)
    after, plan = _run_phases(context, list_phases(context.tools, request, first), cluster, later, request.targets)
    plan = replace(plan, bill=build_bill(plan, cluster, after, change.turns))
    made = [each.node for each in plan.machines if each.kind == SERVER and each.action in ("create", "replace")]
    recreated = [name for name in made if name not in change.going]
    settled = {*after.lost_volumes, *(move.volume for move in after.moved_volumes)}
    strays = [folder for folder in find_volume_loss(context, first.going).strays if folder not in settled]
    afterwards = find_volume_loss(context, [name for name in change.going if name not in first.going], disks=True)
    afterwards = with_volume_moves(context, afterwards, [batch.plan for batch in change.turns])
    moving = [*(move.volume for move in after.moved_volumes), *afterwards.moving]
    vanished = find_volume_loss(context, recreated)
    plan = replace(plan, volumes=[*after.lost_volumes, *strays, *afterwards.volumes, *vanished.lost_with_machines])
    copied = with_volume_backups(context, Loss(volumes=plan.volumes)).copied
    plan = replace(plan, copies={view.volume.name: view.backup_details for view in copied})
    new = {*made, *(lease.name for lease in cluster.plan.leases if not cluster.record.node(lease.name).joined)}
    waiting = [each.copy for each in list_kept_volumes(cluster.record) if each.copy.node in new]
    plan = replace(plan, kept_volumes=[RestoredVolume(title=copy.title, node=copy.node) for copy in waiting])
    outages = with_move_notice(context, change.turns, find_plan_outages(context, plan, list_node_steps(context, change)))
    refuse_stranded_disks(outages)
    rebuilt = [*after.rebuilt_volumes, *afterwards.rebuilt, *vanished.rebuilt]
    outages = shorten_outages(outages, Loss(plan.volumes, moving=moving, rebuilt=rebuilt))
    return cluster, after, replace(plan, moved_volumes=moving, rebuilt_volumes=rebuilt, outage=outages)


def _run_phases(
    context: RunContext, order: Sequence[Phase], cluster: Cluster, later: Sequence[Batch] = (), targets: Sequence[str] = ()
) -> tuple[Cluster, UpPlan]:
    dry_run = context.rehearsal
    assert dry_run is not None  # noqa: S101  this is a rehearsal
    dry_run.leaving = cluster.plan.leaving
    include_leaving_hosts(context, cluster.plan.later)
    after = context.run(order, replace(cluster, lose_volumes=True, confirm=lambda _: None, shown_losses=None, shows_bill=True))
    context.record = cluster.record  # discard the changes that the dry run made to the state in memory
    if targets:
        refuse_non_target_changes([(x.phase, x.node, x.title) for x in dry_run.changes], cluster, targets)
    predict_batches(dry_run, later)
    plan = build_plan(cluster, dry_run, mesh=Mesh.title, targets=targets)
    return after, replace(add_deferred_removals(plan, after.plan), accounts=list_accounts(cluster, after))


def _describe_machines(machines: Iterable[Machine]) -> dict[str, Any]:
    """Return each machine's ID and whether it is running. Both must be unchanged when a saved plan is applied."""
    return {machine.name: {"id": machine.id, "running": machine.running} for machine in machines}


def build_saved_plan(
    loaded: Loaded, *, revision: int, version: str, plan: UpPlan | None = None, world: MachineSnapshot | None = None
) -> SavedPlan:
    """Build the contents of a plan file: the plan and the inputs on which the plan depends."""
    from sloth.artifacts.lock_file import lock_digest
    from sloth.cluster.plan_file import digest_build, mask_secrets, spec_digests
    from sloth.runtime.find_version_lock_file import lock_path

    return SavedPlan(
        cluster=loaded.spec.name,
        sloth=__version__,
        build=digest_build(),
        created=time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
        spec=spec_digests(loaded.raw),
        revision=revision,
        kubernetes=version,
        artifacts=lock_digest(lock_path(loaded)),
        world=mask_secrets(world or {}),
        plan=mask_secrets(serialize_plan(plan)) if plan else {},
    )


def verify_saved_plan(then: SavedPlan, options: Options, loaded: Loaded) -> DryRunResult:
    """Check that a saved plan is still valid by planning again, and return the new dry run.

    Raises the StateError `plan/moved` with all differences, unless the new plan has nothing left to do.
    """
    from sloth.runtime.kubernetes_version import choose_cluster_version
    from sloth.runtime.load_spec_and_state import state_of

    record = state_of(options, loaded.spec.name).load() or Record(cluster=loaded.spec.name)
    now = build_saved_plan(loaded, revision=record.revision, version=choose_cluster_version(loaded.spec, record, then.kubernetes))
    inputs = list_changed_inputs(then, now)
    try:
        again = dry_run_up(options, loaded, then.targets, repeating=then)
    except (SlothError, ManyErrors) as error:
        if not inputs:
            raise
        raise outdated_plan_error([*inputs, f"cannot inspect machines and nodes: {error}"], then) from error
    if not (again.plan.has_changes or again.plan.addons or again.edits):  # someone may have applied the plan already
        return replace(again, saved=then)
    found = describe_changes(then, again.as_saved_plan())
    external = {each.name for each in loaded.spec.addons if each.external}
    found += list_changed_addons(then.plan["addons"], [addon.as_dict() for addon in again.plan.addons], external)
    if found:
        raise outdated_plan_error(found, then)
    return replace(again, saved=then)


def require_same_revision(checked: DryRunResult, record: Record) -> None:
    """Raise StateError if another run has changed the state since the saved plan was verified. Call this under the lock."""
    if checked.saved and record.revision != checked.revision:
        raise outdated_plan_error([f"state: planned with revision {checked.revision}, now {record.revision}"], checked.saved)


def outdated_plan_error(found: Sequence[str], then: SavedPlan) -> StateError:
    """Build the error for a saved plan that is outdated, listing the differences in `found`."""
    count = pluralize(len(found), "difference")
    return StateError(
        "plan/moved",
        f"the plan of {then.created} is outdated: {count}; nothing was changed",
        detail="\n".join(
            [
                *found[:_MAX_SHOWN_DIFFERENCES],
                *([f"and {len(found) - _MAX_SHOWN_DIFFERENCES} more"] if len(found) > _MAX_SHOWN_DIFFERENCES else []),
            ]
        ),
        hint="fill in `sloth plan --out FILE`",
    )
