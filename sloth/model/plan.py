"""Describes the difference between a spec and the state.

A pure function in `sloth.phases.plan_node_changes` calculates the difference.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import Any, Literal

from sloth.model.node import Lease

EMPTY: Mapping[str, Any] = MappingProxyType({})

Action = Literal["create", "start", "update", "replace", "delete", "keep", "import"]
UnreadSecret = Literal["new", "kept"]
SERVER = "server"  # the kind of a MachineChange that is about a node's machine


@dataclass(frozen=True, kw_only=True)
class MachineRequest:
    """A machine that a provider should have, by the node's name."""

    name: str
    cluster: str
    pool: str
    role: str
    ssh_public_key: str = ""
    boot_key_private: Any = None  # Secret: one-time host key for user-data
    boot_key_public: str = ""
    options: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # the pool's provider-specific fields
    host: Any = None  # HostSpec of an existing host, or None
    placement: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # size, location, image, stack: decided once, recorded
    may_stay_off: bool = False  # its machine has a `start_hint`, and the run goes on without it


@dataclass(frozen=True, kw_only=True)
class Plan:
    """The planned nodes, and how they differ from the recorded ones."""

    leases: tuple[Lease, ...]  # all desired nodes, in spec order
    add: tuple[str, ...] = ()
    keep: tuple[str, ...] = ()
    remove: tuple[Lease, ...] = ()
    later: tuple[str, ...] = ()  # those of `remove` that serve until the `successors` are Ready, if they work
    successors: tuple[str, ...] = ()  # nodes that join, or have joined in an interrupted run

    @property
    def changes(self) -> bool:
        """Whether nodes are added or removed."""
        return bool(self.add or self.remove)

    @property
    def moving_server(self) -> str:
        """The name of the only control-plane node if new nodes take over from it, otherwise ""."""
        old = [lease.name for lease in self.remove if lease.role == "control-plane" and lease.name in self.later]
        new = [lease.name for lease in self.leases if lease.role == "control-plane"]
        return old[0] if len(old) == 1 and new and set(new) <= set(self.successors) else ""

    @property
    def leaving(self) -> dict[str, list[str]]:
        """Names of the nodes to remove, by provider."""
        names: dict[str, list[str]] = {}
        for lease in self.remove:
            names.setdefault(lease.provider, []).append(lease.name)
        return names


@dataclass(frozen=True, kw_only=True)
class MachineChange:
    """A planned change of a resource at a provider: a server, a network, a firewall, a volume."""

    node: str  # whose it is; "" = the whole cluster's
    action: Action
    kind: str  # "server" is the machine itself; "network", "volume", …
    name: str  # at the provider
    provider: str
    cause: tuple[str, ...] = ()  # the properties that differ, for update and replace
    detail: str = ""  # size, location, image; no price, because approvals cover this text
    price: float | None = None  # of a server or a kept address, for a month
    currency: str = ""

    @property
    def title(self) -> str:
        """Title of the step: `create machine`, `replace volume demo-work-1-data`."""
        return format_change_title(self.action, self.kind, self.name)


def format_change_title(action: str, kind: str, name: str) -> str:
    """Return the title of a MachineChange from its fields, so that it also works for a change in JSON form."""
    return f"{action} machine" if kind == SERVER else f"{action} {kind} {name}".rstrip()


@dataclass(frozen=True, kw_only=True)
class SavedPlan:
    """A plan with all its inputs, as saved by `sloth plan --out`. Contains no readable secrets."""

    cluster: str
    sloth: str  # version
    created: str  # UTC, ISO 8601
    spec: Mapping[str, str]  # path -> digest of its value
    revision: int  # of the record; 0 = there was none
    kubernetes: str  # version
    artifacts: str  # SHA-256 of sloth.lock; "" = there was none
    world: Mapping[str, Mapping[str, Mapping[str, Any]]]  # provider -> node -> id of its machine, and whether it runs
    plan: Mapping[str, Any]  # the JSON of an UpPlan
    renderings: str = ""  # of the charts that get a new revision, encrypted with a key from the record
    build: str = ""  # digest of sloth's code: two commits can have the same version
    edits: Sequence[str] = ()  # paths at which the spec differs from the applied one
    overwritten: Mapping[str, str] = field(default_factory=dict)  # path -> keyed digest of the applied value that changes
    unread_secrets: Mapping[str, UnreadSecret] = field(default_factory=dict)  # see sloth.manifests.plan_with_unreadable_secrets

    @property
    def targets(self) -> tuple[str, ...]:
        return tuple(self.plan["targets"])
