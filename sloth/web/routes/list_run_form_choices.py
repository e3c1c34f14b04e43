"""Routes that list the inputs for runs: backups, addons, versions and pools. The data comes from the state, not from nodes."""

from __future__ import annotations

from asyncio import to_thread

from fastapi import APIRouter
from pydantic import Field

from sloth.web.route_dependencies import CallerDep, ClusterDep, Page, PagingDep, ServerDep
from sloth.web.runs import list_backups_addons_versions
from sloth.web.runs.authorize_and_read_run import authorize, require_record
from sloth.web.runs.demo_launcher import read_demo_record

router = APIRouter(tags=["runs"], prefix="/clusters/{cluster}")


class BackupPage(Page[list_backups_addons_versions.StoredBackup]):
    """Backups, where they are stored, and the spec's schedule."""

    place: str
    schedule: str
    stops: list[str] = Field(default=[], description="Patterns of the PVCs whose workloads stop while they are copied.")


@router.get("/backups")
async def list_backups(server: ServerDep, caller: CallerDep, cluster: ClusterDep, paging: PagingDep) -> BackupPage:
    """The cluster's backups, newest first."""
    await authorize(server, caller, cluster.name, "list", "backups")
    if server.demo and cluster.is_demo:
        record = await read_demo_record(server.clusters)
        return BackupPage(**dict(paging.cut(record["backups"])), place="a simulated bucket", schedule="daily")
    require_record(cluster)
    backups, location, spec = await to_thread(list_backups_addons_versions.read_backups, server.clusters.options, cluster.name)
    stops = [claim for hook in spec.volumes.hooks if hook.stop for claim in hook.claims]
    return BackupPage(**dict(paging.cut(backups)), place=location, schedule=spec.schedule, stops=stops)


@router.get("/addons")
async def list_addons(
    server: ServerDep, caller: CallerDep, cluster: ClusterDep, paging: PagingDep
) -> Page[list_backups_addons_versions.AddonOffer]:
    """The catalogue and the spec's other addons, with their state in this cluster."""
    await authorize(server, caller, cluster.name, "list", "addons")
    require_record(cluster)
    return paging.cut(await to_thread(list_backups_addons_versions.read_addons, server.clusters.options, cluster.name))


@router.get("/upgrade")
async def get_upgrade(server: ServerDep, caller: CallerDep, cluster: ClusterDep) -> list_backups_addons_versions.UpgradeOffer:
    """The cluster's version of Kubernetes, and those that it can be upgraded to."""
    await authorize(server, caller, cluster.name, "get", "upgrades")
    if server.demo and cluster.is_demo:
        return list_backups_addons_versions.UpgradeOffer(
            **await read_demo_record(server.clusters), distribution="kubeadm", spec_needs=""
        )
    require_record(cluster)
    return await to_thread(list_backups_addons_versions.read_upgrade_options, server.clusters.options, cluster.name)


@router.get("/spec")
async def get_spec_state(server: ServerDep, caller: CallerDep, cluster: ClusterDep) -> list_backups_addons_versions.SpecState:
    """Where the spec's files are, which fields are edited but not applied, and its pools. It has no values of the spec."""
    await authorize(server, caller, cluster.name, "list", "runs")
    require_record(cluster)
    return await to_thread(list_backups_addons_versions.read_spec_state, server.clusters.options, cluster.name)
