"""Saves in the state which resources Pulumi has created at each cloud."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.created_resources import read_created_resources, with_created_resources
from sloth.model.phase_and_request_types import ListCreatedResources, PhaseRun, UpdateRecord


def record_created_resources(cluster: Cluster, *, only_missing: bool = False) -> PhaseRun:
    """Update the saved lists of resources.

    A deletion passes `only_missing`, because an earlier deletion may have emptied part of the Pulumi state.
    """
    record = cluster.record
    for cloud in cluster.record.providers:
        if not record.placements(cloud) or (only_missing and read_created_resources(record, cloud).nodes):
            continue
        originals = yield ListCreatedResources(provider=cloud)
        if originals is not None:
            record = yield UpdateRecord(change=partial(with_created_resources, cloud=cloud, originals=originals))
    return replace(cluster, record=record)
