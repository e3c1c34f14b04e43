"""Search for objects and kinds by name."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Annotated

from fastapi import APIRouter, FastAPI, Query, Request
from pydantic import BaseModel, Field

from sloth.web.route_dependencies import CallerDep, ClientDep, ClusterDep
from sloth.web.search.index import Indexes
from sloth.web.search.ranking import is_exact_kind_name, split_words
from sloth.web.tables.pod_usage import NAMESPACES


@asynccontextmanager
async def _provide_search_indexes(app: FastAPI) -> AsyncIterator[dict[str, Indexes]]:
    indexes = Indexes(app.state.server.clusters)
    try:
        yield {"indexes": indexes}
    finally:
        await indexes.close()


router = APIRouter(prefix="/clusters/{cluster}", tags=["kinds"], lifespan=_provide_search_indexes)


class Hit(BaseModel):
    """A kind or an object."""

    resource: str = Field(description="The kind as used in URLs, such as `deployments.apps`.")
    kind: str


class KindHit(Hit):
    """A kind whose name matches the search."""

    exact: bool = Field(description="Whether a search word matches a whole name of the kind.")


class ObjectHit(Hit):
    """An object whose name and namespace match the search."""

    namespace: str
    name: str


class Hits(BaseModel):
    """The results of a search, best first."""

    kinds: list[KindHit]
    objects: list[ObjectHit]
    more: bool = Field(description="Whether further objects match.")
    loading: bool = Field(description="Whether names are still loading. If so, repeat the request.")
    unread: list[str] = Field(description="What could not be searched.")


@router.get("/search")
async def search_names(
    request: Request,
    *,
    caller: CallerDep,
    cluster: ClusterDep,
    client: ClientDep,
    text: Annotated[str, Query(max_length=320, description="Parts of a name or namespace, and optionally a kind.")] = "",
    namespace: Annotated[
        str, Query(pattern=NAMESPACES, description="Comma-separated namespaces to search, if you may not list namespaces.")
    ] = "",
    limit: Annotated[int, Query(ge=1, le=100, description="The most objects to return.")] = 12,
) -> Hits:
    """Search the objects and kinds that you may list. Without `text`, the request only starts loading the names."""
    indexes: Indexes = request.state.indexes
    index = indexes.open(cluster.name, caller.actor)
    await index.refresh(namespace.split(",") if namespace else [])
    loading = index.is_loading  # before the search: the reading may end during it
    words = split_words(text)
    kinds, matches = await index.find(client, words, limit + 1) if words else ([], [])
    return Hits(
        kinds=[KindHit(resource=each.full_name, kind=each.kind, exact=is_exact_kind_name(each, words)) for each in kinds],
        objects=[
            ObjectHit(resource=each.resource.full_name, kind=each.resource.kind, namespace=each.namespace, name=each.name)
            for each in matches[:limit]
        ],
        more=len(matches) > limit,
        loading=loading,
        unread=index.unread,
    )
