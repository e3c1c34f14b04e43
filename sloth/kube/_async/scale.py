"""Sets the number of replicas through the `scale` subresource, which every scalable kind has (custom kinds too)."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from sloth.errors import KubernetesError, SlothError, UsageError, raise_all
from sloth.kube.faults import ApiError
from sloth.kube.resource import Resource
from sloth.kube.tasks import outcomes
from sloth.kube.wire import JSON, MERGE_PATCH, Object, Request, dumps

if TYPE_CHECKING:
    from sloth.kube._async.core import AsyncCore

_TRIES = 5  # looks at an object that others change at the same time


async def scale(
    client: AsyncCore,
    kind: str | Resource,
    name: str,
    replicas: int,
    namespace: str | None = None,
    *,
    current: int | None = None,
    version: str = "",
    dry_run: bool = False,
) -> Object:
    """Set the number of replicas, and return the resulting Scale object.

    With `current` or `version`, the object is scaled only if it has that number of replicas, or that resource version. Raises
    KubernetesError (the object has another number of replicas), UsageError (the kind has no replicas), ApiError.
    """
    resource = await client.resource(kind)
    place = client.place(resource, namespace)
    path, what = resource.path(place, name, "scale"), resource.words("scale", place, name)
    query = (("fieldManager", client.manager), *((("dryRun", "All"),) if dry_run else ()))
    for last in (*[False] * (_TRIES - 1), True):
        try:
            if current is None and not version:
                body = dumps({"spec": {"replicas": replicas}})
                return await client.ask(Request("PATCH", path, query, {"Content-Type": MERGE_PATCH}, body, what))
            before = await client.get(resource, name, namespace, subresource="scale")
            _check(before, current, replicas, resource)
            body = dumps(_scaled(before, replicas, version))
            return await client.ask(Request("PUT", path, query, {"Content-Type": JSON}, body, what))
        except ApiError as error:
            # A conflict: something else of the object changed, mostly its status.
            if error.code != "kube/conflict" or version or last:
                raise await _reason(client, resource, name, namespace, error) from error
    raise AssertionError("the last try returns or raises")


def _check(before: Object, current: int | None, replicas: int, resource: Resource) -> None:
    have = int((before.get("spec") or {}).get("replicas") or 0)
    if current is not None and have != current:
        name = before["metadata"]["name"]
        raise KubernetesError(
            "kube/other-scale",
            f"{resource.singular or resource.plural}/{name} has {have} replicas, not {current}: nothing was changed",
            hint=f"sloth kube scale {resource.plural}/{name} --replicas {replicas} --current-replicas {have}",
        )


def _scaled(before: Object, replicas: int, version: str) -> Object:
    meta = {**before["metadata"], **({"resourceVersion": version} if version else {})}
    return {**before, "metadata": meta, "spec": {**(before.get("spec") or {}), "replicas": replicas}}


async def scale_all(
    client: AsyncCore, targets: Sequence[tuple[Resource, str, str]], replicas: int, *, dry_run: bool = False
) -> list[Object]:
    """Scale several (resource, namespace, name) targets concurrently. All are attempted. Raises ApiError, ManyErrors."""
    works = [partial(scale, client, kind, name, replicas, place or None, dry_run=dry_run) for kind, place, name in targets]
    found = await outcomes(works, SlothError)
    failed = [each for each in found if isinstance(each, SlothError)]
    raise_all(f"{len(failed)} of {len(targets)} objects were not scaled", failed)
    return [each for each in found if not isinstance(each, SlothError)]


async def _reason(client: AsyncCore, resource: Resource, name: str, namespace: str | None, error: ApiError) -> SlothError:
    """Return the error to raise for a failed scaling. A 404 can mean a missing object or a kind that has no replicas."""
    if error.status not in (404, 405):
        return error
    try:
        await client.get(resource, name, namespace)
    except ApiError:
        return error
    return UsageError(
        "kube/not-scalable",
        f"a {resource.kind} has no replicas to set",
        detail=error.detail,
        hint="fill in `sloth kube scale deploy/NAME --replicas N`",
    )
