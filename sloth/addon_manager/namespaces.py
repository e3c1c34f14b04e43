"""Manages the namespaces of external addons, which other addons and tenants may share."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.render_manifest_templates import LABEL, MANAGED_BY, RELEASE_NAME, RELEASE_NAMESPACE
from sloth.model.addon_plan import ObjectChange

if TYPE_CHECKING:
    from sloth.kube import Client

DEFAULT_NAMESPACE = "default"
_OWNERSHIP = (LABEL, MANAGED_BY, RELEASE_NAME, RELEASE_NAMESPACE)


def is_namespace(item: Object) -> bool:
    return (item["apiVersion"], item["kind"]) == ("v1", "Namespace")


def build_namespace_object(name: str) -> Object:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}


def create_namespace(name: str, client: Client) -> None:
    """Create a namespace unless it exists. The namespace belongs to no addon."""
    from sloth.kube import ApiError

    try:
        client.create(build_namespace_object(name))
    except ApiError as error:
        if error.code != "kube/exists":
            raise


@dataclass(frozen=True)
class SharedNamespace:
    """A Namespace among an addon's objects that sloth has already applied for another addon or a tenant.

    All of sloth uses one field manager, so applying the Namespace again would remove the other owner's labels. Therefore sloth
    only adds the missing fields.
    """

    wanted: Object
    live: Object

    @property
    def name(self) -> str:
        return str(self.live["metadata"]["name"])

    def _list_metadata_entries(self) -> list[tuple[str, str, str, str | None]]:
        """Return the section, key, wanted value and present value of each label and annotation."""
        return [
            (section, key, value, (self.live["metadata"].get(section) or {}).get(key))
            for section in ("labels", "annotations")
            for key, value in (self.wanted["metadata"].get(section) or {}).items()
            if key not in _OWNERSHIP
        ]

    def conflicts(self) -> list[str]:
        """Return the labels and annotations that have a different value in the cluster. That value is kept."""
        return [key for _, key, value, present in self._list_metadata_entries() if present not in (None, value)]

    def change(self) -> ObjectChange:
        fields = tuple(
            (f"metadata.{section}.{key}", "", value) for section, key, value, now in self._list_metadata_entries() if now is None
        )
        return ObjectChange(action="change" if fields else "same", kind="Namespace", name=self.name, fields=fields)

    def complete(self, client: Client) -> None:
        patch: dict[str, dict[str, str]] = {}
        for section, key, value, present in self._list_metadata_entries():
            if present is None:
                patch.setdefault(section, {})[key] = value
        if patch:
            client.patch("namespaces", self.name, {"metadata": patch})


def find_shared_namespaces(addon: str, objects: Sequence[Object], client: Client) -> list[SharedNamespace]:
    """Return the addon's Namespaces that belong to another addon or to a tenant."""
    wanted = [each for each in objects if is_namespace(each)]
    found = client.look_up([(client.resource("namespaces"), "", each["metadata"]["name"]) for each in wanted])
    return [
        SharedNamespace(item, live)
        for item, live in zip(wanted, found, strict=True)
        if live and (live["metadata"].get("labels") or {}).get(LABEL) != addon and _is_applied_by(client.manager, live)
    ]


def _is_applied_by(manager: str, live: Object) -> bool:
    owners = live["metadata"].get("managedFields") or ()
    return any((each.get("manager"), each.get("operation")) == (manager, "Apply") for each in owners)
