"""`sloth kube top`: shows the CPU and memory usage of nodes and pods."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated, Literal

from sloth.cli.kube.arguments import Argument, Option, verb
from sloth.cli.kube.checks import refuse_if
from sloth.cli.kube.selection import Fields
from sloth.cli.kube.target import KubeTarget
from sloth.errors import KubernetesError, UsageError
from sloth.model.options import Outcome

if TYPE_CHECKING:
    from sloth.kube.workloads.usage import Usage

What = Annotated[str, Argument("nodes|pods", "What to measure.")]
Names = Annotated[list[str] | None, Argument("NAME", "Only these.")]
Everywhere = Annotated[bool, Option("--all-namespaces", "-A", help="Pods in all namespaces.")]
Labels = Annotated[str, Option("--selector", "-l", help="Only objects with these labels.")]
Containers = Annotated[bool, Option("--containers", help="Show each container.")]
Capacity = Annotated[bool, Option("--show-capacity", help="Percentages of what a node has in all, not of what pods may use.")]
Sort = Annotated[Literal["name", "cpu", "memory"], Option("--sort-by", help="Sort by this column, greatest first.")]
Sum = Annotated[bool, Option("--sum", help="Add a row with the sum of all pods.")]
NoHead = Annotated[bool, Option("--no-headers", help="Omit the header row.")]
_WORDS = {**dict.fromkeys(("nodes", "node", "no"), "nodes"), **dict.fromkeys(("pods", "pod", "po"), "pods")}


@verb("top", "sloth kube top pods -A --sort-by memory", many=True)
def top(
    target: KubeTarget,
    what: What,
    names: Names = None,
    *,
    everywhere: Everywhere = False,
    labels: Labels = "",
    fields: Fields = "",
    capacity: Capacity = False,
    containers: Containers = False,
    sort: Sort = "name",
    total: Sum = False,
    no_headers: NoHead = False,
) -> Outcome:
    """Show the CPU and memory usage of nodes or pods."""
    from sloth.cli.kube.multi_cluster import tabled
    from sloth.cli.kube.usage import top_nodes, top_pods
    from sloth.kube.workloads.usage import node_rows, ordered, pod_rows

    kind = _WORDS.get(what.lower())
    if kind is None:
        raise UsageError("kube/top-what", f"`top` shows nodes or pods, not {what}", hint="sloth kube top nodes")
    problems = {
        "--containers, --sum, --field-selector and -A are for pods": kind == "nodes"
        and (containers or total or fields or everywhere),
        "--show-capacity is for nodes": kind == "pods" and capacity,
        "use names or a selector, not both": names and (labels or fields),
    }
    refuse_if(problems, "sloth kube top --help")
    with target.client() as client:
        if kind == "nodes":
            rows = node_rows(ordered(_named(top_nodes(client, labels, capacity=capacity), names or (), "node"), sort))
        else:
            found = top_pods(client, "*" if everywhere else None, labels, fields=fields, containers=containers)
            found = ordered(_named(found, names or (), "pod"), sort)
            rows = pod_rows(found, namespaces=everywhere, containers=containers, total=total)
    return tabled("KubeTop", rows, head=not no_headers)


def _named(found: Sequence[Usage], names: Sequence[str], word: str) -> Sequence[Usage]:
    """Return the entries with these names, or all if `names` is empty. Raises KubernetesError if a name has no metrics."""
    missing = sorted(set(names) - {each.name for each in found if each.measured})
    if missing:
        raise KubernetesError(
            "kube/not-measured",
            f"no metrics for {word} {missing[0]}",
            detail=", ".join(missing),
            hint=f"sloth kube get {word} {missing[0]}",
        )
    return [each for each in found if not names or each.name in names]
