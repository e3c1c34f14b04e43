"""Defines the request with which a command asks for changes to a cluster's nodes."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal

from sloth.cluster.up_phases import list_up_phases
from sloth.config.edit_spec_file import Edit
from sloth.model.node import Lease
from sloth.model.phase_and_request_types import Phase
from sloth.phases.injected_tools import Tools

UP = "up"
# Whether a new node joins before the old node leaves. With `default`, it does at a cloud, and elsewhere if the names differ.
ReplacementOrder = Literal["default", "add-first", "remove-first", "keep-volumes"]


@dataclass(frozen=True, kw_only=True)
class Request:
    """The node additions, removals and replacements that one command asks for. The default values describe a plain `sloth up`."""

    command: str = UP  # the subcommand and its targets, used to recognize a repeated command
    add: Sequence[Lease] = ()  # nodes to add beyond the counts in the spec
    remove: Sequence[str] = ()
    replace: Sequence[str] = ()
    order: ReplacementOrder = "default"
    edit: Edit | None = None  # an edit of the spec file, which is written after the user confirms
    counts: Mapping[str, int] = field(default_factory=dict)  # the pool counts that `edit` sets
    targets: Sequence[str] = ()  # the only nodes that may change
    is_repair: bool = False  # a repair keeps the nodes in the state regardless of the spec, and does not save the spec
    repairs: str = ""  # the problems and their fixes, shown at the start of a repair's prompt
    is_scaling: bool = False  # a repair that only adds and removes nodes, and touches no volumes or user files
    as_planned: bool = False  # whether a saved plan is being applied
    # The nodes that were unreachable in an earlier dry run, which therefore did not show their changes.
    silent: Mapping[str, Exception] = field(default_factory=dict)
    list_phases: Callable[[Tools], list[Phase]] = list_up_phases

    @property
    def finishes_pending_change(self) -> bool:
        """Return whether this request also completes the pending changes of other commands, even changes not yet started."""
        return self.command == UP and not self.targets

    @property
    def upgrades_state_schema(self) -> bool:
        """Return whether this is an `up` for all nodes, which also replaces sloth's installation on the control plane."""
        return self.command.partition(" ")[0] == UP and not self.targets

    @property
    def unedited(self) -> Mapping[str, Any] | None:
        """Return the spec as the user wrote it, or None if the request does not edit the spec."""
        return self.edit.unedited if self.edit else None

    @property
    def named(self) -> list[str]:
        """List the nodes that the user asked to remove or replace."""
        return [*self.remove, *self.replace]
