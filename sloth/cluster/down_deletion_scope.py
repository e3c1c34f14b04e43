"""Tells the cloud adapters which resources `down` may delete, and reports the resources that remain."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

from sloth.cluster.controller_resources import CloudResources
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.deletion_safety_protocols import KnowsOwners
from sloth.model.cloud_plugin_types import FOREIGN_ID, Found
from sloth.model.cloud_resource_ownership import (
    Deletion,
    Owners,
    describe_obstacles,
    describe_resource,
    describe_resources_in_use,
    is_retained,
    matches_kubernetes_handle,
)


@dataclass
class Accounts:
    """The cloud accounts that a `down` run works on. Methods that query the clouds can raise SlothError."""

    clouds: Sequence[tuple[Cloud, KnowsOwners]]
    by_name: bool = False
    keeps_addresses: bool = False
    made: CloudResources = field(default_factory=CloudResources)  # the latest list from the Kubernetes API
    _deletion: Deletion = field(default_factory=Deletion)
    _announced: list[Found] = field(default_factory=list)

    def announce(self, made: CloudResources) -> None:
        """Allow the deletion of the resources that Kubernetes created and does not retain."""
        self._deletion = replace(self._deletion, released=made.released, policies_unknown=bool(made.trouble))
        self.update(made)
        self._announced = [item for _, account in self.clouds for item in account.owners().deletable]

    def update(self, made: CloudResources) -> None:
        """Update the planned deletion with a newer list of the cloud resources that Kubernetes created.

        The update can retain more resources, but never deletes more resources than were announced to the user.
        """
        self.made = made
        retained = (*self._deletion.retained, *made.retained)
        self._deletion = replace(self._deletion, retained=retained, by_name=self.by_name, keeps_addresses=self.keeps_addresses)
        for _, account in self.clouds:
            account.expect(self._deletion)

    def namesakes(self) -> list[str]:
        """Describe the resources, except disks, of clusters with the same name that sloth may have created from another state."""
        found = [(cloud, item) for cloud, account in self.clouds for item in account.owners().namesakes]
        return [
            describe_resource(item, cloud.name)
            for cloud, item in found
            if item.cluster_id != FOREIGN_ID and item.kind != "volume"
        ]

    def protected(self) -> list[Found]:
        """List the protected resources that would be deleted, by sloth or by the cluster's controllers."""
        found: list[Found] = []
        for _, account in self.clouds:
            owners = account.owners()
            # A controller can delete load balancers that sloth cannot prove ownership of, and the AWS controller even turns off
            # deletion protection to do so.
            doubted = owners.unproven if self.made.services or self.made.routers else ()
            balancers = [item for item in doubted if item.kind == "load balancer" and item.protection]
            found += account.select_protected([*owners.deletable, *balancers])
        return found

    def list_released_addresses(self) -> list[str]:
        """Describe the IP addresses that `keepAddresses` has preserved so far, but that are released with the cluster."""
        return [line for _, account in self.clouds for line in account.owners().released_addresses]

    def list_unkept_addresses(self) -> list[str]:
        """Describe the addresses that are deleted with their servers, although their pools have `keepAddresses`."""
        return [line for _, account in self.clouds for line in account.owners().unkept_addresses]

    def has_kept_addresses(self) -> bool:
        """Return whether any kept address remains after the deletion."""
        return any(account.owners().kept_addresses for _, account in self.clouds)

    def obstacles(self) -> list[str]:
        """Describe the resources of other owners that prevent a network from being deleted."""
        return [line for cloud, account in self.clouds for line in describe_obstacles(account.owners(), cloud.name)]

    def staying(self) -> list[str]:
        """Describe the existing cloud resources that sloth will not delete, except for the retained disks in `made`."""
        return [line for cloud, account in self.clouds for line in _describe_kept_resources(cloud, account.owners(), self.made)]

    def find_undeleted(self) -> CloudResources:
        """Return the cloud resources that Kubernetes created and that neither its controllers nor sloth deleted.

        Call this method after the deletion.
        """

        def deleted(handle: str) -> bool:
            return any(matches_kubernetes_handle(item, [handle]) for item in self._announced)

        disks = tuple(disk for disk in self.made.disks if disk.stays or not deleted(disk.handle))
        services = tuple(service for service in self.made.services if not deleted(self.made.balancers.get(service, "")))
        snapshots = tuple(each for each in self.made.snapshots if each.stays or not deleted(each.handle))
        return replace(self.made, disks=disks, services=services, snapshots=snapshots)


def _describe_kept_resources(cloud: Cloud, owners: Owners, made: CloudResources) -> Iterator[str]:
    for item in owners.retained:
        if not is_retained(item, [disk.handle for disk in made.disks]):
            yield f"{describe_resource(item, cloud.name)}: its reclaim policy keeps it"
    for item in owners.namesakes:
        yield f"{describe_resource(item, cloud.name)}: it has the cluster's name, but is not in its state; ask its owner"
    for item in owners.unproven:
        if item.billable or not item.stays:
            removal = cloud.clear.format(ids=item.id) or "delete it in the cloud's console"
            doubt = ", and its reclaim policy may be Retain" if made.trouble and item.kind == "volume" else ""
            yield f"{describe_resource(item, cloud.name)}: no proof that it may go{doubt}; if nobody needs it: {removal}"
    yield from owners.kept_addresses
    yield from describe_resources_in_use(owners, cloud.name)
    for item in owners.occupied_groups:
        if item not in owners.in_use:
            yield f"{describe_resource(item, cloud.name)}: it holds resources that stay"
