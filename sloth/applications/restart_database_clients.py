"""Restarts the programs that use a database, so that none keeps waiting on a connection to the database's previous server."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sloth.addon_manager.render_manifest_templates import list_config_references

if TYPE_CHECKING:
    from sloth.kube import Client


def restart_clients(client: Client, namespace: str, database: str) -> list[str]:
    """Start a rollout of each Deployment whose pods refer to the database's Secret, and return the names. Raises ApiError.

    The function does not wait for the new pods. It skips Deployments that are paused or scaled to 0.
    """
    names = [
        item["metadata"]["name"]
        for item in client.list("deployments", namespace)
        if ("Secret", database) in list_config_references(item)
        and item["spec"].get("replicas", 1)
        and not item["spec"].get("paused")
    ]
    for name in names:
        client.rollout.restart("deployments", name, namespace)
    return names
