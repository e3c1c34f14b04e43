"""Omits the configuration digest from pods that Helm started, because adding the digest would restart them."""

from __future__ import annotations

import copy
from collections.abc import Sequence
from typing import Any

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import get_object_identity, name_of
from sloth.addon_manager.render_manifest_templates import CONFIG, list_config_references
from sloth.addon_manager.rendering_diff import get_field
from sloth.kube.convert_secret_string_data import fold_string_data

_DIGEST = ("spec", "template", "metadata", "annotations", CONFIG)


def without_needless_restarts(objects: Sequence[Object], previous: Sequence[Object]) -> list[Object]:
    """Return the objects, where a workload that had no digest gets none until its configuration changes."""
    unmarked = {get_object_identity(item) for item in previous if not get_field(item, _DIGEST)}
    found = []
    for item in objects:
        gets_digest = get_object_identity(item) in unmarked and get_field(item, _DIGEST)
        is_needless = gets_digest and _read_configuration(item, objects) == _read_configuration(item, previous)
        found.append(_without_digest(item) if is_needless else item)
    return found


def _read_configuration(workload: Object, objects: Sequence[Object]) -> dict[Any, Any]:
    names = list_config_references(workload)
    used = [fold_string_data(item) for item in objects if (item["kind"], name_of(item)) in names]
    return {get_object_identity(item): (item.get("data") or {}, item.get("binaryData") or {}) for item in used}


def _without_digest(workload: Object) -> Object:
    found = copy.deepcopy(workload)
    meta = found["spec"]["template"]["metadata"]
    del meta["annotations"][CONFIG]
    if not meta["annotations"]:
        del meta["annotations"]
    return found
