"""Deleting many objects at once."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from sloth.errors import raise_all
from sloth.kube.faults import ApiError
from sloth.kube.tasks import outcomes
from sloth.kube.workloads.deleting import DEFAULT, How, Target, read_deleted_uid

if TYPE_CHECKING:
    from sloth.kube._async.core import AsyncCore


async def delete_all(client: AsyncCore, targets: Sequence[Target], how: How = DEFAULT) -> list[Target]:
    """Delete the targets concurrently, and return the targets that existed, each with its uid.

    All are tried, then the refusals are raised: ApiError, or ManyErrors of several.
    """
    works = [
        partial(
            client.delete,
            each.resource,
            each.name,
            each.namespace or None,
            propagation=how.propagation,
            uid=each.uid,
            version=how.version,
            grace=how.grace,
            dry_run=how.dry_run,
        )
        for each in targets
    ]
    failed, done = [], []
    for each, found in zip(targets, await outcomes(works, ApiError), strict=True):
        if not isinstance(found, ApiError):
            done.append(replace(each, uid=each.uid or read_deleted_uid(found)))
        elif found.status != 404 or not how.missing_ok:
            failed.append(found)
    raise_all(f"{len(failed)} of {len(targets)} objects were not deleted", failed)
    return done
