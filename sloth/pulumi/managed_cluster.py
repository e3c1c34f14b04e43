"""Manages a cloud's managed Kubernetes cluster with one Pulumi stack.

Implements `sloth.contracts.managed_service_plugin_base.Service`.

Every plan and change refreshes the state first, because managed clusters change by themselves and have few resources.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from typing import TypeVar

from sloth.clouds.capacity_refusals import NoCapacity
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.managed_service_plugin_base import Managed
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import MachinesError
from sloth.model.cloud_drift import Addition
from sloth.model.cloud_plugin_types import Catalogue, Found, PriceList, Wanted
from sloth.model.cloud_resource_ownership import Deletion, Owners, describe_resource
from sloth.model.lost_node_hints import REPLACING_DELETES
from sloth.model.managed_cluster_types import POOL, ManagedPlan, Seen
from sloth.model.plan import MachineChange
from sloth.model.progress_event_types import Event
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.pulumi import success_marker
from sloth.pulumi.allow_address_in_firewalls import apply_allow_changes
from sloth.pulumi.apply_stack import describe_change, find_tagless_resources
from sloth.pulumi.build_stack_program import Adjustments, Ids, build_program_from_function
from sloth.pulumi.check_existing_network import check_existing_network
from sloth.pulumi.clean_up_after_no_capacity import delete_created_resources, lacks_capacity
from sloth.pulumi.cloud_queries import query_cloud
from sloth.pulumi.compare_self_refreshing_stack import compare_refreshed_stack
from sloth.pulumi.external_change_notices import report_newly_kept
from sloth.pulumi.find_deletion_protections import find_protected_resources
from sloth.pulumi.find_externally_added_resources import ExternalAdditions, find_added_attachments
from sloth.pulumi.gather_ownership_evidence import Inventory
from sloth.pulumi.plan_rows import describe_resource_kind
from sloth.pulumi.preserve_external_values import preserve_kept_values
from sloth.pulumi.retry import retry_while_busy
from sloth.pulumi.stack import Program, PulumiStack
from sloth.pulumi.supervise_parallel_stacks import STOP_TIMEOUT, run_supervised
from sloth.pulumi.teardown import delete_by_import
from sloth.pulumi.translate_progress_events import Change, Report, get_logical_name
from sloth.pulumi.unrecorded_firewall_rules import find_unrecorded_rules
from sloth.pulumi.workspace import Engine

T = TypeVar("T")
_NOTHING = Seen()


@dataclass(kw_only=True)
class PulumiManagedService:
    """Creates, changes and deletes one managed cluster through Pulumi."""

    service: Managed
    cloud: Cloud
    spec: ClusterSpec
    engine: Callable[[], Engine]  # with the record's key, which a new cluster gets during the run
    stop: Stop
    access: Callable[[], Sequence[str]]
    record: Callable[[], Record | None]  # as it is saved now
    edited: Sequence[str] = ()  # fields of the spec that differ from those of the last run
    written: frozenset[str] = frozenset()  # as in ManagedPlan
    _listed: Seen = _NOTHING  # the last survey, whoever owns it
    _others: Adjustments = field(default_factory=Adjustments)  # what others have added, by the last preview

    def survey(self) -> Seen:
        """Return the part of the survey that belongs to this cluster. The cloud is queried again only after a change."""
        owners = self._inventory.owners()
        foreign = self._has_foreign_cluster(owners)
        return replace(
            self._listed,
            cluster=None if foreign else self._listed.cluster,
            resources=tuple(item for item in self._listed.resources if item in owners.ours),
            leaked=tuple(item for item in self._listed.leaked if item in owners.ours),
            namesakes=owners.namesakes if foreign or owners.name_is_taken else (),
        )

    def expect(self, deletion: Deletion) -> None:
        """Use the evidence in `deletion` for all later decisions about who owns a resource."""
        self._inventory.deletion = deletion

    def owners(self) -> Owners:
        """Classify the existing resources by owner."""
        return self._inventory.verified()

    def select_protected(self, items: Sequence[Found]) -> Sequence[Found]:
        """Return the resources that have deletion protection, checking the cluster itself even if it has lost its tags.

        Without that check, a deletion would leave a protected cluster without its roles and network.
        """
        unmarked = [item for item in self._inventory.list_untagged_in_state() if item.token == self.service.cluster_type]
        return find_protected_resources(self.cloud, self.engine(), items, unmarked)

    def offer(self, wanted: Wanted) -> tuple[Catalogue, Mapping[str, str]]:
        cloud, spec = self.cloud, self.spec
        check_existing_network(cloud, spec, self.engine(), self.service)
        return query_cloud(self.engine(), lambda: (cloud.catalogue(spec, wanted), self.service.offered(cloud, spec)))

    def prices(self, wanted: Wanted) -> PriceList:
        return self.engine().find_prices(wanted)

    def versions(self) -> Mapping[str, str]:
        return query_cloud(self.engine(), lambda: self.service.offered(self.cloud, self.spec))

    def find_newer_images(self, pools: Sequence[str]) -> Mapping[str, str]:
        return query_cloud(self.engine(), lambda: self.service.find_newer_images(self.cloud, self.spec, pools))

    def preview(self, plan: ManagedPlan, going: Collection[str]) -> Sequence[MachineChange]:
        """Predict the changes of `apply`, and raise the same refusals as `apply`."""
        report = self._run_supervised("plan", lambda: self._guarded(plan, going))
        strays = self._find_untracked_resources(plan, report)
        added = self._find_additions(report)
        report_newly_kept(self._stack, self.service.title, self._others.kept, added, remember=False)
        changes = [*report.changes.values(), *added.changes()]
        return [self._to_plan_row(each, taken=(each.token, each.name) in strays) for each in changes]

    def apply(self, plan: ManagedPlan, going: Collection[str]) -> Sequence[str]:
        """Apply the plan, and return the changed resources.

        After an interruption, the next call imports the resources that are missing from Pulumi's state.
        """
        title = f"cluster at {self.service.title}"
        return self._run_supervised(title, lambda: retry_while_busy(lambda: self._apply(plan, going), self.engine(), self.stop))

    def admit(self, plan: ManagedPlan, cidr: str) -> bool:
        """Apply only the plan's allow-list for the API, and return whether the list contains `cidr`."""

        def declare(adjustments: Adjustments) -> Program:
            return build_program_from_function(lambda: self.service.declare(self.cloud, plan), None, adjustments)

        def job() -> bool:
            report = self._compare(plan)
            return apply_allow_changes(self._stack, report, self._others, declare, cidr)

        try:
            return self._run_supervised(
                f"access at {self.service.title}", lambda: retry_while_busy(job, self.engine(), self.stop)
            )
        finally:
            self._inventory.reset()

    def destroy(self, keep: Collection[str]) -> Sequence[str]:
        """Delete all resources that provably belong to the cluster, except the disks in `keep`. Return the leftovers."""
        self._retain_disks(keep)
        self._run_supervised("delete", self._destroy)
        return self.leftovers()

    def leftovers(self, keep: Collection[str] = ()) -> list[str]:
        """Describe the resources that `destroy` would delete, and raise the same refusals as `destroy`."""
        self._retain_disks(keep)
        things = self._list_deletable()
        return [f"{self._describe_kind(one.token) or one.kind} {one.name} ({self.cloud.name}, {one.id})" for one in things]

    def end(self) -> None:
        self.engine().command.end(STOP_TIMEOUT)

    @cached_property
    def _inventory(self) -> Inventory:
        return Inventory(cloud=self.cloud, survey=self._list, record=self.record, stacks=lambda: [self._stack])

    def _list(self) -> Sequence[Found]:
        def question() -> Seen:
            return replace(self.service.survey(self.cloud, self.spec), account=self.cloud.account(self.spec))

        self._listed = query_cloud(self.engine(), question)
        return (*self._listed.resources, *self._listed.leaked)

    def _has_foreign_cluster(self, owners: Owners) -> bool:
        return any(item.token == self.service.cluster_type for item in owners.namesakes)

    @property
    def _stack(self) -> PulumiStack:
        return PulumiStack(self.engine(), self.service.name, refreshes=True)

    def _run_supervised(self, title: str, job: Callable[[], T]) -> T:
        engine = self.engine()
        return run_supervised({title: job}, engine.command, self.stop, title=title, pulse=engine.pulse)[title]

    def _build_program(self, plan: ManagedPlan, adopt: Ids | None = None) -> Program:
        plan = replace(plan, written=self.written)
        return build_program_from_function(lambda: self.service.declare(self.cloud, plan), adopt, self._others)

    def _apply(self, plan: ManagedPlan, going: Collection[str]) -> list[str]:
        stack, folder = self._stack, self.engine().work
        # The note says only that the last run ended well: after an import, the state learns dependencies from an `up`.
        settled = success_marker.read_success_marker(folder, stack.name) is not None
        report = self._guarded(plan, going)
        added = self._find_additions(report)
        report_newly_kept(stack, self.service.title, self._others.kept, added, remember=True)
        for text in added.warnings():
            self.engine().emit(Event(kind="warning", title=f"{self.service.title}: {text}"))
        # Where the spec has followed the cloud, the state must learn that the value is sloth's now.
        has_followed = self.edited and any(item.declared != item.stored for item in report.readings.values())
        if settled and not (report.changes or has_followed):
            return []
        self.engine().before_change()
        success_marker.clear_success_marker(folder, stack.name)
        taken = self._find_untracked_resources(plan, report)
        if taken:
            report = self._import_and_preview(plan, going, taken)
        tagless = {**self.cloud.tagless, **self.service.tagless}
        if self.survey().resources and not settled:
            parts = find_tagless_resources(stack, tagless, report, lambda ids: self._build_program(plan, ids))
            report = self._import_and_preview(plan, going, parts) if parts else report
        before = self.survey()
        self._inventory.reset()
        try:
            with preserve_kept_values(stack, self._others.kept):
                done = stack.up(self._build_program(plan), total=len(report.changes))
        except MachinesError as error:
            if error.code == "cloud/capacity":
                raise self._clean_up_refused_pools(stack.failure, before, error) from None
            raise
        if done.pending:
            stack.forget_pending()
        success_marker.write_success_marker(folder, stack.name, success_marker.Note(digest=""))
        return [*(name for _, name in taken), *(change.name for change in done.changes.values())]

    def _clean_up_refused_pools(self, report: Report, before: Seen, error: MachinesError) -> MachinesError:
        """Delete the remains of pools that this run has failed to create, and return NoCapacity; else return `error`."""
        existing = {pool.name for pool in before.cluster.pools} if before.cluster else set()
        refused: dict[str, Change] = {}
        for change in report.changes.values():
            if change.action != "create" or not lacks_capacity(self.engine(), report, change.name):
                continue
            if change.token == self.service.pool_type and change.name not in existing:
                refused[change.name] = change
            elif change.token == self.service.cluster_type and self.service.inner_pool and before.cluster is None:
                refused[self.service.inner_pool] = change
        if not refused:
            return error
        if self.service.inner_pool in refused:
            self._list_deletable()  # refuses if the cluster would take anything along
        delete_created_resources(self._stack, [change.urn for change in refused.values()])
        self._inventory.reset()
        # A cloud may keep one in a failed state that the plugin has not reported.
        own = self.survey().resources
        self._delete_untracked(
            [item for item in own for change in refused.values() if self._is_same_resource(item, change.token, change.name)]
        )
        return NoCapacity(error, provider=self.cloud.name, refused=list(refused), waiting=list(refused))

    def _import_and_preview(self, plan: ManagedPlan, going: Collection[str], ids: Ids) -> Report:
        names = ", ".join(sorted(name for _, name in ids))
        self._emit_note(f"importing resources that an interrupted run created: {names}")
        self._stack.take_over(self.cloud, ids, self.service.sealed)
        return self._guarded(plan, going)

    def _compare(self, plan: ManagedPlan) -> Report:
        """Preview the plan, and remember the values that were set outside sloth."""
        declare = partial(self.service.declare, self.cloud, replace(plan, written=self.written))
        report, self._others = compare_refreshed_stack(self._stack, declare, self.cloud.drift_rules())
        return report

    def _find_additions(self, report: Report) -> ExternalAdditions:
        added = ExternalAdditions.from_entries(self._others.entries)
        added.kept += find_added_attachments(self.cloud.drift_rules(), report)
        if cluster := self.survey().cluster:
            added.kept += [Addition("setting", f"{path} of cluster", is_drift=False) for path in cluster.repeated]
        return added

    def _find_untracked_resources(self, plan: ManagedPlan, report: Report) -> dict[tuple[str, str], str]:
        """Return the IDs of the resources that the preview would create although they already exist."""
        return {
            (change.token, change.name): one.id
            for change in report.changes.values()
            for one in self.survey().resources
            if change.action == "create" and self._is_same_resource(one, change.token, change.name)
        }

    def _is_same_resource(self, one: Found, token: str, name: str) -> bool:
        return one.token == token and (token == self.service.cluster_type or one.name in (name, f"{self.spec.name}-{name}"))

    def _guarded(self, plan: ManagedPlan, going: Collection[str]) -> Report:
        """Preview the plan. Raises MachinesError if it replaces anything, or deletes the cluster or a pool not in `going`."""
        report, cluster = self._compare(plan), self.survey().cluster
        staying = {pool.name for pool in cluster.pools if pool.name not in going} if cluster else set()
        fluid = (self.cloud.fluid | self.service.fluid) - {self.service.cluster_type, self.service.pool_type}

        def harms(change: Change) -> bool:
            vital = change.token == self.service.cluster_type or (
                change.token == self.service.pool_type and change.name in staying
            )
            return (change.action == "replace" and change.token not in fluid) or (change.action == "delete" and vital)

        if bad := [change for change in report.changes.values() if harms(change)]:
            raise self._refusal(plan, bad)
        return report

    def _refusal(self, plan: ManagedPlan, bad: Sequence[Change]) -> MachinesError:
        causes = [cause for change in bad for cause in change.causes]
        # Some clouds name only the outer property, so all that it contains are candidates; those that were edited come first.
        known = [
            field for key, field in self.service.fields.items() if any(x.startswith(key) or key.startswith(x) for x in causes)
        ]
        edited = [field for field in known if any(field.startswith(x) or x.startswith(field) for x in self.edited)]
        fields = list(dict.fromkeys(edited or self.edited or known))
        pools = {pool.name: pool.pool for pool in plan.pools}
        if all(change.token == self.service.pool_type and change.name in pools for change in bad):
            hint = f"sloth up {' '.join(f'--replace {pools[change.name]}' for change in bad)}"
        elif fields:
            hint = f"set {', '.join(fields)} back, or create a cluster of another name"
        else:
            hint = "take back in the cloud's console what was changed there, then `sloth up`"
        cause = f"the change of {', '.join(fields)}" if fields else "a change at the cloud"
        return MachinesError(
            "cloud/would-replace",
            f"{cause} would replace or delete {', '.join(change.name for change in bad)}; nothing was changed",
            detail="\n".join([*map(describe_change, bad), *([REPLACING_DELETES] if "--replace" in hint else [])]),
            where=next(iter(fields), ""),
            hint=hint,
        )

    def _to_plan_row(self, change: Change, *, taken: bool) -> MachineChange:
        return MachineChange(
            node="",
            action="import" if taken else change.action,  # type: ignore[arg-type]  # CHANGES has the same words
            kind=self._describe_kind(change.token),
            name=change.name,
            provider=self.cloud.name,
            cause=change.causes if change.action in ("update", "replace", "keep") else (),
        )

    def _describe_kind(self, token: str) -> str:
        return {self.service.cluster_type: "cluster", self.service.pool_type: POOL}.get(token) or describe_resource_kind(token)

    def _retain_disks(self, handles: Collection[str]) -> None:
        deletion = self._inventory.deletion
        self.expect(replace(deletion, retained=(*deletion.retained, *handles)))

    def _list_deletable(self) -> list[Found]:
        """Return all resources to delete. Raises MachinesError if deleting the cluster would delete resources that must stay."""
        owners = self.owners()
        clusters = [item for item in owners.ours if item.token == self.service.cluster_type]
        inside = [
            describe_resource(item, self.cloud.name) for cluster in clusters for item in owners.list_untouchable_in(cluster)
        ]
        if clusters and not self.service.keeps_disks:
            inside += [f"volume {handle}" for handle in dict.fromkeys(self._inventory.deletion.retained)]
        if inside:
            raise MachinesError(
                "down/would-take-along",
                f"{self.service.title} would also delete resources that may have to stay, so the cluster was not deleted",
                detail="\n".join(inside),
                hint="move or delete them in the cloud's console, then run the command again",
            )
        return owners.deletable

    def _list_leaked_resources(self) -> list[Found]:
        return [item for item in self._list_deletable() if item in self._listed.leaked]

    def _destroy(self) -> None:
        stack = self._stack
        self._inventory.reset()  # the controllers have worked since the question
        self._list_deletable()
        owners = self.owners()
        if not owners.trusts_state or self._has_foreign_cluster(owners):
            stack.remove(force=True)  # its ids are names, which now mean the resources of somebody else
        success_marker.clear_success_marker(self.engine().work, stack.name)
        self._delete_untracked(find_unrecorded_rules(self.cloud, stack))
        stack.set_state_properties(self.service.deletable)
        if self.service.pools_first:
            self._delete_by_type([self.service.pool_type])
        else:
            known = stack.state().get("resources") or ()
            stack.spare([(x["type"], x["id"]) for x in known if x["type"] == self.service.pool_type])
        with suppress(MachinesError):  # some of it is held by the control plane, and goes after that
            self._delete_untracked(self._list_leaked_resources(), patient=False)
        self._delete_by_type([self.service.cluster_type])
        self._delete_untracked(self._list_leaked_resources())
        owners = self.owners()
        if staying := [*owners.occupied_groups, *owners.others]:
            stack.spare([(item.token, item.id) for item in staying])
        self._delete_by_type([])
        stack.remove()

    def _delete_by_type(self, tokens: Collection[str]) -> None:
        """Delete the resources of the types in `tokens`, or all resources if `tokens` is empty.

        Resources that are missing from Pulumi's state are deleted first, because nothing in the state can depend on such
        resources.
        """
        stack = PulumiStack(self.engine(), self.service.name)
        known = [x for x in stack.state().get("resources") or () if x["type"] in tokens or (not tokens and x.get("id"))]
        found = [one for one in self._list_deletable() if one.token in tokens or not tokens]
        self._delete_untracked(
            [
                one
                for one in found
                if not any(x["id"] == one.id or self._is_same_resource(one, x["type"], get_logical_name(x["urn"])) for x in known)
            ]
        )
        if known:
            self._inventory.reset()
            retry_while_busy(lambda: stack.destroy([x["urn"] for x in known] if tokens else ()), self.engine(), self.stop)

    def _delete_untracked(self, things: Sequence[Found], *, patient: bool = True) -> None:
        """Delete resources that are missing from Pulumi's state, by importing them into a scratch stack."""
        things = [one for one in things if one.token]
        if not things:
            return
        self._emit_note(f"deleting what Pulumi's state does not have: {', '.join(one.name for one in things)}")
        self._inventory.reset()
        stack = PulumiStack(self.engine(), f"{self.service.name}-strays")

        def destroy() -> None:
            stack.set_state_properties(self.service.deletable)
            if patient:
                retry_while_busy(stack.destroy, self.engine(), self.stop)
            else:
                stack.destroy()

        delete_by_import(stack, self.cloud, things, destroy, self.service.sealed)

    def _emit_note(self, text: str) -> None:
        self.engine().emit(Event(kind="note", title=f"{self.service.title}: {text}"))
