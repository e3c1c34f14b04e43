"""Reads an application's past deploys from the ConfigMap `NAME-deploys`, which members of the namespace can edit."""

from __future__ import annotations

from sloth.addon_manager.definition import parse_image_version
from sloth.applications.deploy_lock_and_history_store import Journal
from sloth.applications.deployed_revision_configmap import AT, AUTHOR, UNSTORED, read_deployed_image
from sloth.model.saved_cluster_state import Deploy


def list_deploys(journal: Journal) -> list[Deploy]:
    """List the well-formed deploys, oldest first."""
    return [
        Deploy(parse_image_version(deployed[0]), entry.get(AT, ""), entry.get(AUTHOR, ""), bool(entry.get(UNSTORED)))
        for entry in journal.deploys
        if (deployed := read_deployed_image(entry))
    ]
