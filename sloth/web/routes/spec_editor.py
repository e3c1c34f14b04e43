"""Routes that edit the spec of an existing cluster: read the text, validate an edit, and plan the edit."""

from __future__ import annotations

from asyncio import to_thread

from fastapi import APIRouter, Depends
from pydantic import BaseModel, Field

from sloth.fleet.plans.spec_editor import FileText, list_diff_lines, list_editable_files, prepare_edit, read_files_for_editor
from sloth.fleet.spec_source import choose_spec_source
from sloth.web.read_only import build_read_only_error
from sloth.web.route_dependencies import CallerDep, ClusterDep, ServerDep
from sloth.web.routes.runs import LauncherDep, UserDep
from sloth.web.runs.authorize_and_read_run import authorize, require_record
from sloth.web.runs.store import Run


async def _require_edit_permission(server: ServerDep, caller: CallerDep, cluster: ClusterDep) -> None:
    """Require the permission to edit specs, even for reading.

    A spec names hosts and commands, and may contain a secret that sloth does not recognize.
    """
    if server.read_only:
        raise build_read_only_error()
    await authorize(server, caller, cluster.name, "create", "specs")
    require_record(cluster)


router = APIRouter(tags=["specs"], prefix="/clusters/{cluster}/spec", dependencies=[Depends(_require_edit_permission)])


class SpecFiles(BaseModel):
    """The files of a spec. Later files override earlier files."""

    files: list[FileText]
    editable: list[str] = Field(description="The files that you may edit.")
    ruled_by_git: bool = Field(description="Whether edits must go through a pull request.")


class CheckedEdit(BaseModel):
    """A valid edit that you may make."""

    notes: list[str]
    warnings: list[str]
    diff: list[str] = Field(description="Lines of a unified diff, without secrets.")


@router.get("/files")
async def get_spec_files(server: ServerDep, caller: CallerDep, cluster: ClusterDep) -> SpecFiles:
    """Return the text of the spec's files, with placeholders for secrets."""
    source = await to_thread(choose_spec_source, server.clusters.options, cluster.name, "needed")
    by_owner = caller.actor.is_owner
    editable = list_editable_files(source.spec, by_owner=by_owner) if by_owner or not source.is_managed_by_git else []
    return SpecFiles(
        files=await to_thread(read_files_for_editor, source.spec), editable=editable, ruled_by_git=source.is_managed_by_git
    )


@router.post("/validate")
async def validate_spec_edit(typed: FileText, server: ServerDep, caller: CallerDep, cluster: ClusterDep) -> CheckedEdit:
    """Validate the new text of one spec file. Nothing is saved."""
    source = await to_thread(choose_spec_source, server.clusters.options, cluster.name, "needed")
    edit = await to_thread(prepare_edit, source.spec, typed, by_owner=caller.actor.is_owner)
    return CheckedEdit(
        notes=list(edit.notes), warnings=list(edit.loaded.warnings), diff=await to_thread(list_diff_lines, edit, typed)
    )


@router.post("/plans", status_code=202)
async def plan_spec_edit(
    typed: FileText, *, server: ServerDep, caller: CallerDep, cluster: ClusterDep, launcher: LauncherDep, by: UserDep
) -> Run:
    """Start the plan for the new text of one file. Confirming that run saves the file and runs `up`."""
    await authorize(server, caller, cluster.name, "create", "clusters")
    return await to_thread(launcher.start_spec_edit, cluster.name, typed, by, by_owner=caller.actor.is_owner)
