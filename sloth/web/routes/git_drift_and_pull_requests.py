"""Routes for drift and for pull requests. Both use this machine's state, checkout and token, so only the owner may use them."""

from __future__ import annotations

from asyncio import to_thread
from collections.abc import Sequence
from dataclasses import replace

from fastapi import APIRouter, Depends
from pydantic import BaseModel

from sloth.assistant.answer_drift_question import find_drift
from sloth.files.parse_yaml_like_go import decode_yaml_bytes
from sloth.fleet.changes.apply_uploaded_manifests import Upload
from sloth.fleet.changes.edit import Edit
from sloth.fleet.changes.parse_manifests import read_manifest, read_manifests
from sloth.fleet.plans.propose import load_plan_and_fix
from sloth.fleet.request_scope import Scope
from sloth.fleet.spec_source import choose_spec_source
from sloth.gitops.manifest_editing import build_unwritable_error
from sloth.gitops.open_pull_request import Proposal, propose_files
from sloth.gitops.write_changes import EditObject, FileChange, RewriteSpec
from sloth.kube.applying.plan_types import build_inventory_entry
from sloth.model.change import ApplyManifests, RunOperation
from sloth.model.drift import Drifted
from sloth.runtime.git_manifest_diff import format_object_name
from sloth.runtime.locate_spec_in_git import has_repository
from sloth.web.failures import Refusal
from sloth.web.route_dependencies import CallerDep, ClusterDep, ScopeDep, ServerDep
from sloth.web.routes.apply_edit_undo import PlannerDep
from sloth.web.runs.authorize_and_read_run import open_run, require_record
from sloth.web.runs.request_body_models import parse_request
from sloth.web.runs.store_pending_spec_edit import load_edit

router = APIRouter(prefix="/clusters/{cluster}", tags=["git"])


async def _require_owner(caller: CallerDep, cluster: ClusterDep) -> None:
    if not caller.actor.is_owner:
        summary, hint = "a server for a team uses no repository", "run `sloth propose` or `sloth status --drift` on your machine"
        raise Refusal(403, "web/owner-only", summary, hint=hint)
    require_record(cluster)


_OWNER = [Depends(_require_owner)]


class Repository(BaseModel):
    """Whether you can propose changes of this cluster as pull requests."""

    available: bool


class Drift(BaseModel):
    """The differences that `sloth status --drift` lists."""

    severity: str
    drift: list[Drifted]


@router.get("/repository")
async def get_repository(server: ServerDep, caller: CallerDep, cluster: ClusterDep) -> Repository:
    """Report whether you can propose changes as pull requests, without contacting the repository."""
    options = replace(server.clusters.options, cluster=cluster.name_in_source)
    return Repository(available=caller.actor.is_owner and cluster.source == "record" and await to_thread(has_repository, options))


@router.get("/drift", dependencies=_OWNER)
async def get_drift(scope: ScopeDep) -> Drift:
    """Compare machines, nodes and addons with the spec, and manifests with Git. The request contacts every node."""
    return Drift.model_validate((await find_drift(scope)).data)


@router.post("/proposals/{digest}/pull-request", dependencies=_OWNER)
async def publish_proposal(scope: ScopeDep, digest: str) -> Proposal:
    """Open or update the pull request for a plan that the assistant has proposed."""
    fix = (await load_plan_and_fix(scope, digest))[1]
    return await _publish_pull_request(scope, fix.changes, fix.title)


@router.post("/plans/{digest}/pull-request", dependencies=_OWNER)
async def publish_plan(scope: ScopeDep, planner: PlannerDep, digest: str) -> Proposal:
    """Open or update the pull request for one of your plans of an edit or an apply."""
    source = await planner.find_source(digest)
    if isinstance(source, Edit):
        original, edited = [(await read_manifest("editor", text)).object for text in source.content]
        return await _publish_pull_request(
            scope, [EditObject(original=original, edited=edited)], f"Edit {format_object_name(build_inventory_entry(original))}"
        )
    if not isinstance(source, Upload):
        raise build_unwritable_error(f"{'an undo' if source.verb == 'undo' else 'a rollback'} has no file: revert its commit")
    first, *others = [format_object_name(build_inventory_entry(each.object)) for each in await read_manifests(source.files)]
    changes = [ApplyManifests(text=decode_yaml_bytes(text), namespace=source.namespace) for _, text in source.files]
    return await _publish_pull_request(scope, changes, f"Apply {first}" + (f" and {len(others)} more" if others else ""))


@router.post("/runs/{run}/pull-request", dependencies=_OWNER)
async def publish_run(server: ServerDep, caller: CallerDep, scope: ScopeDep, run: str) -> Proposal:
    """Open or update the pull request for a preview: an edited spec, `nodes-add`, `addons-install`, or `up` (the checkout)."""
    folder, start = await open_run(server, caller, run)
    if start.cluster != scope.cluster.name:
        raise Refusal(404, "web/run-not-found", "this run is of another cluster", hint="open the cluster's list of runs")
    if file := start.edited_spec:
        source = await to_thread(choose_spec_source, server.clusters.options, start.cluster, "needed")
        edit = await to_thread(load_edit, folder, source, by_owner=caller.actor.is_owner)
        change = RewriteSpec(position=source.spec.files.index(file), original=edit.before[file], edited=edit.texts[file])
        return await _publish_pull_request(scope, [change], f"Edit the spec of {start.cluster}")
    request = parse_request(start.request)
    if request.verb == "up":
        return await _publish_pull_request(scope, None, "")
    return await _publish_pull_request(scope, [RunOperation(verb=request.verb, values=request.as_dict())], request.title)


async def _publish_pull_request(scope: Scope, changes: Sequence[FileChange] | None, title: str) -> Proposal:
    return await to_thread(propose_files, replace(scope.options, log_file=False), changes, title=title, publish=True)
