"""Combines the rules to find what a deletion, a recreation or a change destroys."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

from sloth.kube.generator_calls import Call
from sloth.kube.losses.cached_cluster_reader import Reader
from sloth.kube.losses.cascading_deletions import Cascade
from sloth.kube.losses.concurrent_pvc_writers import WriterSearch
from sloth.kube.losses.crd_changes import find_crd_change_losses
from sloth.kube.losses.object_properties import (
    get_built_in_kind,
    is_custom,
    is_custom_group,
    namespace_of,
    owners_of,
    spec_of,
    uid_of,
)
from sloth.kube.losses.operator_deleted_data import (
    find_dropped_database,
    find_finalizer_losses,
    find_operator_change_losses,
    find_operator_deletion_losses,
)
from sloth.kube.losses.read_replica_counts import (
    can_scale_lower,
    get_min_replicas,
    has_decreased_count,
    read_scale_target,
    simulate_scaling,
)
from sloth.kube.losses.removed_keys_and_fields import SLOTH, find_field_losses, find_secret_key_losses, is_foreign_value
from sloth.kube.losses.stateful_set_pvc_deletion import (
    find_retention_losses,
    is_orphaned_to_recreate,
    read_adopted_claims,
    read_dropped_claims,
)
from sloth.kube.losses.volumes import describe_claim_deletion, describe_volume_deletion, find_reclaim_policy_losses, is_ephemeral
from sloth.kube.losses.write_and_loss_types import Action, Loss, Write, format_named_list, make_loss
from sloth.kube.merge_patch import apply_merge_patch
from sloth.kube.resource import format_object_title
from sloth.kube.selectors_patches_and_pages import Propagation
from sloth.kube.well_known_annotations_kinds import KINDS_WITH_CONTENT
from sloth.kube.wire import Object

_CLAIM = "PersistentVolumeClaim"
_AUTOSCALER = "HorizontalPodAutoscaler"
_MAX_KINDS = 5  # in the sentence about unreadable kinds


def find_losses(
    action: Action,
    live: Object,
    result: Object | None = None,
    *,
    propagation: Propagation = "Background",
    managers: Collection[str] = (SLOTH,),
) -> Call[tuple[Loss, ...]]:
    """Find what one change destroys. `result` is the whole object afterwards; `managers` are the caller's field managers.

    A read that fails gives a loss with the code `unknown`.
    """
    (losses,) = yield from find_all_losses([Write(action, live, result, propagation)], managers=managers)
    return losses


def find_all_losses(writes: Sequence[Write], *, managers: Collection[str] = (SLOTH,)) -> Call[list[tuple[Loss, ...]]]:
    """Find the losses of each of several changes that are made together."""
    search = _LossFinder(writes, managers)
    writers = WriterSearch(writes)
    found = []
    for write in writes:
        losses = yield from search.judge(write)
        losses += yield from writers.judge(write)
        found.append(tuple(dict.fromkeys(losses)))
    return found


def _is_orphaning(write: Write) -> bool:
    return write.propagation == "Orphan" or (write.action == "recreate" and is_orphaned_to_recreate(write.live))


class _LossFinder:
    """Finds the losses of changes that are made together, and shares the reads among the changes."""

    def __init__(self, writes: Sequence[Write], managers: Collection[str]) -> None:
        deleted = [write.live for write in writes if write.action not in ("create", "change") and not _is_orphaning(write)]
        self._managers = managers
        self._reader = Reader()
        self._cascade = Cascade(self._reader, deleted)
        self._results = {uid_of(write.live): write.result for write in writes if write.result}

    def judge(self, write: Write) -> Call[list[Loss]]:
        self._reader.unreadable = set()
        live = write.live
        if write.action == "create":
            losses = find_dropped_database(live)
            losses += yield from self._judge_autoscaler(live)
            losses += yield from self._judge_adoption(live)
        elif write.action == "change":
            if write.result is None:
                return [make_loss("unknown", live, "may lose data: the result of the change is unknown")]
            losses = yield from self._judge_change(live, write.result)
        elif write.action == "delete" or write.result is None:
            losses = yield from self._judge_deletion(live, orphan=_is_orphaning(write))
        else:
            losses = yield from self._judge_deletion(live, orphan=_is_orphaning(write), returns=True)
            losses += self._compare_objects(live, write.result, recreated=True)
            losses += yield from self._judge_new_owners(live, write.result)
            losses += yield from self._judge_autoscaler(write.result)
            if write.propagation == "Orphan":
                losses += yield from self._judge_adoption({**write.result, "metadata": live["metadata"]}, uid_of(live))
        return losses + self._report_unreadable_kinds(live)

    def _compare_objects(self, live: Object, result: Object, *, recreated: bool) -> list[Loss]:
        """Apply the rules that need only the two objects."""
        losses = (
            find_retention_losses(live, result)
            + find_reclaim_policy_losses(live, result)
            + find_operator_change_losses(live, result)
        )
        if get_built_in_kind(live) == "Secret":
            losses += find_secret_key_losses(live, result, self._managers)
        return losses + find_field_losses(live, result, self._managers, recreated=recreated)

    def _judge_change(self, live: Object, result: Object) -> Call[list[Loss]]:
        meta = live["metadata"]
        if meta.get("deletionTimestamp") and meta.get("finalizers") and not result["metadata"].get("finalizers"):
            return (yield from self._judge_deletion(live))
        losses = self._compare_objects(live, result, recreated=False)
        losses += yield from self._judge_new_owners(live, result)
        dropped = yield from read_dropped_claims(self._reader, live, result)
        losses += yield from self._judge_dropped_claims(live, dropped)
        if get_built_in_kind(live) == "CustomResourceDefinition":
            losses += yield from find_crd_change_losses(self._reader, live, result)
        elif get_built_in_kind(live) == _AUTOSCALER and can_scale_lower(live, result):
            losses += yield from self._judge_autoscaler(result)
        elif is_custom(live) and has_decreased_count(live.get("spec"), result.get("spec")):
            losses += yield from self._judge_operator_scaling(live)
        return losses

    def _judge_adoption(self, item: Object, orphaning_uid: str = "") -> Call[list[Loss]]:
        claims = yield from read_adopted_claims(self._reader, item, orphaning_uid)
        return (yield from self._judge_dropped_claims(item, claims))

    def _judge_dropped_claims(self, stateful_set: Object, claims: Sequence[Object]) -> Call[list[Loss]]:
        losses = []
        deleted = f"is deleted with its pod of {format_object_title(stateful_set)}"
        for claim in claims:
            losses.append((yield from describe_claim_deletion(self._reader, claim, deleted, self._results)))
            losses += yield from self._judge_cascade(claim, orphan=False)
        return losses

    def _judge_operator_scaling(self, live: Object) -> Call[list[Loss]]:
        """Report the PVCs that a custom object owns, and the PVCs that its StatefulSets delete when they scale down."""
        claims = []
        for item in (yield from self._cascade.follow(live)):
            if get_built_in_kind(item) == _CLAIM:
                claims.append(item)
            elif get_built_in_kind(item) == "StatefulSet":
                whole = yield from self._reader.read_full_object(item)
                claims += yield from read_dropped_claims(self._reader, whole, apply_merge_patch(whole, {"spec": {"replicas": 0}}))
        predicate = f"may be deleted with its data by the operator of {format_object_title(live)}, which is scaled down"
        return [make_loss("volume", claim, predicate) for claim in claims]

    def _judge_autoscaler(self, item: Object) -> Call[list[Loss]]:
        """Judge an autoscaler as if it scaled to its minimum now."""
        if get_built_in_kind(item) != _AUTOSCALER:
            return []
        target = yield from read_scale_target(self._reader, item)
        if target is None:
            return []
        target = self._results.get(uid_of(target), target)
        smallest = yield from simulate_scaling(target, get_min_replicas(item))
        if smallest is None:
            return [make_loss("unknown", target, f"may lose data when {format_object_title(item)} scales it down")]
        losses = yield from self._judge_change(target, smallest)
        return [replace(loss, text=f"when {format_object_title(item)} scales down, {loss.text}") for loss in losses]

    def _judge_new_owners(self, live: Object, result: Object) -> Call[list[Loss]]:
        """Find the losses from changed owner references. If no owner exists, as in a copy, the object is deleted at once."""
        # The garbage collector looks an owner up by kind and name, and then compares the uid.
        before = {(owner.get("kind"), owner.get("name"), owner.get("uid")) for owner in owners_of(live)}
        after = {(owner.get("kind"), owner.get("name"), owner.get("uid")) for owner in owners_of(result)}
        if not after or (before and before <= after):
            return []
        existing = []
        for owner in owners_of(result):
            kind = yield from self._reader.find_kind(owner)
            if kind:
                listed = yield from self._reader.read_all([kind], namespace_of(live))
                uids = {item["metadata"]["name"]: uid_of(item) for item in listed}
                if kind in self._reader.unreadable or uids.get(owner.get("name"), "") == owner.get("uid"):
                    existing.append(f"{owner['kind']} {owner['name']}")
        at_stake = yield from self._judge_deletion(live)
        if not existing:
            return [make_loss("object", live, "is garbage collected: none of its owners is found"), *at_stake]
        if not at_stake or after < before:
            return []
        owners = " and ".join(existing)
        needs_consent = any(loss.needs_consent for loss in at_stake)
        return [make_loss("exposure", live, f"is deleted from now on together with {owners}", needs_consent=needs_consent)]

    def _judge_deletion(self, live: Object, *, orphan: bool = False, returns: bool = False) -> Call[list[Loss]]:
        """Find the losses from deleting an object and its dependents.

        With `returns`, the object is recreated, so its own content is compared instead.
        """
        kind = get_built_in_kind(live)
        losses = yield from self._judge_external_resource(live, "is deleted")
        if kind == "Secret" and not returns:
            foreign = any(is_foreign_value(live, key, self._managers) for key in live.get("data") or ())
            losses.append(_describe_secret_loss(live, "is deleted", needs_consent=foreign))
        elif kind == "Pod":
            losses += _describe_empty_dir_loss(live)
        elif is_custom(live) and not losses and returns:
            losses += find_finalizer_losses(live)
        elif is_custom(live) and not losses:
            losses.append(make_loss("object", live, "is deleted with all that it stores", needs_consent=False))
        taken = yield from self._judge_cascade(live, orphan=orphan)
        if kind == "Namespace" and taken:
            losses.append(make_loss("object", live, "is deleted with everything in it"))
        return losses + taken

    def _judge_cascade(self, root: Object, *, orphan: bool) -> Call[list[Loss]]:
        losses = []
        for item in (yield from self._cascade.follow(root, orphan=orphan)):
            losses += yield from self._judge_dependent(item, f"is deleted with {format_object_title(root)}")
        return sorted(losses, key=lambda loss: (loss.code != "volume", not loss.needs_consent))

    def _judge_dependent(self, item: Object, deleted: str) -> Call[list[Loss]]:
        kind = get_built_in_kind(item)
        if kind in (_CLAIM, "PersistentVolume", "Secret"):
            item = yield from self._reader.read_full_object(item)
        if kind == "Secret":
            return [_describe_secret_loss(item, deleted, needs_consent=True)]
        if kind == _CLAIM:
            ephemeral = yield from is_ephemeral(self._reader, item)
            if ephemeral:
                return [make_loss("scratch", item, f"{deleted}: it is an ephemeral volume", needs_consent=False)]
        losses = yield from self._judge_external_resource(item, deleted)
        if losses:
            return losses
        holds_data = is_custom(item) or kind in ("ConfigMap", *KINDS_WITH_CONTENT)
        if holds_data or not owners_of(item):  # the pods of a workload are no loss, and their names change
            return [make_loss("object", item, deleted, needs_consent=holds_data)]
        return []

    def _judge_external_resource(self, item: Object, deleted: str) -> Call[list[Loss]]:
        """Judge the deletion of an object that stands for something outside itself: a disk, a machine, an installation."""
        kind = get_built_in_kind(item)
        if kind == _CLAIM:
            return [(yield from describe_claim_deletion(self._reader, item, deleted, self._results))]
        if kind == "PersistentVolume":
            return [describe_volume_deletion(item, deleted)]
        if kind == "Node":
            return [make_loss("node", item, f"{deleted}: its pods are deleted without a drain, and its machine keeps running")]
        return find_operator_deletion_losses(item, deleted)

    def _report_unreadable_kinds(self, live: Object) -> list[Loss]:
        kinds = self._reader.unreadable
        if not kinds:
            return []
        names = sorted({kind.full_name for kind in kinds}, key=lambda name: ("." in name, name))
        shown = ", ".join(names[:_MAX_KINDS])
        if len(names) > _MAX_KINDS:
            shown += f" and {len(names) - _MAX_KINDS} more kinds"
        # Few users may list every custom kind. If each Job that they recreate needed consent, they would always give it.
        is_plain = not is_custom(live) and live["kind"] not in KINDS_WITH_CONTENT
        is_unlikely = is_plain and all(is_custom_group(kind.group) for kind in kinds)
        predicate = f"may take data with it; what it takes is unknown, because {shown} cannot be read"
        return [make_loss("unknown", live, predicate, names, needs_consent=not is_unlikely)]


def _describe_secret_loss(secret: Object, deleted: str, *, needs_consent: bool) -> Loss:
    keys = sorted(secret.get("data") or ())
    predicate = f"{deleted}, and with it {format_named_list('key', keys)}" if keys else deleted
    return make_loss("secret", secret, predicate, keys, needs_consent=needs_consent)


def _describe_empty_dir_loss(pod: Object) -> list[Loss]:
    names = [volume["name"] for volume in spec_of(pod).get("volumes") or () if "emptyDir" in volume]
    if not names or (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed"):
        return []
    return [
        make_loss("scratch", pod, f"loses the files in {format_named_list('emptyDir volume', names)}", names, needs_consent=False)
    ]
