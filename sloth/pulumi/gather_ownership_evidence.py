"""Gathers the evidence from which `sloth.model.cloud_resource_ownership` decides which cloud resources belong to a cluster.

The evidence is the cloud's listing of resources, Pulumi's state, and the deleted resources that the cloud still lists.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import ConfigError, CredentialsError, MachinesError
from sloth.model.cloud_plugin_types import FOREIGN_ID, Found
from sloth.model.cloud_resource_ownership import (
    Deletion,
    Evidence,
    Key,
    Owners,
    classify_by_owner,
    get_resource_key,
    has_created_cluster,
    may_serve_others,
)
from sloth.model.cluster_id import get_cluster_id, predates_cluster_id
from sloth.model.created_resources import CreatedResources, read_created_resources
from sloth.model.persistent_public_ip_tags import is_kept
from sloth.model.saved_cluster_state import Record
from sloth.pulumi import save_unproven_ownership, success_marker
from sloth.pulumi.find_resources_only_in_state import describe_state_resources, find_moved_volumes, find_unlisted
from sloth.pulumi.foreign_servers import list_network_users, select_foreign
from sloth.pulumi.preserve_external_values import is_only_imported
from sloth.pulumi.read_resources_outside_stacks import PulumiReader
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.translate_progress_events import get_logical_name


@dataclass(kw_only=True)
class Inventory:
    """The resources that carry one cluster's name at one cloud. Methods that run Pulumi raise SlothError."""

    cloud: Cloud
    survey: Callable[[], Sequence[Found]]
    record: Callable[[], Record | None]
    stacks: Callable[[], Sequence[PulumiStack]]
    finds_obstacles: bool = False  # not for managed clusters, whose nodes are in no survey
    deletion: Deletion = field(default_factory=Deletion)
    _listed: Sequence[Found] | None = None
    _surveyed: frozenset[Key] = frozenset()  # of `_listed`, without what `verified` has added
    _addresses: Sequence[Found] = ()  # kept addresses, which `_listed` omits
    _state: list[dict[str, Any]] | None = None
    _checked: set[Key] = field(default_factory=set)
    _proven: set[Key] = field(default_factory=set)  # a deletion empties the state that proved them
    _foreign: set[tuple[str, str]] = field(default_factory=set)  # and removes what told them from ours
    _doubted: set[Key] = field(default_factory=set)
    _attached: dict[Key, Found] = field(default_factory=dict)  # some surveys find these only through our servers or tags
    _settled: frozenset[str] | None = None  # as a deletion found it at first
    _moved: set[Key] | None = None
    _founded: bool | None = None
    _obstacles: list[Found] | None = None

    def reset(self) -> None:
        """Discard the cached survey and Pulumi state, because something has changed."""
        self._listed = None
        self._state = None
        self._checked = set()

    def owners(self) -> Owners:
        """Classify the surveyed resources by owner. Pulumi's state is read only if the cluster IDs leave a doubt."""
        evidence = self._collect_evidence()
        owners = classify_by_owner(self._list(), evidence)
        untagged = any(not (item.cluster_id or item.parent) for item in owners.ours)
        copies = [item for item in owners.unproven if item.node and item.cluster_id == evidence.cluster_id]
        servers = [item for item in (*owners.ours, *copies) if item.kind == "server"]
        per_node = Counter(item.node for item in servers)
        suspects = [item for item in servers if item.node not in evidence.nodes or per_node[item.node] > 1]
        if self._state is None and (owners.namesakes or untagged or copies or suspects):
            self._resources()
            return self.owners()
        if owners.name_is_taken:
            suspects += owners.namesakes
        return self.owners() if self._drop_deleted(suspects) else owners

    def verified(self) -> Owners:
        """Classify the resources by owner for a deletion, checking at the cloud each one that Pulumi's state lacks."""
        created = self.created()
        listed = {get_resource_key(item) for item in self._list()}
        detached = [item for key, item in self._attached.items() if key not in listed and key not in self._checked]
        self._listed = [*self._list(), *detached]
        self._listed = self._mark_moved_volumes([*self._listed, *self._find_unsurveyed()])
        self._drop_deleted(item for item in self._listed if get_resource_key(item) not in created)
        if any(get_resource_key(item) in created for item in classify_by_owner(self._listed, self._collect_evidence()).namesakes):
            self._drop_deleted(self.owners().ours)  # the cluster has a successor, so a list that lags may be all that is left
        if self._settled is None:
            self._settled = self._complete_nodes_by_markers() | self._complete_nodes_by_record()
            self._doubted |= save_unproven_ownership.load_unproven_keys(
                self.stacks()[0].engine.work, get_cluster_id(self._record())
            )
        owners = self.owners()
        kept = [item for item in (*owners.unproven, *owners.retained) if item.kind == "volume"]
        self._attached = {get_resource_key(item): item for item in self._listed if item.token and (item.external or item in kept)}
        self._proven |= {get_resource_key(item) for item in owners.ours if get_resource_key(item) in created}
        self._foreign |= {(item.kind, item.name) for item in owners.namesakes}
        self._doubted |= {get_resource_key(item) for item in owners.unproven}
        return replace(owners, obstacles=tuple(self._find_foreign_network_users(owners)))

    def addresses(self) -> Sequence[Found]:
        """Return the kept addresses that carry the cluster's name. `KeptAddresses` decides who owns them."""
        self._list()
        return self._addresses

    def save_unproven(self) -> None:
        """Save the resources whose ownership is unproven, for a later deletion that continues this one."""
        cluster_id = get_cluster_id(self._record())
        if cluster_id and self._doubted:
            save_unproven_ownership.save_unproven_keys(self.stacks()[0].engine.work, cluster_id, self._doubted)

    def disks(self) -> list[Found]:
        """Return the nodes' disks, including the disks that appear only in Pulumi's state."""
        return [
            item
            for item in self._mark_moved_volumes([*self.owners().ours, *self._find_unsurveyed()])
            if item.kind == "volume" and item.node
        ]

    def list_untagged_in_state(self) -> list[Found]:
        """List the resources in Pulumi's state that the cloud's listing does not assign to the cluster or to their node.

        Such a resource has lost its tags or was deleted.
        """
        resources = self._resources()
        owners = self.owners()
        if not owners.trusts_state:
            return []
        nodes = {get_resource_key(item): item.node for item in owners.ours if get_resource_key(item) in self._surveyed}
        listed = {get_resource_key(item): item for item in self._list()}
        unmarked = [
            item
            for item in describe_state_resources(resources, self._record(), self.cloud)
            if nodes.get(get_resource_key(item)) != item.node
        ]
        # A data volume that no longer counts as ours is not deleted.
        going = [item for item in unmarked if item.kind != "volume" or get_resource_key(item) in nodes]
        return [replace(item, protection=listed.get(get_resource_key(item), item).protection) for item in going]

    def created(self) -> frozenset[Key]:
        """Return the keys of the resources in Pulumi's state."""
        return frozenset(map(_key_in_state, self._resources()))

    def list_originals(self, *, has_changed: bool) -> CreatedResources | None:
        """List the resources in Pulumi's state for the record. Return None if the record has them, or the state is lost."""
        record = self._record()
        recorded = read_created_resources(record, self.cloud.name)
        if not has_changed and recorded.nodes.issuperset(record.placements(self.cloud.name)):
            return None
        servers = self.list_servers_in_state()
        return CreatedResources.of(servers, self.created()) if servers else None

    def list_servers_in_state(self) -> list[str]:
        """Return the names of the servers in Pulumi's state."""
        return [get_logical_name(resource["urn"]) for resource in self._resources() if resource["type"] in self.cloud.sealed]

    def list_untracked_servers(self, *, has_had_state: bool) -> list[str]:
        """Return the recorded nodes that had a server, if Pulumi's state was lost rather than emptied by `down`."""
        if has_had_state and not any(map(is_only_imported, self._resources())):
            return []
        record = self._record()
        was_complete = bool(read_created_resources(record, self.cloud.name).digests)
        nodes = list(record.placements(self.cloud.name)) if was_complete else self._list_logged_in_nodes(record)
        return [node for node in nodes if not record.node(node).leaving]

    def _find_foreign_network_users(self, owners: Owners) -> list[Found]:
        """List the foreign resources in the cluster's network.

        The cloud is queried only once, so that the resources that were announced as staying do stay.
        """
        if not (self.finds_obstacles and any(map(may_serve_others, owners.ours))):
            return []
        if self._obstacles is None:
            users = select_foreign(list_network_users(self.cloud, self.stacks()[0].engine, owners.ours), owners.ours)
            gone = self._find_deleted(item for item in users if item.token)
            self._obstacles = [item for item in users if get_resource_key(item) not in gone]
        self._obstacles = select_foreign(self._obstacles, owners.ours)  # the cluster's API may have proven more since
        return self._obstacles

    def _list(self) -> Sequence[Found]:
        if self._listed is None:
            found = self.survey()
            self._addresses = [item for item in found if is_kept(item) and item.address]
            self._listed = [resolved for item in found if not is_kept(item) for resolved in self._resolve_ambiguous_name(item)]
            self._surveyed = frozenset(map(get_resource_key, self._listed))
        return self._listed

    def _mark_moved_volumes(self, items: Sequence[Found]) -> list[Found]:
        """Mark the volumes that someone has attached to another server as foreign. The volumes are read once per run."""
        created = self.created()
        own = created | set(map(get_resource_key, self.owners().ours))
        disks = [item for item in items if item.kind == "volume" and get_resource_key(item) in own]
        disks = [disk for disk in disks if get_resource_key(disk) in created or (disk.token and disk.node and not disk.external)]
        if self._moved is None and disks and (holder := self.cloud.drift_rules().holder):
            reader = PulumiReader(self.cloud, self.stacks()[0].engine)
            self._moved = set(
                map(get_resource_key, find_moved_volumes(disks, self.owners().ours, self._resources(), holder, reader))
            )
        moved = self._moved or ()
        return [
            replace(item, cluster_id=FOREIGN_ID, external=True) if get_resource_key(item) in moved else item for item in items
        ]

    def _find_unsurveyed(self) -> Iterator[Found]:
        """Yield the servers and volumes that the survey does not list, but that deleting the stacks would delete."""
        listed = {get_resource_key(item) for item in self._list()}
        missing = [resource for resource in self._resources() if _key_in_state(resource) not in listed]
        return find_unlisted(missing, self._record(), self.cloud.name, PulumiReader(self.cloud, self.stacks()[0].engine))

    def _resolve_ambiguous_name(self, item: Found) -> Iterator[Found]:
        """Resolve a name that several cloud resources share.

        Yields the resource that is in Pulumi's state, and one entry, marked as foreign, for all other resources with that name.
        """
        if not item.ambiguous:
            yield item
            return
        cluster = self._record().cluster
        for resource in self._resources():
            if (resource["type"], f"{cluster}-{get_logical_name(resource['urn'])}") == (item.token, item.name):
                yield replace(item, id=resource["id"], ambiguous=False)
        yield replace(item, id="one of several", token="", cluster_id=FOREIGN_ID)

    def _record(self) -> Record:
        return self.record() or Record(cluster="")

    def _resources(self) -> list[dict[str, Any]]:
        if self._state is None:
            self._state = [resource for stack in self.stacks() for resource in stack.resources()]
        return self._state

    def _collect_evidence(self) -> Evidence:
        record = self._record()
        nodes = frozenset(record.placements(self.cloud.name))
        originals = read_created_resources(record, self.cloud.name)
        has_names = self._were_names_free(record) if nodes else self._has_leftover_network(originals)
        evidence = Evidence(
            cluster_id=get_cluster_id(record),
            reserved=bool(record.managed) or has_names,
            predates_id=predates_cluster_id(record),
            nodes=nodes,
            foreign=frozenset(self._foreign),
            doubted=frozenset(self._doubted),
            originals=originals,
            is_vacated=bool(originals.digests) and not nodes,
            is_deleting=self._settled is not None,
            deletion=self.deletion,
        )
        if self._state is None:
            return evidence
        settled = self._complete_nodes_by_markers() if self._settled is None else self._settled
        return replace(
            evidence,
            created=self.created() | self._proven,
            had_servers=bool(self.list_servers_in_state()),
            settled=settled if self.cloud.reads_id else frozenset(),  # else a resource without an id may still have tags
        )

    def _were_names_free(self, record: Record) -> bool:
        """Return whether the resource names were free when this cluster was created.

        That was not checked before clusters had IDs, so an older cluster needs a node login or Pulumi's state as proof.
        """
        if not (get_cluster_id(record) and predates_cluster_id(record)) or self._list_logged_in_nodes(record):
            return True
        if self._founded is None:
            imported = {_key_in_state(resource) for resource in self._resources() if is_only_imported(resource)}
            found = [item for item in self._list() if not item.external]
            self._founded = has_created_cluster(found, get_cluster_id(record), created=self.created(), imported=imported)
        return self._founded

    def _has_leftover_network(self, originals: CreatedResources) -> bool:
        """Return whether shared resources still exist after the cluster's last node at this cloud was removed.

        If a resource's ID contains the resource's name, the resource counts only if it is in Pulumi's state.
        """
        left = [item for item in self._list() if may_serve_others(item) and originals.has(item) and not item.reusable]
        return any(item.name not in item.id or get_resource_key(item) in self.created() for item in left)

    def _list_logged_in_nodes(self, record: Record) -> list[str]:
        """Return the nodes at this cloud that sloth has logged in to."""
        return [node for node in record.placements(self.cloud.name) if record.node(node).host_keys]

    def _complete_nodes_by_markers(self) -> frozenset[str]:
        """Return the nodes of the stacks whose last operation succeeded.

        The result also contains "" if the last operation of the cloud's first stack succeeded.
        """
        settled: set[str] = set()
        for stack in self.stacks() if self.list_servers_in_state() else ():
            if note := success_marker.read_success_marker(stack.engine.work, stack.name):
                settled.update(note.servers, [""] if stack.name == self.cloud.name else [])
        return frozenset(settled)

    def _complete_nodes_by_record(self) -> frozenset[str]:
        """Return the nodes that the record shows as once complete, plus "" if there are any.

        Unlike the success markers, the record is shared and outlasts a failure.
        """
        record = self._record()
        state_is_lost = not self.list_servers_in_state() and any(item.kind == "server" for item in self._list())
        complete = [node for node in self._list_logged_in_nodes(record) if not record.node(node).leaving]
        return frozenset(["", *complete] if complete and not state_is_lost else ())

    def _drop_deleted(self, suspects: Iterable[Found]) -> bool:
        """Remove the `suspects` that no longer exist from the survey, and return whether any were removed."""
        unchecked = {
            get_resource_key(item): item for item in suspects if item.token and get_resource_key(item) not in self._checked
        }
        if not unchecked:
            return False
        self._checked |= unchecked.keys()
        gone = self._find_deleted(unchecked.values())
        self._listed = [item for item in self._list() if get_resource_key(item) not in gone]
        return bool(gone)

    def _find_deleted(self, items: Iterable[Found]) -> set[Key]:
        ids = build_import_ids(items)
        gone: set[Key] = set()
        with suppress(MachinesError, CredentialsError, ConfigError):  # what cannot be read may exist
            while ids and (absent := self.stacks()[0].absent(self.cloud, ids)):
                for token, name in absent:
                    gone.add((token, ids.pop((token, name)).lower()))
        return gone


def _key_in_state(resource: dict[str, Any]) -> Key:
    return resource["type"], resource["id"].lower()


def build_import_ids(items: Iterable[Found]) -> dict[tuple[str, str], str]:
    """Map (token, unique name) to the cloud ID, for an import. IDs such as ARNs may contain characters that names must not."""
    return {(item.token, f"{item.name.replace(':', '-')}-{number}"): item.id for number, item in enumerate(items)}
