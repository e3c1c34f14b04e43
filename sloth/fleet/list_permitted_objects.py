"""Lists Kubernetes objects and namespaces within the limits of a user's permissions."""

from __future__ import annotations

from collections.abc import AsyncIterator

from sloth.kube import EVERYWHERE, ApiError, AsyncClient
from sloth.kube.wire import Object

API_TIMEOUT = 5.0  # seconds after which an API server counts as down


async def choose_namespace(client: AsyncClient, wanted: str) -> str:
    """Return `wanted`, or by default all namespaces if the user may list all pods, or else the user's own namespace.

    Fails quickly if the API server or etcd is down.
    """
    try:
        await client.with_timeout(API_TIMEOUT).page("pods", wanted or EVERYWHERE, limit=1)
    except ApiError as error:
        if error.status != 403:
            raise
        return wanted or client.namespace
    return wanted or EVERYWHERE


async def list_if_permitted(
    client: AsyncClient, kind: str, namespace: str, unread: list[str], fields: str = "", *, labels: str = ""
) -> AsyncIterator[Object]:
    """Yield the objects of a kind. If the user may not list the kind, yield nothing and add it to `unread`. Raises SlothError."""
    try:
        async for item in client.each(kind.partition(".")[0], namespace, labels=labels, fields=fields):
            yield item
    except ApiError as error:
        if error.status not in (403, 404):
            raise
        unread += [kind] if error.status == 403 else []


async def find_own_namespaces(client: AsyncClient) -> list[str]:
    """Return the namespaces that a user is known to have, for a user who may not list namespaces. Raises SlothError."""
    words = (await client.who_am_i()).name.split(":")
    found = {words[2]} if words[:2] == ["system", "serviceaccount"] and len(words) == 4 else set()
    found.update(name for right in (await client.rights()).rights if "namespaces" in right.kinds for name in right.names)
    if await client.may("list", "pods"):
        found.add(client.namespace)
    return sorted(found)
