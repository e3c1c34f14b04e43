"""Builds the fixes that several kinds of findings share."""

from __future__ import annotations

from sloth.analytics.node_and_pod_model import Snapshot
from sloth.assistant.insights.cluster_data import RecordedCluster
from sloth.health.addons import LABEL as ADDON
from sloth.kube.wire import Object
from sloth.kube.workloads.find_pod_workload import Key, format_key
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.typed_view_base import part
from sloth.model.change import EditSpec, Mend, RunOperation
from sloth.model.text_formatting import pluralize


def build_add_nodes_fix(recorded: RecordedCluster | None, node: str, count: int = 1) -> tuple[Mend | None, str]:
    """Return a fix that adds `count` nodes like `node`, and their price.

    There is no fix for a pool of existing hosts, or if an autoscaler can still add the nodes.
    """
    pool = recorded.find_pool(node) if recorded else None
    if not recorded or not pool or pool.hosts:
        return None, ""
    present = sum(lease.pool == pool.name for lease in recorded.record.leases)
    if pool.role == "control-plane":
        count += count % 2  # etcd needs an odd number
    if (pool.autoscale and present + count <= pool.most) or (pool.role == "control-plane" and present + count > 7):
        return None, ""
    price, field = recorded.find_price(node), "autoscale.max" if pool.autoscale else "count"
    title = f"{'Allow' if pool.autoscale else 'Add'} {pluralize(count, 'more node')} in pool {pool.name}"
    fix = Mend(title=title, changes=(EditSpec(values={f"pools.{pool.name}.{field}": present + count}),))
    return fix, price.format_monthly_change(count) if price else ""


def can_edit_workload(key: Key, item: Object) -> bool:
    """Return whether a workload can be edited without an operator or the next `sloth up` reverting the change."""
    return key.namespace != "kube-system" and not controller(item) and ADDON not in part(item["metadata"], "labels")


def can_replace_node(recorded: RecordedCluster | None, snapshot: Snapshot, node: str) -> bool:
    """Return whether `node` can be replaced without losing data that Kubernetes knows of."""
    pool = recorded.find_pool(node) if recorded else None
    if not recorded or not pool or pool.hosts or pool.options.get("volumes") or node not in snapshot.nodes:
        return False
    members = sum(lease.role == "control-plane" for lease in recorded.record.leases)
    pods = [each for each in snapshot.by_node[node] if not each.belongs_to_node]
    can_move = all(each.owner and not each.volumes and not each.uses_host_path for each in pods)
    return (pool.role != "control-plane" or members >= 3) and can_move


def build_replace_node_fix(node: str, why: str) -> Mend:
    return Mend(title=f"Replace {node} {why}", changes=(RunOperation(verb="nodes-replace", values={"nodes": [node]}),))


def build_rollout_fix(verb: str, title: str, workload: Key) -> Mend:
    """Build a fix that restarts or rolls back a workload. `verb` is `restart` or `undo`."""
    change = RunOperation(verb=f"rollout-{verb}", values=workload._asdict())
    return Mend(title=f"{title} {format_key(workload)}", changes=(change,))
