"""Checks whether the login's Azure role can list all resources in a resource group."""

from __future__ import annotations

from pulumi_azure import portal

from sloth.api import Found, one


def unseen_in(group: str, parent: str) -> list[Found]:
    """Return a placeholder for the resources in `group` that the role cannot see, or an empty list if the role sees all.

    Azure lists only the resources that the role may read, but deletes a group with all its resources. This function therefore
    requests a resource type that only a role with full read access may read. The response "not found" proves that the role has
    full read access.
    """

    def probe() -> bool:
        one("NotFound|not found", portal.azurerm_portal_dashboard, name="sloth", resource_group_name=group)
        return True

    if one("AuthorizationFailed", probe):
        return []
    return [Found(kind="group", id=group, name="with unknown contents: the role lacks */read", parent=parent, external=True)]
