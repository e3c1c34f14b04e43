"""The part of `sloth recover` that repairs replicated volumes. Only this command promotes a copy that may lack writes."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from sloth.cluster.volume_restore.rebuild_lost_replicas import LostReplicas, find_lost_replicas, rebuild_replicas
from sloth.model.replicated_volumes import may_have_replicated_volumes
from sloth.operations.recover.diagnosis import Problem
from sloth.runtime.run_context import RunContext


@dataclass(frozen=True)
class LostCopies:
    """The replicated volume groups that have lost copies.

    `may_lose_writes` is the user's consent to continue with a single surviving copy.
    """

    damages: Sequence[LostReplicas]
    may_lose_writes: bool

    @classmethod
    def find(cls, context: RunContext, others: Sequence[Problem], *, may_lose_writes: bool) -> LostCopies:
        """Look for lost copies, unless the `others` show that the API is down."""
        has_api = not any(problem.kind == "quorum-lost" for problem in others)
        is_worth_asking = has_api and may_have_replicated_volumes(context.record.addons)
        return cls(find_lost_replicas(context, with_stale=True) if is_worth_asking else (), may_lose_writes)

    @property
    def problems(self) -> list[Problem]:
        return [
            Problem(
                kind="copy-lost",
                node="",
                cause=str(damage),
                cure="copies" if self._is_repair_allowed(damage) else "by-hand",
                command="sloth recover --allow-data-loss" if damage.survivor else "sloth recover",
            )
            for damage in self.damages
        ]

    def repair(self, context: RunContext) -> None:
        """Make the repairs that are allowed. Raises SlothError."""
        if allowed := list(filter(self._is_repair_allowed, self.damages)):
            rebuild_replicas(context, allowed)

    def _is_repair_allowed(self, damage: LostReplicas) -> bool:
        return self.may_lose_writes or not damage.survivor
