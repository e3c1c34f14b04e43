"""Reads management locks from Azure Resource Manager, because no Pulumi function lists locks."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace

from sloth.api import CloudReader, Found

from .tokens import fetch_token, get_resource_manager_url

_LOCKS = "/providers/Microsoft.Authorization/locks"
_AKS = re.compile(r"(/subscriptions/[^/]+)/.*/managedclusters/([^/]+)(?:/agentpools/([^/]+))?")


def read_protected(items: Sequence[Found], reader: CloudReader) -> Iterator[Found]:
    """Yield the resources that a lock protects. Both levels, CanNotDelete and ReadOnly, forbid deletion. Raises LookupError."""
    locks = list(_list_locks(reader))
    for item in items:
        if holding := [lock for lock in locks if _lock_applies_to(lock, item)]:
            yield replace(item, protection=f"az lock delete --ids {shlex.join(holding)}")


def _list_locks(reader: CloudReader) -> Iterator[str]:
    """List the ids of all locks in the subscription, including locks on resource groups and resources."""
    manager = get_resource_manager_url(reader)
    headers = {"Authorization": f"Bearer {fetch_token(reader)}"}
    url = f"{manager}/subscriptions/{reader.variable('ARM_SUBSCRIPTION_ID')}{_LOCKS}?api-version=2016-09-01"
    while url:
        page = reader.get_json(url, headers)
        yield from (lock["id"] for lock in page["value"])
        url = page.get("nextLink")
        if url and not url.startswith((f"{manager}/", f"{manager}:443/")):
            raise LookupError("the next page of locks is at another host, which must not get the token")


def _lock_applies_to(lock: str, item: Found) -> bool:
    """Return whether `lock` prevents the deletion of `item`.

    A lock protects everything below its scope and everything that contains the scope. AKS deletes its nodes in a second resource
    group.
    """
    scope = lock.lower().rpartition(_LOCKS.lower())[0] + "/"
    paths = [f"{item.id.lower()}/"]
    if aks := _AKS.fullmatch(item.id.lower()):
        subscription, cluster, pool = aks.groups()
        scale_set = f"providers/microsoft.compute/virtualmachinescalesets/aks-{pool}-" if pool else ""
        paths.append(f"{subscription}/resourcegroups/{cluster}-nodes/{scale_set}")
    return any(path.startswith(scope) or scope.startswith(path) for path in paths)
