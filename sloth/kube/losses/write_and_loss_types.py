"""Defines `Write`, a change to examine, and `Loss`, something that the change destroys."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Literal

from sloth.kube.resource import format_object_title
from sloth.kube.selectors_patches_and_pages import Propagation
from sloth.kube.well_known_annotations_kinds import KINDS_WITH_CONTENT
from sloth.kube.wire import Object

Action = Literal["create", "change", "recreate", "force-replace", "delete"]
"""`recreate` is the apply engine's, which keeps a StatefulSet's claims. `force-replace` is a plain deletion and creation."""
Code = Literal["volume", "secret", "object", "field", "exposure", "node", "scratch", "writer", "unknown"]
"""`exposure`: nothing goes now, but a protection ends. `scratch`: storage that lives only as long as its pod.
`writer`: two pods may write to one claim."""


@dataclass(frozen=True, slots=True)
class Write:
    """One change. `live` and `result` are complete and unmasked. A deletion has no result; for a creation, `live` is new."""

    action: Action
    live: Object = field(repr=False)
    result: Object | None = field(default=None, repr=False)
    propagation: Propagation = "Background"
    drains: bool = False
    """The deletion is an eviction from a cordoned node."""
    is_forced: bool = False
    """The deletion has no grace period: a pod's name is free while its containers still run."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Loss:
    """Something that a change destroys. `kind`, `namespace` and `name` identify the affected object."""

    code: Code
    kind: str
    namespace: str
    name: str
    text: str
    """The sentence for the user. It never holds a value."""
    fields: tuple[str, ...] = ()
    """Keys of a Secret, or paths of fields."""
    needs_consent: bool = True
    """Whether sloth must ask before it causes this on its own account."""

    def as_data(self) -> Object:
        """Return the loss as JSON."""
        return {
            "code": self.code,
            "kind": self.kind,
            "namespace": self.namespace,
            "name": self.name,
            "text": self.text,
            "fields": list(self.fields),
            "needs_consent": self.needs_consent,
        }


def make_loss(code: Code, item: Object, predicate: str, fields: Iterable[str] = (), *, needs_consent: bool = True) -> Loss:
    """Make a loss whose sentence has the object as its subject."""
    return Loss(
        code=code,
        kind=item["kind"],
        namespace=item["metadata"].get("namespace", ""),
        name=item["metadata"]["name"],
        text=f"{format_object_title(item)} {predicate}",
        fields=tuple(fields),
        needs_consent=needs_consent,
    )


def destroys_data(action: str, kind: str, losses: Iterable[Loss]) -> bool:
    """Tell whether a change destroys a volume's data, or all objects of a namespace or a kind."""
    if action == "delete" and kind in KINDS_WITH_CONTENT:
        return True
    return any(loss.code == "volume" and loss.needs_consent for loss in losses)


def format_named_list(noun: str, names: Iterable[str]) -> str:
    """List names after their noun: `the key a`, `the keys a, b`."""
    listed = list(names)
    ending = "" if len(listed) == 1 else "s"
    return f"the {noun}{ending} {', '.join(listed)}"
