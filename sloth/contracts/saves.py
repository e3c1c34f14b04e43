"""What a distribution must be able to do for backups and restores."""

from __future__ import annotations

from typing import Protocol, runtime_checkable

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasEtcd, Restores
from sloth.errors import UsageError


@runtime_checkable
class Saves(HasEtcd, Restores, Protocol):
    """Abilities that a distribution needs for backups."""


def require_backups(distribution: Distribution) -> Saves:
    """Check that the distribution supports backups. Raises UsageError."""
    if not isinstance(distribution, Saves):
        raise UsageError(
            "backup/not-able",
            f"distribution {distribution.name} does not support backups",
            hint="for a new cluster, set spec.kubernetes.distribution to one that does",
        )
    return distribution
