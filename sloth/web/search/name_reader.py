"""Reads the names of Kubernetes objects with the user's own client, so the API server decides what a search can find."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from fnmatch import fnmatchcase
from functools import partial
from typing import NamedTuple

import msgspec

from sloth.fleet.list_permitted_objects import find_own_namespaces
from sloth.kube import EVERYWHERE, AsyncClient, Resource
from sloth.kube.selectors_patches_and_pages import EVERY
from sloth.kube.tasks import together
from sloth.kube.wire import METADATA, Request, loads, ok
from sloth.kube.workloads.parse_user_permissions import Permission
from sloth.web import short_watches
from sloth.web.failures import Refusal

MOST_NAMES = 200_000  # of a kind
MOST_NAMESPACES = 100  # in which rights are looked up one by one
_PAGE = 2000


class Listing(NamedTuple):
    """A kind in one namespace, or in all."""

    resource: Resource
    namespace: str = EVERYWHERE


class _Metadata(msgspec.Struct):
    name: str = ""
    namespace: str = ""
    token: str = msgspec.field(default="", name="continue")


class _Item(msgspec.Struct):
    metadata: _Metadata


class _Page(msgspec.Struct):
    """A page of a list, with names only. Nothing else is decoded, because an annotation can hold the values of a Secret."""

    metadata: _Metadata = msgspec.field(default_factory=_Metadata)
    items: list[_Item] | None = None


_DECODER = msgspec.json.Decoder(_Page)


async def read_object_names(client: AsyncClient, listing: Listing) -> list[str]:
    """Return `namespace/name` of each object. Raises SlothError."""
    path = listing.resource.path(client.place(*listing))
    keys: list[str] = []
    token = ""
    while len(keys) < MOST_NAMES:
        request = Request("GET", path, tuple(EVERY.query(_PAGE, token)), {"Accept": METADATA})
        async with short_watches.limit_time(short_watches.LIST_TIMEOUT):
            answer = await client.send(request)
        page = loads(ok(answer, request).body, _DECODER)
        keys += [f"{item.metadata.namespace}/{item.metadata.name}" for item in page.items or ()]
        token = page.metadata.token
        if not token:
            return keys
    raise Refusal(422, "web/too-many-objects", f"there are more than {MOST_NAMES:,}", hint="open their table in one namespace")


async def may_list(client: AsyncClient, listing: Listing) -> bool:
    """Return whether the user may list these objects. Asking first keeps refused lists out of the cluster's audit log.

    Raises SlothError.
    """
    async with short_watches.limit_time(short_watches.OPEN_TIMEOUT):
        return await client.may("list", listing.resource, listing.namespace)


async def find_namespaced_listings(
    client: AsyncClient, kinds: Sequence[Resource], named: Collection[str]
) -> tuple[list[Listing], int]:
    """Find the namespaces in which the user may list `kinds`, and count the namespaces that were not checked.

    Raises SlothError.
    """
    likely = [*named, *await find_own_namespaces(client)]
    listing = Listing(await client.resource("namespaces"))
    others = await read_object_names(client, listing) if await may_list(client, listing) else []
    namespaces = list(dict.fromkeys([*likely, *(key.removeprefix("/") for key in others)]))

    async def find_in(namespace: str) -> list[Listing]:
        async with short_watches.limit_time(short_watches.OPEN_TIMEOUT):
            rules = await client.rights(namespace)
        try_all = rules.incomplete and namespace in likely  # a cloud's authorizer cannot list its rules
        return [
            Listing(kind, namespace) for kind in kinds if try_all or any(_may_grant_list(right, kind) for right in rules.rights)
        ]

    found = await together([partial(find_in, namespace) for namespace in namespaces[:MOST_NAMESPACES]])
    return [each for listings in found for each in listings], len(namespaces[MOST_NAMESPACES:])


def _may_grant_list(right: Permission, kind: Resource) -> bool:
    """Return whether the rule may allow listing `kind`, and so is worth an access review. `pods.*` also means the core group."""
    if right.names or {"list", "*"}.isdisjoint(right.verbs):
        return False
    return any(fnmatchcase(name, pattern) for pattern in right.kinds for name in (kind.full_name, f"{kind.plural}."))
