"""Checks the manifests that a dry run cannot validate yet, because they depend on another part of the same commit."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from sloth.errors import ConnectError, KubernetesError, ManyErrors, SlothError, flat, raise_all
from sloth.kube import ApiError, Client
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.report_schema_violations import checked, collect_crd_schemas
from sloth.kube.losses.object_properties import group_of, is_custom
from sloth.model.up_plan import UpPlan
from sloth.runtime.git_manifest_diff import compare_commit_with_cluster, list_changes
from sloth.runtime.read_commit_files import GitFiles

_DEFINITION = "CustomResourceDefinition"
_UNAVAILABLE = (502, 503, 504)


def compare_commit(files: GitFiles, client: Client) -> Proposal:
    """Compare the manifests with the cluster, and check each that would be written. Raises SlothError, ManyErrors."""
    proposal = compare_commit_with_cluster(files, client)
    changing = {change.entry.name for change in list_changes(proposal) if change.entry.kind == _DEFINITION}
    schemas = collect_crd_schemas([manifest for manifest in files.manifests if manifest.name in changing])
    schemas = {kind: replace(schema, root=_allow_defaults(schema.root)) for kind, schema in schemas.items()}
    findings = checked([manifest for manifest in files.manifests if manifest.kind in schemas], schemas, ()).findings
    if findings:
        summary = "objects do not fit the definitions that come with them; no manifest was applied"
        raise KubernetesError("kube/invalid", summary, detail="\n".join(findings), hint="correct these fields in Git")
    return proposal


def precheck_manifests(files: GitFiles, client: Client, plan: UpPlan) -> None:
    """Reject manifests that are invalid regardless of the spec changes in the same commit. Raises SlothError, ManyErrors."""
    if not files.manifests:
        return
    try:
        compare_commit(_drop_addon_dependent_objects(files, client, plan), client)
    except (SlothError, ManyErrors) as failure:
        lasting = [error for error in flat([failure]) if not _may_be_fixed_by(plan, error)]
        raise_all("not everything can be applied; nothing was changed", lasting)


def _drop_addon_dependent_objects(files: GitFiles, client: Client, plan: UpPlan) -> GitFiles:
    """Leave out the custom objects whose definitions the plan's addons may bring or change."""
    if not plan.addons:
        return files
    redefined = {change.name.partition(".")[2] for addon in plan.addons for change in addon.changes if change.kind == _DEFINITION}
    # An operator may define its kinds when it starts, so the plan does not name them all.
    known = {f"{resource.api_version}/{resource.kind}" for resource in client.resources()} | collect_crd_schemas(
        files.manifests
    ).keys()
    independent = [
        manifest
        for manifest in files.manifests
        if not is_custom(manifest.object) or (manifest.kind in known and group_of(manifest.object) not in redefined)
    ]
    return replace(files, manifests=independent)


def _may_be_fixed_by(plan: UpPlan, error: SlothError) -> bool:
    """Return whether applying `plan` may fix the error: a server is down, or an addon may create a missing namespace."""
    if not isinstance(error, ApiError):
        return isinstance(error, ConnectError)
    if error.status in _UNAVAILABLE or "failed calling webhook" in f"{error.summary} {error.detail}":
        return True
    return bool(plan.addons) and error.status == 404 and error.code != "kube/unknown-kind"


def _allow_defaults(schema: Any) -> Any:
    """Copy a schema, making fields with a default optional. The API server fills in defaults before validation."""
    if not isinstance(schema, dict):
        return schema
    copy = {key: _allow_defaults(value) for key, value in schema.items()}
    if isinstance(schema.get("required"), list):
        properties = schema.get("properties") or {}
        copy["required"] = [name for name in schema["required"] if "default" not in properties.get(name, ())]
    return copy
