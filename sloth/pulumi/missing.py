"""Tells a deleted server from one that a survey has missed, whose node would lose its host keys."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from sloth.errors import MachinesError
from sloth.model.cloud_drift import CloudReader
from sloth.pulumi.drift import TAGS
from sloth.pulumi.events import name_of


def require_deleted(nodes: Collection[str], state: Iterable[Mapping[str, Any]], reader: CloudReader) -> None:
    """Ask the cloud for the servers of these nodes by their ids in the state. Raises MachinesError unless all are gone."""
    for resource in state:
        node = name_of(resource["urn"])
        if node not in nodes:
            continue
        try:
            if not reader.read(resource["type"], [resource["id"]]):
                continue
            inputs = resource.get("inputs") or {}
            evidence = f"it exists, and had the tags {next((inputs[key] for key in TAGS if key in inputs), '')}"
        except LookupError as error:
            evidence = f"it may exist: {error}"
        raise MachinesError(
            "cloud/not-listed",
            f"{node}: its server {resource['id']} is not listed among the cluster's",
            detail=evidence,
            where=node,
            hint="restore its tags in the cloud's console, or wait a minute; then run the command again",
        )
