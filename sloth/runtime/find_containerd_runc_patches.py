"""Finds the newest patch versions of containerd and runc at the source of the cluster's artifacts."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from sloth.artifacts.find_newest_patch_release import fetch_newest_github_tag, is_version_check_enabled
from sloth.model.kubernetes_version_rules import RUNTIMES, Components, list_later_patches
from sloth.model.saved_cluster_state import Record
from sloth.runtime.choose_component_versions import choose_components
from sloth.runtime.find_newest_kubernetes_patch import builds_artifacts
from sloth.runtime.kubernetes_version import get_spec_runtime_versions
from sloth.runtime.read_mirror_versions import read_mirror_index, uses_mirror
from sloth.versions.load_release_data import version_data

if TYPE_CHECKING:
    from sloth.config.load import Loaded


def find_runtime_patches(loaded: Loaded, version: str, record: Record) -> dict[str, str]:
    """Return the runtime patch versions that are newer than the versions `up` would install with Kubernetes `version`.

    No patch is returned for a runtime whose version the spec names, for a build from source, or during an upgrade, whose first
    nodes already have their runtimes.
    """
    if record.upgrade or builds_artifacts(loaded):
        return {}
    components, written = choose_components(loaded, version, record), get_spec_runtime_versions(loaded.spec)
    names = [name for name in RUNTIMES if name in components and name not in written]
    return {name: patch for name in names if (patch := _find_patch(loaded, name, components[name]))}


def with_runtime_patches(loaded: Loaded, patches: Components) -> Loaded:
    """Return the spec as if it named these patches. Its document stays as it was written."""
    if not patches:
        return loaded
    kubernetes = replace(loaded.spec.kubernetes, options={**loaded.spec.kubernetes.options, **patches})
    return replace(loaded, spec=replace(loaded.spec, kubernetes=kubernetes))


def describe_patches(patches: Components) -> str:
    return " and ".join(f"{name} {version}" for name, version in patches.items())


def _find_patch(loaded: Loaded, name: str, current: str) -> str:
    spec = loaded.spec
    if uses_mirror(spec):
        offered = [entry.version for entry in read_mirror_index(spec) if entry.name == name and entry.origin == "upstream"]
        return next(iter(list_later_patches(current, offered)), "")
    return (
        fetch_newest_github_tag(version_data().newest[name], current, spec.network.authorities_pem())
        if is_version_check_enabled()
        else ""
    )
