"""Reads the permissions that sloth gives to the members of a tenant."""

from __future__ import annotations

from importlib.resources import files
from typing import Any


def read_tenant_role_rules(role: str) -> list[dict[str, Any]]:
    """Return the rules of a tenant's role, including the rules of the weaker roles. An unknown role has no rules."""
    import yaml

    roles = yaml.safe_load(files("sloth.templates").joinpath("tenants/roles.yaml").read_text("utf-8"))
    allowed: list[dict[str, Any]] = []
    for name, rules in roles.items():
        allowed += rules
        if name == role:
            return allowed
    return []
