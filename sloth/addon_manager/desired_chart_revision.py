"""Describes the desired revision of a chart, and the operation that deploys the revision."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from sloth.addon_manager.helm_revision_store import Release
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import Identity
from sloth.addon_manager.plan_helm_release_adoption import Adoption
from sloth.addon_manager.rendering_diff import Path
from sloth.addon_manager.run_helm_hooks import list_hook_events
from sloth.model.addon_plan import AddonLoss


@dataclass(frozen=True, kw_only=True)
class Revision:
    """The desired revision of a chart in the cluster."""

    release: Release
    definitions: Sequence[Object]  # of `crds/`
    earlier: Sequence[Release] = ()
    operation: str = ""  # `install`, `upgrade` or `adopt`; nothing if `release` is deployed already
    digest: str = ""
    random: Mapping[Identity, Sequence[Path]] = field(default_factory=dict)  # fields that get new random values
    confidential: bool = False  # it has or had secrets, or random values, which may be passwords
    renewals: Sequence[AddonLoss] = ()  # generated values that it replaces
    notes: Sequence[str] = ()
    adoption: Adoption | None = None  # the release is Helm's until now

    def list_hooks(self, moment: str) -> list[Object]:
        """Return the hooks that run before (`pre`) or after (`post`) the objects are applied."""
        return [hook for hook in self.release.hooks if f"{moment}-{self.operation}" in list_hook_events(hook)]

    def list_all(self) -> list[Object]:
        """Return the revision's objects and all its hooks."""
        return [*self.release.objects, *self.release.hooks]

    def list_objects_to_write(self) -> list[Object]:
        """Return the revision's objects and the hooks that run for its operation."""
        return [*self.list_hooks("pre"), *self.release.objects, *self.list_hooks("post")]
