"""Finds out whether the engine's plugin can create servers with this account.

It reads a server's "VPC 2.0" networks after each creation, and any error is fatal (terraform-provider-vultr 2.27.1 and 2.32.0,
resource_vultr_instance.go). Vultr is reported to have removed that API (issue 753 there). The server would exist and be billed.
"""

from __future__ import annotations

import re

import ediri_vultr as vultr

from sloth.api import one


def find_obstacle() -> str:
    """Ask that API, which costs nothing; return why no server can be created, or ""."""
    try:
        one("no results were found", vultr.get_vpc2, filters=[{"name": "id", "values": ["none"]}])
    except Exception as error:  # the SDK has no class for a refusal
        if not re.search(r"\b(404|410)\b", str(error)):
            raise
        return f"the engine's plugin needs the API for VPC 2.0, which Vultr has removed: {error}"
    return ""
