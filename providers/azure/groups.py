"""Checks whether the role can list all resources in a resource group."""

from __future__ import annotations

from pulumi_azure import portal

from sloth.api import Found, one


def unseen_in(group: str, parent: str) -> list[Found]:
    """Return a placeholder for the resources in `group` that the role cannot see, or an empty list if the role sees all.

    Azure lists only what the role may read, but deletes a group with all that is in it. So this asks for a type that only
    a reader of everything is granted: "not found" shows that the role has the right.
    """

    def probe() -> bool:
        one("NotFound|not found", portal.azurerm_portal_dashboard, name="sloth", resource_group_name=group)
        return True

    if one("AuthorizationFailed", probe):
        return []
    return [Found(kind="group", id=group, name="with unknown contents: the role lacks */read", parent=parent, external=True)]
