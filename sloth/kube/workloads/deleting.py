"""Defines the targets, options and errors for deleting objects and for waiting until they are gone."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from sloth.errors import KubernetesError
from sloth.kube.resource import Resource
from sloth.kube.selectors_patches_and_pages import Propagation
from sloth.kube.wire import Object


@dataclass(frozen=True, slots=True)
class Target:
    """One object to delete. If `uid` is set, only the object with that uid matches."""

    resource: Resource
    namespace: str
    name: str
    uid: str = ""

    def __str__(self) -> str:
        word = f"{self.resource.singular or self.resource.kind.lower()}.{self.resource.group}".rstrip(".")
        return f"{word} {self.namespace}/{self.name}" if self.namespace else f"{word} {self.name}"

    def is_it(self, item: Object) -> bool:
        """Return whether `item`, an object with the target's name, also has the target's uid, if the target has one."""
        return self.uid in ("", str(item["metadata"].get("uid", "")))


@dataclass(frozen=True, slots=True)
class How:
    """The options for a deletion. `grace` is in seconds. If `version` is set, the object must have that resource version.

    `missing_ok`: an object that is not there is no failure.
    """

    propagation: Propagation = "Background"
    grace: int | None = None
    version: str = ""
    dry_run: bool = False
    missing_ok: bool = False


DEFAULT = How()


def read_deleted_uid(found: Object) -> str:
    """Return the uid of a deleted object from the response, which is either the object or a Status about the object."""
    about = (found.get("details") if found.get("kind") == "Status" else found.get("metadata")) or {}
    return str(about.get("uid", ""))


def build_not_deleted_error(there: Sequence[tuple[Target, Object]], seconds: float) -> KubernetesError:
    """Build the error for objects that still exist after their deletion, with the reason for each."""
    lines = []
    for each, item in there:
        held = ", ".join(item["metadata"].get("finalizers") or ())
        grace = item["metadata"].get("deletionGracePeriodSeconds")
        why = f"held by finalizers: {held}" if held else f"it has {grace} s to end" if grace else "it is still there"
        lines.append(f"{each}: {why}")
    first = there[0][0]
    namespace_flag = f" --namespace {first.namespace}" if first.namespace else ""
    return KubernetesError(
        "kube/still-there",
        f"{len(there)} objects still exist after {seconds:g} s",
        detail="\n".join(lines),
        hint=f"sloth kube describe {first.resource.plural} {first.name}{namespace_flag}",
    )
