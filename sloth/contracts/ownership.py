"""What `down` asks of clouds and managed services about the owners of resources. Core implements it."""

from __future__ import annotations

from typing import Protocol, runtime_checkable

from sloth.model.ownership import Deletion, Owners


@runtime_checkable
class KnowsOwners(Protocol):
    """Optional for Machines and Service: deletes only with proof, and tells what it leaves."""

    def expect(self, deletion: Deletion) -> None:
        """Use this evidence from now on."""

    def owners(self) -> Owners:
        """Sort what exists now by owner. Raises SlothError."""
