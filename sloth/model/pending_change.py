"""Describes the pending change: the work that the unfinished runs on a cluster still have to do."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from sloth.model.node import Lease


@dataclass(frozen=True, kw_only=True)
class PendingChange:
    """A pending change, saved in the state from a run's first change until the run ends.

    A saved change does not count as confirmation, so a resumed run asks for confirmation again.
    """

    commands: tuple[str, ...] = ()  # their verbs and targets, such as `nodes replace work-1`
    document: Mapping[str, Any] = field(default_factory=dict)  # the spec, once a run may have written nodes from it
    add: tuple[str, ...] = ()  # nodes that come; their names are reserved
    remove: tuple[str, ...] = ()  # nodes that go for good
    replace: tuple[str, ...] = ()  # nodes that still have the machine that is to go
    remove_first: tuple[str, ...] = ()  # those of `replace` that get no spare
    keep_volumes: tuple[str, ...] = ()  # those of `replace` whose volumes wait in the backups' location
    spares: Mapping[str, str] = field(default_factory=dict)  # spare node -> the node whose work it does meanwhile
    # removed node -> its `provider`, `pool`, `role` and `location`, which a successor inherits
    vacated: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    counts: Mapping[str, int] = field(default_factory=dict)  # pool -> the count that a command writes into the spec's file
    is_edit_pending: bool = False  # that file may still lack `counts`, or list a host of `remove`

    @property
    def title(self) -> str:
        """The commands of the pending change, formatted for use in a sentence."""
        commands = _exclude_names(self.commands, ["up"]) or ("up",)
        return " and ".join(f"`sloth {command}`" for command in commands)

    @property
    def idle_spares(self) -> frozenset[str]:
        """The spare nodes that make way for the new machines, because their nodes are no longer in `replace`."""
        return frozenset(spare for spare, node in self.spares.items() if node not in self.replace)

    def after_removal(self, lease: Lease, location: str) -> PendingChange:
        """Return the pending change that remains once the node of `lease` is removed."""
        name = lease.name
        placement = {"provider": lease.provider, "pool": lease.pool, "role": lease.role, "location": location}
        left = self.without([name])
        return replace(
            left,
            add=(*left.add, name) if name in self.replace else left.add,
            vacated={**self.vacated, name: placement} if location and name not in self.spares else self.vacated,
        )

    def without(self, names: Collection[str]) -> PendingChange:
        """Return the pending change in which the named nodes are neither added, removed nor replaced."""
        return replace(
            self,
            add=_exclude_names(self.add, names),
            remove=_exclude_names(self.remove, names),
            replace=_exclude_names(self.replace, names),
            remove_first=_exclude_names(self.remove_first, names),
            keep_volumes=_exclude_names(self.keep_volumes, names),
            spares={spare: node for spare, node in self.spares.items() if spare not in names},
        )


def format_command_key(verb: str, targets: Iterable[str]) -> str:
    """Return a command with sorted targets, in the form that the `commands` field of a pending change stores."""
    return " ".join([verb, *sorted(set(targets))])


def _exclude_names(names: tuple[str, ...], dropped: Collection[str]) -> tuple[str, ...]:
    return tuple(name for name in names if name not in dropped)
