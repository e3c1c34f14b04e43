"""Converts a Secret's values between `stringData` and `data`, the field in which the API server stores the values."""

from __future__ import annotations

from base64 import b64encode

from sloth.kube.wire import Object


def fold_string_data(item: Object) -> Object:
    """Move a Secret's `stringData` into `data`. Other objects, and malformed Secrets, are returned as they are.

    The server records who applied `stringData`, but stores `data`. So a key that is applied as `stringData` has no owner, and
    stays when it leaves the manifest.
    """
    if (item.get("apiVersion"), item.get("kind")) != ("v1", "Secret"):
        return item
    plain = item.get("stringData")
    data = item.get("data") or {}
    if not isinstance(plain, dict) or not isinstance(data, dict):
        return item
    if not all(isinstance(value, str) for value in plain.values()):
        return item
    stored = {key: value for key, value in item.items() if key != "stringData"}
    if plain:
        stored["data"] = data | {key: b64encode(value.encode()).decode() for key, value in plain.items()}
    return stored


def restore_string_data(stored: Object, manifest: Object) -> Object:
    """Give a stored Secret the `data` and `stringData` of its manifest again."""
    if not list_string_data_paths(manifest):
        return stored
    rest = {key: value for key, value in stored.items() if key != "data"}
    return rest | {key: manifest[key] for key in ("data", "stringData") if key in manifest}


def list_string_data_paths(item: Object) -> set[str]:
    """List the paths at which the keys of a Secret's `stringData` are stored."""
    if fold_string_data(item) is item:
        return set()
    return {f"data.{key}" for key in item["stringData"]}
