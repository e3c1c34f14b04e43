"""Combines the rules to find what a deletion, a recreation or a change destroys."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

from sloth.kube.api import Propagation
from sloth.kube.calls import Call
from sloth.kube.losses.cascade import Cascade
from sloth.kube.losses.definitions import judge_definition
from sloth.kube.losses.fields import SLOTH, is_foreign_value, judge_fields, judge_secret
from sloth.kube.losses.loss import Action, Loss, Write, make_loss, name_all
from sloth.kube.losses.objects import built_in_kind, is_custom, is_custom_group, namespace_of, owners_of, spec_of, uid_of
from sloth.kube.losses.operators import judge_absence, judge_finalizers, judge_operator_change, judge_operator_deletion
from sloth.kube.losses.reader import Reader
from sloth.kube.losses.scaling import can_scale_lower, lowers_count, min_replicas, read_scale_target, with_replicas
from sloth.kube.losses.stateful_sets import is_orphaned_to_recreate, judge_retention, read_adopted_claims, read_dropped_claims
from sloth.kube.losses.volumes import is_ephemeral, judge_claim_deletion, judge_reclaiming, judge_volume_deletion
from sloth.kube.losses.writers import WriterSearch
from sloth.kube.merge_patch import patched
from sloth.kube.resource import title_of
from sloth.kube.well_known import KINDS_WITH_CONTENT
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
    search = _Search(writes, managers)
    writers = WriterSearch(writes)
    found = []
    for write in writes:
        losses = yield from search.judge(write)
        losses += yield from writers.judge(write)
        found.append(tuple(dict.fromkeys(losses)))
    return found


def _orphans(write: Write) -> bool:
    return write.propagation == "Orphan" or (write.action == "recreate" and is_orphaned_to_recreate(write.live))


class _Search:
    """Finds the losses of changes that are made together, and shares the reads among the changes."""

    def __init__(self, writes: Sequence[Write], managers: Collection[str]) -> None:
        deleted = [write.live for write in writes if write.action not in ("create", "change") and not _orphans(write)]
        self._managers = managers
        self._reader = Reader()
        self._cascade = Cascade(self._reader, deleted)
        self._results = {uid_of(write.live): write.result for write in writes if write.result}

    def judge(self, write: Write) -> Call[list[Loss]]:
        self._reader.unreadable = set()
        live = write.live
        if write.action == "create":
            losses = judge_absence(live)
            losses += yield from self._judge_autoscaler(live)
            losses += yield from self._judge_adoption(live)
        elif write.action == "change":
            if write.result is None:
                return [make_loss("unknown", live, "may lose data: the result of the change is unknown")]
            losses = yield from self._judge_change(live, write.result)
        elif write.action == "delete" or write.result is None:
            losses = yield from self._judge_deletion(live, orphan=_orphans(write))
        else:
            losses = yield from self._judge_deletion(live, orphan=_orphans(write), returns=True)
            losses += self._compare(live, write.result, recreated=True)
            losses += yield from self._judge_new_owners(live, write.result)
            losses += yield from self._judge_autoscaler(write.result)
            if write.propagation == "Orphan":
                losses += yield from self._judge_adoption({**write.result, "metadata": live["metadata"]}, uid_of(live))
        return losses + self._name_unreadable(live)

    def _compare(self, live: Object, result: Object, *, recreated: bool) -> list[Loss]:
        """Apply the rules that need only the two objects."""
        losses = judge_retention(live, result) + judge_reclaiming(live, result) + judge_operator_change(live, result)
        if built_in_kind(live) == "Secret":
            losses += judge_secret(live, result, self._managers)
        return losses + judge_fields(live, result, self._managers, recreated=recreated)

    def _judge_change(self, live: Object, result: Object) -> Call[list[Loss]]:
        meta = live["metadata"]
        if meta.get("deletionTimestamp") and meta.get("finalizers") and not result["metadata"].get("finalizers"):
            return (yield from self._judge_deletion(live))
        losses = self._compare(live, result, recreated=False)
        losses += yield from self._judge_new_owners(live, result)
        dropped = yield from read_dropped_claims(self._reader, live, result)
        losses += yield from self._judge_dropped_claims(live, dropped)
        if built_in_kind(live) == "CustomResourceDefinition":
            losses += yield from judge_definition(self._reader, live, result)
        elif built_in_kind(live) == _AUTOSCALER and can_scale_lower(live, result):
            losses += yield from self._judge_autoscaler(result)
        elif is_custom(live) and lowers_count(live.get("spec"), result.get("spec")):
            losses += yield from self._judge_operator_scaling(live)
        return losses

    def _judge_adoption(self, item: Object, orphaning_uid: str = "") -> Call[list[Loss]]:
        claims = yield from read_adopted_claims(self._reader, item, orphaning_uid)
        return (yield from self._judge_dropped_claims(item, claims))

    def _judge_dropped_claims(self, stateful_set: Object, claims: Sequence[Object]) -> Call[list[Loss]]:
        losses = []
        deleted = f"is deleted with its pod of {title_of(stateful_set)}"
        for claim in claims:
            losses.append((yield from judge_claim_deletion(self._reader, claim, deleted, self._results)))
            losses += yield from self._judge_cascade(claim, orphan=False)
        return losses

    def _judge_operator_scaling(self, live: Object) -> Call[list[Loss]]:
        """Report the PVCs that a custom object owns, and the PVCs that its StatefulSets delete when they scale down."""
        claims = []
        for item in (yield from self._cascade.follow(live)):
            if built_in_kind(item) == _CLAIM:
                claims.append(item)
            elif built_in_kind(item) == "StatefulSet":
                whole = yield from self._reader.read_whole(item)
                claims += yield from read_dropped_claims(self._reader, whole, patched(whole, {"spec": {"replicas": 0}}))
        predicate = f"may be deleted with its data by the operator of {title_of(live)}, which is scaled down"
        return [make_loss("volume", claim, predicate) for claim in claims]

    def _judge_autoscaler(self, item: Object) -> Call[list[Loss]]:
        """Judge an autoscaler as if it scaled to its minimum now."""
        if built_in_kind(item) != _AUTOSCALER:
            return []
        target = yield from read_scale_target(self._reader, item)
        if target is None:
            return []
        target = self._results.get(uid_of(target), target)
        smallest = yield from with_replicas(target, min_replicas(item))
        if smallest is None:
            return [make_loss("unknown", target, f"may lose data when {title_of(item)} scales it down")]
        losses = yield from self._judge_change(target, smallest)
        return [replace(loss, text=f"when {title_of(item)} scales down, {loss.text}") for loss in losses]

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
        kind = built_in_kind(live)
        losses = yield from self._judge_holder(live, "is deleted")
        if kind == "Secret" and not returns:
            foreign = any(is_foreign_value(live, key, self._managers) for key in live.get("data") or ())
            losses.append(_describe_secret(live, "is deleted", needs_consent=foreign))
        elif kind == "Pod":
            losses += _describe_scratch(live)
        elif is_custom(live) and not losses and returns:
            losses += judge_finalizers(live)
        elif is_custom(live) and not losses:
            losses.append(make_loss("object", live, "is deleted with all that it stores", needs_consent=False))
        taken = yield from self._judge_cascade(live, orphan=orphan)
        if kind == "Namespace" and taken:
            losses.append(make_loss("object", live, "is deleted with everything in it"))
        return losses + taken

    def _judge_cascade(self, root: Object, *, orphan: bool) -> Call[list[Loss]]:
        losses = []
        for item in (yield from self._cascade.follow(root, orphan=orphan)):
            losses += yield from self._judge_dependent(item, f"is deleted with {title_of(root)}")
        return sorted(losses, key=lambda loss: (loss.code != "volume", not loss.needs_consent))

    def _judge_dependent(self, item: Object, deleted: str) -> Call[list[Loss]]:
        kind = built_in_kind(item)
        if kind in (_CLAIM, "PersistentVolume", "Secret"):
            item = yield from self._reader.read_whole(item)
        if kind == "Secret":
            return [_describe_secret(item, deleted, needs_consent=True)]
        if kind == _CLAIM:
            ephemeral = yield from is_ephemeral(self._reader, item)
            if ephemeral:
                return [make_loss("scratch", item, f"{deleted}: it is an ephemeral volume", needs_consent=False)]
        losses = yield from self._judge_holder(item, deleted)
        if losses:
            return losses
        holds_data = is_custom(item) or kind in ("ConfigMap", *KINDS_WITH_CONTENT)
        if holds_data or not owners_of(item):  # the pods of a workload are no loss, and their names change
            return [make_loss("object", item, deleted, needs_consent=holds_data)]
        return []

    def _judge_holder(self, item: Object, deleted: str) -> Call[list[Loss]]:
        """Judge the deletion of an object that stands for something outside itself: a disk, a machine, an installation."""
        kind = built_in_kind(item)
        if kind == _CLAIM:
            return [(yield from judge_claim_deletion(self._reader, item, deleted, self._results))]
        if kind == "PersistentVolume":
            return [judge_volume_deletion(item, deleted)]
        if kind == "Node":
            return [make_loss("node", item, f"{deleted}: its pods are deleted without a drain, and its machine keeps running")]
        return judge_operator_deletion(item, deleted)

    def _name_unreadable(self, live: Object) -> list[Loss]:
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


def _describe_secret(secret: Object, deleted: str, *, needs_consent: bool) -> Loss:
    keys = sorted(secret.get("data") or ())
    predicate = f"{deleted}, and with it {name_all('key', keys)}" if keys else deleted
    return make_loss("secret", secret, predicate, keys, needs_consent=needs_consent)


def _describe_scratch(pod: Object) -> list[Loss]:
    names = [volume["name"] for volume in spec_of(pod).get("volumes") or () if "emptyDir" in volume]
    if not names or (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed"):
        return []
    return [make_loss("scratch", pod, f"loses the files in {name_all('emptyDir volume', names)}", names, needs_consent=False)]
