"""Defines a migration that `sloth.phases.run_node_setup_migrations` runs once on each node that needs it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from sloth.model.node_step_types import Step


@dataclass(frozen=True, kw_only=True)
class Restart:
    """The part of a migration that restarts pods through the Kubernetes API."""

    notice: str  # names what restarts, for `plan` and `up`
    checks: Sequence[Step]  # run on the affected nodes first; a failure keeps the running pods
    build_step: Callable[[str], Step]  # receives the kubectl command of a control-plane node


@dataclass(frozen=True, kw_only=True)
class NodeMigration:
    """Detects and removes an earlier release's leftover on a node.

    The leftover stays detectable until the last step, so an interrupted migration is repeated.
    """

    fact: str
    condition: str  # a shell command that succeeds if the node has the leftover
    build_step: Callable[[str], Step]  # receives the node's name, and makes `condition` false
    restart: Restart | None = None

    @property
    def question(self) -> str:
        """Return the line of the node's inspection that prints `fact`."""
        return f"if {self.condition}; then echo {self.fact}=yes; fi\n"
