"""Finds the objects that Helm's own commands, such as `helm upgrade`, have added to a release."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from sloth.addon_manager.decode_helm_release_secrets import parse_manifest_objects
from sloth.addon_manager.helm_revision_store import Release
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import assign_namespaces, fetch_live_objects

if TYPE_CHECKING:
    from sloth.kube import Client


def find_helm_additions(stored: Sequence[Release], client: Client) -> list[Object]:
    """Return the live objects of the revisions that sloth did not write.

    Anybody may have written such a revision, so an object is returned only if its own metadata marks it as part of the release.
    """
    found = {}
    for release in stored:
        if release.state:
            continue
        listed = assign_namespaces(list(parse_manifest_objects(str(release.stored.get("manifest")))), release.namespace, client)
        for live in filter(None, fetch_live_objects(listed, client)):
            if release.identity.owns(live):
                found[live["metadata"]["uid"]] = live
    return list(found.values())
