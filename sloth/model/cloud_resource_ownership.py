"""Decides which resources found at a cloud belong to the cluster. Pure functions, for both nodes and managed clusters.

sloth imports, changes, logs in to and deletes only what `classify_by_owner` calls ours. docs/decisions/0039-proof-of-ownership.md
gives the reasons.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from typing import Literal

from sloth.model.cloud_plugin_types import FOREIGN_ID, Found
from sloth.model.created_resources import CreatedResources

Key = tuple[str, str]  # type token, id in lower case
Verdict = Literal["ours", "namesake", "unproven", "retained"]


@dataclass(frozen=True, kw_only=True)
class Deletion:
    """The facts that `down` has learned from the cluster's API and from the user, and that affect which resources it deletes."""

    retained: tuple[str, ...] = ()  # handles of volumes that their reclaim policy keeps
    released: tuple[str, ...] = ()  # handles of the other volumes, and names of Services' load balancers and firewalls
    policies_unknown: bool = False  # the API did not answer, so a PersistentVolume may retain any disk
    by_name: bool = False  # the record is lost, and the user has asked to delete the cluster of this name
    keeps_addresses: bool = False  # the kept addresses stay for the next cluster


@dataclass(frozen=True, kw_only=True)
class Evidence:
    """The saved facts that help to decide which resources at one cloud belong to the cluster, besides the cloud's listing."""

    cluster_id: str = ""
    reserved: bool = False  # the record has machines here, so the cluster's names were free when it was created
    predates_id: bool = False
    nodes: frozenset[str] = frozenset()  # in the record
    created: frozenset[Key] = frozenset()  # in the engine's state, or shown to be ours earlier in this run
    foreign: frozenset[tuple[str, str]] = frozenset()  # kinds and names that a namesake had earlier in this run
    doubted: frozenset[Key] = frozenset()  # unproven earlier in this run
    settled: frozenset[str] = frozenset()  # nodes of which the state has missed no part; "" for the parts that they share
    had_servers: bool = False  # the engine's state has some
    originals: CreatedResources = field(default_factory=CreatedResources)
    is_vacated: bool = False  # the cluster had nodes here, and all are deleted
    is_deleting: bool = False  # the whole cluster
    deletion: Deletion = field(default_factory=Deletion)


@dataclass(frozen=True, kw_only=True)
class Owners:
    """The resources that a survey found, grouped by owner."""

    ours: tuple[Found, ...] = ()
    namesakes: tuple[Found, ...] = ()  # of somebody else who uses the cluster's name
    unproven: tuple[Found, ...] = ()
    retained: tuple[Found, ...] = ()
    obstacles: tuple[Found, ...] = ()  # of others, in the cluster's network or behind its firewall
    trusts_state: bool = True  # False: the engine's state may name others' resources, and must not be used to delete
    released_addresses: tuple[str, ...] = ()  # descriptions of the kept addresses that `down` releases
    kept_addresses: tuple[str, ...] = ()  # descriptions of the kept addresses that `down` leaves, with the reason
    unkept_addresses: tuple[str, ...] = ()  # descriptions of the addresses to which `keepAddresses` has not been applied yet

    @property
    def others(self) -> tuple[Found, ...]:
        """All resources that sloth must not touch: those of another cluster, of unproven ownership, or retained."""
        return (*self.namesakes, *self.unproven, *self.retained)

    @property
    def occupied_groups(self) -> list[Found]:
        """The cluster's resource groups that stay, because deleting them would delete resources that must not be touched."""
        return [item for item in self.ours if item.kind == "group" and self.list_untouchable_in(item)]

    @property
    def in_use(self) -> list[Found]:
        """The cluster's resources that stay until a later deletion, because others use its network or firewall."""
        return [item for item in self.ours if self.obstacles and may_serve_others(item)]

    @property
    def deletable(self) -> list[Found]:
        """All resources that `down` deletes."""
        staying = [*self.occupied_groups, *self.in_use]
        return [item for item in self.ours if not item.stays and item not in staying]

    @property
    def name_is_taken(self) -> bool:
        """Whether another owner uses the cluster's name at a cloud where this cluster has no resources of its own."""
        return bool(self.namesakes) and all(item.reusable for item in self.ours)

    def list_untouchable_in(self, parent: Found) -> list[Found]:
        """Return the resources inside `parent` that must not be touched."""
        return [item for item in self.others if item.parent == parent.id]


def get_resource_key(item: Found) -> Key:
    """Return a resource's type token and lower-case id. Azure spells the same id in different cases."""
    return item.token, item.id.lower()


def describe_resource(item: Found, cloud: str) -> str:
    """Describe a resource for the user: its kind, name, cloud and id."""
    return f"{item.kind} {item.name} ({cloud}, {item.id})"


def may_serve_others(item: Found) -> bool:
    """Return whether another server in the cluster's network may need the resource: network, firewall, NAT and free extras."""
    if item.kind == "address":
        return item.name.endswith("-nat-address")
    return not (item.node or item.stays or item.kind in ("server", "volume", "load balancer"))


def describe_obstacles(owners: Owners, cloud: str) -> list[str]:
    """Return a message for each foreign resource that uses the cluster's network or firewall."""
    effect = "is not the cluster's, and uses its network or firewall; both stay"
    return [f"{describe_resource(item, cloud)} {effect}" for item in owners.obstacles]


def describe_resources_in_use(owners: Owners, cloud: str) -> list[str]:
    """Return a message for each of the cluster's resources that stays because others use the network or firewall."""
    return [
        f"{describe_resource(item, cloud)}: "
        f"it stays while others use the network or firewall{', and costs money' * item.billable}"
        for item in owners.in_use
    ]


def matches_kubernetes_handle(item: Found, handles: Iterable[str]) -> bool:
    """Return whether the resource matches one of Kubernetes' volume handles, load balancer names or firewall names."""
    if item.kind in ("load balancer", "firewall"):
        return item.name in handles
    if item.kind != "volume":
        return False
    # Linode's driver writes `ID-LABEL`, and in-tree volumes of AWS `aws://ZONE/ID`.
    label = "(-.*)?" if item.id.isdigit() else ""
    return any(
        re.fullmatch(f"(.*/)?{re.escape(item.id)}|{re.escape(item.id)}{label}", handle, re.IGNORECASE) for handle in handles
    )


def matches_declared_resource(declared: Mapping[str, object], live: Mapping[str, object]) -> bool:
    """Return whether a live resource that has no tags is the resource that sloth declared.

    The IDs of most untagged resources contain the ID of one of the cluster's resources. Google's IDs are only names, so the
    description and the network must also match. Google returns a network as a link that ends with the network's ID.
    """
    if "description" in declared and live.get("description") != declared["description"]:
        return False
    return "network" not in declared or str(live.get("network")).endswith(str(declared["network"]))


def has_created_cluster(found: Sequence[Found], cluster_id: str, *, created: Set[Key], imported: Set[Key]) -> bool:
    """Return whether the Pulumi state shows that its record originally created the cluster that the survey found.

    Before ids, the first `up` of a second record imported the resources of the first, and then failed.
    """
    if not found or any(item.cluster_id == cluster_id for item in found):
        return True
    kinds = {item.kind for item in found if get_resource_key(item) in created and get_resource_key(item) not in imported}
    return "network" in kinds if imported else bool(created)


def classify_by_owner(found: Sequence[Found], evidence: Evidence) -> Owners:
    """Group the resources that a survey found by owner."""
    # Where ids are names, a list that lags has a resource twice: as ours, and as that of a deleted cluster.
    own_keys = {get_resource_key(item) for item in found if item.cluster_id and item.cluster_id == evidence.cluster_id}
    found = [item for item in found if get_resource_key(item) not in own_keys or item.cluster_id == evidence.cluster_id]
    judge = _OwnerClassifier(found, evidence)
    groups: dict[Verdict, list[Found]] = {"ours": [], "namesake": [], "unproven": [], "retained": []}
    for item in found:
        groups[judge.decide(item)].append(item)
    return Owners(
        ours=_reroute_via_own_jump_host(groups["ours"]),
        namesakes=tuple(groups["namesake"]),
        unproven=tuple(groups["unproven"]),
        retained=tuple(groups["retained"]),
        trusts_state=judge.trusts_state,
    )


class _OwnerClassifier:
    """Decides the owner of each resource that was found at one cloud."""

    def __init__(self, found: Sequence[Found], evidence: Evidence) -> None:
        self._found = found
        self._servers = [item for item in found if item.kind == "server"]
        self._evidence = evidence
        self._deletion = evidence.deletion
        tagged = [item for item in found if item.cluster_id and not item.reusable and not _is_external(item)]
        ids = {item.cluster_id for item in tagged} - {FOREIGN_ID}
        self._id: str | None = evidence.cluster_id
        if self._deletion.by_name and len(ids) == 1:
            (self._id,) = ids
        self._id_seen = self._id in ids
        self._contested = any(item.cluster_id != self._id for item in tagged)
        # Where ids are names, the state of a deleted cluster also fits its successor.
        succeeded = any(get_resource_key(item) in evidence.created for item in tagged)
        of_others = [item for item in tagged if item.cluster_id not in (self._id, FOREIGN_ID)]
        self._successor_ids = {item.id for item in of_others if get_resource_key(item) in evidence.created}
        self.trusts_state = evidence.cluster_id in ids or (evidence.reserved and not succeeded)
        proven = [item for item in found if self._has_our_id(item) or self._is_in_pulumi_state(item)]
        self._proven_names = {(item.token, item.name) for item in proven}
        # A second resource in the place of one of ours shows a namesake from before ids.
        untagged = [
            item for item in found if item.cluster_id == "" and not self._is_in_pulumi_state(item) and not _is_external(item)
        ]
        self._contested |= any((item.token, item.name) in self._proven_names for item in untagged)

    def decide(self, item: Found) -> Verdict:
        """Return the owner of a resource, or `retained` or `unproven` if a reclaim policy keeps it or may keep it."""
        if is_retained(item, self._deletion.retained):
            return "retained"
        verdict = self._decide_owner(item)
        # A disk that has outlived all nodes was left on purpose.
        may_be_retained = self._deletion.policies_unknown or self._evidence.is_vacated
        if verdict == "ours" and may_be_retained and self._is_data_disk(item):
            return "unproven"
        return verdict

    def _is_data_disk(self, item: Found) -> bool:
        """Return whether the resource is a data volume. A system disk is inside a server, or has the server's name."""
        has_servers_name = bool(item.node) and item.name.endswith(item.node) and f"{item.node}-" not in item.name
        return item.kind == "volume" and not has_servers_name and all(item.parent != server.id for server in self._servers)

    def _may_be_copy(self, item: Found) -> bool:
        """Return whether a resource missing from the Pulumi state may have the cluster's id only from copied tags."""
        evidence = self._evidence
        if get_resource_key(item) in evidence.doubted or self._is_missing_from_record(item):
            return True
        if item.kind not in ("server", "volume"):
            originals = (other for other in self._found if (other.token, other.node) == (item.token, item.node))
            return item.node in evidence.settled and any(map(self._is_in_pulumi_state, originals))
        has_left = item.node not in evidence.nodes and "" in evidence.settled
        if not item.node or has_left or item.node not in item.name:
            return True
        if self._is_data_disk(item):
            return item.node in evidence.settled
        alike = [other for other in self._found if (other.kind, other.node) == (item.kind, item.node) and self._has_our_id(other)]
        if item.kind == "volume":  # the real system disk goes with its server anyway
            return sum(not self._is_data_disk(disk) for disk in alike) > 1
        return any(map(self._is_in_pulumi_state, alike))

    def _is_missing_from_record(self, item: Found) -> bool:
        """Return whether the record does not list the resource, although it would if Pulumi had created the resource."""
        originals = self._evidence.originals
        if self._evidence.is_vacated:
            return not originals.has(item)
        is_covered = item.node in originals.nodes if item.node else bool(originals.nodes)
        if not is_covered or originals.has(item):
            return False
        if item.kind == "server" or self._is_data_disk(item):
            return True
        if item.kind == "volume":  # a system disk is in no state, and does not outlive its server
            own = (server for server in self._servers if originals.has(server) or self._is_in_pulumi_state(server))
            return all(server.node != item.node for server in own)
        # An interrupted `up` may have added such a part since, and the next one imports it by its exact name.
        return self._evidence.is_deleting and item.token in originals.digests

    def _decide_owner(self, item: Found) -> Verdict:
        """Return the owner of a resource by the first rule that matches."""
        if item.reusable:
            return self._decide_reusable(item)
        if item.cluster_id and not self._has_our_id(item):
            return "unproven" if _is_external(item) else "namesake"
        if self._is_in_pulumi_state(item):
            # While anything with our id is listed, the state is trusted although it names the parts of a successor.
            return "namesake" if item.cluster_id is None and item.parent in self._successor_ids else "ours"
        if _is_external(item):
            return "ours" if matches_kubernetes_handle(item, self._deletion.released) else "unproven"
        if self._has_our_id(item):
            return "unproven" if self._may_be_copy(item) else "ours"
        return self._decide_untagged(item)

    def _decide_reusable(self, item: Found) -> Verdict:
        if self._has_our_id(item):
            return "ours"
        entitled = self._evidence.reserved or self._deletion.by_name
        return "ours" if entitled and not self._contested else "unproven"

    def _decide_untagged(self, item: Found) -> Verdict:
        if item.cluster_id is None and item.parent:
            # Some clouds number each kind separately, and nothing is in a volume.
            candidates = (other for other in self._found if other is not item and other.kind != "volume")
            parent = next((other for other in candidates if other.id == item.parent), None)
            return self.decide(parent) if parent else "unproven"
        if not self._can_claim_by_name(item):
            return "namesake"
        return "unproven" if item.cluster_id is None and item.node in self._evidence.settled else "ours"

    def _can_claim_by_name(self, item: Found) -> bool:
        """Return whether a resource without a cluster id may have been created by this cluster and missed by Pulumi's state."""
        evidence = self._evidence
        if self._contested or (item.kind, item.name) in evidence.foreign or (item.token, item.name) in self._proven_names:
            return False
        if self._deletion.by_name:
            return True
        in_another_account = evidence.had_servers and not self._proven_names
        if not evidence.reserved or in_another_account:
            return False
        if item.node and item.node not in evidence.nodes:
            return False
        return item.cluster_id is None or (evidence.predates_id and (bool(item.node) or not self._id_seen))

    def _has_our_id(self, item: Found) -> bool:
        return bool(item.cluster_id) and item.cluster_id == self._id

    def _is_in_pulumi_state(self, item: Found) -> bool:
        return self.trusts_state and get_resource_key(item) in self._evidence.created


def _is_external(item: Found) -> bool:
    """Return whether sloth did not create the resource.

    sloth's volumes belong to nodes; a CSI driver may give other volumes the cluster's tags.
    """
    return item.external or (item.kind == "volume" and not item.node)


def is_retained(item: Found, handles: Sequence[str]) -> bool:
    """Return whether one of the retained `handles` may refer to this volume. Its name at the end of a handle is enough."""
    names = {handle.rpartition("/")[2] for handle in handles}
    return item.kind == "volume" and (item.name in names or matches_kubernetes_handle(item, handles))


def _reroute_via_own_jump_host(ours: Sequence[Found]) -> tuple[Found, ...]:
    """Route private machines through a jump host of this cluster. The survey chose among all machines with the cluster's name."""
    machines = sorted((item.machine for item in ours if item.machine), key=lambda machine: machine.name)
    own_ids = {machine.id for machine in machines}
    public = next((machine for machine in machines if machine.address and not machine.jump), None)

    def reroute(item: Found) -> Found:
        if item.machine and item.machine.jump and item.machine.jump.id not in own_ids:
            return replace(item, machine=replace(item.machine, jump=public))
        return item

    return tuple(map(reroute, ours))
