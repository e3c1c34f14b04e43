"""Finds the PVCs of applications and databases that no StorageClass of the spec can serve."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from sloth import registry
from sloth.addon_manager.cloud_addon_facts import VOLUMES, get_addon_provider
from sloth.addon_manager.definition import APP, POSTGRES, load_addon_for_spec
from sloth.addon_manager.distribution_components import is_provided, list_running_components
from sloth.model.spec import AddonSpec, ClusterSpec

# Addon or bundled component -> its classes. A PVC's class is not judged beside any other storage, whose classes are unknown.
_CLASSES = {
    "local-path": ("local-path",),
    "local-storage": ("local-path",),
    "openebs": ("openebs-hostpath",),
    "aws-csi": ("aws-gp3",),
    "azure-csi": ("azure-standard-ssd",),
    "digitalocean-csi": ("do-block-storage",),
    "gcp-csi": ("gcp-balanced",),
    "hcloud-csi": ("hcloud-volumes",),
}


def list_pending_pvc_warnings(spec: ClusterSpec, version: str) -> Iterator[str]:
    """Yield a warning for each PVC that no StorageClass of the spec can serve.

    This is not an error, because the cluster may have a class that the spec does not show.
    """
    if registry.managed(spec.kubernetes.distribution):
        return
    entries = [entry for entry in spec.addons if entry.enabled]
    sources = [entry.name for entry in entries if _may_provide_storage_class(entry)]
    sources += [component.name for component in list_running_components(spec, version) if "storage" in component.provides]
    classes = {name for source in sources for name in _CLASSES.get(source, ())}
    for entry in entries:
        for claim, wanted in _list_claims(entry):
            start = f"{entry.name}: the PVC of its {claim} stays pending unless you create"
            if not wanted and not is_provided("storage", spec, version):
                yield f"{start} a default StorageClass: add `local-path` to spec.addons"
            elif wanted and wanted not in classes and _CLASSES.keys() >= set(sources):
                yield f"{start} the StorageClass {wanted}; the spec provides {', '.join(sorted(classes)) or 'no class'}"


def _may_provide_storage_class(entry: AddonSpec) -> bool:
    return not entry.use and bool(
        entry.external or get_addon_provider(entry, VOLUMES) or "storage" in load_addon_for_spec(entry).provides
    )


def _list_claims(entry: AddonSpec) -> Iterator[tuple[str, str]]:
    """Yield the purpose of each PVC of an entry, and the class that the PVC names or ""."""
    parts = {"database": entry.values} if entry.use == POSTGRES else entry.values if entry.use == APP else {}
    for purpose in ("volume", "database"):
        value = parts.get(purpose)
        if isinstance(value, Mapping):
            yield purpose, value.get("class", "")
        elif value and (purpose == "volume" or value == POSTGRES):  # any other text names the database of another entry
            yield purpose, ""
