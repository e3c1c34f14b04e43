"""Routes for an application's graphs, variables and data. Changes are plans, which `POST …/actions/DIGEST/approve` applies."""

from __future__ import annotations

from asyncio import to_thread

from fastapi import APIRouter
from pydantic import BaseModel, Field

from sloth.fleet.plans.app_settings import SettingsChange, build_configure_operation
from sloth.fleet.plans.planned_change import refuse_change
from sloth.fleet.plans.widen_fix_to_application import build_application_fix
from sloth.fleet.request_scope import Scope
from sloth.model.change import RunOperation
from sloth.web.action_buttons import ButtonPlan, plan_button_action
from sloth.web.failures import Refusal
from sloth.web.graphs.model import Graphs, Span
from sloth.web.graphs.resource_graphs import graph_application
from sloth.web.objects.describe_application import describe_application
from sloth.web.objects.read_application_variables import ApplicationSettings, read_settings
from sloth.web.overview.data_sources import SourcesDep
from sloth.web.route_dependencies import CallerDep, ScopeDep, ServerDep
from sloth.web.routes.applications import ApplicationDep, SiteDep
from sloth.web.runs import list_backups_addons_versions
from sloth.web.runs.authorize_and_read_run import authorize, require_record
from sloth.web.runs.demo_launcher import read_demo_record
from sloth.web.shared_server_state import Server

router = APIRouter(prefix="/clusters/{cluster}/applications/{name}", tags=["applications"])


class ApplicationBackup(BaseModel):
    """A backup that was meant to contain data of the application."""

    name: str
    taken: str
    claims: list[str] = Field(description="The application's PVCs that this backup can restore.")
    problem: str = Field(description="Why the backup cannot restore the other PVCs.")
    superseded: bool = Field(description="Whether the backup comes from a former node or a replaced key.")


class ApplicationData(BaseModel):
    """The backups and times to which an application's data can be restored."""

    backups: list[ApplicationBackup] = Field(description="Newest first.")
    ranges: list[list_backups_addons_versions.RecoveryRange] = Field(description="Oldest first.")


class Restore(BaseModel):
    """The PVCs to restore, and either a backup or a recovery target."""

    claims: list[str] = Field(min_length=1, description="As NAMESPACE/NAME.")
    backup: str = ""
    at: str = Field(default="", description="For a database, such as `2027-01-31T14:05:00Z`.")


@router.get("/graphs")
async def get_application_graphs(sources: SourcesDep, scope: ScopeDep, site: SiteDep, span: Span = "hour") -> Graphs:
    """Return graphs of the site's requests, 5xx responses, response time, CPU and memory, with rollouts and restarts."""
    return await graph_application(sources, span, scope.client, site)


@router.get("/settings")
async def get_application_settings(scope: ScopeDep, site: SiteDep) -> ApplicationSettings:
    """Return the environment variables and resources of the site and the workers."""
    return await read_settings(scope.client, site)


@router.post("/settings")
async def plan_application_settings(server: ServerDep, scope: ScopeDep, site: SiteDep, change: SettingsChange) -> ButtonPlan:
    """Plan a change of variables and resources. Approving the plan edits the spec, so the change survives a deploy."""
    if not (change.variables or change.resources):
        raise refuse_change("the request has neither `variables` nor `resources`")
    name, namespace = site["metadata"]["name"], site["metadata"]["namespace"]
    return await _plan_application_change(server, scope, name, namespace, build_configure_operation(name, change))


@router.get("/data")
async def get_application_data(server: ServerDep, caller: CallerDep, scope: ScopeDep, found: ApplicationDep) -> ApplicationData:
    """List the backups of the application's PVCs, and the times to which the database can be restored."""
    cluster, options = scope.cluster, server.clusters.options
    await authorize(server, caller, cluster.name, "list", "backups")
    application = await describe_application(scope.client, *found)
    claims = [*application.claims, *application.shared_claims]
    if server.demo and cluster.is_demo:
        record = await read_demo_record(server.clusters)
        stored = [list_backups_addons_versions.StoredBackup(**each) for each in record["backups"]]
        ranges = [list_backups_addons_versions.RecoveryRange(**each) for each in record["ranges"]]
    else:
        require_record(cluster)
        stored, _, _ = await to_thread(list_backups_addons_versions.read_backups, options, cluster.name)
        ranges = await to_thread(list_backups_addons_versions.read_recovery_ranges, options, cluster.name)
    backups = [_describe_backup(each, claims) for each in stored]
    return ApplicationData(
        backups=[each for each in backups if each.claims or each.problem],
        ranges=[each for each in ranges if each.claim in claims],
    )


@router.post("/restores")
async def plan_application_restore(server: ServerDep, scope: ScopeDep, found: ApplicationDep, restore: Restore) -> ButtonPlan:
    """Plan a restore with `sloth volumes restore`. To approve the plan, pass the application's name as `confirm`."""
    operation = RunOperation(verb="app-restore", values={"name": found.name, **restore.model_dump()})
    return await _plan_application_change(server, scope, found.name, found.namespace, operation)


def _describe_backup(backup: list_backups_addons_versions.StoredBackup, claims: list[str]) -> ApplicationBackup:
    problems = [f"{claim} was not copied" for claim in claims if claim in backup.missing_volumes]
    problems += [f"the backup of {claim} is damaged" for claim in claims if claim in backup.damaged_volumes]
    good = [] if backup.problem else [claim for claim in claims if claim in backup.volumes]
    problem = backup.problem or "; ".join(problems)
    return ApplicationBackup(name=backup.name, taken=backup.taken, claims=good, problem=problem, superseded=backup.superseded)


async def _plan_application_change(
    server: Server, scope: Scope, name: str, namespace: str, operation: RunOperation
) -> ButtonPlan:
    if server.demo:
        raise Refusal(409, "web/no-record", "the demo does not simulate this", hint="try an upgrade or a backup")
    fix = await build_application_fix(scope, operation, namespace)
    if fix is None:
        raise refuse_change(f"the spec has no application {name} in the namespace {namespace}")
    return await plan_button_action(scope, fix)
