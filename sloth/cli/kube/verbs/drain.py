"""Implements `sloth kube cordon`, `uncordon` and `drain`, which mark nodes as unschedulable or schedulable, and evict pods."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, verb
from sloth.cli.kube.durations import WEEK, parse_seconds, parse_whole_seconds
from sloth.cli.kube.report_changed_objects import Results
from sloth.cli.kube.select_objects import parse_targets
from sloth.cli.kube.validate_argument_values import refuse_if
from sloth.cli.kube.write_options import ServerDryRun
from sloth.errors import KubernetesError
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client

Nodes = Annotated[list[str] | None, Argument("NODE", "Names of nodes.")]
Those = Annotated[str, Option("--selector", "-l", help="Nodes with these labels, instead of names.")]
# Always true here; accepted because scripts written for kubectl have it.
DaemonSets = Annotated[bool, Option("--ignore-daemonsets", hidden=True)]
Stuck = Annotated[
    int,
    Option(
        "--skip-wait-for-delete-timeout",
        read=parse_whole_seconds,
        metavar="TIME",
        help="Do not wait for pods whose deletion is overdue by this long.",
    ),
]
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
Grace = Annotated[
    int,
    Option(
        "--grace-period",
        read=parse_whole_seconds,
        metavar="TIME",
        help="Time each pod has to terminate. Default: its own setting.",
    ),
]
Timeout = Annotated[
    float, Option("--timeout", read=parse_seconds, metavar="TIME", help="Time limit for each node: 90s, 5m; 0 for none.")
]


@verb("cordon", "sloth kube cordon work-1")
def cordon(target: KubeTarget, nodes: Nodes = None, *, those: Those = "", dry_run: ServerDryRun = "none") -> Outcome:
    """Mark nodes as unschedulable."""
    return set_nodes_cordoned(target, nodes or (), those, on=True, dry_run=dry_run)


@verb("uncordon", "sloth kube uncordon work-1")
def uncordon(target: KubeTarget, nodes: Nodes = None, *, those: Those = "", dry_run: ServerDryRun = "none") -> Outcome:
    """Mark nodes as schedulable."""
    return set_nodes_cordoned(target, nodes or (), those, on=False, dry_run=dry_run)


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
    stuck: Stuck = 0,
    daemon_sets: DaemonSets = True,
    dry_run: ServerDryRun = "none",
) -> Outcome:
    """Cordon nodes and evict their pods, one node after the other; disruption budgets are respected."""
    from sloth.kube.workloads.drain_rules import Rules
    from sloth.kube.workloads.triage import Allow

    refuse_if({"pods of DaemonSets always stay: --ignore-daemonsets cannot be turned off": not daemon_sets}, "leave it out")
    rules = Rules(
        Allow(tuple(lose or ()), empty_dirs, force),
        seconds=timeout or WEEK,
        grace=None if grace < 0 else grace,
        labels=labels,
        dry_run=dry_run != "none",
        budgets=tuple(budgets or ()),
        overdue=stuck,
    )
    results = Results(target, dry_run=dry_run)
    with target.client(warns=False) as client:
        before = client.get_many("nodes", _resolve_node_names(client, nodes or (), those))
        done = client.maintenance.drain_many([node["metadata"]["name"] for node in before], rules, target.say)
    for node in before:
        results.add(node, "already cordoned" if (node.get("spec") or {}).get("unschedulable") else "cordoned")
    for name, found in done:
        for pod in found.evict:
            results.add_line(f"pod/{pod['metadata']['name']} evicted")
        results.add_line(f"node/{name} drained")
    return results.outcome()


def _resolve_node_names(client: Client, nodes: Sequence[str], labels: str) -> list[str]:
    """Return the names of the selected nodes.

    Raises UsageError for both names and a selector or for neither, KubernetesError if the selector matches no node, and ApiError.
    """
    refuse_if({"name nodes, or use a selector": bool(nodes) == bool(labels)}, "sloth kube get nodes")
    if nodes:
        named = parse_targets(client, [name if "/" in name else f"nodes/{name}" for name in nodes])
        refuse_if({f"a {kind.kind} is not a node": kind.kind != "Node" for kind, _ in named}, "sloth kube get nodes")
        return [name for _, names in named for name in names]
    found = [item["metadata"]["name"] for item in client.list("nodes", labels=labels)]
    if not found:
        raise KubernetesError("kube/nothing-there", f"no node matches {labels}", hint="sloth kube get nodes --show-labels")
    return found


def set_nodes_cordoned(target: KubeTarget, nodes: Sequence[str], labels: str, *, on: bool, dry_run: str) -> Outcome:
    """Cordon or uncordon nodes. Raises SlothError."""
    word, results = "cordoned" if on else "uncordoned", Results(target, dry_run=dry_run)
    with target.client() as client:

        def mark_one(node: str) -> None:
            changed = (client.cordon if on else client.uncordon)(node, dry_run=dry_run != "none")
            results.add_line(f"node/{node} {'' if changed else 'already '}{word}")

        results.for_each(_resolve_node_names(client, nodes, labels), mark_one)
    return results.outcome()
