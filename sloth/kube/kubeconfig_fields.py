"""Reads the fields of a kubeconfig that hold a file's content, and reports unusable ones."""

from __future__ import annotations

import base64
import binascii
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from sloth.errors import KubernetesError


def broken(name: str, why: str) -> KubernetesError:
    """A kubeconfig that cannot be used. `why` quotes nothing of it but names."""
    return KubernetesError(
        "kube/config-broken", f"the kubeconfig {name} is not usable", detail=why, hint="sloth explain kube/config-broken"
    )


def content_of(body: Mapping[str, Any], key: str, name: str) -> bytes:
    """What a field holds, in base64 beside it or in the file that it names. Raises KubernetesError."""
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
