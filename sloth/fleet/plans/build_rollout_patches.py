"""Builds the patches that restart or roll back a workload."""

from __future__ import annotations

from datetime import UTC, datetime

from sloth.fleet.changes.parse_manifests import check_path_segments
from sloth.fleet.plans.allowed_operations import Values
from sloth.fleet.request_scope import Scope
from sloth.kube import AsyncClient
from sloth.kube.merge_patch import create_merge_patch
from sloth.kube.wire import Object
from sloth.kube.workloads import revisions
from sloth.model.change import PatchObject


async def build_rollout_patch(scope: Scope, verb: str, values: Values) -> PatchObject:
    """Build the patch for `rollout-restart` or `rollout-undo`. Raises SlothError."""
    rollout, namespace = scope.client.rollout, values.namespace or scope.namespace
    check_path_segments(namespace)
    resource, item = await rollout.workload(values.kind, values.name, namespace or None)
    if verb == "rollout-restart":
        patch = build_restart_patch(datetime.now(UTC))
    else:
        patch = await build_rollback_patch(scope.client, item, int(values.to))
    target = {"kind": resource.full_name, "name": values.name, "namespace": item["metadata"]["namespace"]}
    return PatchObject(**target, patch=patch, how="merge")


def build_restart_patch(at: datetime) -> Object:
    annotations = {"kubectl.kubernetes.io/restartedAt": f"{at:%Y-%m-%dT%H:%M:%SZ}"}
    return {"spec": {"template": {"metadata": {"annotations": annotations}}}}


async def build_rollback_patch(client: AsyncClient, item: Object, to: int) -> Object:
    """Return a rollback's merge patch. As in kubectl, a Deployment's own annotations are restored too. Raises SlothError."""
    meta = item["metadata"]
    history = await client.rollout.history(f"{item['apiVersion']}/{item['kind']}", meta["name"], meta["namespace"])
    wanted = revisions.select_revision(history, to, f"{item['kind'].lower()}/{meta['name']}")
    template = create_merge_patch(item["spec"]["template"], wanted.template)
    annotations = create_merge_patch(meta.get("annotations") or {}, revisions.restore_annotations(wanted, item))
    patch: Object = {"spec": {"template": template}}
    if template and annotations:
        patch["metadata"] = {"annotations": annotations}
    return patch
