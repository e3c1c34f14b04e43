"""Helpers for Pulumi outputs shared by cloud plugins."""

from __future__ import annotations

import base64
import re
from collections.abc import Mapping
from typing import Any

from sloth.model.cloud_plugin_types import ServerPlan


def number(value: Any) -> Any:
    """Convert a resource ID to an integer. If the ID includes parent IDs, as in `12,34`, only the last part is used."""
    import pulumi

    return pulumi.Output.from_input(value).apply(lambda text: int(str(text).rpartition(",")[2]))


def fitting(tags: Mapping[str, str], strange: str, instead: str = "_", most: int = 255) -> dict[str, str]:
    """Adapt tag keys to the cloud's rules by replacing each match of the regular expression `strange` with `instead`."""
    return {re.sub(strange, instead, key)[:most]: value for key, value in tags.items()}


def user_data(server: ServerPlan, *, encoded: bool = False) -> Any:
    """Return the server's user data as a Pulumi secret. With `encoded`, the data is base64-encoded, as some clouds require."""
    import pulumi

    text = server.user_data.reveal()
    return pulumi.Output.secret(base64.b64encode(text.encode()).decode() if encoded else text)
