"""Turns a chart into the objects that sloth applies: rendered, assigned to namespaces, patched and labelled."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import TYPE_CHECKING

from sloth.addon_manager.helm_release_ownership import ReleaseIdentity
from sloth.addon_manager.manifest_source_protocols import Chart, Object, Rendering
from sloth.addon_manager.object_lookup import assign_namespaces, fetch_live_objects, get_object_identity
from sloth.addon_manager.patches import apply_addon_patches
from sloth.addon_manager.render_manifest_templates import LABEL, with_addon_labels, with_config_digests
from sloth.addon_manager.run_helm_hooks import list_hook_events
from sloth.errors import KubernetesError
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client


@dataclass(frozen=True)
class ChartRenderer:
    """Renders one chart of the spec for one cluster. All methods raise SlothError."""

    spec: AddonSpec
    chart: Chart
    key: str
    client: Client
    coming: Sequence[Object]  # definitions that earlier addons are about to install
    _rendered: dict[int, Rendering] = field(default_factory=dict, init=False, repr=False)

    @property
    def identity(self) -> ReleaseIdentity:
        return ReleaseIdentity.of(self.spec)

    @cached_property
    def definitions(self) -> list[Object]:
        return assign_namespaces(self.chart.definitions(self.client, self.coming), self.identity.namespace, self.client)

    def render_raw(self, revision: int) -> Rendering:
        """Return the output as Helm gives it. Helm runs once for each revision."""
        if revision not in self._rendered:
            self._rendered[revision] = self.chart.render(self.client, revision, [*self.coming, *self.definitions])
        return self._rendered[revision]

    def render_cached(self, revision: int) -> Rendering:
        """Return the cached rendering of `revision`, with namespaces assigned to the objects."""
        rendering = self.render_raw(revision)
        return replace(rendering, objects=self.place(rendering.objects))

    def render(self, revision: int, *, again: bool = False) -> Rendering:
        rendering = self.chart.render(self.client, revision, [*self.coming, *self.definitions], again=again)
        return replace(rendering, objects=self.place(rendering.objects))

    def place(self, objects: Sequence[Object]) -> list[Object]:
        return assign_namespaces(objects, self.identity.namespace, self.client, [*self.coming, *self.definitions])

    @cached_property
    def templates(self) -> tuple[list[Object], list[Object]] | None:
        """Two renderings in which `lookup` finds nothing; None if the chart refuses that."""
        try:
            return self.place(self.chart.template(self.client)), self.place(self.chart.template(self.client, again=True))
        except KubernetesError as error:
            if error.code != "kube/render":
                raise
            return None

    def finish(self, objects: Sequence[Object], *, whole: bool = True) -> tuple[list[Object], list[Object], list[Object]]:
        """Patch and label the objects, and return the CRDs, the other objects and the hooks.

        With `whole`, each patch must match an object.
        """
        count = len(self.definitions)
        named = [
            item if list_hook_events(item) else with_addon_labels(item, self.spec.name)
            for item in objects
            if item["metadata"].get("name")
        ]
        found = apply_addon_patches([*self.definitions, *named], self.spec, whole=whole)
        hooks = [*filter(list_hook_events, found[count:]), *(item for item in objects if not item["metadata"].get("name"))]
        # Helm's labels come last: the digests in pod templates must stay as they were without them.
        members = with_config_digests([item for item in found[count:] if not list_hook_events(item)], self.key)
        return found[:count], [self.identity.mark(item) for item in members], hooks

    def patch_and_label_all(self, objects: Sequence[Object]) -> list[Object]:
        _, members, hooks = self.finish(objects, whole=False)
        return [*members, *hooks]

    def select_own_definitions(self, definitions: Sequence[Object]) -> list[Object]:
        """Return the CRDs that this addon manages.

        Like Helm, skip CRDs that someone else installed, because many charts ship the same CRDs.
        """
        name, coming = self.spec.name, {get_object_identity(each) for each in self.coming}
        return [
            with_addon_labels(item, name)
            for item, live in zip(definitions, fetch_live_objects(definitions, self.client), strict=True)
            if ((live["metadata"].get("labels") or {}).get(LABEL) == name if live else get_object_identity(item) not in coming)
        ]
