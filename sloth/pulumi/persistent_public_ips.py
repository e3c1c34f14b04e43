"""Keeps one public address for each node name in pools with `keepAddresses`, and by default for nodes that serve sites.

The addresses are in no stack and not in the state: their tags at the cloud are the only record. Only `down` releases them.
docs/decisions/0150-kept-addresses.md gives the reasons.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property

from sloth.addon_manager.locate_ingress_controller import find_address_pool, list_keeping_pools
from sloth.clouds.choose_size_location_image import pool_of
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import ConfigError, MachinesError
from sloth.model.cloud_plugin_types import CloudPlan, Found, PublicAddress, ServerPlan
from sloth.model.cloud_resource_ownership import Owners
from sloth.model.cluster_id import get_cluster_id
from sloth.model.pending_change import PendingChange
from sloth.model.persistent_public_ip_tags import KEEP_ADDRESSES, KEPT_ADDRESS, format_kept_address_id
from sloth.model.plan import Action, MachineChange
from sloth.model.progress_event_types import Event
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.pulumi.gather_ownership_evidence import Inventory
from sloth.pulumi.read_resources_outside_stacks import PulumiReader
from sloth.pulumi.reserve_and_tag_public_ips import AddressWrite, remove_from_stacks, write_addresses
from sloth.pulumi.workspace import Engine

Plans = Mapping[int, CloudPlan]


@dataclass(kw_only=True)
class KeptAddresses:
    """The public IP addresses that one cluster keeps for its nodes at one cloud. Methods can raise SlothError."""

    cloud: Cloud
    spec: ClusterSpec
    engine: Engine
    stop: Stop
    inventory: Inventory
    record: Callable[[], Record | None]
    _reported: set[str] = field(default_factory=set)
    _parts: dict[str, list[Found]] = field(default_factory=dict)  # the cluster's other resources, by node
    _surveyed: Sequence[Found] | None = None  # the addresses of the survey that `_parts` was built from

    def locate(self, names: Iterable[str]) -> dict[str, str]:
        """Map each new node to the location of its kept address. Raises ConfigError if the pool excludes that location."""
        locations = {}
        for name in names:
            pool, _, ordinal = name.rpartition("-")
            node = f"{pool}-{ordinal.lstrip('0')}"  # `LocateSuccessors` asks for `work-01` in place of `work-1`
            address = self._find_kept_or_adoptable(node) if self._should_keep_address(node) else None
            if address is None or not address.location:
                continue
            if address.location not in self.cloud.choices(self.spec, self.spec.pool(pool), "location"):
                raise ConfigError(
                    "cloud/address-location",
                    f"{node}: its kept address {address.ip} is in {address.location}, which pool {pool} does not list",
                    where=f"spec.pools[{pool}].location",
                    hint=f"list {address.location} again, or set `{KEEP_ADDRESSES}: false` to give the node a new address",
                )
            locations[name] = address.location
        return locations

    def assign(self, plans: Plans) -> dict[int, CloudPlan]:
        """Return the plans with the kept address of each server that uses one."""
        return {
            number: replace(
                plan, servers=tuple(replace(server, address=self._select_server_address(server)) for server in plan.servers)
            )
            for number, plan in plans.items()
        }

    def keep(self, plans: Plans, leaving: Collection[str] = ()) -> bool:
        """Reserve, adopt and tag the addresses of the requested and the leaving servers. Return whether anything changed."""
        writes = [write for write in self._list_writes(plans, leaving) if write.address or not self.cloud.address_rules().adopts]
        if writes:
            notes = [self._describe_reserved(write) for write in writes]
            self.engine.before_change()
            write_addresses(self.cloud, self.engine, self.stop, writes)
            self.inventory.reset()
            for note in notes:
                self._report_once(note)
        self.detach()
        return bool(writes)

    def detach(self) -> None:
        """Ensure that no stack can delete or reassign a kept address."""
        kept = self.inventory.addresses()
        if kept and self.cloud.address_rules().adopts and remove_from_stacks(self.cloud, self.inventory.stacks(), kept):
            self.inventory.reset()

    def is_moving(self, node: str) -> bool:
        """Return whether the node's reserved address is attached, but the cloud still lists the server's earlier address."""
        item = self._find_kept(node) if self._should_keep_address(node) and not self.cloud.address_rules().adopts else None
        return bool(item and item.address and item.address.is_attached and not self._is_on_node(item))

    def preview(self, plans: Plans, changes: Sequence[MachineChange], leaving: Collection[str]) -> list[MachineChange]:
        """Add the planned address writes to the stacks' `changes`, which may still count a kept address as a stack's own."""
        writes = list(self._list_writes(plans, leaving))
        nodes = {*(write.node for write in writes), *(item.node for item in self.inventory.addresses())}
        others = [change for change in changes if not (change.node in nodes and change.name == f"{change.node}-address")]
        return [*others, *self._describe_writes(writes, leaving)]

    def report(self, leaving: Collection[str]) -> None:
        """Warn about addresses that are lost with the `leaving` nodes, and about addresses that cost money without a node."""
        for node in self._list_nodes_losing_address(leaving):
            if not self.cloud.address_rules().adopts:
                reason = f"{self.cloud.name} cannot keep an address that was assigned before {KEEP_ADDRESSES} was applied"
                self._report_once(
                    f"{node}: its address {self._find_ip(node)} is lost with its server, because {reason}", warning=True
                )
        record = self.record()
        staying = {*(record.placements(self.cloud.name) if record else ())} - {*leaving}
        awaited = {*self._pending_change.add, *self._pending_change.replace}
        for item in self.inventory.addresses():
            if item.node not in staying | awaited:
                is_reusable = self._is_ours(item) or self._should_keep_address(item.node)
                reuse = f", and the next node named {item.node} gets it" if is_reusable else ""
                self._report_once(
                    f"{self._describe(item)} stays reserved without its node{reuse}{self._build_release_hint(item)}", warning=True
                )
            elif self._find_ip(item.node) and not self._is_on_node(item) and self.cloud.address_rules().adopts:
                self._report_once(
                    f"{self._describe(item)} is not used until the node is replaced{self._build_release_hint(item)}", warning=True
                )

    def list_releasable(self) -> list[Found]:
        """List the addresses that `down` releases."""
        return [item for item in self.inventory.addresses() if not self._explain_not_released(item)]

    def add_descriptions(self, owners: Owners) -> Owners:
        """Return `owners` with descriptions of the addresses that `down` releases or keeps, or that are not yet reserved."""
        record = self.record()
        unkept = self._list_nodes_losing_address(record.placements(self.cloud.name) if record else ())
        reasons = [(item, self._explain_not_released(item)) for item in self.inventory.addresses()]
        return replace(
            owners,
            released_addresses=tuple(self._describe(item) for item, reason in reasons if not reason),
            kept_addresses=tuple(
                f"{self._describe(item)}: {reason}{self._build_release_hint(item)}" for item, reason in reasons if reason
            ),
            unkept_addresses=tuple(f"address {self._find_ip(node)} of {node} ({self.cloud.name})" for node in unkept),
        )

    @property
    def _pending_change(self) -> PendingChange:
        record = self.record()
        return (record.goal if record else None) or PendingChange()

    def _should_keep_address(self, node: str) -> bool:
        if pool_of(node) not in self._keeping_pools or node in self._pending_change.spares:
            return False
        pool, ordinal = self.spec.pool(pool_of(node)), int(node.rpartition("-")[2])
        if KEEP_ADDRESSES in pool.options:
            return True
        if self.cloud.address_rules().adopts:  # the autoscaler would leave a billed address behind with each further node
            return not pool.autoscale or ordinal <= max(pool.autoscale.min, 1)
        # Here the quota is small, and reserving an address would change that of a running node, even one that a survey omits.
        record = self.record()
        is_running = self._find_ip(node) or (record and record.node(node).joined)
        return ordinal == 1 and pool == find_address_pool(self.spec) and (self._find_kept(node) is not None or not is_running)

    @cached_property
    def _keeping_pools(self) -> list[str]:
        return list_keeping_pools(self.spec, self.cloud.name)

    def _is_ours(self, item: Found) -> bool:
        return item.cluster_id == format_kept_address_id(get_cluster_id(self.record()))

    def _list_node_resources(self, node: str) -> Sequence[Found]:
        """List the node's resources. Sorting a survey by owner is too slow to repeat for each node."""
        if self._surveyed is not self.inventory.addresses():
            self._surveyed, self._parts = self.inventory.addresses(), {}
            for item in self.inventory.owners().ours:
                self._parts.setdefault(item.node, []).append(item)
        return self._parts.get(node, ())

    def _find_ip(self, node: str) -> str:
        """Return the address of the node's server, or "" if the node has no server."""
        return next((item.machine.address or "none" for item in self._list_node_resources(node) if item.machine), "")

    def _is_on_node(self, item: Found) -> bool:
        return item.address is not None and item.address.ip == self._find_ip(item.node)

    def _find_kept(self, node: str) -> Found | None:
        items = [item for item in self.inventory.addresses() if item.node == node]
        return max(items, key=lambda item: (self._is_on_node(item), self._is_ours(item)), default=None)

    def _find_kept_or_adoptable(self, node: str) -> PublicAddress | None:
        """Return the address that is kept for the node, or else the address that sloth can adopt from the node's server."""
        if kept := self._find_kept(node):
            return kept.address
        return next((item.address for item in self._list_node_resources(node) if item.address), None)

    def _list_nodes_losing_address(self, nodes: Iterable[str]) -> list[str]:
        """List the nodes whose pool keeps addresses, but whose address would still be deleted with the server."""
        unkept = [
            node for node in nodes if self._should_keep_address(node) and self._find_ip(node) and self._find_kept(node) is None
        ]
        # An address that sloth cannot adopt is managed by the user, and outlives the server.
        return [node for node in unkept if self._find_kept_or_adoptable(node) or not self.cloud.address_rules().adopts]

    def _select_server_address(self, server: ServerPlan) -> PublicAddress | None:
        """Return the kept address that the server has or gets. Raises MachinesError if something else uses that address."""
        item = self._find_kept(server.name) if server.public else None
        if item is None or item.address is None:
            return None
        address = item.address
        if self._is_on_node(item):
            return address
        fits = address.location in ("", server.location)
        if _is_requested(server) and self._should_keep_address(server.name) and fits:
            if address.is_attached:
                raise MachinesError(
                    "cloud/address-in-use",
                    f"{server.name}: its kept address {address.ip} is attached to another resource",
                    detail=self._describe(item),
                    where=server.name,
                    hint="detach the address or remove its tags in the cloud's console; then run the command again",
                )
            return address
        # Turning the option off changes no address, so a new server still takes the cluster's own.
        return address if fits and self._is_ours(item) and not (address.is_attached or self._find_ip(server.name)) else None

    def _list_writes(self, plans: Plans, leaving: Collection[str]) -> Iterator[AddressWrite]:
        """Yield the addresses that must be reserved, adopted or tagged again. `address` is None if it does not exist yet."""
        going = {*self._pending_change.replace, *self._list_nodes_losing_address([*leaving, *self._pending_change.remove])}
        for plan in plans.values():
            for server in plan.servers:
                if write := self._plan_write(plan, server, is_going=server.name in going):
                    yield write

    def _plan_write(self, plan: CloudPlan, server: ServerPlan, *, is_going: bool) -> AddressWrite | None:
        node, address = server.name, server.address
        if address is None and not (server.public and self._should_keep_address(node) and self._find_kept(node) is None):
            return None
        rules = self.cloud.address_rules()
        if not (_is_requested(server) or (rules.adopts and is_going)):
            return None
        if address is None:
            address = self._find_kept_or_adoptable(node)
            if rules.adopts and address is None and self._find_ip(node):
                is_asked = KEEP_ADDRESSES in self.spec.pool(pool_of(node)).options
                self._report_once(
                    f"{node}: its address was not created with its server, so sloth does not manage it", warning=is_asked
                )
                return None
        tags = rules.tags(replace(plan, cluster_id=format_kept_address_id(plan.cluster_id)), server)
        if address and tags.items() <= address.tags.items():
            return None
        name = plan.named(f"{node}-address")
        tags = {**(address.tags if address else {}), **tags}
        return AddressWrite(node=node, name=name, location=server.location, address=address, tags=tags)

    def _describe_writes(self, writes: Sequence[AddressWrite], leaving: Collection[str]) -> Iterator[MachineChange]:
        removed = {*leaving, *self._pending_change.remove} - {*self._pending_change.replace}
        prices = {location: self._read_price(location) for location in {write.location for write in writes}}
        for write in writes:
            price, currency = prices[write.location]
            action: Action = "update" if write.address else "create"
            if write.address and write.node in removed:
                detail = f"{write.address.ip} stays reserved for the next node named {write.node}"
            elif write.address:
                detail = f"{write.node} keeps {write.address.ip}"
            elif old := self._find_ip(write.node):
                detail = f"the address of {write.node} changes from {old} to a new address"
            else:
                detail = f"a new address for {write.node}"
            yield MachineChange(
                node="",  # the address outlives its node
                action=action,
                kind=KEPT_ADDRESS,
                name=write.name,
                provider=self.cloud.name,
                detail=detail,
                price=price,
                currency=currency,
            )

    def _describe_reserved(self, write: AddressWrite) -> str:
        if write.address is None:
            return f"reserved a new address for {write.node}"
        is_new = write.node in self._pending_change.add and self._find_kept(write.node) is None
        return f"reserved the {'new ' if is_new else ''}address {write.address.ip} for {write.node}"

    def _read_price(self, location: str) -> tuple[float | None, str]:
        with suppress(LookupError, TypeError, ValueError):  # as for machines, an unreadable price list does not stop a plan
            return self.cloud.address_rules().price(PulumiReader(self.cloud, self.engine), location)
        return None, ""

    def _explain_not_released(self, item: Found) -> str:
        """Return why `down` does not release the address, or "" if `down` releases it."""
        if not self._is_ours(item):
            return "an earlier cluster with this name kept it"
        if item.address and item.address.is_attached and not self._is_on_node(item):
            return "it is attached to another resource"
        if item.protection:
            return "it is protected against deletion"
        return "it is kept for the next cluster with this name" if self.inventory.deletion.keeps_addresses else ""

    def _describe(self, item: Found) -> str:
        return f"address {item.address.ip if item.address else item.name} of {item.node} ({self.cloud.name}, {item.id})"

    def _build_release_hint(self, item: Found) -> str:
        return (
            f"; it costs money, so release it if you no longer need it: {self.cloud.address_rules().release.format(id=item.id)}"
        )

    def _report_once(self, text: str, *, warning: bool = False) -> None:
        if text not in self._reported:
            self._reported.add(text)
            self.engine.emit(Event(kind="warning" if warning else "note", title=text))


def _is_requested(server: ServerPlan) -> bool:
    """Return whether this run may create or change the server. The plan has no user data for other servers."""
    return bool(server.user_data.reveal())
