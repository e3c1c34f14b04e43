"""Checks who may see and start runs, and reads a run with all its details."""

from __future__ import annotations

import asyncio
from typing import Any

from pydantic import Field

from sloth.fleet import ClusterInfo
from sloth.fleet.unified_plan_view import PlanView, build_plan_view
from sloth.model.shared_cli_flag_names import allows_data_loss
from sloth.web import permissions
from sloth.web.caller_and_session_types import Caller
from sloth.web.failures import Refusal
from sloth.web.runs.continuation import find_follow_up
from sloth.web.runs.run_files import RunFolder, Start
from sloth.web.runs.store import Run, RunStore, describe_run
from sloth.web.shared_server_state import Server


class RunDetail(Run):
    """A run with its outcome."""

    request: dict[str, Any]
    notes: list[str] = Field(description="What is written to the spec's file for it.")
    warnings: list[str]
    result: Any = Field(description="`data` of the command's JSON output.")
    plan: PlanView | None
    needs_pull_request: bool = Field(
        default=False, description="It plans an edit of a spec that Git rules, and cannot be confirmed."
    )
    is_finished: bool = Field(
        default=False, description="It did not succeed, but nothing is left to continue. `next` is the run that has continued it."
    )
    asks_with_losses: bool = Field(description="Its question names lost data, so its confirmation needs `lose_volumes`.")


async def authorize(server: Server, caller: Caller, cluster: str, verb: permissions.Verb, subject: permissions.Subject) -> None:
    """Require the permission `verb` on `subject`. The owner needs no client, because the cluster may be down or not exist yet.

    Raises SlothError.
    """
    if not caller.actor.is_owner:
        async with server.clusters.open(cluster, caller.actor) as client:
            await permissions.require_permission(caller, client, verb, subject)


def require_record(cluster: ClusterInfo) -> None:
    """Raise Refusal (409) unless sloth created the cluster."""
    if cluster.source != "record":
        summary = f"{cluster.name} was not created by sloth, so sloth cannot operate its nodes"
        raise Refusal(409, "web/no-record", summary, hint="use the tool that created it")


async def open_run(server: Server, caller: Caller, run: str) -> tuple[RunFolder, Start]:
    """Return the directory and the start data of a run. Raises SlothError, also if the caller may not read the run."""
    folder, start = await asyncio.to_thread(RunStore(server.folder).find, run)
    await authorize(server, caller, start.cluster, "get", "runs")
    return folder, start


def read_run_detail(server: Server, folder: RunFolder, start: Start) -> RunDetail:
    """Read a run with its request, plan, result and warnings. Raises OSError."""
    run = describe_run(folder, start)
    envelope = {} if run.state == "running" else folder.read_result()
    sequel = find_follow_up(server, run, start)
    return RunDetail(
        **dict(run) | {"next": sequel.next},
        is_finished=sequel.is_finished,
        request=start.request,
        notes=start.notes,
        warnings=envelope.get("warnings", []),
        result=envelope.get("data"),
        plan=build_plan_view(envelope),
        needs_pull_request=start.needs_pull_request,
        asks_with_losses=start.preview and allows_data_loss(start.words),
    )
