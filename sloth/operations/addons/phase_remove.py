"""Phases: describe the removal of an addon, and delete its objects."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass, replace

from sloth.addon_manager.removal import RemovalPreview
from sloth.config.load import load_recorded_spec
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun
from sloth.phases.addons.apply import get_digest_key
from sloth.phases.addons.removal import preview_removal, remove_addon
from sloth.phases.allow_calls_between_addons import block_callers, find_policy_edits
from sloth.phases.injected_tools import Tools


@dataclass(frozen=True)
class DescribeRemoval:
    """A phase that passes a preview of an addon's removal to `report`, for the confirmation prompt."""

    name: str
    kinds: Collection[str]
    hooks: bool
    report: Callable[[RemovalPreview], None]
    title: str = "Plan the removal"

    def run(self, cluster: Cluster) -> PhaseRun:
        self.report(
            (yield from preview_removal(self.name, get_digest_key(cluster.record), cluster, self.kinds, hooks=self.hooks))
        )
        return cluster


@dataclass(frozen=True)
class RemoveAddon:
    """A phase that removes an addon, or completes an interrupted removal.

    Applications that the addon called stop accepting traffic from the addon's namespace.
    """

    tools: Tools
    name: str
    kinds: Collection[str] = ()  # custom kinds to delete with all their objects
    hooks: bool = True  # run the delete hooks of a chart
    title: str = "Remove the addon"

    def run(self, cluster: Cluster) -> PhaseRun:
        applied = load_recorded_spec(cluster.record.document).spec.addons if cluster.record.document else ()
        cluster = yield from remove_addon(self.name, get_digest_key(cluster.record), cluster, self.kinds, hooks=self.hooks)
        if self.tools.seal:
            rest = replace(cluster.spec, addons=tuple(entry for entry in cluster.spec.addons if entry.name != self.name))
            removed = [entry for entry in applied if entry.name == self.name]
            edits = yield from find_policy_edits(removed, replace(cluster, spec=rest), self.tools.fetcher)
            yield from block_callers(edits, cluster, self.tools.seal)
        return cluster
