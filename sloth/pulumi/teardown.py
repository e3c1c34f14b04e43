"""Deletes a cluster's resources at one cloud, including the cluster's resources that are in no stack."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import MachinesError
from sloth.model.cloud_plugin_types import EMPTY, Found
from sloth.model.cloud_resource_ownership import (
    Owners,
    describe_obstacles,
    describe_resource,
    describe_resources_in_use,
    get_resource_key,
)
from sloth.model.progress_event_types import Event
from sloth.pulumi import success_marker
from sloth.pulumi.delete_untracked_resources import import_and_destroy
from sloth.pulumi.destroy_stack import destroy_remaining
from sloth.pulumi.gather_ownership_evidence import Inventory, build_import_ids
from sloth.pulumi.retry import retry_while_busy
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.supervise_parallel_stacks import run_supervised
from sloth.pulumi.unrecorded_firewall_rules import find_unrecorded_rules
from sloth.pulumi.workspace import Engine

_KINDS_DELETED_FIRST = ("server", "load balancer")
# Other kinds have rank 1.
_RANKS = {"server": 0, "load balancer": 0, "address": 2, "gateway": 2, "firewall": 3, "subnet": 3, "router": 4, "network": 5}
_LAST_RANK = 6


def delete_by_import(
    stack: PulumiStack,
    cloud: Cloud,
    items: Sequence[Found],
    destroy: Callable[[], object],
    sealed: Mapping[str, Sequence[str]] = EMPTY,
) -> None:
    """Import the resources into a scratch stack and call `destroy`, one kind at a time. Raises SlothError."""
    batches = map(build_import_ids, _group_in_deletion_order(cloud, items))
    import_and_destroy(stack, batches, partial(stack.take_over, cloud, sealed=sealed), destroy)


def _group_in_deletion_order(cloud: Cloud, items: Sequence[Found]) -> list[list[Found]]:
    """Group resources by kind, with dependent kinds first. Outside Pulumi's state, nothing records their dependencies."""
    batches: dict[int, list[Found]] = {}
    for item in items:
        rank = _LAST_RANK if item.reusable or item.token in cloud.clinging else _RANKS.get(item.kind, 1)
        batches.setdefault(rank, []).append(item)
    return [batches[rank] for rank in sorted(batches)]


@dataclass(frozen=True, kw_only=True)
class Teardown:
    """Deletions at one cloud. All methods raise SlothError, and can be repeated after an interruption."""

    cloud: Cloud
    engine: Engine
    stop: Stop
    inventory: Inventory
    stack: Callable[[str], PulumiStack]

    def delete_all(self) -> None:
        """Delete all resources that provably belong to the cluster, except those that foreign servers need."""
        owners = self.inventory.verified()
        self.inventory.save_unproven()
        stacks = self.inventory.stacks()
        try:
            later = self._empty_stacks(stacks, owners) if owners.trusts_state else []
            self.inventory.reset()
            now = self.inventory.verified()
            # A survey may find a volume only through its server, which is gone by now.
            listed = {get_resource_key(item) for item in (*now.ours, *now.others)}
            self.delete_untracked([*now.deletable, *(item for item in later if get_resource_key(item) not in listed)])
        except MachinesError as error:
            if error.code == "cloud/in-use":
                self._raise_if_obstructed(error)
            raise
        for stack in stacks:
            success_marker.clear_success_marker(self.engine.work, stack.name)
            if not (owners.obstacles and stack.name == self.cloud.name):
                stack.remove(force=not owners.trusts_state)
        for item in owners.ours:
            if item.stays:
                self._emit_note(f"{item.kind} {item.name} was kept: it {item.stays}")

    def spare(self, items: Sequence[Found]) -> None:
        """Make the next deletion remove these resources only from Pulumi's state, and leave them at the cloud."""
        if items:
            for stack in self.inventory.stacks():
                stack.spare({(item.token, item.id) for item in items})

    def report_kept(self, items: Sequence[Found]) -> None:
        """Report the resources that are kept although their node is deleted."""
        for item in items:
            self.engine.emit(Event(kind="note", title=f"{describe_resource(item, self.cloud.name)} was kept"))

    def report_leftovers(self, owners: Owners) -> None:
        """Report the resources that remain although the last node at this cloud was deleted."""
        self.report_kept(owners.unproven)
        if owners.obstacles:
            lines = [*describe_obstacles(owners, self.cloud.name), *describe_resources_in_use(owners, self.cloud.name)]
            self.engine.emit(Event(kind="warning", title="\n".join(lines)))

    def delete_untracked(self, items: Sequence[Found]) -> None:
        """Delete resources that are in no stack by importing them into a scratch stack. Parts are deleted with their parent."""
        self._import_and_delete([item for item in items if item.token and item.token not in self.cloud.tagless])

    def _import_and_delete(self, wholes: Sequence[Found]) -> None:
        if not wholes:
            return
        self._emit_note(f"deleting {len(wholes)} more resources of the cluster", "\n".join(item.name for item in wholes))
        stack = self.stack(f"{self.cloud.name}-strays")
        self.inventory.reset()
        delete_by_import(stack, self.cloud, wholes, partial(self._destroy, [stack]))

    def _empty_stacks(self, stacks: Sequence[PulumiStack], owners: Owners) -> list[Found]:
        """Delete the resources in the stacks, and return the resources whose deletion had to be postponed."""
        created = self.inventory.created()
        strays = [item for item in owners.deletable if get_resource_key(item) not in created]
        # A controller's firewall holds the network, and may itself be held by the firewall of the nodes.
        held = {item.parent for item in strays if item.kind in ("firewall", "group")}
        later = [item for item in owners.deletable if item.token in self.cloud.clinging or item.id in held]
        lasting = [item for item in owners.ours if item.stays]
        disowned = [item for item in owners.others if get_resource_key(item) in created]
        first = self.stack(self.cloud.name)  # it has the network
        only = self._list_unshared_urns(first, owners) if owners.obstacles else None
        self._import_and_delete([rule for stack in stacks for rule in find_unrecorded_rules(self.cloud, stack)])
        self.spare([*later, *lasting, *owners.occupied_groups, *disowned])
        self.delete_untracked([item for item in strays if item.kind in _KINDS_DELETED_FIRST])
        self._destroy([stack for stack in stacks if stack.name != self.cloud.name])
        self._destroy([first], only)
        return later

    def _list_unshared_urns(self, stack: PulumiStack, owners: Owners) -> set[str]:
        """List the URNs of the resources that no server outside the cluster needs.

        The survey of the cloud does not list rules and routes, so rules and routes stay with their network.
        """
        of_nodes = [item for item in (*owners.others, *self.inventory.list_untagged_in_state()) if item.node]
        going = set(map(get_resource_key, [*owners.deletable, *of_nodes])) - set(map(get_resource_key, owners.in_use))
        return {resource["urn"] for resource in stack.resources() if (resource["type"], resource["id"].lower()) in going}

    def _destroy(self, stacks: Sequence[PulumiStack], only: Collection[str] | None = None) -> None:
        for stack in stacks:
            success_marker.clear_success_marker(self.engine.work, stack.name)
        jobs = {
            each.name: partial(retry_while_busy, partial(destroy_remaining, each, only), self.engine, self.stop)
            for each in stacks
        }
        run_supervised(jobs, self.engine.command, self.stop, title="delete", pulse=self.engine.pulse)

    def _raise_if_obstructed(self, error: MachinesError) -> None:
        """Raise an error that names the resources that may block the deletion, if the survey shows any."""
        self.inventory.reset()
        owners = self.inventory.verified()
        obstacles = [item for item in owners.unproven if item.parent and item.kind != "volume"]
        obstacles += [item for item in owners.deletable if not item.token]
        if not obstacles:
            return
        lines = [error.detail, *(describe_resource(item, self.cloud.name) for item in obstacles)]
        if self.cloud.clear:
            lines.append(f"move or delete the one that is in the way: {self.cloud.clear.format(ids='ID')}")
        summary = f"{self.cloud.name}: a resource that sloth does not delete still uses one of the cluster"
        raise MachinesError("cloud/in-the-way", summary, detail="\n".join(lines), where=self.cloud.name, hint=error.hint)

    def _emit_note(self, text: str, detail: str = "") -> None:
        self.engine.emit(Event(kind="note", title=f"{self.cloud.name}: {text}", detail=detail))
