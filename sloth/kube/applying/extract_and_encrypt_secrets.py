"""Removes the values of Secrets from objects, so that the values can be stored encrypted and restored later.

A Secret without its values keeps its key names, so that the stored Secret still shows which keys it has.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Protocol

import msgspec

from sloth.errors import KubernetesError
from sloth.kube.applying.field_diff import is_secret, may_repeat_secret_values
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from sloth.kube.wire import Object, dumps

HIDDEN = "***"
_VALUES = ("data", "stringData")
_COPIES = "copies"


class Seal(Protocol):
    """Encrypts and decrypts data. `about` is authenticated too, so data sealed for one purpose opens for no other."""

    def close(self, plain: bytes, about: str) -> bytes:
        """Encrypt `plain`. Raises CredentialsError."""
        ...

    def open(self, sealed: bytes, about: str) -> bytes:
        """Decrypt `sealed`. Raises KubernetesError (`kube/sealed`), CredentialsError."""
        ...


def mask_secret_values(item: Object) -> Object:
    """Return a Secret with `***` in place of each value. Other objects are returned unchanged."""
    if not is_secret(item):
        return item
    masked = {key: dict.fromkeys(item[key], HIDDEN) for key in _VALUES if isinstance(item.get(key), dict)}
    meta = dict(item["metadata"])
    if copies := _find_copy_annotations(item):
        meta["annotations"] = {**meta["annotations"], **dict.fromkeys(copies, HIDDEN)}
    return {**item, **masked, "metadata": meta}


def _find_copy_annotations(secret: Object) -> dict[str, str]:
    """Return the annotations in which kubectl, kapp and others keep a copy of a Secret."""
    annotations = secret["metadata"].get("annotations") or {}
    return {key: text for key, text in annotations.items() if key == LAST_APPLIED or may_repeat_secret_values(str(text))}


def extract_secret_values(items: Sequence[Object]) -> dict[str, Any]:
    """Return the values of the Secrets that masking removes, keyed by each object's position in `items`."""
    return {str(at): _extract_values(item) for at, item in enumerate(items) if is_secret(item)}


def _extract_values(secret: Object) -> dict[str, Any]:
    taken = {key: secret[key] for key in _VALUES if isinstance(secret.get(key), dict)}
    copies = _find_copy_annotations(secret)
    if noted := copies.pop(LAST_APPLIED, None):  # stored records have it under its own name
        taken[LAST_APPLIED] = noted
    return {**taken, _COPIES: copies} if copies else taken


def restore_secret_values(items: Sequence[Object], taken: dict[str, Any]) -> list[Object]:
    """Return the objects with the extracted Secret values in `taken` put back."""
    found = []
    for at, item in enumerate(items):
        back = dict(taken.get(str(at), {}))
        copies = dict(back.pop(_COPIES, {}))
        if noted := back.pop(LAST_APPLIED, None):
            copies[LAST_APPLIED] = noted
        made = {**item, **back}
        if copies:
            meta = item["metadata"]
            made["metadata"] = {**meta, "annotations": {**meta["annotations"], **copies}}
        found.append(made)
    return found


def encrypt_json(what: Any, seal: Seal, about: str) -> bytes:
    """Serialize a value as JSON and encrypt the result."""
    return seal.close(dumps(what), about)


def decrypt_json(sealed: bytes, seal: Seal, about: str) -> dict[str, Any]:
    """Decrypt and parse a sealed JSON mapping. Raises KubernetesError (`kube/sealed`)."""
    try:
        found = msgspec.json.decode(seal.open(sealed, about))
    except msgspec.DecodeError:
        found = None
    if not isinstance(found, dict):
        raise KubernetesError("kube/sealed", f"the encrypted values in {about} are damaged", hint="apply from the files again")
    return found
