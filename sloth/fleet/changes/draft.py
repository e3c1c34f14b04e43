"""Defines the types that uploads, edits and undos share. Each is compared with the cluster to produce a draft to apply."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from typing import Literal, Protocol

from sloth.errors import KubernetesError, SlothError
from sloth.fleet.changes.list_changed_fields import FieldChange
from sloth.fleet.changes.three_way_merge import strip_server_fields
from sloth.kube import ApiError, AsyncClient
from sloth.kube.applying.apply_set_members import Entry
from sloth.kube.applying.field_diff import fingerprint_change
from sloth.kube.applying.plan_types import build_inventory_entry
from sloth.kube.losses import Loss, Write, find_all_losses
from sloth.kube.losses.object_properties import is_custom
from sloth.kube.merge_patch import apply_merge_patch
from sloth.kube.selectors_patches_and_pages import PatchKind
from sloth.kube.wire import Object

Action = Literal["create", "change", "delete", "same"]
_HINTS = {
    "kube/immutable": "keep the old value, or give the object another name",
    "kube/invalid": "correct these fields",
    "kube/masked-value": "type the real value, or use Edit and leave the hidden value under its key",
    "kube/owned": "preview the changes again",
}


@dataclass(frozen=True)
class Step:
    """The planned action for one object. `live` is the current object, and `result` is the object after the dry run."""

    action: Action
    entry: Entry
    live: Object | None = None
    result: Object | None = None
    fields: Sequence[FieldChange] = ()
    note: str = ""
    patch: Object | None = None
    how: PatchKind = "merge"
    given: Object | None = None  # of a new object: its manifest, without the server's defaults
    losses: Sequence[Loss] = ()
    is_forced: bool = False  # of a deletion: without a grace period

    @property
    def label(self) -> str:
        """The object's kind, namespace and name, such as `Deployment shop/web`."""
        return f"{self.entry.kind} {'/'.join(filter(None, (self.entry.namespace, self.entry.name)))}"

    @property
    def mark(self) -> str:
        """A key that differs if the step's action, changes or object differ.

        It depends on Secret values, so it is never shown.
        """
        values = (
            fingerprint_change(strip_server_fields(self.live), strip_server_fields(self.result))
            if self.live and self.result
            else ""
        )
        shown = [(each.path, each.before, each.after, each.changed_since) for each in self.fields]
        lost = sorted(loss.text for loss in self.losses)
        return repr((self.action, self.entry, values, shown, *lost))


async def add_losses(client: AsyncClient, step: Step) -> Step:
    """Return the step with the data losses that the step would cause. Raises ConnectError."""
    (examined,) = await add_losses_to_all(client, [step])
    return examined


async def add_losses_to_all(client: AsyncClient, steps: Sequence[Step]) -> list[Step]:
    """Return the steps, which are applied together, each with the data losses that it would cause. Raises ConnectError."""
    writes = {
        index: Write("delete" if step.action == "delete" else "change", step.live, step.result, is_forced=step.is_forced)
        for index, step in enumerate(steps)
        if step.live and step.action in ("change", "delete")
    }
    for index, step in enumerate(steps):
        if step.action == "create" and step.result:  # a hook's manifest may lack name and namespace
            identity = {"name": step.entry.name, "namespace": step.entry.namespace}
            writes[index] = Write("create", apply_merge_patch(step.result, {"metadata": identity}))
    found = await client.run(find_all_losses(list(writes.values()), managers=(client.manager,)))
    losses = dict(zip(writes, found, strict=True))
    return [replace(step, losses=losses.get(index, ())) for index, step in enumerate(steps)]


async def can_dry_run_deletion(client: AsyncClient, live: Object) -> bool:
    """Return whether a dry-run deletion of `live` is safe.

    An aggregated API server may ignore `dryRun` and delete the object, unless RBAC refuses first.
    """
    entry = build_inventory_entry(live, live)
    return not is_custom(live) or not await client.may("delete", entry.resource, entry.namespace, name=entry.name)


Outcome = tuple[Object | None, Object]  # an object before (None if it was created) and after


@dataclass(frozen=True)
class Draft:
    """The steps of a change, and the function that applies them. `force_reason` explains why the caller must force the change.

    `carry_out` appends each changed object to its list argument, even if `carry_out` fails halfway.
    """

    steps: Sequence[Step]
    carry_out: Callable[[AsyncClient, list[Outcome]], Awaitable[None]]
    force_reason: str = ""


class Source(Protocol):
    """A change that a caller submitted. The change is kept until its plan is applied, and is then compared again."""

    @property
    def verb(self) -> Literal["apply", "edit", "undo", "rollback"]: ...

    @property
    def content(self) -> Sequence[bytes]:
        """The data that distinguishes this change from other changes."""

    async def compare(self, client: AsyncClient) -> Draft:
        """Compare the change with the cluster and return a draft, without changing anything. Raises SlothError."""


def reword_for_browser(error: SlothError) -> SlothError:
    """Rewrite an error of the apply code for a browser, because the original hints name command-line flags and files."""
    mistyped = error.code == "kube/invalid" or "failed to create typed patch object" in error.detail
    if isinstance(error, ApiError) and error.status >= 500 and mistyped:  # how server-side apply answers a wrong field
        error.status, error.code = 422, "kube/invalid"
        error.summary = f"{error.summary.rpartition(': ')[0]}: the object is not valid"
    error.hint = _HINTS.get(error.code, error.hint)
    return error


def build_stale_plan_error(labels: Sequence[str]) -> KubernetesError:
    return KubernetesError(
        "kube/plan-stale",
        "the cluster has changed since the plan was made",
        detail="\n".join(labels),
        hint="preview the changes again",
    )
