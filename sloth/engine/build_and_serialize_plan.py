"""Builds the plan for `up` from a dry run, and converts it to and from the JSON used by `--output json` and plan files."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import asdict, replace
from typing import Any

from sloth.engine.dry_run import DryRunAdapters, DryRunStep
from sloth.model.addon_plan import AddonLoss, AddonPlan, ObjectChange
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.cost_estimate import Bill, BillItem, sum_prices_by_currency
from sloth.model.local_volume_types import HOST_PATH_DATA, Volume
from sloth.model.plan import SERVER, Action, MachineChange, Plan
from sloth.model.predicted_outage_types import Outages, parse_outages
from sloth.model.secret import mask
from sloth.model.up_plan import (
    MESH_TEST,
    Counts,
    ManagedPlan,
    MeshChange,
    NodeChange,
    PlanFile,
    PlannedAccount,
    PlannedLease,
    PlannedStep,
    RestoredVolume,
    StoredSecret,
    UpPlan,
)

# If a node's resources have different actions, the node is reported with the first matching action in this list.
_ACTION_PRECEDENCE: tuple[Action, ...] = ("replace", "delete", "create", "import", "start", "update")
_NODE_ACTIONS = ("create", "import", "start", "replace", "delete", "change", "unchanged")


def build_plan(cluster: Cluster, dry_run: DryRunAdapters, *, mesh: str, targets: Collection[str] = ()) -> UpPlan:
    """Build a plan from the results of a dry run. `mesh` is the title of the phase that updates the WireGuard peers."""
    plan, steps = cluster.plan, dry_run.changes
    if all(step.title in MESH_TEST for step in steps):  # the mesh test changes nothing, and it runs after every reboot
        steps = []
    machines = [change for change in dry_run.machines if change.action != "keep"]
    born = {x.node for x in machines if x.kind == SERVER and x.action in ("create", "replace", "import")}
    coming = {*plan.add, *born}
    new = [lease.name for lease in plan.leases if lease.name in coming]
    gone = [lease.name for lease in plan.remove]
    return UpPlan(
        cluster=cluster.spec.name,
        kubernetes=cluster.version,
        targets=sorted(targets),
        add=plan.add,
        keep=plan.keep,
        remove=gone,
        leases=[
            PlannedLease(node=lease.name, role=lease.role, provider=lease.provider, mesh=lease.mesh_address, pods=lease.pod_cidr)
            for lease in plan.leases
        ],
        machines=machines,
        drift=[change for change in dry_run.machines if change.action == "keep" and change.cause],
        mesh=MeshChange(new=new, gone=gone, peers=_list_nodes_with_new_peers(cluster, steps, mesh, coming)),
        objects=_list_node_object_changes(cluster, born),
        steps=[PlannedStep(phase=step.phase, node=step.node, title=step.title, predicted=step.predicted) for step in steps],
        summary=_count_actions(cluster, machines, steps),
    )


def add_deferred_removals(
    plan: UpPlan,
    nodes: Plan,
) -> UpPlan:
    """Record in the plan which nodes are removed only after the new nodes are Ready.

    `nodes` is the node plan in which the dry run has stored those removals.
    """
    later = nodes.later
    if not later:
        return plan
    objects = [replace(row, detail="drained when the new nodes are Ready") if row.name in later else row for row in plan.objects]
    return replace(plan, later=later, successors=nodes.successors, objects=objects)


def add_addon_changes(plan: UpPlan, addons: Sequence[AddonPlan]) -> UpPlan:
    """Add the addons' object changes to the plan, and count them by action in the summary."""
    count = Counter(change.action for addon in addons for change in addon.changes)
    return replace(plan, addons=addons, summary=replace(plan.summary, addons=dict(sorted(count.items()))))


def _list_nodes_with_new_peers(cluster: Cluster, steps: Iterable[DryRunStep], mesh: str, new: Collection[str]) -> list[str]:
    """List the existing nodes whose WireGuard peers will change, in the plan's node order, because `steps` is unordered."""
    busy = {step.node for step in steps if step.phase == mesh}
    return [lease.name for lease in cluster.plan.leases if lease.name in busy and lease.name not in new]


def _list_node_object_changes(cluster: Cluster, born: Collection[str]) -> list[NodeChange]:
    """List the Node objects that will be created, replaced or deleted in Kubernetes."""
    found = []
    added = set(cluster.plan.add)
    for lease in cluster.plan.leases:
        if lease.name in added or lease.name in born:
            taints = next((pool.taints for pool in cluster.spec.pools if pool.name == lease.pool), ())
            action = "create" if lease.name in added else "replace"
            if action == "replace" and not cluster.record.node(lease.name).joined:
                action = "create"
            detail = f"{lease.role}{', taints ' + ', '.join(taints) if taints else ''}"
            found.append(NodeChange(action=action, name=lease.name, detail=detail))
    going = [lease.name for lease in cluster.plan.remove]
    return [*found, *(NodeChange(action="delete", name=name, detail="drained first") for name in going)]


def _count_actions(cluster: Cluster, machines: Sequence[MachineChange], steps: Iterable[DryRunStep]) -> Counts:
    """Count the nodes by planned action. Resources that belong to no node are counted separately in `resources`."""
    plan = cluster.plan
    fate: dict[str, str] = {lease.name: "delete" for lease in plan.remove}
    last = {change.node: change.action for change in machines if change.kind == SERVER}
    deleted = {*fate, *(change.node for change in machines if change.kind == SERVER and change.action == "delete")}
    fate |= {name: "replace" for name in deleted if last.get(name) == "create"}  # recreated in a later batch
    for action in _ACTION_PRECEDENCE:
        for change in machines:
            if change.node and change.action == action and (change.kind == SERVER or action == "update"):
                fate.setdefault(change.node, "change" if action == "update" else action)
    busy = {step.node for step in steps if step.node}
    for lease in plan.leases:
        fate.setdefault(lease.name, "change" if lease.name in busy else "unchanged")
    count = Counter(fate.values())
    shared = Counter(change.action for change in machines if not change.node)
    return Counts(nodes={action: count[action] for action in _NODE_ACTIONS}, resources=dict(sorted(shared.items())))


def serialize_plan(plan: UpPlan) -> dict[str, Any]:
    """Convert a plan to the JSON data that `--output json` prints and plan files store."""
    managed = plan.managed
    optional = {
        "accounts": [asdict(account) for account in plan.accounts],
        "later": list(plan.later),
        "successors": list(plan.successors),
        "drift": [_serialize_machine(change) for change in plan.drift],
        "managed": managed and {**managed.support, "notes": list(managed.notes), "losses": list(managed.losses)},
        "kept_volumes": [asdict(volume) for volume in plan.kept_volumes],
        "moved_volumes": [volume.as_dict() for volume in plan.moved_volumes],
        "rebuilt_volumes": [volume.as_dict() for volume in plan.rebuilt_volumes],
        "secrets": [asdict(secret) for secret in plan.secrets],
        "bill": plan.bill
        and {"before": _serialize_bill_items(plan.bill.before), "after": _serialize_bill_items(plan.bill.after)},
        "saved": plan.saved and asdict(plan.saved),
    }
    return {
        "cluster": plan.cluster,
        "kubernetes": plan.kubernetes,
        "targets": list(plan.targets),
        "add": list(plan.add),
        "keep": list(plan.keep),
        "remove": list(plan.remove),
        "leases": [asdict(lease) for lease in plan.leases],
        "machines": [_serialize_machine(change) for change in plan.machines],
        "mesh": asdict(plan.mesh),
        "objects": [asdict(change) for change in plan.objects],
        "steps": [{"phase": x.phase, "node": x.node, "title": mask(x.title), "predicted": x.predicted} for x in plan.steps],
        "summary": _serialize_counts(plan.summary),
        "volumes": [volume.as_dict() for volume in plan.volumes],
        "outage": plan.outage.as_dict(),
        "addons": [addon.as_dict() for addon in plan.addons],
        **{key: value for key, value in optional.items() if value},
    }


def _serialize_machine(change: MachineChange) -> dict[str, Any]:
    row = {**asdict(change), "cause": list(change.cause)}
    if change.price is None:
        del row["price"], row["currency"]
    return row


def _serialize_bill_items(items: Sequence[BillItem]) -> dict[str, Any]:
    unpriced = sum(item.count for item in items if item.price is None)
    return {"items": [asdict(item) for item in items], "monthly": sum_prices_by_currency(items), "unpriced": unpriced}


def _serialize_counts(counts: Counts) -> dict[str, Any]:
    data: dict[str, Any] = {**counts.nodes, "resources": counts.resources}
    if counts.pools is not None:
        data["pools"] = counts.pools
    if counts.addons:
        data["addons"] = counts.addons
    return data


def parse_plan(data: Mapping[str, Any]) -> UpPlan:
    """Parse the JSON of a plan. Keys may be missing in a run that the web UI stored with an earlier release."""
    return UpPlan(
        cluster=data.get("cluster", ""),
        kubernetes=data.get("kubernetes", ""),
        targets=data.get("targets", ()),
        accounts=[PlannedAccount(**row) for row in data.get("accounts", ())],
        add=data.get("add", ()),
        keep=data.get("keep", ()),
        remove=data.get("remove", ()),
        later=data.get("later", ()),
        successors=data.get("successors", ()),
        leases=[PlannedLease(**row) for row in data["leases"]],
        machines=[_read_machine(row) for row in data["machines"]],
        drift=[_read_machine(row) for row in data.get("drift", ())],
        mesh=MeshChange(**data["mesh"]),
        objects=[NodeChange(**row) for row in data["objects"]],
        steps=[PlannedStep(**row) for row in data["steps"]],
        summary=_read_counts(data["summary"]),
        managed=_read_managed(data["managed"]) if "managed" in data else None,
        volumes=[_read_volume(row) for row in data.get("volumes", ())],
        kept_volumes=[RestoredVolume(**row) for row in data.get("kept_volumes", ())],
        moved_volumes=[_read_volume(row) for row in data.get("moved_volumes", ())],
        rebuilt_volumes=[_read_volume(row) for row in data.get("rebuilt_volumes", ())],
        outage=parse_outages(data["outage"]) if "outage" in data else Outages(),
        addons=[_read_addon(row) for row in data.get("addons", ())],
        secrets=[StoredSecret(**row) for row in data.get("secrets", ())],
        bill=_read_bill(data["bill"]) if "bill" in data else None,
        saved=PlanFile(**data["saved"]) if "saved" in data else None,
    )


def _read_machine(row: Mapping[str, Any]) -> MachineChange:
    return replace(MachineChange(**row), cause=tuple(row["cause"]))


def _read_bill(row: Mapping[str, Any]) -> Bill:
    before, after = ([BillItem(**item) for item in row[side]["items"]] for side in ("before", "after"))
    return Bill(before=before, after=after)


def _read_counts(row: Mapping[str, Any]) -> Counts:
    nodes = {action: row[action] for action in _NODE_ACTIONS}
    return Counts(nodes=nodes, resources=row.get("resources", {}), addons=row.get("addons", {}), pools=row.get("pools"))


def _read_managed(row: Mapping[str, Any]) -> ManagedPlan:
    support = {key: value for key, value in row.items() if key not in ("losses", "notes")}
    return ManagedPlan(losses=row["losses"], notes=row["notes"], support=support)


def _read_volume(row: Mapping[str, Any]) -> Volume:
    facts = {key: row[key] for key in ("claim", "bound", "size", "path", "gone")}
    is_host_path = row.get("title", "").startswith(HOST_PATH_DATA)
    return Volume(name=row["volume"], nodes=tuple(row["nodes"]), is_host_path=is_host_path, **facts)


def _read_addon(row: Mapping[str, Any]) -> AddonPlan:
    return AddonPlan(
        name=row["name"],
        version=row["version"],
        digest=row["digest"],
        tested=row.get("tested", "unknown"),
        secrets_digest=row["secrets_digest"],
        predicted=row["predicted"],
        objects=tuple(_read_object(change) for change in row["objects"]),
        losses=tuple(_read_loss(loss) for loss in row.get("losses", ())),
    )


def _read_loss(row: Mapping[str, Any]) -> AddonLoss:
    return AddonLoss(kind=row["kind"], namespace=row["namespace"], name=row["name"], text=row["text"], needs=row["needs"])


def _read_object(row: Mapping[str, Any]) -> ObjectChange:
    return ObjectChange(
        action=row["action"],
        kind=row["kind"],
        namespace=row["namespace"],
        name=row["name"],
        fields=tuple((path, "", "") for path in row["fields"]),  # the JSON has no values
        random=tuple(row["random"]),
        hook=row["hook"],
    )
