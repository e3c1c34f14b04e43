"""Routes that list the server's clusters, summarize the status of a cluster, and add or remove stored connections."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime
from functools import partial
from typing import Annotated

from fastapi import APIRouter, FastAPI, Query, Request
from pydantic import BaseModel, ConfigDict, Field

from sloth.errors import SlothError
from sloth.fleet import ClusterInfo, ClusterManager, NodeHealth, pasted_connection
from sloth.fleet.cluster_sources import Source
from sloth.kube import Connection
from sloth.model.common_command_options import Options
from sloth.runtime.load_spec_and_state import state_of
from sloth.web import permissions
from sloth.web.background_checks import PendingChecks
from sloth.web.caller_and_session_types import Caller
from sloth.web.failures import Problem, Refusal, serialize_error
from sloth.web.route_dependencies import CallerDep, ClusterDep, Page, PagingDep, ServerDep

_CHECK_TIMEOUT = 5  # for one cluster to answer
_LONGEST_TEXT = 1 << 18
_Wait = Annotated[
    float, Query(ge=0, le=30, description="Seconds to wait for the check. If the check takes longer, repeat the request.")
]


@asynccontextmanager
async def _provide_pending_checks(app: FastAPI) -> AsyncIterator[dict[str, object]]:
    checks = PendingChecks[ClusterState]()
    yield {"cluster_checks": checks}
    await checks.close()


router = APIRouter(tags=["clusters"], lifespan=_provide_pending_checks)


class Cluster(BaseModel):
    """A cluster that this server knows. The source `record` means that sloth created the cluster."""

    id: str
    name: str
    source: Source


class Clusters(Page[Cluster]):
    """A page of the list of clusters."""

    problems: list[Problem] = Field(description="Sources that cannot be read, such as a broken kubeconfig. For the owner only.")
    may_add: bool = Field(description="Whether the caller can store and forget connections.")


class RecordFacts(BaseModel):
    """Facts from the state, which are read without contacting a cloud or a node."""

    monthly_price: dict[str, float] = Field(description="By currency: the prices of the machines when they were created.")
    unpriced: int = Field(description="How many machines at clouds `monthly_price` lacks.")
    last_backup: datetime | None = Field(description="The newest manual backup. The state does not record scheduled backups.")


class ClusterState(Cluster):
    """A summary of a cluster's health."""

    healthy: bool | None = Field(
        default=None, description="The API server and all nodes are ready. Null while the check is under way."
    )
    summary: str = ""
    version: str = ""
    nodes: list[NodeHealth] | None = Field(
        default=None, description="Null if the caller may not list them, or the API does not respond."
    )
    problem: Problem | None = Field(default=None, description="Why the API cannot be used.")
    record: RecordFacts | None = Field(default=None, description="Requires the permission `get clusters.sloth.dev`.")


class NewConnection(BaseModel):
    """A new connection to a cluster. Set either `server`, `token` and `ca`, or `kubeconfig`."""

    model_config = ConfigDict(extra="forbid")

    name: str = Field(max_length=128, pattern=r"^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$")
    server: str = Field(default="", max_length=2048, examples=["https://api.example.com:6443"])
    token: str = Field(default="", max_length=_LONGEST_TEXT, repr=False)
    ca: str = Field(default="", max_length=_LONGEST_TEXT, description="The CA in PEM format. Default: the system's CAs.")
    kubeconfig: str = Field(
        default="", max_length=_LONGEST_TEXT, repr=False, description="Must not contain commands or file paths."
    )
    context: str = Field(default="", max_length=2048, description="A context of the kubeconfig. Default: the current context.")
    check: bool = Field(default=True, description="Store the connection only if the cluster accepts the credentials.")


@router.get("/clusters")
async def list_clusters(server: ServerDep, caller: CallerDep, paging: PagingDep) -> Clusters:
    """List the clusters that you may use, without contacting any cluster."""
    actor = caller.actor
    listing = await server.clusters.survey(fresh=actor.is_owner)
    page = paging.cut([_describe_cluster(each) for each in listing.clusters if actor.may_use(each.name)])
    problems = [Problem.model_validate(serialize_error(each)) for each in listing.problems if actor.is_owner]
    may_add = actor.is_owner and "stored" in server.clusters.sources
    return Clusters(items=page.items, token=page.token, problems=problems, may_add=may_add)


@router.get("/clusters/{cluster}")
async def get_cluster(
    request: Request, server: ServerDep, caller: CallerDep, cluster: ClusterDep, wait: _Wait = 30
) -> ClusterState:
    """Check a cluster's health, using your permissions. If the cluster does not respond within 5 s, `problem` is set."""
    checks: PendingChecks[ClusterState] = request.state.cluster_checks
    found = await checks.collect((cluster, caller.actor), partial(_check_cluster, server.clusters, caller, cluster), wait)
    return found or ClusterState.model_validate(_describe_cluster(cluster).model_dump())


async def _check_cluster(clusters: ClusterManager, caller: Caller, cluster: ClusterInfo) -> ClusterState:
    health = await clusters.check_health(cluster.name, caller.actor, timeout=_CHECK_TIMEOUT)
    facts = None
    if cluster.source == "record" and (caller.actor.is_owner or not health.error):
        with suppress(SlothError):  # a record that cannot be read is the health's problem, too
            async with clusters.open(cluster.name, caller.actor) as client:
                if await permissions.is_allowed(caller, client, "get", "clusters"):
                    facts = await asyncio.to_thread(_read_record_facts, clusters.options, cluster.name_in_source)
    return ClusterState(
        **_describe_cluster(cluster).model_dump(),
        healthy=health.healthy,
        summary=health.summary,
        version=health.version,
        nodes=None if health.nodes is None else list(health.nodes),
        problem=Problem.model_validate(serialize_error(health.error)) if health.error else None,
        record=facts,
    )


@router.post("/clusters", status_code=201)
async def add_cluster(server: ServerDep, caller: CallerDep, body: NewConnection) -> Cluster:
    """Store an encrypted connection to a cluster, which `sloth kube clusters` also lists. Only the owner may do this."""
    _require_owner(caller)
    server.clusters.require_store()
    if bool(body.kubeconfig) == bool(body.server or body.token or body.ca):
        raise Refusal(422, "web/invalid-request", "give either an address and a token, or a kubeconfig", hint="see /api/docs")
    if body.kubeconfig:
        connection = await asyncio.to_thread(pasted_connection.parse_pasted_kubeconfig, body.kubeconfig, body.context)
    else:
        connection = pasted_connection.build_token_connection(body.server, body.token, body.ca)
    if body.check:
        await _try_connection(server.clusters.options, body.name, connection)
    return _describe_cluster(await server.clusters.store(body.name, connection))


@router.delete("/clusters/{cluster}", status_code=204)
async def forget_cluster(server: ServerDep, caller: CallerDep, cluster: ClusterDep) -> None:
    """Delete a stored connection. The cluster is unchanged, and the credentials stay valid. Only the owner may do this."""
    _require_owner(caller)
    if cluster.source == "registered":
        raise Refusal(400, "fleet/not-stored", f"{cluster.name} is not a stored connection", hint="stop `sloth ui`")
    await server.clusters.remove(cluster.name)


def _describe_cluster(cluster: ClusterInfo) -> Cluster:
    return Cluster(id=cluster.id, name=cluster.name, source=cluster.source)


def _require_owner(caller: Caller) -> None:
    if not caller.actor.is_owner:
        summary = "only the user who started the server may change its connections"
        raise Refusal(403, "web/owner-only", summary, hint="ask that user to run `sloth kube clusters add` or `remove`")


async def _try_connection(options: Options, name: str, connection: Connection) -> None:
    async with ClusterManager(options, discover=False) as trial:
        trial.register(name, connection)
        if error := (await trial.check_health(name, timeout=_CHECK_TIMEOUT)).error:
            detail = "\n".join(filter(None, (error.summary, error.detail)))
            hint = "check the address, the credentials and the certificate authority"
            raise Refusal(422, "web/connection-failed", f"the check failed, so {name} was not stored", detail=detail, hint=hint)


def _read_record_facts(options: Options, name: str) -> RecordFacts | None:
    record = state_of(options, name).load()
    if record is None:
        return None
    prices: dict[str, float] = {}
    placements = [placement for provider in record.providers for placement in record.placements(provider).values()]
    unpriced = sum("size" in placement and "price" not in placement for placement in placements)
    for placement in (placement for placement in placements if "price" in placement):
        currency = placement.get("currency", "")
        prices[currency] = round(prices.get(currency, 0) + placement["price"], 2)
    last = record.backup.get("last")
    return RecordFacts(
        monthly_price=prices, unpriced=unpriced, last_backup=datetime.fromtimestamp(last["taken"], UTC) if last else None
    )
