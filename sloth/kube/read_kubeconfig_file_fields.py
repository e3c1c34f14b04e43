"""Reads the fields of a kubeconfig that hold a file's content, and reports unusable ones."""

from __future__ import annotations

import base64
import binascii
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from sloth.errors import KubernetesError


def broken(name: str, why: str) -> KubernetesError:
    """Build the error for an unusable kubeconfig. `why` must quote only names from the kubeconfig, never values."""
    return KubernetesError(
        "kube/config-broken", f"the kubeconfig {name} is not usable", detail=why, hint="sloth explain kube/config-broken"
    )


def read_data_or_file(body: Mapping[str, Any], key: str, name: str) -> bytes:
    """Return a field's content, from its base64 `-data` field or from the file that the field names. Raises KubernetesError."""
    data, path = body.get(f"{key}-data"), body.get(key)
    if data:
        try:
            return base64.b64decode("".join(data.split()), validate=True)
        except (binascii.Error, ValueError):
            raise broken(name, f"`{key}-data` is not base64") from None
    if not path:
        return b""
    try:
        return Path(path).read_bytes()
    except OSError as error:
        raise broken(name, f"`{key}` cannot be read: {error}") from error
