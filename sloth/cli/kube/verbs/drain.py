"""`sloth kube cordon`, `uncordon` and `drain`: nodes that take no new pods, and nodes that get rid of theirs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated

from sloth.cli.kube.arguments import Argument, Option, verb
from sloth.cli.kube.durations import seconds
from sloth.cli.kube.target import KubeTarget
from sloth.errors import KubernetesError, UsageError
from sloth.model.options import Outcome
from sloth.model.words import pluralize

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.workloads.drain_rules import Rules

Nodes = Annotated[list[str] | None, Argument("NODE", "Names of nodes.")]
Those = Annotated[str, Option("--selector", "-l", help="Nodes with these labels, instead of names.")]
# Always true here; accepted because scripts written for kubectl have it.
DaemonSets = Annotated[bool, Option("--ignore-daemonsets", hidden=True)]
Lose = Annotated[
    list[str] | None,
    Option("--lose", help="NAMESPACE/POD that may be evicted although it has an emptyDir or no controller; repeatable."),
]
EmptyDirs = Annotated[bool, Option("--delete-emptydir-data", help="Evict pods with an emptyDir volume; its data is lost.")]
Force = Annotated[bool, Option("--force", help="Evict pods without a controller; they are not recreated.")]
Budgets = Annotated[
    list[str] | None,
    Option("--force-budget", metavar="NAMESPACE/NAME", help="Ignore this PodDisruptionBudget; repeatable."),
]
Labels = Annotated[str, Option("--pod-selector", help="Only pods with these labels.")]
Grace = Annotated[int, Option("--grace-period", help="Seconds each pod has to terminate. Default: its own setting.")]
Timeout = Annotated[float, Option("--timeout", read=seconds, metavar="TIME", help="Time limit for each node: 90s, 5m, 1h.")]
DryRun = Annotated[bool, Option("--dry-run", help="Server-side dry run: change nothing.")]


@verb("cordon", "sloth kube cordon work-1")
def cordon(target: KubeTarget, nodes: Nodes = None, *, those: Those = "", dry_run: DryRun = False) -> Outcome:
    """Mark nodes as unschedulable."""
    return mark(target, nodes or (), those, on=True, dry_run=dry_run)


@verb("uncordon", "sloth kube uncordon work-1")
def uncordon(target: KubeTarget, nodes: Nodes = None, *, those: Those = "", dry_run: DryRun = False) -> Outcome:
    """Mark nodes as schedulable."""
    return mark(target, nodes or (), those, on=False, dry_run=dry_run)


@verb("drain", "sloth kube drain work-1 --delete-emptydir-data")
def drain(
    target: KubeTarget,
    nodes: Nodes = None,
    *,
    those: Those = "",
    lose: Lose = None,
    empty_dirs: EmptyDirs = False,
    force: Force = False,
    budgets: Budgets = None,
    labels: Labels = "",
    grace: Grace = -1,
    timeout: Timeout = 300.0,
    daemon_sets: DaemonSets = True,
    dry_run: DryRun = False,
) -> Outcome:
    """Cordon nodes and evict their pods, one node after the other; disruption budgets are respected."""
    from sloth.kube.workloads.drain_rules import Rules
    from sloth.kube.workloads.triage import Allow

    allow = Allow(tuple(lose or ()), empty_dirs, force)
    rules = Rules(allow, timeout, None if grace < 0 else grace, labels, dry_run, budgets=tuple(budgets or ()))
    return drain_nodes(target, nodes or (), those, rules)


def _found(client: Client, nodes: Sequence[str], labels: str) -> list[str]:
    """Their names. Raises UsageError (names and a selector, or neither), KubernetesError (it finds none), ApiError."""
    if bool(nodes) == bool(labels):
        raise UsageError("kube/target", "name nodes, or use a selector", hint="sloth kube get nodes")
    if nodes:
        return [name.removeprefix("nodes/").removeprefix("node/") for name in nodes]
    found = [item["metadata"]["name"] for item in client.list("nodes", labels=labels)]
    if not found:
        raise KubernetesError("kube/nothing-there", f"no node matches {labels}", hint="sloth kube get nodes --show-labels")
    return found


def mark(target: KubeTarget, nodes: Sequence[str], labels: str = "", *, on: bool, dry_run: bool) -> Outcome:
    """The verbs cordon and uncordon without their command line. Raises SlothError."""
    word, lines = "cordoned" if on else "uncordoned", []
    with target.client() as client:
        for node in _found(client, nodes, labels):
            changed = (client.cordon if on else client.uncordon)(node, dry_run=dry_run)
            lines.append(f"{node} {'would be' if dry_run else 'is'} {word}" if changed else f"{node} already {word}")
    return Outcome("KubeCordon", text="\n".join(lines))


def drain_nodes(target: KubeTarget, nodes: Sequence[str], labels: str, rules: Rules) -> Outcome:
    """The verb without its command line. Raises SlothError."""
    with target.client() as client:
        done = client.maintenance.drain_many(_found(client, nodes, labels), rules, target.say)
    word = "would be drained (dry run)" if rules.dry_run else "is drained"
    lines = [f"{node} {word}: {pluralize(len(found.evict), 'pod')} evicted, {len(found.left)} left" for node, found in done]
    return Outcome("KubeDrain", text="\n".join(lines))
