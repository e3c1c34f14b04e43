"""A plan as data for `sloth plan --output json`, plan files and tables."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from dataclasses import asdict
from typing import Any

from sloth.engine.rehearse import Planned, Rehearsal
from sloth.model.addon_plan import AddonPlan
from sloth.model.cloud_drift import NOT_COMPARED
from sloth.model.cluster import Cluster
from sloth.model.plan import SERVER, Action, MachineChange

# What is said of a node when several things happen to what it owns: the first of these.
_STRONGEST: tuple[Action, ...] = ("replace", "delete", "create", "import", "start", "update")


def plan_data(cluster: Cluster, rehearsal: Rehearsal, *, mesh: str, targets: Collection[str] = ()) -> dict[str, Any]:
    """Data of a rehearsed plan. `mesh` = title of the phase that updates peers."""
    plan, steps = cluster.plan, rehearsal.changes
    machines = [change for change in rehearsal.machines if change.action != "keep"]
    born = {x.node for x in machines if x.kind == SERVER and x.action in ("create", "replace", "import")}
    new = [lease.name for lease in plan.leases if lease.name in plan.add or lease.name in born]
    gone = [lease.name for lease in plan.remove]
    drift = [_row(change) for change in rehearsal.machines if change.action == "keep" and change.cause]
    return {
        "cluster": cluster.spec.name,
        "kubernetes": cluster.version,
        "targets": sorted(targets),
        "add": list(plan.add),
        "keep": list(plan.keep),
        "remove": gone,
        "leases": [
            {"node": x.name, "role": x.role, "provider": x.provider, "mesh": x.mesh_address, "pods": x.pod_cidr}
            for x in plan.leases
        ],
        "machines": [_row(change) for change in machines],
        **({"drift": drift} if drift else {}),
        "mesh": {"new": new, "gone": gone, "peers": _peers(cluster, steps, mesh, new)},
        "objects": _objects(cluster, born),
        "steps": [{"phase": x.phase, "node": x.node, "title": x.title, "predicted": x.predicted} for x in steps],
        "summary": _summary(cluster, machines, steps),
    }


def _row(change: MachineChange) -> dict[str, Any]:
    return {**asdict(change), "cause": list(change.cause)}


def with_addons(data: dict[str, Any], plans: Sequence[AddonPlan]) -> dict[str, Any]:
    """The plan with the objects of addons, which its summary counts by action."""
    count = Counter(change.action for plan in plans for change in plan.changes)
    summary = {**data["summary"], "addons": dict(sorted(count.items()))} if count else data["summary"]
    return {**data, "addons": [each.as_dict() for each in plans], "summary": summary}


def _peers(cluster: Cluster, steps: Iterable[Planned], mesh: str, new: Collection[str]) -> list[str]:
    """Existing nodes whose peers change, in plan order, because steps have no order."""
    busy = {step.node for step in steps if step.phase == mesh}
    return [lease.name for lease in cluster.plan.leases if lease.name in busy and lease.name not in new]


def _objects(cluster: Cluster, born: Collection[str]) -> list[dict[str, str]]:
    """Kubernetes objects that will be created or deleted."""
    found = []
    for lease in cluster.plan.leases:
        if lease.name in cluster.plan.add or lease.name in born:
            taints = next((pool.taints for pool in cluster.spec.pools if pool.name == lease.pool), ())
            action = "create" if lease.name in cluster.plan.add else "replace"
            if action == "replace" and not cluster.record.node(lease.name).joined:
                action = "create"
            detail = f"{lease.role}{', taints ' + ', '.join(taints) if taints else ''}"
            found.append({"action": action, "kind": "Node", "name": lease.name, "detail": detail})
    going = [lease.name for lease in cluster.plan.remove]
    return [*found, *({"action": "delete", "kind": "Node", "name": name, "detail": "drained first"} for name in going)]


def _summary(cluster: Cluster, machines: Sequence[MachineChange], steps: Iterable[Planned]) -> dict[str, Any]:
    """Number of nodes that are created, deleted, replaced, changed and unchanged; `resources` counts shared ones."""
    plan = cluster.plan
    fate: dict[str, str] = {lease.name: "delete" for lease in plan.remove}
    for action in _STRONGEST:
        for change in machines:
            if change.node and change.action == action and (change.kind == SERVER or action == "update"):
                fate.setdefault(change.node, "change" if action == "update" else action)
    busy = {step.node for step in steps if step.node}
    for lease in plan.leases:
        fate.setdefault(lease.name, "change" if lease.name in busy else "unchanged")
    count = Counter(fate.values())
    words = ("create", "import", "start", "replace", "delete", "change", "unchanged")
    shared = Counter(change.action for change in machines if not change.node)
    return {**{word: count[word] for word in words}, "resources": dict(sorted(shared.items()))}


def changes(data: dict[str, Any]) -> bool:
    """Whether the plan changes anything."""
    return any(data[key] for key in ("add", "remove", "machines", "steps"))


def leaves_drift(data: dict[str, Any]) -> bool:
    """Whether a cloud is known to differ from the spec in a way that `up` does not undo."""
    return any(NOT_COMPARED not in row["cause"] for row in data.get("drift", ()))
