"""Finds the deletion protections that an account's owners have put on a cluster's resources."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from dataclasses import replace

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import MachinesError
from sloth.model.cloud_drift import CloudReader, LiveResource
from sloth.model.cloud_plugin_types import Found
from sloth.model.cloud_resource_ownership import get_resource_key
from sloth.model.progress_event_types import Event
from sloth.pulumi.read_resources_outside_stacks import PulumiReader
from sloth.pulumi.workspace import Engine

UNPROTECTED = "SLOTH_NOTHING_IS_PROTECTED"  # set by a user whose credentials cannot read protections


def find_protected_resources(cloud: Cloud, engine: Engine, items: Sequence[Found], unmarked: Sequence[Found] = ()) -> list[Found]:
    """Return the resources that are protected against deletion. Raises MachinesError if the cloud cannot report that.

    `unmarked`: further ones, from `Inventory.list_untagged_in_state`.
    """
    surveyed = [item for item in (*items, *unmarked) if item.protection]
    if surveyed or not (items or unmarked):
        return surveyed
    reader = PulumiReader(cloud, engine)
    try:
        read = list(_read_untagged_protections(cloud, unmarked, reader))
        known = set(map(get_resource_key, items))
        candidates = [*items, *(item for item in read if get_resource_key(item) not in known)]
        return [item for item in read if item.protection] or list(cloud.read_protected(candidates, reader))
    except LookupError as error:
        refuse_after_failed_check(
            engine, f"{cloud.name}: cannot tell whether the resources are protected against deletion", error
        )
        return []


def refuse_after_failed_check(engine: Engine, summary: str, error: LookupError) -> None:
    """Raise MachinesError because a check before a deletion failed, or only warn if the user has waived such checks."""
    if os.environ.get(UNPROTECTED) != "1":
        hint = f"correct that; or, if you know that none is, run the same command with {UNPROTECTED}=1"
        raise MachinesError("cloud/protection-unknown", summary, detail=str(error), hint=hint) from None
    engine.emit(Event(kind="warning", title=summary, detail=str(error)))


def _read_untagged_protections(cloud: Cloud, unmarked: Sequence[Found], reader: CloudReader) -> Iterator[Found]:
    """Yield the `unmarked` resources with the protections that their properties show.

    Deleted servers are omitted, because no API reports on them. Raises LookupError.
    """
    rules = cloud.drift_rules().protections
    tokens = {*rules, *cloud.sealed}
    yield from (item for item in unmarked if item.token not in tokens)
    for token in sorted(tokens):
        by_id = {item.id: item for item in unmarked if item.token == token}
        for ident, properties in reader.read(token, list(by_id)).items():
            live = LiveResource(token=token, id=ident, properties=properties)
            yield replace(by_id[ident], protection=rules[token](live) if token in rules else "")
