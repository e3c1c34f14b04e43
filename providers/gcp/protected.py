"""Builds the command with which a user turns off the deletion protection of an instance."""

from __future__ import annotations

from sloth.api import LiveResource


def describe_protection(path: str) -> str:
    """Return the command that turns off the deletion protection of the instance at `path`."""
    _, project, _, zone, _, name = path.split("/")
    return f"gcloud compute instances update {name} --no-deletion-protection --project {project} --zone {zone}"


def _describe_live_instance(instance: LiveResource) -> str:
    return describe_protection(instance.id) if instance.properties.get("deletionProtection") else ""


PROTECTIONS = {"gcp:compute/instance:Instance": _describe_live_instance}
