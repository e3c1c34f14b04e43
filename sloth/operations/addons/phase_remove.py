"""Phases: find an addon's delete hooks, and delete its objects."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, replace
from functools import partial

from sloth.catalogue.folder import in_catalogue
from sloth.catalogue.removal import find_delete_hooks, remove, remove_release
from sloth.model.cluster import Cluster
from sloth.model.phase import PhaseRun, UpdateRecord
from sloth.model.record import Record
from sloth.phases.addons import digest_key
from sloth.phases.server import api_order


@dataclass(frozen=True)
class FindDeleteHooks:
    """Their names, by event, go to `report`."""

    name: str
    report: Callable[[Mapping[str, str]], None]
    title: str = "Find delete hooks"

    def run(self, cluster: Cluster) -> PhaseRun:
        work = partial(find_delete_hooks, self.name, digest_key(cluster.record))
        self.report((yield api_order("read the release", None, cluster, work, changes=False)))
        return cluster


@dataclass(frozen=True)
class RemoveAddon:
    """Also completes a removal that was interrupted."""

    name: str
    kinds: Collection[str] = ()  # custom kinds to delete with all their objects
    hooks: bool = True  # run the delete hooks of a chart
    title: str = "Remove the addon"

    def run(self, cluster: Cluster) -> PhaseRun:
        work = partial(remove, self.name, self.kinds)
        if not in_catalogue(self.name):
            work = partial(remove_release, self.name, self.kinds, digest_key(cluster.record), hooks=self.hooks)
        yield api_order(f"remove {self.name}", None, cluster, work, awaits=True)
        return replace(cluster, record=(yield UpdateRecord(change=self._forgotten)))

    def _forgotten(self, record: Record) -> Record:
        return replace(record, addons={name: version for name, version in record.addons.items() if name != self.name})
