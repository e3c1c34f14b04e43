"""Finds the last applied rendering of a chart that has no Helm release, so that the whole rendering can be kept."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.apply_set import SET_NAMESPACE, get_apply_set_name
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import fetch_live_objects
from sloth.addon_manager.omit_controller_filled_fields import without_placeholders
from sloth.addon_manager.preserve_ignored_fields import without_ignored
from sloth.addon_manager.rendering_diff import build_unordered_outline, find_differences, get_field, matches_renderings
from sloth.kube.applying.field_diff import is_secret
from sloth.kube.applying.plan_types import ApplySet
from sloth.kube.applying.rollback_history import read_public_objects
from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.kube.well_known_annotations_kinds import KINDS_WITH_CONTENT
from sloth.model.addon_settings import IgnoreRule

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal

_WORD = re.compile(r"\w{3,}")
_MIN_SHARED = 0.5  # of the words of a random field that is a text, such as a configuration file with a password


def find_last_applied(
    addon: str,
    first: Sequence[Object],
    second: Sequence[Object],
    values: object,
    client: Client,
    *,
    seal: Seal | None,
    ignore: Sequence[IgnoreRule] = (),
) -> list[Object] | None:
    """Return the last applied objects if the chart and `values` that gave `first` and `second` could also have given them.

    Namespaces and definitions are neither compared nor returned.
    """
    applied = _read_last_applied(addon, client, seal)
    if applied is None:
        return None
    one, other, stored = (_make_comparable(without_ignored(objects, ignore), client) for objects in (first, second, applied))
    if not matches_renderings(one, other, stored) or has_outdated_text(one, other, stored, values):
        return None
    return applied


def _make_comparable(objects: Sequence[Object], client: Client) -> list[Object]:
    return without_placeholders([fold_string_data(item) for item in objects if item["kind"] not in KINDS_WITH_CONTENT], client)


def _read_last_applied(addon: str, client: Client, seal: Seal | None) -> list[Object] | None:
    """Read the objects from the history, and the values of its Secrets from the cluster. None if something is missing."""
    history = client.manifests.history(get_apply_set_name(addon), SET_NAMESPACE)
    if not history:
        return None
    found = []
    for item in read_public_objects(history[0], ApplySet(get_apply_set_name(addon), SET_NAMESPACE), seal):
        keys = list(fold_string_data(item).get("data") or ()) if is_secret(item) else []
        if keys:
            present = (fetch_live_objects([item], client)[0] or {}).get("data") or {}
            if any(key not in present for key in keys):
                return None
            found.append({**fold_string_data(item), "data": {key: present[key] for key in keys}})
        elif item["kind"] not in KINDS_WITH_CONTENT:
            found.append(item)
    return found


def has_outdated_text(first: Sequence[Object], second: Sequence[Object], stored: Sequence[Object], values: object) -> bool:
    """Return whether a random field contains a word that both new renderings share but the stored rendering lacks."""
    outlines = [build_unordered_outline(objects) for objects in (first, second, stored)]
    words_of_values = set(_list_words(values))
    for path in find_differences(outlines[0], outlines[1]):
        one, other, present = (set(_list_words(get_field(outline, path))) for outline in outlines)
        shared = one & other
        if "BEGIN" in shared or len(shared) < len(one) * _MIN_SHARED:  # certificates share words by chance and by date
            shared &= words_of_values
        if not shared <= present:
            return True
    return False


def _list_words(value: Any) -> Iterator[str]:
    if isinstance(value, (dict, list)):
        for inner in value.values() if isinstance(value, dict) else value:
            yield from _list_words(inner)
    else:
        yield from _WORD.findall(str(value))
