"""Phase: compare addons with the cluster, object by object."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass
from functools import partial

from sloth.addon_manager.installer import compare_addons
from sloth.addon_manager.manifest_source_protocols import Fetcher
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.model.addon_plan import AddonPlan
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun, Say
from sloth.phases.addons.apply import get_digest_key
from sloth.phases.find_control_plane_node import build_api_request


@dataclass(frozen=True)
class CompareAddons:
    """A phase that reports a plan for each addon in `names`, or for all addons of the spec. Changes nothing."""

    names: Collection[str]
    report: Callable[[AddonPlan], None]
    fetcher: Fetcher
    title: str = "Compare addons"

    def run(self, cluster: Cluster) -> PhaseRun:
        wanted = [each for each in chosen(cluster.spec, cluster.version) if not self.names or each.name in self.names]
        for each in [each for each in wanted if not each.has_files(cluster.delivery)]:
            yield Say(text=f"{each.name} is not compared, as this machine lacks its files: sloth mirror create", warning=True)
            self.report(AddonPlan(name=each.name, version=each.release.version, predicted=True))
            wanted.remove(each)
        key = get_digest_key(cluster.record)
        if wanted:
            work = partial(
                compare_addons, [each.at(cluster).build_installation(cluster.delivery, key, self.fetcher) for each in wanted]
            )
            found = yield build_api_request("compare", None, cluster, work, changes=False)
            for comparison in found.values():
                self.report(comparison.plan)
        return cluster
