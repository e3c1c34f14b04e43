"""Identifies the Helm release of an addon, and the objects that are marked as belonging to the release."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.namespaces import DEFAULT_NAMESPACE
from sloth.addon_manager.render_manifest_templates import LABEL, MANAGED_BY, RELEASE_NAME, RELEASE_NAMESPACE
from sloth.model.spec import AddonSpec


@dataclass(frozen=True)
class ReleaseIdentity:
    """The release `name` in `namespace`, which the spec calls `addon`."""

    addon: str
    name: str
    namespace: str

    @classmethod
    def of(cls, spec: AddonSpec) -> ReleaseIdentity:
        return cls(spec.name, spec.release_name or spec.name, spec.namespace or DEFAULT_NAMESPACE)

    @property
    def title(self) -> str:
        return f"{self.namespace}/{self.name}"

    @property
    def _annotations(self) -> dict[str, str]:
        return {RELEASE_NAME: self.name, RELEASE_NAMESPACE: self.namespace}

    def is_annotated_on(self, live: Object) -> bool:
        """Return whether an object has the annotations of this release."""
        return self._annotations.items() <= (live["metadata"].get("annotations") or {}).items()

    def owns(self, live: Object) -> bool:
        """Return whether an object names this release, and no other addon."""
        return self.is_annotated_on(live) and (live["metadata"].get("labels") or {}).get(LABEL, self.addon) == self.addon

    def mark(self, item: Object) -> Object:
        """Add the label and annotations that mark an object as part of this Helm release.

        Helm refuses to change an object without these marks (pkg/action/validate.go), and some charts look up the marks.
        """
        meta = item["metadata"]
        annotations = {**(meta.get("annotations") or {}), **self._annotations}
        labels = {**(meta.get("labels") or {}), MANAGED_BY: "Helm"}
        return {**item, "metadata": {**meta, "labels": labels, "annotations": annotations}}
