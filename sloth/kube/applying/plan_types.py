"""Defines the plan of an apply as data: one change for each object, in the order in which the changes are made."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Literal

from sloth.kube.applying.apply_set_members import Entry
from sloth.kube.applying.extract_and_encrypt_secrets import mask_secret_values
from sloth.kube.applying.field_diff import Field
from sloth.kube.wire import Object, dumps

if TYPE_CHECKING:
    from sloth.kube.losses import Loss

Action = Literal["create", "change", "recreate", "same", "delete", "keep"]
_STAGES = (
    {"Namespace", "CustomResourceDefinition"},
    {"ClusterRole", "StorageClass", "PriorityClass", "RuntimeClass", "IngressClass"},
)


@dataclass(frozen=True, slots=True)
class ApplySet:
    """A named apply set: its ConfigMap's name and namespace, and what may be pruned. Without `prune`, nothing is deleted."""

    name: str
    namespace: str
    prune: bool = False
    guarded: bool = False


@dataclass(frozen=True, slots=True)
class Change:
    """The planned change to one object.

    `predicted` means that this same apply creates the object's kind or namespace. `settled` means that the object and its field
    owners already match the result, so nothing needs to be sent. `why` lists the fields that force a recreation. `mark` is a
    fingerprint that shows whether the object has changed since the comparison.

    `handover` means that the fields set by client-side apply are taken over first. `stays` lists the fields that the manifest
    lacks, but that stay because the `holders` set them.

    `result` is the object that the dry run returned, `live` is the current object, and `losses` is the data that the change
    destroys.
    """

    action: Action
    entry: Entry
    fields: tuple[Field, ...] = ()
    where: str = ""
    predicted: bool = False
    object: Object | None = None
    settled: bool = False
    why: tuple[str, ...] = ()
    mark: str = ""
    handover: bool = False
    stays: tuple[Field, ...] = ()
    holders: tuple[str, ...] = ()
    result: Object | None = None
    live: Object | None = field(default=None, repr=False, compare=False)
    losses: tuple[Loss, ...] = ()

    @property
    def stage(self) -> int:
        """The number of the stage in which the change is made."""
        return stage(self.entry.kind)


@dataclass(frozen=True, slots=True)
class Plan:
    """All changes in order. `before` lists the set's previous members, `take_over` the managers whose fields are taken over."""

    changes: tuple[Change, ...]
    before: tuple[Entry, ...] = ()
    take_over: tuple[str, ...] = ()
    deletion_timeout: float = 0
    """Seconds to wait for the deletion of an object that is recreated; 0 for a minute."""

    @property
    def losses(self) -> tuple[Loss, ...]:
        """What the changes destroy."""
        return tuple(dict.fromkeys(loss for change in self.changes for loss in change.losses))

    @property
    def digest(self) -> str:
        """The SHA-256 of what would be sent and deleted. Values of Secrets are left out, since the hash could reveal them."""
        parts = [
            [
                each.action,
                *each.entry.key,
                each.object and mask_secret_values(each.object),
                [[x.path, x.before, x.after] for x in each.fields],
            ]
            for each in self.changes
        ]
        return hashlib.sha256(dumps(parts)).hexdigest()


def stage(kind: str) -> int:
    """Return the stage of a kind: namespaces and CRDs come first, then kinds that other objects refer to, then the rest."""
    return next((at for at, kinds in enumerate(_STAGES) if kind in kinds), len(_STAGES))


def build_inventory_entry(item: Object, live: Object | None = None) -> Entry:
    """Return the inventory entry for an object."""
    group, _, version = item["apiVersion"].rpartition("/")
    meta = item["metadata"]
    uid = str(((live or {}).get("metadata") or {}).get("uid", ""))
    return Entry(group, version, item["kind"], meta.get("namespace", ""), meta["name"], uid)
