"""Finds the servers and volumes that the state has and a survey does not: a list lags, or somebody took them over."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from typing import Any

from sloth.model.cloud import FOREIGN_ID, Found
from sloth.model.cloud_drift import CloudReader
from sloth.model.identity import id_of
from sloth.model.record import Record
from sloth.pulumi import layout
from sloth.pulumi.events import name_of


def find_unlisted(resources: Iterable[Mapping[str, Any]], record: Record, cloud: str, reader: CloudReader) -> Iterator[Found]:
    """Read servers and volumes among these of the state. A volume that has lost its name or tags is no longer the cluster's."""
    servers = (layout.server(node, place, None) for node, place in record.placements(cloud).items())
    nodes = {f"{server.name}-{volume.name}": server.name for server in servers for volume in server.volumes}
    nodes |= {node: node for node in record.placements(cloud) if record.node(node).host_keys}
    for resource in resources:
        part = name_of(resource["urn"])
        if part not in nodes:
            continue
        item = Found(kind="volume", id=resource["id"], name=f"{record.cluster}-{part}", node=nodes[part], token=resource["type"])
        try:
            live = reader.read(item.token, [item.id]).get(item.id)
        except LookupError:
            live = {}  # it may exist, and shows none of its marks
        if live is None:
            continue
        if part == item.node:  # it goes, and must be in the question: kept, it would be left without its firewall
            yield replace(item, kind="server")
            continue
        is_intact = has_marks(resource.get("inputs"), live, name=item.name, cluster_id=id_of(record))
        yield item if is_intact else replace(item, cluster_id=FOREIGN_ID, external=True)


def has_marks(stored: object, live: object, *, name: str, cluster_id: str) -> bool:
    """Whether a volume still has the name and the tags that sloth gave it."""
    return all(mark in json.dumps(live) for mark in (name, cluster_id, "sloth") if mark in json.dumps(stored))
