"""Derives the settings of the addon `volume-snapshots` from the spec and its managed service."""

from __future__ import annotations

import json
from collections.abc import Mapping
from importlib.resources import files
from typing import Any

from sloth import registry
from sloth.backup.volume_selection import pattern_to_regex
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.spec import ClusterSpec

SNAPSHOTS = "volume-snapshots"


def supports_snapshots(spec: ClusterSpec) -> bool:
    """Tell whether the cluster is at a managed service that runs a snapshot controller."""
    service = registry.managed(spec.kubernetes.distribution)
    return bool(service and service.has_snapshots)


def build_snapshot_facts(spec: ClusterSpec) -> Mapping[str, Any]:
    """Return `${cluster.snapshots.NAME}` for manifests."""
    service = registry.managed(spec.kubernetes.distribution)
    cloud = registry.provider(service.provider) if service and service.has_snapshots else None
    driver, program, parameters = "", "", {}
    if service and isinstance(cloud, Cloud):
        region = next(map(cloud.region, cloud.places(spec)), "")  # only an invalid spec has no location
        driver, parameters = cloud.kubernetes["driver"], dict(service.snapshot_parameters(region))
        program = files(__package__).joinpath("snapshot_job.py").read_text(encoding="utf-8")
    return {
        "snapshots.driver": driver,
        "snapshots.parameters": parameters,
        "snapshots.hasParameters": bool(parameters),
        "snapshots.program": program,
        "snapshots.exclude": json.dumps([pattern_to_regex(pattern) for pattern in spec.backup.volumes.exclude]),
        "snapshots.suspended": spec.backup.is_off,
    }
