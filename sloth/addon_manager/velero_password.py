"""Chooses the password of Velero's repositories. docs/decisions/0168-velero-password.md has the reasons."""

from __future__ import annotations

import hmac
from base64 import b64decode
from collections.abc import Sequence
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.object_lookup import fetch_live_objects, find_served_kinds, name_of
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.model.addon_plan import AddonLoss

if TYPE_CHECKING:
    from sloth.kube import Client

_SECRET, _KEY = "velero-repo-credentials", "repository-password"  # Velero, pkg/repository/keys/keys.go
_NAMESPACE, _CREDENTIALS, _EXCLUDED = "velero", "cloud-credentials", "velero.io/exclude-from-backup"
_REPLACED = f"Secret {_NAMESPACE}/{_SECRET} loses the password of the existing backups of volumes"
_REPOSITORY = {"apiVersion": "velero.io/v1", "kind": "BackupRepository", "metadata": {}}
_UNSAVED = (
    "a new cluster could not read the backups of volumes, because their password does not follow from `secretKey`; "
    f"save the key {_KEY} of the Secret velero/{_SECRET}, and refer to it in `values.password`"
)


def with_repository_password(
    objects: Sequence[Object], secret_key: str, fallback: str, client: Client, *, warn: Say, losses: list[AddonLoss]
) -> list[Object]:
    """Return the addon's objects with the password. A password that may be in use stays, unless the spec sets another."""
    secret, credentials = (next(item for item in objects if name_of(item) == name) for name in (_SECRET, _CREDENTIALS))
    live, live_credentials = fetch_live_objects([secret, credentials], client)
    present = b64decode((live or {}).get("data", {}).get(_KEY, "")).decode().strip()
    (kind,) = find_served_kinds([_REPOSITORY], client)
    is_in_use = bool(kind and client.list(kind, _NAMESPACE))
    if given := secret["stringData"][_KEY].strip():  # Velero ignores the spaces around both secrets
        if is_in_use and present not in ("", given):
            losses.append(AddonLoss(kind="Secret", namespace=_NAMESPACE, name=_SECRET, text=_REPLACED, needs="lose-volumes"))
        return list(objects)
    # Velero or the user has created the Secret, or Velero will create it again for the repositories of an earlier release.
    if _lacks_label(live, LABEL) or (is_in_use and not live and _lacks_label(live_credentials, _EXCLUDED)):
        return [item for item in objects if item is not secret]
    password = hmac.digest((secret_key.strip() or fallback).encode(), b"velero repository", "sha256").hex()
    if is_in_use and present and (present != password or not secret_key):
        warn(_UNSAVED)
        password = present
    return [{**item, "stringData": {_KEY: password}} if item is secret else item for item in objects]


def _lacks_label(live: Object | None, label: str) -> bool:
    return live is not None and label not in (live["metadata"].get("labels") or {})
