"""Finds where a user has permissions: the user's own namespaces, and the kinds that the user may not list anywhere."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from pydantic import BaseModel, Field

from sloth.errors import SlothError
from sloth.fleet import ClusterManager
from sloth.fleet.list_permitted_objects import API_TIMEOUT, find_own_namespaces
from sloth.fleet.request_scope import Scope
from sloth.kube import EVERYWHERE, ApiError, AsyncClient
from sloth.kube.workloads.typed_view_base import Map, parts, text

MOST_BOUND = 100  # namespaces; each costs a review
MOST_TRIED = 8  # namespaces; each costs a review for every kind


class Reach(BaseModel):
    """The limits of your permissions, so that the web UI offers only pages that you may open."""

    namespace: str = Field(description="The initial namespace. Empty if you may list all pods, or none is known.")
    denied: list[str] = Field(description="The requested `kinds` that you may not list in any of your namespaces.")


async def list_own_namespaces(clusters: ClusterManager, scope: Scope) -> list[str]:
    """List the namespaces in which the user is known to have permissions. Raises SlothError."""
    bound = await _list_bound_namespaces(clusters, scope)
    reviews = await asyncio.gather(*map(scope.client.rights, bound))
    # The server's credentials found these names, so the cluster must confirm each to the user.
    confirmed = [
        name
        for name, review in zip(bound, reviews, strict=True)
        if any(right.kinds and {"list", "*"} & set(right.verbs) for right in review.rights)
    ]
    return sorted({*confirmed, *await find_own_namespaces(scope.client)})


async def _list_bound_namespaces(clusters: ClusterManager, scope: Scope) -> list[str]:
    """List the namespaces with a RoleBinding that names the team member. Kubernetes gives users no way to ask this themselves."""
    if scope.actor.is_owner:
        return []
    user = await scope.client.who_am_i()
    # What is granted to everybody makes no namespace their own.
    subjects = {("User", user.name), *(("Group", group) for group in user.groups if group != "system:authenticated")}
    found = set()
    try:
        async with clusters.open(scope.cluster.name) as server:
            async for binding in server.with_timeout(API_TIMEOUT).each("rolebindings.rbac.authorization.k8s.io", EVERYWHERE):
                if any(_identify_rbac_subject(each, binding) in subjects for each in parts(binding, "subjects")):
                    found.add(binding["metadata"]["namespace"])
    except SlothError:  # a server that may only impersonate: the member types the name
        return []
    return sorted(found)[:MOST_BOUND]


def _identify_rbac_subject(subject: Map, binding: Map) -> tuple[str, str]:
    """Return the kind and name of a binding's subject. A service account is a user, by default in the binding's namespace."""
    if subject.get("kind") != "ServiceAccount":
        return text(subject, "kind"), text(subject, "name")
    namespace = text(subject, "namespace") or binding["metadata"]["namespace"]
    return "User", f"system:serviceaccount:{namespace}:{text(subject, 'name')}"


async def find_access_limits(clusters: ClusterManager, scope: Scope, kinds: Sequence[str]) -> Reach:
    """Find the user's initial namespace, and which of `kinds` the user may not list.

    The scope's namespace is preferred if the user may list its pods. Raises SlothError.
    """
    client = scope.client.with_timeout(API_TIMEOUT)
    if await client.may("list", "*", EVERYWHERE):
        return Reach(namespace="", denied=[])
    own = await list_own_namespaces(clusters, scope)
    namespaces = list(dict.fromkeys(filter(None, [EVERYWHERE, scope.namespace, *own[:MOST_TRIED]])))
    home = await _find_listable_namespace(client, "pods", namespaces) or next(iter(own), "")
    knows_all = bool(home) and len(own) <= MOST_TRIED

    async def is_denied(kind: str) -> bool:
        try:
            resource = await client.resource(kind)
        except ApiError:  # a pinned kind that was removed: its page says so
            return False
        if not resource.namespaced:
            return not await client.may("list", resource)
        return knows_all and not await _find_listable_namespace(client, kind, namespaces)

    answers = await asyncio.gather(*map(is_denied, kinds))
    denied = [kind for kind, answer in zip(kinds, answers, strict=True) if answer]
    return Reach(namespace="" if home == EVERYWHERE else home, denied=denied)


async def _find_listable_namespace(client: AsyncClient, kind: str, namespaces: Sequence[str]) -> str:
    for namespace in namespaces:
        if await client.may("list", kind, namespace):
            return namespace
    return ""
