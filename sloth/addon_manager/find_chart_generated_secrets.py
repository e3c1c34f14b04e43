"""Finds the values in Secrets that a chart has generated, and the volumes that may depend on them."""

from __future__ import annotations

import base64
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, TypeAlias

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import fetch_live_objects, get_object_identity, name_of
from sloth.addon_manager.render_manifest_templates import LABEL, RELEASE_NAME
from sloth.addon_manager.rendering_diff import RANDOM_NAME, find_random_fields, get_field
from sloth.kube.applying.field_diff import is_secret
from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.kube.losses.object_properties import is_custom
from sloth.kube.losses.stateful_set_pvc_deletion import build_claim_name_pattern
from sloth.kube.resource import format_object_title

if TYPE_CHECKING:
    from sloth.kube import Client

SecretKey: TypeAlias = tuple[str, str]  # title of the Secret, and a key of it; of another object, title and path
_RELEASE_LABELS = (LABEL, "app.kubernetes.io/instance", "release")
_MIN_PASSWORD = 8  # bytes; a shorter value may occur in another value by chance
_LASTING_VOLUMES = ("hostPath", "nfs", "iscsi")  # their data outlives the pod without a claim


def list_secret_values(objects: Sequence[Object | None]) -> dict[SecretKey, str]:
    """Return the values of the Secrets among these objects, in Base64, without empty ones."""
    found: dict[SecretKey, str] = {}
    for item in objects:
        data = fold_string_data(item).get("data") if item and is_secret(item) else None
        if item and isinstance(data, dict):
            found |= {(format_object_title(item), key): "".join(str(value).split()) for key, value in data.items() if value}
    return found


def read_live_secret_values(objects: Sequence[Object], client: Client) -> dict[SecretKey, str]:
    """Return the values that the Secrets among these objects have in the cluster."""
    return list_secret_values(fetch_live_objects(list(filter(is_secret, objects)), client))


def find_generated_keys(first: Sequence[Object], second: Sequence[Object]) -> set[SecretKey]:
    """Return the keys of Secrets whose values differ between two renderings."""
    secrets = [fold_string_data(item) for item in first if is_secret(item)]
    random = find_random_fields(secrets, [fold_string_data(item) for item in second if is_secret(item)])
    found = set()
    for item in secrets:
        paths = set(map(tuple, random.get(get_object_identity(item), ())))
        for title, key in list_secret_values([item]):
            if paths & {RANDOM_NAME, ("data",), ("data", key)}:
                found.add((title, key))
    return found


def find_regenerated_keys(
    objects: Sequence[Object], present: Mapping[SecretKey, str], generated: Collection[SecretKey]
) -> set[SecretKey]:
    """Return the `generated` keys that lose their `present` value when these objects are written.

    A key such as a URL loses nothing if it still contains the unchanged value of another generated key.
    """
    titles, wanted = set(map(format_object_title, objects)), list_secret_values(objects)
    changed = {key for key in generated if key[0] in titles and key in present and wanted.get(key) != present[key]}
    staying = [_decode_base64(present[key]) for key in generated if key in present and wanted.get(key) == present[key]]
    passwords = [value for value in staying if len(value) >= _MIN_PASSWORD]
    return {
        key
        for key in changed
        if not any(
            password in _decode_base64(present[key]) and password in _decode_base64(wanted.get(key, "")) for password in passwords
        )
    }


def _decode_base64(value: str) -> bytes:
    with suppress(ValueError):
        return base64.b64decode(value)
    return b""


def find_volumes(addon: str, objects: Sequence[Object], client: Client) -> list[str]:
    """Return the titles of the existing volumes that these objects define or use. A PVC is included in case of doubt."""
    names = {addon, *(get_field(item, ("metadata", "annotations", RELEASE_NAME)) or addon for item in objects)}
    found = []
    for namespace in sorted({item["metadata"].get("namespace", "") for item in objects} - {""}):
        neighbours = [item for item in objects if item["metadata"].get("namespace") == namespace]
        patterns = [pattern for item in neighbours for pattern in _list_claim_name_patterns(item)]
        for claim in client.list("persistentvolumeclaims", namespace):
            labels = claim["metadata"].get("labels") or {}
            is_labelled = not names.isdisjoint(map(labels.get, _RELEASE_LABELS))
            if is_labelled or any(re.fullmatch(pattern, name_of(claim)) for pattern in patterns):
                found.append(f"PersistentVolumeClaim {namespace}/{name_of(claim)}")
    for item in objects:
        if item["kind"] == "PersistentVolume":
            found.append(format_object_title(item))
        elif item["kind"] in ("Deployment", "StatefulSet"):
            volumes = get_field(item, ("spec", "template", "spec", "volumes")) or ()
            lasting = [volume for volume in volumes if any(kind in volume for kind in _LASTING_VOLUMES)]
            found += [f"the volume {volume.get('name')} of {format_object_title(item)}" for volume in lasting]
    return found


def _list_claim_name_patterns(item: Object) -> Iterator[str]:
    name = re.escape(name_of(item))
    kind = item["kind"]
    if kind == "PersistentVolumeClaim":
        yield name
    elif kind == "StatefulSet":
        yield build_claim_name_pattern(item)  # also of templates that it had earlier
    elif is_custom(item):  # operators name claims after their custom object
        yield rf"(.+-)?{name}(-.+)?"
    yield from map(re.escape, _find_claim_names(item.get("spec")))


def _find_claim_names(value: Any) -> Iterator[str]:
    if isinstance(value, dict):
        if isinstance(value.get("claimName"), str):
            yield value["claimName"]
        value = list(value.values())
    for inner in value if isinstance(value, list) else ():
        yield from _find_claim_names(inner)
