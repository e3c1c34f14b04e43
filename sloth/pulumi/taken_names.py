"""Refuses to create resources if foreign resources already have the cluster's names."""

from __future__ import annotations

from collections.abc import Collection

from sloth.errors import StateError
from sloth.model.cloud_resource_ownership import Owners, describe_resource


def refuse_taken_names(cloud: str, cluster: str, owners: Owners, new: Collection[str]) -> None:
    """Raise StateError if foreign resources have the cluster's name, or the names of the `new` nodes' resources."""
    # What cannot have a tag would pass for the new node's own from now on.
    taken = [item for item in owners.namesakes if owners.name_is_taken or (item.cluster_id is None and item.node in new)]
    if taken:
        only_disks = all(item.kind == "volume" for item in taken)  # as `down` may leave them
        advice = "delete these volumes if nobody needs them" if only_disks else "set --state to the location of their state"
        raise StateError(
            "cloud/exists",
            f"{cloud}: the name {cluster} is taken by resources that are not in the state here",
            detail="\n".join(["nothing was changed there", *(describe_resource(item, cloud) for item in taken)]),
            where="metadata.name",
            hint=f"{advice}, or choose another metadata.name",
        )
