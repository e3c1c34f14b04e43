"""Chooses the secret with which the pods of the addon `garage` authenticate each other."""

from __future__ import annotations

import hmac
from base64 import b64decode
from collections.abc import Sequence
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import fetch_live_objects

if TYPE_CHECKING:
    from sloth.kube import Client


def with_rpc_secret(objects: Sequence[Object], key: str, client: Client) -> list[Object]:
    """Return the addon's objects with the RPC secret.

    An existing secret is kept, because a pod with a different secret could not join.
    """
    secret = next(item for item in objects if item["kind"] == "Secret")
    (live,) = fetch_live_objects([secret], client)
    present = b64decode(((live or {}).get("data") or {}).get("secret", "")).decode()
    derived = hmac.digest(key.encode(), b"garage rpc", "sha256").hex() if key else ""  # Garage refuses an empty secret
    return [{**item, "stringData": {"secret": present or derived}} if item is secret else item for item in objects]
