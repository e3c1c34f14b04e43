"""`sloth kube top`: shows the CPU and memory usage of nodes and pods."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated, Literal

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, verb
from sloth.cli.kube.select_objects import Fields
from sloth.cli.kube.validate_argument_values import refuse_if
from sloth.errors import KubernetesError, UsageError
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube.workloads.cpu_memory_usage_tables import Usage

What = Annotated[str, Argument("nodes|pods", "What to measure.")]
Names = Annotated[list[str] | None, Argument("NAME", "Only these.")]
Everywhere = Annotated[bool, Option("--all-namespaces", "-A", help="Pods in all namespaces.")]
Labels = Annotated[str, Option("--selector", "-l", help="Only objects with these labels.")]
Containers = Annotated[bool, Option("--containers", help="Show each container.")]
Capacity = Annotated[bool, Option("--show-capacity", help="Percentages of what a node has in all, not of what pods may use.")]
Sort = Annotated[Literal["name", "cpu", "memory"], Option("--sort-by", help="Sort by this column, greatest first.")]
Sum = Annotated[bool, Option("--sum", help="Add a row with the sum of all pods.")]
NoHead = Annotated[bool, Option("--no-headers", help="Omit the header row.")]
_KIND_ALIASES = {**dict.fromkeys(("nodes", "node", "no"), "nodes"), **dict.fromkeys(("pods", "pod", "po"), "pods")}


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
    from sloth.cli.kube.multi_cluster import build_table_outcome
    from sloth.cli.kube.resource_usage import read_node_usage, read_pod_usage
    from sloth.kube.workloads.cpu_memory_usage_tables import node_rows, pod_rows, sort_usage

    kind = _KIND_ALIASES.get(what.lower())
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
            rows = node_rows(
                sort_usage(_filter_by_name(read_node_usage(client, labels, capacity=capacity), names or (), "node"), sort)
            )
        else:
            found = read_pod_usage(client, "*" if everywhere else None, labels, fields=fields, containers=containers)
            found = sort_usage(_filter_by_name(found, names or (), "pod"), sort)
            rows = pod_rows(found, namespaces=everywhere, containers=containers, total=total)
    return build_table_outcome("KubeTop", rows, head=not no_headers)


def _filter_by_name(found: Sequence[Usage], names: Sequence[str], word: str) -> Sequence[Usage]:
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
