"""Finds the additional etcd versions that a mirror must have for an upgrade."""

from __future__ import annotations

from collections.abc import Sequence

from sloth import registry
from sloth.config.load import Loaded
from sloth.etcd.upgrade_path_rules import etcd_version, find_newest_version, find_upgrade_path, get_required_etcd_version
from sloth.model.node_binary_and_image_types import Artifact
from sloth.model.saved_cluster_state import Record
from sloth.runtime.choose_component_versions import choose_components, list_distribution_needs


def list_extra_etcd_versions(loaded: Loaded, record: Record | None, running: str, target: Sequence[Artifact]) -> list[str]:
    """List the etcd patch that must precede the target's etcd in an upgrade, or the cluster's own version if that is newer."""
    image = next((artifact for artifact in target if (artifact.name, artifact.kind) == ("etcd", "image")), None)
    if image is None:
        return []
    from_source = image.origin == "source"
    distribution = registry.distribution(loaded.spec.kubernetes.distribution)
    needs = list_distribution_needs(loaded.spec, running, choose_components(loaded, running, record))
    installed = get_required_etcd_version(needs, from_source=from_source)
    released = etcd_version(image.version)
    known = [
        get_required_etcd_version(distribution.needs(version), from_source=from_source) for version in distribution.versions()
    ]
    final = find_newest_version([installed, released])
    route = find_upgrade_path([installed], final, known) or [final]
    return [version for version in route if version != released]
