"""Plans an apply: compares manifests with the cluster, and uses dry runs where the comparison is not conclusive."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING

from sloth.errors import SlothError, UsageError, raise_all
from sloth.kube.applying.apply_set_members import KEEP, PART_OF, Entry, compute_apply_set_id, has_keep_annotation, members
from sloth.kube.applying.bulk_reads import build_page_request, find_targets_on_page, groups
from sloth.kube.applying.data_loss_consent import add_losses
from sloth.kube.applying.field_diff import diff_objects, fingerprint_change
from sloth.kube.applying.field_takeover import (
    find_entries_to_take_over,
    find_leftover_entries,
    has_only_own_conflicts,
    left,
    others,
    patch,
)
from sloth.kube.applying.noop_detection import unchanged
from sloth.kube.applying.parse_manifests import Manifest, strip_stored_metadata
from sloth.kube.applying.plan_types import ApplySet, Change, Plan, build_inventory_entry, stage
from sloth.kube.applying.planned_object import (
    PlannedObject,
    build_object_to_apply,
    build_recreation_dry_run,
    get_group_and_kind,
    read_crd_kind,
    refuse_duplicates,
)
from sloth.kube.applying.rejection_errors import add_manifest_positions, find_immutable_causes, immutable, may_recreate, reasons
from sloth.kube.faults import ApiError
from sloth.kube.losses import Loss, find_losses
from sloth.kube.resource import Resource
from sloth.kube.tasks import outcomes
from sloth.kube.well_known_annotations_kinds import KINDS_WITH_CONTENT
from sloth.kube.wire import Object

if TYPE_CHECKING:
    from sloth.kube._async.core import AsyncCore

_BY_SCHEMA = (400, 422, 500)  # an unknown field is a 500 for server-side apply
_MALFORMED = (400, 413, 422)
_BY_POLICY = re.compile(r"admission webhook|ValidatingAdmissionPolicy")


async def make_plan(
    client: AsyncCore,
    manifests: Sequence[Manifest],
    chosen: ApplySet | None = None,
    *,
    force: bool = False,
    recreate: bool = False,
    at_once: bool = False,
    take_over: Sequence[str] = (),
    try_new: bool = False,
) -> Plan:
    """Compare the manifests with the cluster, and return the plan. All rejected objects are reported, each with its line.

    `at_once` means that the plan is applied right away. The dry runs are then skipped if all objects are new, because no existing
    object could be left half-changed. `take_over` names the field managers whose fields this client takes over; such fields are
    removed if the manifests lack them (`handover`). With `try_new`, objects whose namespace this plan creates are dry-run too.

    Raises ApiError (the server rejected a dry run), KubernetesError (`kube/immutable`), UsageError (unknown kind), or ManyErrors
    with these errors.
    """
    ordered = sorted(manifests, key=lambda each: stage(each.object["kind"]))
    coming = dict(read_crd_kind(each.object["spec"]) for each in ordered if each.object["kind"] == "CustomResourceDefinition")
    spaces = {each.name for each in ordered if each.object["kind"] == "Namespace"}
    works: list[PlannedObject] = []
    for each in ordered:
        resource = await _resource(client, each, coming)
        namespaced = resource.namespaced if resource else coming[get_group_and_kind(each)]
        works.append(PlannedObject(each, resource, build_object_to_apply(each, client.namespace, namespaced, chosen)))
    refuse_duplicates(works)
    known = [work for work in works if work.resource]
    found = await read_live(client, [(work.resource, work.namespace, work.manifest.name) for work in known if work.resource])
    for work, live in zip(known, found, strict=True):
        work.live, work.item = live, work.item if live else strip_stored_metadata(work.item)
        work.going = find_entries_to_take_over(live, work.item, client.manager, take_over) if live else []
        work.proved = live is not None and not work.going and unchanged(work.item, live, client.manager)
    for work in works:
        if not work.proved:
            work.check_masks()
    before, gone = await _leaving(client, chosen, {build_inventory_entry(work.item).key for work in works})
    asked = [work for work in known if not work.proved and (work.live or work.namespace not in spaces)]
    if at_once and not try_new and not gone and not any(work.live for work in works):
        for work in asked:
            work.untried = True
    else:
        await _try_all(client, asked, force=force, recreate=recreate)
    if try_new:
        await _try_in_new_namespaces(client, works)
    changes = [*(work.change() for work in works), *gone]
    judged = await client.run(add_losses(changes, (client.manager, *take_over)))
    return Plan(judged, tuple(before), tuple(take_over))


async def _try_in_new_namespaces(client: AsyncCore, works: Sequence[PlannedObject]) -> None:
    """Validate the new objects whose namespace is among the manifests. Raises ApiError, ManyErrors.

    The server validates nothing in a namespace that does not exist, so such an object is dry-run in the client's own namespace.
    Only errors in the object itself count, because permissions, quotas and policies may differ when the object is created.
    """
    spaces = {work.manifest.name: work.live for work in works if work.item["kind"] == "Namespace"}
    definitions = [work for work in works if work.item["kind"] == "CustomResourceDefinition" and not work.proved]
    redefined = {read_crd_kind(work.item["spec"])[0] for work in definitions}
    new = [
        work
        for work in works
        if not work.live and work.namespace in spaces and get_group_and_kind(work.manifest) not in redefined
    ]
    trials = []
    for work in new:
        namespace = work.namespace if spaces[work.namespace] else client.namespace
        item = {**work.item, "metadata": {**work.item["metadata"], "namespace": namespace}}
        trials.append(partial(client.create, item, dry_run=True))
    failed = [
        add_manifest_positions(found, work.manifest)
        for work, found in zip(new, await outcomes(trials, ApiError), strict=True)
        if isinstance(found, ApiError) and found.status in _MALFORMED and not _BY_POLICY.search(found.detail)
    ]
    raise_all("not everything can be applied; nothing was changed", failed)


async def _resource(client: AsyncCore, each: Manifest, coming: Mapping[tuple[str, str], bool]) -> Resource | None:
    """Return the manifest's kind, or None if these manifests define the kind. Raises UsageError if the kind is unknown."""
    try:
        return await client.resource(each.kind)
    except UsageError:
        if get_group_and_kind(each) in coming:
            return None
        raise


async def read_live(client: AsyncCore, targets: Sequence[tuple[Resource, str, str]]) -> list[Object | None]:
    """Read objects by (resource, namespace, name). None stands for an object that does not exist. Raises ApiError.

    If many objects share a kind and namespace, one page of their list is read. Objects that are not on that page, or that the
    user may not list, are read by name.
    """
    lists = groups(targets)
    answers = await client.send_all([build_page_request(resource, namespace) for (resource, namespace), _ in lists])
    found: dict[int, Object | None] = {}
    for ((resource, _), positions), answer in zip(lists, answers, strict=True):
        found |= find_targets_on_page(targets, positions, resource, answer)
    single = [at for at in range(len(targets)) if at not in found]
    found |= dict(zip(single, await client.look_up(targets[at] for at in single), strict=True))
    return [found[at] for at in range(len(targets))]


async def optional(client: AsyncCore, kind: str | Resource, name: str, namespace: str | None = None) -> Object | None:
    """Return an object, or None if the object does not exist. Raises ApiError for any other failure."""
    try:
        return await client.get(kind, name, namespace)
    except ApiError as error:
        if error.status == 404:
            return None
        raise


async def _leaving(
    client: AsyncCore, chosen: ApplySet | None, now: set[tuple[str, str, str, str]]
) -> tuple[list[Entry], list[Change]]:
    """Return the previous members of the apply set, and the changes for the objects that leave the set."""
    if chosen is None:
        return [], []
    before = members(await optional(client, "configmaps", chosen.name, chosen.namespace))
    return before, await _pruned(client, before, now, chosen) if chosen.prune else []


async def _pruned(
    client: AsyncCore, before: Sequence[Entry], now: set[tuple[str, str, str, str]], chosen: ApplySet
) -> list[Change]:
    """Plan the deletion of former members that still belong to the set, last stage first. Protected objects are kept."""
    found = []
    label = compute_apply_set_id(chosen.name, chosen.namespace)
    for entry in sorted((each for each in before if each.key not in now), key=lambda each: -stage(each.kind)):
        try:
            live = await optional(client, entry.resource, entry.name, entry.namespace)
        except UsageError:
            continue  # its kind is gone, and the object with it
        if live is None or build_inventory_entry(live).key in now:
            continue  # gone, or still a member: a list may name one without its namespace
        meta = live["metadata"]
        ours = (meta.get("labels") or {}).get(PART_OF) == label and entry.uid in ("", meta["uid"])
        kept = has_keep_annotation(live) or (entry.kind in KINDS_WITH_CONTENT and not chosen.guarded)
        if ours:
            found.append(
                Change(
                    "keep" if kept else "delete",
                    build_inventory_entry(live, live),
                    mark=fingerprint_change(live, live),
                    live=live,
                )
            )
    return found


async def _try_all(client: AsyncCore, works: Sequence[PlannedObject], *, force: bool, recreate: bool) -> None:
    """Dry-run all objects concurrently. Raises the errors of `make_plan`, for all rejected objects together."""
    failed: list[SlothError] = []
    again: list[PlannedObject] = []
    redefined = set()
    for work, found in zip(works, await _results(client, works, force=force), strict=True):
        if not isinstance(found, ApiError):
            work.after = found
            if found["kind"] == "CustomResourceDefinition" and work.live and work.live["spec"] != found["spec"]:
                redefined.add(read_crd_kind(found["spec"])[0])
            continue
        if get_group_and_kind(work.manifest) in redefined and found.status in _BY_SCHEMA:
            continue  # the old schema refused it; CRDs come first, so the new one will judge
        causes = find_immutable_causes(found) if work.live else []
        possible = bool(causes) and may_recreate(work.live or {}, KEEP)
        if possible and recreate:
            work.why, work.item = reasons(causes), strip_stored_metadata(work.item)
            work.check_masks()
            again.append(work)
        elif causes:
            losses = await _find_recreation_losses(client, work) if possible else ()
            failed.append(immutable(work.manifest, work.live or {}, causes, losses, possible=possible))
        else:
            failed.append(add_manifest_positions(found, work.manifest))
    failed += await _try_as_new(client, again)
    raise_all("not everything can be applied; nothing was changed", failed)
    await _find_leftovers(client, works)


async def _find_recreation_losses(client: AsyncCore, work: PlannedObject) -> tuple[Loss, ...]:
    """Find the data that recreating the object would destroy, for the error that mentions `recreate`."""
    await _try_as_new(client, [work])
    return await client.run(find_losses("recreate", work.live or {}, work.recreated or work.item, managers=(client.manager,)))


async def _results(client: AsyncCore, works: Sequence[PlannedObject], *, force: bool) -> list[Object | ApiError]:
    """Return each object's dry-run result or error. Fields that are taken over cause no conflict and follow the manifest."""
    found = await _applied(client, works, force=force)
    forced = []
    for at, (work, each) in enumerate(zip(works, found, strict=True)):
        if work.going and isinstance(each, ApiError) and each.code == "kube/owned":
            each.causes = tuple(others(each, work.going))
            forced += [at] if not each.causes or _can_take_over(client, each) else []
    for at, each in zip(forced, await _applied(client, [works[at] for at in forced], force=True), strict=True):
        found[at] = each
    wanted = [
        (at, work, work.simulate_takeover(work.live, each))
        for at, (work, each) in enumerate(zip(works, found, strict=True))
        if work.going and work.live and not isinstance(each, ApiError)
    ]
    changed = [(at, work, item) for at, work, item in wanted if item != found[at]]
    for (at, *_), each in zip(changed, await _patched(client, [pair[1:] for pair in changed]), strict=True):
        found[at] = each
    return found


async def apply_object(client: AsyncCore, item: Object, *, force: bool, dry_run: bool = False) -> Object:
    """Apply an object server-side, and force the apply if all conflicting fields may be taken over. Raises ApiError."""
    try:
        return await client.apply(item, force=force, dry_run=dry_run)
    except ApiError as error:
        if not _can_take_over(client, error):
            raise
    return await client.apply(item, force=True, dry_run=dry_run)


def _can_take_over(client: AsyncCore, error: ApiError) -> bool:
    return client.overrules_own_updates and has_only_own_conflicts(error, client.manager)


async def _applied(client: AsyncCore, works: Sequence[PlannedObject], *, force: bool) -> list[Object | ApiError]:
    return await outcomes([partial(apply_object, client, work.trial, force=force, dry_run=True) for work in works], ApiError)


async def _patched(client: AsyncCore, wanted: Sequence[tuple[PlannedObject, Object]]) -> list[Object | ApiError]:
    """Dry-run a patch to each wanted object, and return the server's results, including defaults."""
    requests = [
        patch(client.manager, work.resource, work.live, item, dry_run=True)
        for work, item in wanted
        if work.resource and work.live
    ]
    return await outcomes([partial(client.ask, request) for request in requests], ApiError)


async def _find_leftovers(client: AsyncCore, works: Sequence[PlannedObject]) -> None:
    """Find the fields that the manifests lack but that stay because other tools set them. The plan mentions these fields."""
    wanted = []
    for work in works:
        if work.live and work.after:
            stay = find_leftover_entries(work.live, work.after, client.manager, work.going)
            work.holders = tuple(dict.fromkeys(str(each["manager"]) for each in stay))
            if stay:
                wanted.append((work, left(work.live, work.after, stay)))
    for (work, _), found in zip(wanted, await _patched(client, wanted), strict=True):
        if not isinstance(found, ApiError):  # a field that cannot be removed is no question
            work.stays = diff_objects(work.after, found)


async def _try_as_new(client: AsyncCore, works: Sequence[PlannedObject]) -> list[SlothError]:
    """Dry-run the creation of the objects under other names, and return the errors. A deleted object must be creatable."""
    requests = [build_recreation_dry_run(work, client.manager) for work in works if work.resource]
    found = await outcomes([partial(client.ask, request) for request in requests], ApiError)
    for work, created in zip(works, found, strict=True):
        if not isinstance(created, ApiError):
            work.store_recreation_result(created)
    # An address or port may be one that the object itself still holds.
    return [
        add_manifest_positions(each, work.manifest)
        for work, each in zip(works, found, strict=True)
        if isinstance(each, ApiError) and "already allocated" not in each.detail
    ]
