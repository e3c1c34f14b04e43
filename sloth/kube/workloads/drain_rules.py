"""Defines the options for draining a node, and the errors and progress notes of a drain."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from typing import Literal

from sloth.errors import KubernetesError
from sloth.kube.resource import format_object_key
from sloth.kube.selectors_patches_and_pages import Selector
from sloth.kube.workloads.disruption_budgets import BlockedPod
from sloth.kube.workloads.triage import Allow, Triage
from sloth.model.progress_event_types import HeldPod, PodNote
from sloth.model.text_formatting import pluralize

Say = Callable[[str], None]
_OPERATOR_BUDGET_ADVICE = (
    "an operator seems to keep this budget, and lifts it when its data is safe on other nodes: "
    "find out what it waits for, then run the same command again"
)


def silent(text: str) -> None:
    """Ignore a progress message."""


@dataclass(frozen=True, slots=True)
class Rules:
    """The options for a drain. `seconds` limits the total wait, `grace` overrides the grace period, `labels` selects pods.

    `every` is the pause between two polls, and `again` is the pause before a refused eviction is retried. `budgets` names the
    disruption budgets (`namespace/name`) that this drain overrides: pods that only those budgets protect are deleted.

    A `dead` node cannot confirm that its pods have ended, so the drain does not wait for that confirmation. `command`, followed
    by the node's name, is the hint that an error shows.
    """

    allow: Allow = field(default_factory=Allow)
    seconds: float = 300.0
    grace: int | None = None
    labels: Selector = ""
    dry_run: bool = False
    every: float = 1.0
    again: float = 5.0
    budgets: Collection[str] = ()
    dead: bool = False
    command: str = "sloth kube drain"
    overdue: float = 0
    """Seconds after the end of a pod's grace period from which nobody waits for it; 0: always wait."""
    in_turn: bool = False
    """Evict a workload's next replica only when the successor of the last is Ready."""
    turn: Literal["", "work", "reboot"] = ""
    """What happens to a node that returns. Its caller uncordons it, also after a failure."""
    keep: Collection[str] = ()
    """Pods that are not evicted, by `namespace/name`."""

    @property
    def ending(self) -> int | None:
        """The grace period for pods in seconds, or None to use each pod's own."""
        return 0 if self.dead and self.grace is None else self.grace


def build_pods_lost_error(node: str, rules: Rules, found: Triage) -> KubernetesError:
    """Build the error for a drain that would lose pods. The hint repeats the command with flags that allow these pods too."""
    allow, refused = rules.allow, [format_object_key(pod) for pod, _ in found.refused]
    words = [
        f"sloth kube drain {node}",
        *(["--delete-emptydir-data"] if allow.empty_dirs else []),
        *(["--force"] if allow.unmanaged else []),
        *([f"--pod-selector '{rules.labels}'"] if rules.labels else []),
        *(f"--force-budget {each}" for each in rules.budgets),
        *(f"--lose {each}" for each in dict.fromkeys((*allow.pods, *refused))),
    ]
    return KubernetesError(
        "kube/would-be-lost",
        f"{pluralize(len(refused), 'pod')} of {node} would be lost: nothing was evicted",
        detail="\n".join(f"{format_object_key(pod)}: {why}" for pod, why in found.refused),
        where=node,
        hint=" ".join(words),
    )


class DrainBlocked(KubernetesError):
    """A drain failed because disruption budgets allow no eviction."""

    budgets: Sequence[str] = ()  # those that its hint offers to give up


def late(node: str, rules: Rules, found: Sequence[BlockedPod]) -> KubernetesError:
    """Build the error for a drain that timed out, because of disruption budgets or because pods do not terminate."""
    detail = "\n".join(each.line for each in found)
    budgets = list(dict.fromkeys(format_object_key(budget) for each in found for budget in each.budgets))
    if not budgets:
        return KubernetesError(
            "kube/drain-slow",
            f"{node} {'is not drained:' if rules.turn else 'is cordoned, but'} "
            f"{len(found)} pods are still on it after {rules.seconds:g} s",
            detail=detail,
            where=node,
            hint=f"sloth kube get pods --all-namespaces --field-selector spec.nodeName={node}",
        )
    mine = [each for each in found if budgets[0] in map(format_object_key, each.budgets)]
    owners = ", ".join(dict.fromkeys(each.owner or format_object_key(each.pod) for each in mine))
    more = f" (and {len(budgets) - 1} more budgets)" if len(budgets) > 1 else ""
    forced = " ".join(f"--force-budget {name}" for name in budgets)
    hint = f"relax the budget, or give it up once: {rules.command} {node} {forced}"
    if operated := next((each for each in found if each.operated), None):
        detail += f"\n{_OPERATOR_BUDGET_ADVICE}"
        hint = f"sloth kube events --namespace {operated.pod['metadata']['namespace']}"
    ending = "" if rules.turn else "; it stays cordoned"
    error = DrainBlocked(
        "node/drain-blocked",
        f"{node} cannot be drained: disruption budget {budgets[0]} lets no pod of {owners} go{more}{ending}",
        detail=detail,
        where=node,
        hint=hint,
    )
    error.budgets = () if operated else budgets
    return error


def build_refusal_note(pod: str, message: str) -> PodNote:
    """Build the note for a temporarily refused eviction. Only the server's message names the budget (pod/storage/eviction.go)."""
    budget = re.match(r"The disruption budget (\S+)", message)
    return PodNote.about(HeldPod(pod=pod, why=message, budget=budget[1] if budget else ""), f"refused for now: {pod}: {message}")


def build_slow_termination_note(pod: str, why: str) -> PodNote:
    return PodNote.about(HeldPod(pod=pod, why=why), f"still ending: {pod}: {why}")


def build_pod_gone_note(pod: str) -> PodNote:
    return PodNote.about(HeldPod(pod=pod, is_gone=True), f"gone: {pod}")
