"""Pins a database server to the digest of the image that a node has pulled, because the tags of PostgreSQL move."""

from __future__ import annotations

import copy
import re
from collections.abc import Sequence

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.applications.find_workloads_and_pods import get_container
from sloth.applications.postgres import CONTAINER, find_database_server

_PINNED = "sloth.dev/image"  # annotation of the server; an admission webhook may rewrite the image in the pod template
_DIGEST = re.compile(r"sha256:[0-9a-f]{64}")


def read_image_digest(server: Object, live: Object | None) -> str | None:
    """Return the digest to which the live server pins the wanted image, or None if the image must be pulled first.

    The digest is "" for a loaded image and for a server of an earlier release, which would have to restart to get a digest.
    """
    image = get_container(server, CONTAINER)["image"]
    if "@" in image:
        return ""
    running = live and (live["metadata"].get("annotations", {}).get(_PINNED) or get_container(live, CONTAINER)["image"])
    name, _, digest = (running or "").partition("@")
    return digest if name == image and (not digest or _DIGEST.fullmatch(digest)) else None


def with_image_digest(objects: Sequence[Object], digest: str | None) -> list[Object]:
    """Return the objects with the image of the database server pinned to this digest."""
    pinned = copy.deepcopy(list(objects))
    if digest and (server := find_database_server(pinned)):
        container = get_container(server, CONTAINER)
        container["image"] += f"@{digest}"
        server["metadata"].setdefault("annotations", {})[_PINNED] = container["image"]
        for catalog in (item for item in pinned if item["kind"] == "ImageCatalog"):
            catalog["spec"]["images"][0]["image"] = container["image"]
    return pinned
