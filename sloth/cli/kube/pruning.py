"""Finds the previously applied objects that the manifests no longer have, for `apply --prune` with `--selector` or `--all`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from sloth.kube.applying.apply_set_members import has_keep_annotation
from sloth.kube.applying.data_loss_consent import add_losses
from sloth.kube.applying.field_takeover import list_manager_entries
from sloth.kube.applying.plan_types import Change, Plan, build_inventory_entry
from sloth.kube.resource import Resource
from sloth.kube.well_known_annotations_kinds import KINDS_WITH_CONTENT, LAST_APPLIED
from sloth.kube.wire import Object

if TYPE_CHECKING:
    from sloth.kube import Client

# The default allowlist of kubectl (pkg/util/prune/prune.go); the last two only without --namespace.
_KINDS = (
    "configmaps endpoints persistentvolumeclaims pods replicationcontrollers secrets services jobs cronjobs ingresses "
    "daemonsets deployments replicasets statefulsets namespaces persistentvolumes"
)
# Sets, their history, addons and tenants are pruned by their own commands.
_FOREIGN_LABELS = ("applyset.kubernetes.io/", "sloth.dev/")


def find_prunable(
    client: Client, plan: Plan, labels: str, allowlist: Sequence[str], *, namespace: str, guarded: bool
) -> list[Change]:
    """Find the objects to prune in the manifests' namespaces and in `namespace`.

    With `guarded`, namespaces and CRDs are deleted too. Raises SlothError.
    """
    kinds = [client.resource(name.removeprefix("core/")) for name in allowlist or _KINDS.split()]
    namespaces = sorted({each.entry.namespace for each in plan.changes if each.entry.namespace} | {namespace} - {""})
    seen = {each.entry.key for each in plan.changes}
    changes = []
    for kind in kinds:
        searched_namespaces = namespaces if kind.namespaced else [] if namespace and not allowlist else [""]
        for item in (item for searched in searched_namespaces for item in client.list(kind, searched or None, labels=labels)):
            entry = build_inventory_entry(item, item)
            if entry.key not in seen and _was_applied(item, client.manager):
                seen.add(entry.key)
                changes.append(
                    Change("keep" if _is_exempt_from_pruning(kind, item, guarded=guarded) else "delete", entry, live=item)
                )
    return list(client.run(add_losses(changes, (client.manager,))))


def _was_applied(item: Object, manager: str) -> bool:
    meta = item["metadata"]
    if meta.get("ownerReferences") or any(key.startswith(_FOREIGN_LABELS) for key in meta.get("labels") or ()):
        return False
    ours = any((each.get("manager"), each.get("operation")) == (manager, "Apply") for each in list_manager_entries(item))
    return ours or LAST_APPLIED in (meta.get("annotations") or {})


def _is_exempt_from_pruning(kind: Resource, item: Object, *, guarded: bool) -> bool:
    return has_keep_annotation(item) or (kind.kind in KINDS_WITH_CONTENT and not guarded)
