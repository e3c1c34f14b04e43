"""Routes that start, watch, confirm, stop and continue runs, which are sloth commands started from the web UI."""

from __future__ import annotations

from asyncio import to_thread
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Annotated

from fastapi import APIRouter, Depends, FastAPI, Request
from pydantic import BaseModel, Field

from sloth.fleet.plans import allowed_operations
from sloth.fleet.plans.widen_fix_to_application import require_operation_permission
from sloth.fleet.request_scope import open_scope
from sloth.kube.audit.auditor import person
from sloth.model.progress_event_types import Event
from sloth.web.caller_and_session_types import Caller
from sloth.web.route_dependencies import CallerDep, ClusterDep, Page, PagingDep, ServerDep
from sloth.web.runs.authorize_and_read_run import RunDetail, authorize, open_run, read_run_detail, require_record
from sloth.web.runs.continuation import choose_continuation, describe_repetition
from sloth.web.runs.demo_launcher import DemoLauncher
from sloth.web.runs.launcher import Launcher, get_question_request
from sloth.web.runs.progress_board import parse_event_line
from sloth.web.runs.request_body_models import RunRequest, get_required_permission, parse_request
from sloth.web.runs.run_files import RunFolder, Start
from sloth.web.runs.store import Run, RunStore, describe_run
from sloth.web.shared_server_state import Server


@asynccontextmanager
async def _provide_launcher(app: FastAPI) -> AsyncIterator[dict[str, Launcher]]:
    server = app.state.server
    launcher = DemoLauncher if server.demo else Launcher
    yield {"launcher": launcher(server.clusters.options, RunStore(server.folder))}


async def _get_launcher(request: Request) -> Launcher:
    launcher: Launcher = request.state.launcher
    return launcher


async def _open_run(server: ServerDep, caller: CallerDep, run: str) -> tuple[RunFolder, Start]:
    return await open_run(server, caller, run)


async def _get_user_name(caller: CallerDep) -> str:
    return caller.actor.name or person()


router = APIRouter(tags=["runs"], lifespan=_provide_launcher)
LauncherDep = Annotated[Launcher, Depends(_get_launcher)]
RunDep = Annotated[tuple[RunFolder, Start], Depends(_open_run)]
UserDep = Annotated[str, Depends(_get_user_name)]  # as the audit log names them


async def _authorize_request(server: Server, caller: Caller, cluster: str, request: allowed_operations.Request) -> None:
    await authorize(server, caller, cluster, "create", get_required_permission(request))
    if (request.operation.on_application or request.operation.right == "addons") and not caller.actor.is_owner:
        async with open_scope(server.clusters, cluster, caller.actor) as scope:
            if scope.cluster.source == "record":
                await require_operation_permission(scope, request)


async def _authorize_run_change(server: ServerDep, caller: CallerDep, found: RunDep) -> None:
    await _authorize_request(server, caller, found[1].cluster, parse_request(found[1].request))
    if found[1].edited_spec:
        await authorize(server, caller, found[1].cluster, "create", "specs")


class Confirmation(BaseModel):
    """A yes to the plan or question of one run."""

    lose_volumes: bool = Field(default=False, description="Also if the data of the listed volumes is lost.")


@router.post("/clusters/{cluster}/runs", status_code=202)
async def start_run(
    request: RunRequest, *, server: ServerDep, caller: CallerDep, cluster: ClusterDep, launcher: LauncherDep, by: UserDep
) -> Run:
    """Start a verb. If the run is a `preview`, nothing changes until you confirm it."""
    checked = parse_request(request.model_dump())
    await _authorize_request(server, caller, cluster.name, checked)
    if not server.demo:
        require_record(cluster)
    return await to_thread(launcher.start, cluster.name, checked, by)


@router.get("/clusters/{cluster}/runs")
async def list_runs(server: ServerDep, caller: CallerDep, cluster: ClusterDep, paging: PagingDep) -> Page[Run]:
    """The runs that were started here, newest first, without previews."""
    await authorize(server, caller, cluster.name, "list", "runs")
    return paging.cut(await to_thread(RunStore(server.folder).list, cluster.name))


@router.get("/runs/{run}")
async def get_run(server: ServerDep, found: RunDep) -> RunDetail:
    """A run with its plan, question, result or errors."""
    return await to_thread(read_run_detail, server, *found)


@router.get("/runs/{run}/lines")
async def list_run_lines(found: RunDep, paging: PagingDep) -> Page[Event]:
    """The events of `--log-format json`. While the run is at work, `continue` is never empty: ask again with it."""

    def read_page(folder: RunFolder, offset: int) -> Page[Event]:
        running = folder.is_running()
        lines, end = folder.read_lines(offset, paging.limit)
        more = running or folder.read_lines(end, 1)[0]
        return Page(items=[parse_event_line(line) for line in lines], token=str(end) if more else "")

    paging.cut([])  # refuses a token that is no number
    return await to_thread(read_page, found[0], int(paging.token or 0))


@router.post("/runs/{run}/confirm", status_code=202, dependencies=[Depends(_authorize_run_change)])
async def confirm_run(
    found: RunDep, caller: CallerDep, launcher: LauncherDep, by: UserDep, confirmation: Confirmation | None = None
) -> Run:
    """Carry out the plan of a `planned` run, or answer the question of an `asking` one. Returns the run that does the work."""
    lose_volumes = bool(confirmation and confirmation.lose_volumes)
    return await to_thread(launcher.confirm, *found, by, lose_volumes=lose_volumes, by_owner=caller.actor.is_owner)


@router.post("/runs/{run}/question", status_code=202, dependencies=[Depends(_authorize_run_change)])
async def preview_question(found: RunDep, launcher: LauncherDep, by: UserDep) -> Run:
    """For a preview that stopped at its losses, start one that names them in its question. It changes nothing."""
    start = found[1]
    request = get_question_request(await to_thread(describe_run, *found), start)
    return await to_thread(launcher.start, start.cluster, request, by, with_losses=True, continues=start.continues)


@router.post("/runs/{run}/stop", status_code=202, dependencies=[Depends(_authorize_run_change)])
async def stop_run(found: RunDep, launcher: LauncherDep, by: UserDep) -> Run:
    """Ctrl-C: the current steps finish, and nothing new starts. A second call ends it at once."""
    return await to_thread(launcher.stop, *found, by)


@router.post("/runs/{run}/continue", status_code=202, dependencies=[Depends(_authorize_run_change)])
async def continue_run(server: ServerDep, caller: CallerDep, found: RunDep, launcher: LauncherDep, by: UserDep) -> Run:
    """Plan the rest of a run that did not succeed: the same verb, or `up` after a half-done change of nodes.

    The result is a preview, so nothing changes until you confirm it.
    """
    folder, start = found
    request = await to_thread(choose_continuation, server, await to_thread(describe_run, *found), start)
    await _authorize_request(server, caller, start.cluster, request)
    first = start.continues or folder.id
    if request.operation.has_preview:
        return await to_thread(launcher.start, start.cluster, request, by, continues=first)
    plan = await describe_repetition(server, caller, start.cluster, request)
    return await to_thread(launcher.offer_repetition, start.cluster, request, by, plan, continues=first)
