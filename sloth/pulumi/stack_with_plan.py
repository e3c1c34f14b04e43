"""Pairs one stack with its plan, and determines which node each of the stack's resources belongs to."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.cloud_plugin_types import CloudPlan, Found
from sloth.pulumi import success_marker
from sloth.pulumi.build_stack_program import Adjustments, Answers, Ids, build_stack_program
from sloth.pulumi.stack import Program, PulumiStack


@dataclass(frozen=True, kw_only=True)
class Task:
    """One stack and its plan."""

    cloud: Cloud
    stack: PulumiStack
    plan: CloudPlan
    shared: Mapping[str, str] | None = None  # ids from the first stack; None = this is the first
    found: Sequence[Found] = ()  # what the survey saw
    gone: frozenset[str] = frozenset()  # nodes whose machines go now
    gone_volumes: frozenset[str] = frozenset()  # logical names of their data volumes
    leaving: frozenset[str] = frozenset()  # nodes that go soon: until then their resources stay as they are
    off: frozenset[str] = frozenset()  # nodes whose servers are switched off, to be started
    wanted: frozenset[str] = frozenset()  # nodes that must have a server after this run, in any stack
    retired_ssh_keys: Sequence[str] = ()  # public keys that rotations have replaced

    @property
    def folder(self) -> Path:
        """The directory that holds the stack's success marker."""
        return self.stack.engine.work

    def digest(self) -> str:
        """Digest of the plan."""
        engine = self.stack.engine
        return success_marker.compute_program_digest(self.plan, self.shared, f"{engine.command.version} {self.cloud.sdk.module}")

    def find_owner_node(self, name: str) -> str:
        """Return the node that a resource belongs to; "" if it is shared."""
        return find_owner_node(name, {server.name for server in self.plan.servers} | self.gone)

    def program(self, answers: Answers, adjustments: Adjustments | None = None, adopt: Ids | None = None) -> Program:
        """Build the stack's program. Changes of leaving nodes are ignored, so that they cannot block the removal."""
        return build_stack_program(
            self.cloud,
            self.plan,
            answers,
            shared=self.shared,
            adopt=adopt,
            still=self._is_leaving if self.leaving else None,
            off=self.off,
            adjustments=adjustments,
        )

    def _is_leaving(self, name: str) -> bool:
        return self.find_owner_node(name) in self.leaving


def find_owner_node(name: str, nodes: frozenset[str] | set[str]) -> str:
    """Return the node that the resource `name` (`NODE` or `NODE-part`) belongs to, or "" if the resource is shared."""
    if name in nodes:
        return name
    owners = [node for node in nodes if name.startswith(f"{node}-")]
    return max(owners, key=len, default="")
