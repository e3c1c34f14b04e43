"""Applies a plan stage by stage. The apply set's member list is extended first and reduced afterwards; deletions come last."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from functools import partial
from http import HTTPStatus
from typing import TYPE_CHECKING

from sloth.errors import KubernetesError, raise_all
from sloth.kube._async.plan import apply_object, optional, read_live
from sloth.kube.applying.apply_set_members import Entry, parent
from sloth.kube.applying.field_takeover import build_ownership_patch, moved
from sloth.kube.applying.plan_types import ApplySet, Change, Plan, build_inventory_entry
from sloth.kube.faults import ApiError
from sloth.kube.losses.stateful_set_pvc_deletion import LEFT_BY, find_ordinal, is_orphaned_to_recreate
from sloth.kube.resource import Resource
from sloth.kube.selectors_patches_and_pages import Propagation
from sloth.kube.tasks import outcomes, sleep
from sloth.kube.wire import Object

if TYPE_CHECKING:
    from sloth.kube._async.core import AsyncCore

_TRIES, _EVERY = 240, 0.25  # a minute for a custom kind to be served
_ATTEMPTS = 5  # as kubectl: the object may change between the look and the patch
Versions = dict[tuple[str, ...], str]  # an object in one resourceVersion -> the one that our patch gave it


async def carry_out(client: AsyncCore, plan: Plan, chosen: ApplySet | None = None, *, force: bool = False) -> list[Entry]:
    """Apply the plan's changes, and return the set's members. Raises ApiError, or ManyErrors for a stage's failed objects."""
    client = client if client.plan else client.part_of(plan.digest)
    given = [each for each in plan.changes if each.object is not None]
    gone = [each for each in plan.changes if each.action == "delete"]
    now = [each.entry for each in given]
    if chosen:
        # Before anything is created: the next run finds what a run that is killed leaves behind.
        await _write(client, chosen, _union(plan.before, now), plan.before)
    done: list[Entry] = []
    for stage in sorted({each.stage for each in given}):
        done += await _stage(client, [each for each in given if each.stage == stage], plan, force=force)
    if chosen:
        left = [each for each in plan.before if each.key not in {x.key for x in now}]
        widest = _union(left, done)
        await _write(client, chosen, widest, _union(plan.before, now))
        for each in gone:  # one after the other, each only if it is still that very object
            await _delete(client, each.entry)
        removed = {each.entry.key for each in gone}
        await _write(client, chosen, _union([each for each in left if each.key not in removed], done), widest)
    else:
        for each in gone:
            await _delete(client, each.entry)
    return done


def _union(first: Sequence[Entry], second: Sequence[Entry]) -> list[Entry]:
    return list({each.key: each for each in (*first, *second)}.values())


async def _write(client: AsyncCore, chosen: ApplySet, entries: Sequence[Entry], before: Sequence[Entry]) -> None:
    """Write the apply set's list of members, unless the list is unchanged."""
    if not before or sorted(entries) != sorted(before):
        await client.apply(parent(chosen.name, chosen.namespace, entries), force=True)


async def _stage(client: AsyncCore, changes: Sequence[Change], plan: Plan, *, force: bool) -> list[Entry]:
    """Apply the changes of one stage in parallel, and wait until new custom kinds are served."""
    sent = [change for change in changes if not change.settled]
    seconds = plan.deletion_timeout or _TRIES * _EVERY
    await _clear(client, [change for change in sent if change.action == "recreate"], seconds)
    await _delete_left_pods(client, [change for change in sent if change.action in ("create", "recreate")], seconds)
    taken = [change for change in sent if change.handover]
    objects = [(await client.resource(each.entry.resource), each.object or {}) for each in taken]
    versions = await take_over(client, objects, plan.take_over)
    items = [_follow_version(change.object or {}, versions) for change in sent]
    found = await outcomes([partial(apply_object, client, item, force=force) for item in items], ApiError)
    failed = []
    done = [change.entry for change in changes if change.settled]
    for change, each in zip(sent, found, strict=True):
        if isinstance(each, ApiError):
            each.where = change.where
            failed.append(each)
        else:
            done.append(build_inventory_entry(each, each))
    raise_all("not everything could be applied", failed)
    for change in changes:
        if change.entry.kind == "CustomResourceDefinition":
            await _served(client, change)
    return done


def _version_key(item: Object) -> tuple[str, ...]:
    return item["kind"], *(str(item["metadata"].get(name) or "") for name in ("namespace", "name", "resourceVersion"))


def _follow_version(item: Object, versions: Versions) -> Object:
    """Advance a manifest's `resourceVersion` past our own change of ownership. Anybody else's change is still a conflict."""
    version = versions.get(_version_key(item))
    return {**item, "metadata": {**item["metadata"], "resourceVersion": version}} if version else item


async def take_over(client: AsyncCore, objects: Sequence[tuple[Resource, Object]], named: Collection[str] = ()) -> Versions:
    """Take the ownership of fields from other field managers, and change nothing else (see `handover`). Raises ApiError."""
    todo = list(objects)
    versions: Versions = {}
    for last in (*[False] * (_ATTEMPTS - 1), True):
        targets = [(kind, item["metadata"].get("namespace", ""), item["metadata"]["name"]) for kind, item in todo]
        works, asked = [], []
        for (kind, item), live in zip(todo, await read_live(client, targets), strict=True):
            owners = moved(live, item, client.manager, named) if live else None
            if live and owners is not None:
                works.append(partial(client.ask, build_ownership_patch(client.manager, kind, live, owners)))
                asked.append((kind, item, live))
        todo = []
        for (kind, item, before), found in zip(asked, await outcomes(works, ApiError), strict=True):
            if isinstance(found, ApiError):
                if found.status != 409 or last:
                    raise found
                todo.append((kind, item))
            else:
                versions[_version_key({**before, "kind": item["kind"]})] = found["metadata"]["resourceVersion"]
        if not todo:
            break
    return versions


async def _clear(client: AsyncCore, changes: Sequence[Change], seconds: float) -> None:
    """Delete the objects that are to be recreated, and wait until they are gone. Raises KubernetesError, ApiError."""
    orphaning: dict[Entry, Object] = {}
    for change in changes:
        entry = change.entry
        # Read again: the retention policy may have changed while the user was asked.
        live = await optional(client, entry.resource, entry.name, entry.namespace) if entry.kind == "StatefulSet" else None
        if live and is_orphaned_to_recreate(live):
            orphaning[entry] = live
            await _mark_pods(client, entry, live)
    for change in changes:
        entry = change.entry
        if entry in orphaning:
            await _delete(client, entry, "Orphan")
        else:
            # Pods of the old object that are left would be taken for the new one's, or hold its names.
            await _delete(client, entry, "Foreground" if entry.group in ("apps", "batch") else "Background")
    for change in changes:
        await _wait_until_gone(client, change, change.entry, seconds)
    for entry, live in orphaning.items():
        await _mark_pods(client, entry, live)  # those that the set created in its last moments


async def _mark_pods(client: AsyncCore, entry: Entry, live: Object) -> None:
    """Label a StatefulSet's pods, so that the next run finds the pods if the current run is killed. Raises ApiError."""
    for pod in await client.list("pods", entry.namespace, labels=live["spec"]["selector"]):
        name = pod["metadata"]["name"]
        if find_ordinal(pod, entry.name, entry.uid) is None or LEFT_BY in (pod["metadata"].get("labels") or {}):
            continue
        try:
            await client.delete("pods", name, entry.namespace, dry_run=True)  # a refusal must come while the set exists
            await client.patch("pods", name, {"metadata": {"labels": {LEFT_BY: entry.name}}}, entry.namespace)
        except ApiError as error:
            if error.status != HTTPStatus.NOT_FOUND:
                raise


async def _delete_left_pods(client: AsyncCore, changes: Sequence[Change], seconds: float) -> None:
    """Delete the marked pods of the StatefulSets that are about to be created. Raises KubernetesError, ApiError.

    A new StatefulSet would adopt these pods, and delete the PVCs of the pods that it does not need.
    """
    sets = [change for change in changes if (change.entry.group, change.entry.kind) == ("apps", "StatefulSet")]
    lists = await outcomes([partial(client.list, "pods", change.entry.namespace, labels=LEFT_BY) for change in sets], ApiError)
    left: list[tuple[Change, Entry]] = []
    for change, pods in zip(sets, lists, strict=True):
        if not isinstance(pods, ApiError):
            left += [
                (change, build_inventory_entry(pod, pod)) for pod in pods if find_ordinal(pod, change.entry.name, "") is not None
            ]
        elif pods.status != HTTPStatus.FORBIDDEN:  # whoever may not list pods has marked none
            raise pods
    for _, entry in left:
        await _delete(client, entry)
    for change, entry in left:
        await _wait_until_gone(client, change, entry, seconds)


async def _wait_until_gone(client: AsyncCore, change: Change, entry: Entry, seconds: float) -> None:
    """Wait until an object that is to be recreated, or one of its pods, is deleted. Raises KubernetesError."""
    for _ in range(max(1, round(seconds / _EVERY))):
        found = await optional(client, entry.resource, entry.name, entry.namespace)
        if found is None or found["metadata"].get("uid") != entry.uid:
            return
        await sleep(_EVERY)
    subject = "it" if entry == change.entry else f"its pod {entry.name}"
    raise KubernetesError(
        "kube/not-gone",
        f"cannot recreate {change.entry.kind} {change.entry.name}: {subject} was deleted, and still exists after {seconds:g} s",
        detail="finalizers hold it, or its pods do not end; it was not created again",
        where=change.where,
        hint=f"sloth kube get {entry.resource.rpartition('/')[2]} {entry.name} --output yaml",
    )


async def _delete(client: AsyncCore, entry: Entry, propagation: Propagation = "Background") -> None:
    """Delete an object; one that does not exist is fine."""
    try:
        await client.delete(entry.resource, entry.name, entry.namespace, propagation=propagation, uid=entry.uid)
    except ApiError as error:
        if error.status != 404:
            raise


async def _served(client: AsyncCore, change: Change) -> None:
    """Wait until the server has a custom kind. Raises KubernetesError."""
    spec = (change.object or {})["spec"]
    plural, group = spec["names"]["plural"], spec["group"]
    for _ in range(_TRIES):
        if any((each.plural, each.group) == (plural, group) for each in await client.resources()):
            return
        await sleep(_EVERY)
    raise KubernetesError(
        "kube/not-served",
        f"the kind {plural}.{group} was defined, but the cluster does not serve it",
        hint=f"sloth kube get crd {change.entry.name} --output yaml",
    )
