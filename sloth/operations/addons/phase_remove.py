"""Phases: describe the removal of an addon, and delete its objects."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass

from sloth.catalogue.removal import RemovalPreview
from sloth.model.cluster import Cluster
from sloth.model.phase import PhaseRun
from sloth.phases.addon_removal import preview_removal, remove_addon
from sloth.phases.addons import digest_key


@dataclass(frozen=True)
class DescribeRemoval:
    """What the question needs goes to `report`."""

    name: str
    kinds: Collection[str]
    hooks: bool
    report: Callable[[RemovalPreview], None]
    title: str = "Plan the removal"

    def run(self, cluster: Cluster) -> PhaseRun:
        self.report((yield from preview_removal(self.name, digest_key(cluster.record), cluster, self.kinds, hooks=self.hooks)))
        return cluster


@dataclass(frozen=True)
class RemoveAddon:
    """Also completes a removal that was interrupted."""

    name: str
    kinds: Collection[str] = ()  # custom kinds to delete with all their objects
    hooks: bool = True  # run the delete hooks of a chart
    title: str = "Remove the addon"

    def run(self, cluster: Cluster) -> PhaseRun:
        return (yield from remove_addon(self.name, digest_key(cluster.record), cluster, self.kinds, hooks=self.hooks))
