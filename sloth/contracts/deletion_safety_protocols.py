"""Defines the interfaces with which sloth checks, before deleting a cloud resource, its owner and any data loss.

sloth's core implements these protocols for clouds and managed services.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol, runtime_checkable

from sloth.model.cloud_plugin_types import Found
from sloth.model.cloud_resource_ownership import Deletion, Owners
from sloth.model.created_resources import CreatedResources


@runtime_checkable
class KnowsOwners(Protocol):
    """An optional interface for `Machines` and `Service` that deletes only resources that the cluster provably owns.

    The interface also reports the resources that are kept.
    """

    def expect(self, deletion: Deletion) -> None:
        """Set the information that later calls use to decide which resources the cluster owns.

        `deletion` holds the information that `sloth down` has collected from the cluster and from the user.
        """

    def owners(self) -> Owners:
        """Group the existing resources by owner. Raises SlothError."""

    def select_protected(self, items: Sequence[Found]) -> Sequence[Found]:
        """Return the given resources that have deletion protection at the cloud. Raises SlothError."""


@runtime_checkable
class KnowsOriginals(Protocol):
    """An optional interface for `Machines` that lets sloth tell its own resources from clones with the same name and tags."""

    def originals(self) -> CreatedResources | None:
        """List the resources that Pulumi created, so that sloth can save the list in the cluster's state.

        Returns None if the saved list needs no update. Raises SlothError.
        """


@runtime_checkable
class HasDisks(Protocol):
    """An optional interface for `Machines` whose nodes have disks that a PersistentVolume can refer to."""

    def disks(self) -> Sequence[Found]:
        """List the disks that are deleted with their nodes. Raises SlothError."""


@runtime_checkable
class HasProtections(Protocol):
    """An optional interface for `Machines` at a cloud that supports deletion protection."""

    def protected(self, names: Sequence[str]) -> Sequence[Found]:
        """List the resources with deletion protection that deleting these nodes would remove. Raises SlothError."""
