"""Implements `sloth.contracts.provider.Machines` for one cloud with Pulumi stacks."""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial

from sloth.addon_manager.locate_ingress_controller import list_keeping_pools
from sloth.clouds.availability_errors import unusable_cloud_error
from sloth.clouds.choose_node_image import Images
from sloth.clouds.choose_size_location_image import catalogue_request, skipped_size_notes, undersized_node_notes
from sloth.clouds.match_pool_to_catalogue import Placements
from sloth.clouds.resolve_firewall_sources import with_control_plane_sources
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.provider import Machines
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import MachinesError
from sloth.model.api_dns_record_types import NamePlan
from sloth.model.cloud_plugin_types import CloudPlan, Found
from sloth.model.cloud_resource_ownership import Deletion, Owners, describe_resource, get_resource_key
from sloth.model.cluster_id import get_cluster_id
from sloth.model.created_resources import CreatedResources
from sloth.model.disk_sizes import MeasuredSizes
from sloth.model.node import Machine
from sloth.model.plan import SERVER, MachineChange, MachineRequest
from sloth.model.progress_event_types import Activity, Event
from sloth.model.saved_cluster_state import EMPTY, Record
from sloth.model.secret import Secret
from sloth.model.spec import AccessSpec, ClusterSpec
from sloth.pulumi import apply_stack, success_marker
from sloth.pulumi.account_check import ALL_IS_GONE, refuse_empty_account, refuse_other_account
from sloth.pulumi.allow_address_in_firewalls import allow_address_in_stack
from sloth.pulumi.apply_stack import Task
from sloth.pulumi.assign_servers_to_stacks import build_server_plan, build_stack_plans, stack_name
from sloth.pulumi.build_stack_program import Answers
from sloth.pulumi.check_existing_network import check_existing_network
from sloth.pulumi.clean_up_after_no_capacity import clean_up_refused_servers
from sloth.pulumi.cloud_queries import query_cloud
from sloth.pulumi.find_deletion_protections import find_protected_resources
from sloth.pulumi.find_externally_added_resources import find_added_dns_records
from sloth.pulumi.gather_ownership_evidence import Inventory
from sloth.pulumi.manage_api_dns_records import ApiDnsRecords, get_dns_stack_name
from sloth.pulumi.node_placement import measure_nodes, place_nodes
from sloth.pulumi.persistent_public_ips import KeptAddresses
from sloth.pulumi.plan_rows import to_plan_row
from sloth.pulumi.read_resources_outside_stacks import PulumiReader
from sloth.pulumi.replace_rotated_ssh_key import list_retired_keys
from sloth.pulumi.retry import retry_while_busy
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.stopped_servers import refuse_stopped_servers, with_start_hint
from sloth.pulumi.supervise_parallel_stacks import STOP_TIMEOUT, run_supervised
from sloth.pulumi.taken_names import refuse_taken_names
from sloth.pulumi.teardown import Teardown
from sloth.pulumi.translate_progress_events import Report
from sloth.pulumi.verify_missing_servers_deleted import require_servers_deleted, select_unchanged_placements
from sloth.pulumi.workspace import Engine

_LISTING_TIMEOUT = 120.0  # seconds until a server that was made must be listed by its cloud


@dataclass(kw_only=True)
class CloudMachines(Machines):
    """Manages the machines of one cluster at one cloud."""

    cloud: Cloud
    spec: ClusterSpec
    engine: Engine
    stop: Stop
    record: Callable[[], Record | None]  # as it is saved now
    access: Callable[[], AccessSpec]
    user_data: Callable[[MachineRequest], Secret]
    pinned: Mapping[str, str] = field(default_factory=dict)  # image name -> id, from sloth.lock
    has_had_state: Callable[[], bool] = lambda: True  # false if the record came here without the engine's state
    has_changed: bool = False  # this run has changed something at the cloud
    _sure: bool = False  # that it is the cluster's own account: there was something, or nothing is known
    _balancer: str = ""
    _staying: frozenset[str] = frozenset()  # nodes that this run has asked for; all others are about to leave

    def survey(self) -> Sequence[Machine]:
        """Return every server of the cluster, as listed by the cloud."""
        return [with_start_hint(self.cloud, found.machine) for found in self._find_resources() if found.machine is not None]

    def disks(self) -> Sequence[Found]:
        """List the disks that are deleted with their nodes."""
        return self._inventory.disks()

    def protected(self, names: Sequence[str]) -> Sequence[Found]:
        """List the protected resources that `delete` would delete."""
        own = [item for item in self._find_resources() if item.node in names and not item.external]
        if self._recorded().keys() <= set(names):
            return self.select_protected(self._inventory.owners().deletable)
        unmarked = [item for item in self._inventory.list_untagged_in_state() if item.node in names]
        return find_protected_resources(self.cloud, self.engine, own, unmarked)

    def select_protected(self, items: Sequence[Found]) -> Sequence[Found]:
        """Return the protected resources for a deletion of everything, including resources that have lost their tags."""
        return find_protected_resources(self.cloud, self.engine, items, self._inventory.list_untagged_in_state())

    def measure(self, names: Sequence[str]) -> Mapping[str, MeasuredSizes]:
        """Read how large these nodes' servers and disks are now."""
        placements = {name: placement for name, placement in self._recorded().items() if name in names}
        return measure_nodes(self.cloud, self.spec, placements, self._find_resources(), self.engine)

    def originals(self) -> CreatedResources | None:
        """List the resources that Pulumi has created, or return None if the record needs no update."""
        return self._inventory.list_originals(has_changed=self.has_changed)

    def refuse_unlisted(self) -> None:
        """Raise MachinesError unless each known node's server that is missing from the survey was really deleted."""
        record = self.record() or Record(cluster=self.spec.name)
        listed = {machine.name for machine in self.survey()}
        if missing := [name for name in self._recorded() if name not in listed and record.node(name).host_keys]:
            state = [resource for name in self._stacks() for resource in PulumiStack(self.engine, name).resources()]
            require_servers_deleted(missing, state, PulumiReader(self.cloud, self.engine))

    def preflight(self, new: Sequence[str], known: Placements, inherited: Mapping[str, str] = EMPTY) -> Placements:
        """Choose size, location and image of each new node. Raises ConfigError."""
        request = catalogue_request(self.cloud, self.spec, self.pinned)
        account, catalogue, obstacle = query_cloud(
            self.engine, lambda: (self.cloud.account(self.spec), self.cloud.catalogue(self.spec, request), self.cloud.obstacle())
        )
        refuse_other_account(self.cloud, self.spec, self._accounts, account)
        if obstacle:
            raise unusable_cloud_error(self.cloud.name, obstacle)
        self._refuse_taken_names(new)
        check_existing_network(self.cloud, self.spec, self.engine)
        if catalogue.untold:
            note = Activity(f"{self.cloud.name}: the account's limits are unknown, so they were not checked")
            self.engine.emit(Event(kind="note", title=note, detail=catalogue.untold))
        for text in skipped_size_notes(self.cloud, self.spec, catalogue, new):
            self.engine.emit(Event(kind="note", title=text))
        images = Images(self.cloud, self.spec, self.pinned)
        place = partial(place_nodes, images=images, catalogue=catalogue, record=self.record(), engine=self.engine)
        placements = place(new, known, inherited, tied=self._addresses.locate(new))
        for text in undersized_node_notes(self.spec, catalogue, placements):
            self.engine.emit(Event(kind="note", title=text))
        whose = {"account": account} if account else {}
        return {name: {**placement, **whose} for name, placement in placements.items()}

    def apply(self, wanted: Sequence[MachineRequest]) -> Sequence[Machine]:
        """Create or update these servers and their shared resources. The resources of leaving nodes stay until `delete`."""
        requests = {request.name: request for request in wanted}
        self._refuse_taken_names()
        off = self._find_servers_to_start(requests)
        others = self._select_unchanged_placements(requests)
        placements = {**others, **{name: request.placement for name, request in requests.items()}}
        self._staying = frozenset(requests)
        self.has_changed |= self._addresses.keep(self._plans(placements, requests))
        self._apply_plans(self._plans(placements, requests), leaving=frozenset(placements) - self._staying, off=off)
        machines = self._seen(list(requests))
        self.has_changed |= self._addresses.keep(self._plans(placements, requests))  # adopts the addresses of new servers
        self._addresses.report(leaving=())
        refuse_stopped_servers(self.cloud, [machine for machine in machines if machine.name in off and not machine.running])
        return machines

    def delete(self, names: Sequence[str]) -> None:
        """Delete these nodes' servers and their resources. If no node remains, delete the shared resources too."""
        self._find_resources()  # in another account nothing is there, and the engine would forget all of it
        self._addresses.keep(self._plans(self._recorded(), {}) if list_keeping_pools(self.spec, self.cloud.name) else {}, names)
        self._addresses.report(leaving=names)
        if self._recorded().keys() <= set(names):
            self._teardown.delete_all()
            self._teardown.report_leftovers(self.owners())
            return
        self._refuse_taken_names()
        found = self._find_resources()
        placements = self._select_unchanged_placements(names)
        later = [item for item in found if item.node in names and item.token in self.cloud.clinging]
        taken_over = [disk for disk in self.disks() if disk.node in names and disk.external]
        later = [item for item in later if get_resource_key(item) not in map(get_resource_key, taken_over)]
        self._teardown.spare([*later, *taken_over])
        self._teardown.report_kept(taken_over)
        self._apply_plans(self._plans(placements, {}), gone=frozenset(names), leaving=frozenset(placements) - self._staying)
        self._teardown.delete_untracked(later)

    def preview(self, wanted: Sequence[MachineRequest], leaving: Sequence[str]) -> Sequence[MachineChange]:
        """Predict the changes of `apply` and `delete`. Replacements are shown, not refused."""
        requests = {request.name: request for request in wanted}
        self._refuse_taken_names()
        off = sorted(self._find_servers_to_start(requests))
        starts = [MachineChange(node=name, action="start", kind=SERVER, name=name, provider=self.cloud.name) for name in off]
        placements = {**self._recorded(), **{name: request.placement for name, request in requests.items()}}
        with_leaving = self._plans(placements, requests)
        for name in leaving:
            placements.pop(name, None)
        plans = self._plans(placements, requests)
        gone = frozenset(leaving)
        reports, answers = self._preview_stacks(self._tasks({0: plans[0]}, None, gone=gone))
        self._balancer = answers.balancer
        # Servers beyond the first stack need ids that may not exist yet: unknown ones in a plan.
        reports += self._preview_stacks(self._tasks(self._others(plans), answers.shared, gone=gone))[0]
        known = {*placements, *leaving}
        changes = [change for report in reports for change in report.changes.values()]
        rows = [to_plan_row(self.cloud.name, change, known, placements) for change in changes]
        self._addresses.report(leaving)
        return starts + self._addresses.preview(with_leaving, rows, leaving)

    def admit(self, spec: ClusterSpec, cidr: str) -> bool:
        """Update only the firewalls, which are in the first stack. No server is created, started or changed."""
        there = {found.node for found in self._find_resources() if found.kind == "server"}
        if there.isdisjoint(self._recorded()):
            return False
        # Include deleted servers, because the engine fails at a target's undeclared dependents.
        there.update(self._inventory.list_servers_in_state())
        placements = {name: placement for name, placement in self._recorded().items() if name in there}
        plan = replace(self, spec=spec, access=lambda: spec.access)._plans(placements, {})[0]
        tasks = self._tasks({0: plan}, None, leaving=frozenset(there))
        jobs = {name: partial(allow_address_in_stack, task, cidr) for name, task in tasks.items()}
        return all(run_supervised(jobs, self.engine.command, self.stop, title="firewall", pulse=self.engine.pulse).values())

    def destroy(self) -> None:
        """Delete all resources that provably belong to the cluster."""
        self._find_resources()  # in another account nothing is there, and the engine would forget all of it
        announced = self._addresses.list_releasable()
        self._addresses.detach()
        self._teardown.delete_all()
        if announced:
            self._teardown.delete_untracked([item for item in self._addresses.list_releasable() if item in announced])

    def expect(self, deletion: Deletion) -> None:
        """Use the evidence in `deletion` for all later decisions about who owns a resource."""
        self._inventory.deletion = deletion

    def owners(self) -> Owners:
        """Classify the existing resources by owner."""
        self._find_resources()
        return self._addresses.add_descriptions(self._inventory.verified())

    def publish(self, wanted: NamePlan | None, before: NamePlan | None) -> bool:
        """Publish the API's name in this cloud's DNS, or delete it."""
        names = ApiDnsRecords(cloud=self.cloud, engine=self.engine)

        def job() -> bool:
            if wanted is not None:
                return names.publish(wanted, before)
            if before is not None:
                names.withdraw(before)
            return before is not None

        title = f"DNS record at {self.cloud.name}"
        changed = run_supervised({"dns": job}, self.engine.command, self.stop, title=title, pulse=self.engine.pulse)["dns"]
        self.has_changed |= changed
        if wanted is not None:
            self.added_records(wanted)
        return changed

    def differs(self, wanted: NamePlan) -> bool:
        """Return whether `publish` would change the DNS records."""
        jobs = {"dns": partial(ApiDnsRecords(cloud=self.cloud, engine=self.engine).differs, wanted)}
        return run_supervised(jobs, self.engine.command, self.stop, title="plan", pulse=self.engine.pulse)["dns"]

    def added_records(self, published: NamePlan) -> Sequence[MachineChange]:
        """Warn about other addresses of the DNS name, which `publish` leaves in place, and return them as plan rows."""
        find = partial(find_added_dns_records, self.cloud.drift_rules(), published, PulumiReader(self.cloud, self.engine))
        added = run_supervised({"dns": find}, self.engine.command, self.stop, title="plan", pulse=self.engine.pulse)["dns"]
        for text in added.warnings():
            self.engine.emit(Event(kind="warning", title=f"{self.cloud.name}: {text}"))
        return [to_plan_row(self.cloud.name, change, (), {}) for change in added.changes()]

    def end(self) -> None:
        """Stop all Pulumi processes at the end of a run."""
        self.engine.command.end(STOP_TIMEOUT)

    def leftovers(self) -> Sequence[str]:
        """Describe the resources that `destroy` would delete."""
        owners = self.owners()
        return [*(describe_resource(item, self.cloud.name) for item in owners.deletable), *owners.released_addresses]

    def balance(self, targets: Sequence[str]) -> str:
        """Return the address of the API's load balancer, which `apply` has created, if the spec has one."""
        return self.balanced()

    def balanced(self) -> str:
        """Return the address of the existing load balancer, which is known after `preview`."""
        return f"{self._balancer}:6443" if self._balancer else ""

    @cached_property
    def _inventory(self) -> Inventory:
        def stacks() -> list[PulumiStack]:
            return [PulumiStack(self.engine, name) for name in self._stacks()]

        return Inventory(cloud=self.cloud, survey=self._list, record=self.record, stacks=stacks, finds_obstacles=True)

    @cached_property
    def _addresses(self) -> KeptAddresses:
        return KeptAddresses(
            cloud=self.cloud, spec=self.spec, engine=self.engine, stop=self.stop, inventory=self._inventory, record=self.record
        )

    @property
    def _teardown(self) -> Teardown:
        stack = partial(PulumiStack, self.engine)
        return Teardown(cloud=self.cloud, engine=self.engine, stop=self.stop, inventory=self._inventory, stack=stack)

    def _list(self) -> Sequence[Found]:
        asks = bool(self._accounts)
        account, found = query_cloud(
            self.engine, lambda: (self.cloud.account(self.spec) if asks else "", self.cloud.survey(self.spec))
        )
        refuse_other_account(self.cloud, self.spec, self._accounts, account)
        return found

    def _find_resources(self) -> Sequence[Found]:
        """Return the cluster's own resources."""
        ours = self._inventory.owners().ours
        shows_any = any(item.kind != "ssh key" for item in ours)  # at OpenStack, a user has the same keys in every project
        if not (shows_any or self._sure or os.environ.get(ALL_IS_GONE)) and self._recorded():
            refuse_empty_account(
                self.spec, self._inventory, has_accounts=bool(self._accounts), has_had_state=self.has_had_state()
            )
        self._sure = True
        return ours

    def _refuse_taken_names(self, new: Collection[str] = ()) -> None:
        """Raise StateError if foreign resources already have the cluster's names, or those of the `new` nodes' resources."""
        self._find_resources()
        refuse_taken_names(self.cloud.name, self.spec.name, self._inventory.owners(), new)

    def _find_servers_to_start(self, requests: Mapping[str, MachineRequest]) -> frozenset[str]:
        """Return the stopped servers that Pulumi must start. Raises MachinesError if this cloud cannot start servers."""
        off = [machine for machine in self.survey() if machine.name in requests and not machine.running]
        off = [machine for machine in off if not requests[machine.name].may_stay_off]
        if not self.cloud.starts:
            refuse_stopped_servers(self.cloud, off)
        return frozenset(machine.name for machine in off)

    @property
    def _accounts(self) -> list[str]:
        """Accounts in which the machines were created, in the order of nodes."""
        return [str(placement["account"]) for placement in self._recorded().values() if placement.get("account")]

    def _recorded(self) -> dict[str, Mapping[str, object]]:
        record = self.record()
        return dict(record.placements(self.cloud.name)) if record else {}

    def _select_unchanged_placements(self, changing: Collection[str]) -> Placements:
        record = self.record() or Record(cluster=self.spec.name)
        return select_unchanged_placements(self.cloud.name, record, changing, self._find_resources(), self._inventory)

    def _plans(self, placements: Placements, requests: Mapping[str, MachineRequest]) -> dict[int, CloudPlan]:
        record = self.record()
        key = next((each.ssh_public_key for each in requests.values()), record.ssh_public_key if record else "")
        boot = {name: self.user_data(request) for name, request in requests.items()}
        plan = partial(build_stack_plans, self.cloud, self.spec, placements, ssh_public_key=key, user_data=boot)
        access = with_control_plane_sources(self.access(), self.spec, record, self.cloud.name)
        return self._addresses.assign(plan(access=access, cluster_id=get_cluster_id(record)))

    def _preview_stacks(self, tasks: Mapping[str, Task]) -> tuple[list[Report], Answers]:
        """Preview these stacks, and return the changes of every stack and the outputs of the first stack."""
        jobs = {name: lambda task=task: apply_stack.preview_changes(task) for name, task in tasks.items()}
        seen = run_supervised(jobs, self.engine.command, self.stop, title="plan", pulse=self.engine.pulse)
        return [report for report, _ in seen.values()], next((answers for _, answers in seen.values()), Answers())

    def _tasks(
        self,
        plans: Mapping[int, CloudPlan],
        shared: Mapping[str, str] | None,
        *,
        gone: frozenset[str] = frozenset(),
        leaving: frozenset[str] = frozenset(),
        off: frozenset[str] = frozenset(),
    ) -> dict[str, Task]:
        found = self._find_resources()
        going = [build_server_plan(name, placement, None) for name, placement in self._recorded().items() if name in gone]
        tasks = {}
        for number, plan in plans.items():
            name = stack_name(self.cloud.name, number)
            tasks[name] = Task(
                cloud=self.cloud,
                stack=PulumiStack(self.engine, name),
                plan=plan,
                shared=(shared or {}) if number else None,
                found=found,
                gone=gone,
                gone_volumes=frozenset(f"{server.name}-{volume.name}" for server in going for volume in server.volumes),
                leaving=leaving & {server.name for server in plan.servers},
                off=off & {server.name for server in plan.servers},
                wanted=self._staying - gone,
                retired_ssh_keys=list_retired_keys(self.record(), plan.ssh_public_key),
            )
        return tasks

    def _apply_plans(self, plans: dict[int, CloudPlan], **nodes: frozenset[str]) -> None:
        """Update the first stack, which has the network, then the others in parallel. `nodes` is passed to the stack tasks."""
        first = self._settle(self._tasks({0: plans[0]}, None, **nodes))
        answers = next(iter(first.values()))[1]
        self._balancer = answers.balancer
        first |= self._settle(self._tasks(self._others(plans), answers.shared, **nodes))
        if any(changed for changed, _ in first.values()):
            self._inventory.reset()
            self.has_changed = True

    def _others(self, plans: Mapping[int, CloudPlan]) -> dict[int, CloudPlan]:
        """Return the plans of all stacks after the first, including stacks that once had servers and must be emptied."""
        numbers = [int(number) for name in self._stacks() if (number := name.removeprefix(f"{self.cloud.name}-")).isdigit()]
        empty = {number: replace(plans[0], servers=(), balance=()) for number in numbers}
        return {number: plan for number, plan in {**empty, **plans}.items() if number}

    def _settle(self, tasks: Mapping[str, Task]) -> dict[str, tuple[bool, Answers]]:
        jobs = {
            name: partial(retry_while_busy, partial(self._apply_task, task), self.engine, self.stop)
            for name, task in tasks.items()
        }
        title = f"machines at {self.cloud.name}"
        return run_supervised(jobs, self.engine.command, self.stop, title=title, pulse=self.engine.pulse)

    def _apply_task(self, task: Task) -> tuple[bool, Answers]:
        try:
            return apply_stack.apply_stack_plan(task)
        except MachinesError as error:
            task.stack.take_back(self.cloud.halves)
            if error.code == "cloud/capacity":
                raise clean_up_refused_servers(task, task.stack.failure, error, self._survey_uncached) from None
            raise

    def _survey_uncached(self) -> Sequence[Found]:
        """Survey the cloud in the middle of changes, without caching the result."""
        self._inventory.reset()
        found = self._find_resources()
        self._inventory.reset()
        return found

    def _seen(self, names: Sequence[str]) -> Sequence[Machine]:
        """Return the machines of these nodes, in order. Retries, because some clouds list new servers and addresses late."""
        for _ in range(int(_LISTING_TIMEOUT / 2)):
            machines = {machine.name: machine for machine in self.survey()}
            listed = {name for name, machine in machines.items() if machine.address or machine.start_hint}
            missing = [name for name in names if name not in listed]
            missing += [name for name in names if name not in missing and self._addresses.is_moving(name)]
            if not missing:
                return [machines[name] for name in names]
            self.stop.check()
            self.stop.wait(2.0)
            self._inventory.reset()
        raise MachinesError(
            "cloud/not-listed",
            f"{self.cloud.name}: created {', '.join(missing)}, but the cloud does not list an address for them",
            where=missing[0],
            hint="sloth up",
        )

    def _stacks(self) -> list[str]:
        """Return the names of all stacks in the record or on this machine."""
        numbers = {int(str(placement.get("stack", 0))) for placement in self._recorded().values()}
        names = {stack_name(self.cloud.name, number) for number in {0, *numbers}}
        apart = {get_dns_stack_name(self.cloud.name), f"{self.cloud.name}-strays"}  # `publish` and Teardown see to these
        return sorted(names | (set(success_marker.list_local_stacks(self.engine.work)) - apart))
