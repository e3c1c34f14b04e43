"""What a cloud plugin says about changes that were made outside sloth. See docs/guide/drift.md."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

from sloth.model.cloud import CloudPlan, Found, ServerPlan

NOT_COMPARED = "not compared"  # the cause of a `keep` in a plan, for a part that could not be read
Corrections = Mapping[str, Mapping[str, Any]]  # logical name -> keyword of the SDK -> value


@dataclass(frozen=True, kw_only=True)
class LiveResource:
    """A resource of a stack as the cloud has it now."""

    token: str
    id: str
    properties: Mapping[str, Any]  # by the engine's names: `firewallIds`


@dataclass(frozen=True, kw_only=True)
class LiveStack:
    """The plan of a stack, and what the cloud has of it."""

    plan: CloudPlan
    resources: Mapping[str, LiveResource]  # by logical name; without deleted ones
    found: Sequence[Found] = ()  # the survey, which covers all stacks
    answer: Any = None  # to `DriftRules.question`

    def volumes_of(self, server: ServerPlan) -> list[LiveResource]:
        """Return the existing data volumes of a server."""
        names = [f"{server.name}-{volume.name}" for volume in server.volumes]
        return [self.resources[name] for name in names if name in self.resources]


@dataclass(frozen=True, kw_only=True)
class AddedRule:
    """A firewall rule that admits traffic to nodes, and that neither sloth nor a controller of the cluster has created."""

    token: str
    id: str  # by which the engine imports it
    name: str  # for people


class CloudReader(Protocol):
    """Reads what no stack contains."""

    def read(self, token: str, ids: Sequence[str]) -> Mapping[str, Mapping[str, Any]]:
        """Return the properties of those of the resources that exist, by id."""

    def get_json(self, url: str, headers: Mapping[str, str], ca_file: str | None = None) -> Any:
        """Ask the cloud's API for what the engine's plugin cannot list."""


@dataclass(frozen=True, kw_only=True)
class DriftRules:
    """What the engine's own comparison lacks at one cloud: `RULES` in the plugin's `drift.py`."""

    # Properties of servers and data volumes that can be restored without a restart, by the engine's names. Tags always are.
    restored: frozenset[str] = frozenset()
    # Values for properties that the program ignores or omits because they depend on what exists; only where one is wrong.
    corrections: Callable[[LiveStack], Corrections] | None = None
    # For clouds at which each rule is a resource of its own. Raises LookupError if it cannot tell.
    added_rules: Callable[[LiveStack, CloudReader], Sequence[AddedRule]] | None = None
    question: Callable[[], Any] | None = None  # calls provider functions for `added_rules`, in the same run of the engine
