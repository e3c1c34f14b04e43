"""Drift at DigitalOcean: the volumes of Droplets. Firewalls follow tags, which are always restored."""

from __future__ import annotations

from sloth.api import Corrections, DriftRules, LiveStack


def attach_volumes(live: LiveStack) -> Corrections:
    """Attach a node's own volumes again, and keep those that a CSI driver has attached."""
    corrections = {}
    for server in live.plan.servers:
        if server.name not in live.resources:
            continue
        attached = live.resources[server.name].properties.get("volumeIds") or []
        detached = [volume.id for volume in live.volumes_of(server) if volume.id not in attached]
        if detached:
            corrections[server.name] = {"volume_ids": [*attached, *detached]}
    return corrections


RULES = DriftRules(restored=frozenset({"name", "volumeIds"}), corrections=attach_volumes)
