"""Finds the data that the addon changes would destroy, before the run changes anything."""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.manifest_source_protocols import Fetcher
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.errors import Interrupted, ManyErrors, SlothError
from sloth.model.addon_plan import AddonComparisons, AddonLosses
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import Phase, PhaseRequest, PhaseRun
from sloth.phases.addons.apply import (
    build_comparison_request,
    get_digest_key,
    had_api_before_run,
    list_dropped_addons,
    list_held_deploys,
)
from sloth.phases.addons.keyless import has_cloud_identity
from sloth.phases.find_control_plane_node import find_working_server
from sloth.phases.mesh.configure import with_resolved_mtu

if TYPE_CHECKING:
    from sloth.addon_manager.describe_addon_changes import Comparison
    from sloth.kube import Client


@dataclass(frozen=True)
class ListAddonLosses:
    """A phase that finds the data that addon changes would destroy, by comparing the addons with the cluster.

    The `Addons` phase reuses the comparison if nothing has changed in between.
    """

    fetcher: Fetcher
    # Called with the data that would be lost. It raises an error to refuse, or returns the value for `Cluster.shown_losses`.
    agree: Callable[[AddonLosses], frozenset[str] | None] | None = None
    only: Collection[str] = ()  # the addons to compare; empty means all
    reach: Sequence[Phase] = ()  # phases that connect to the API, if earlier phases have not
    with_removals: bool = True  # False if the run does not uninstall the entries that have left the spec
    title: str = "Find losses of addons"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Compare the addons and pass their losses to `agree`.

        If the comparison fails, no losses are listed. The run may repair the cause, and `Addons` then stops before any loss.
        """
        try:
            compared = yield from self._compare_addons(cluster)
        except Interrupted:
            raise
        except (SlothError, ManyErrors):
            compared = None
        cluster = replace(cluster, compared=compared)
        if self.agree is None:
            return cluster
        return replace(cluster, shown_losses=self.agree(compared.losses if compared else {}))

    def _compare_addons(self, cluster: Cluster) -> Generator[PhaseRequest, Any, AddonComparisons | None]:
        wanted = [each for each in chosen(cluster.spec, cluster.version) if not self.only or each.name in self.only]
        wanted = [each for each in wanted if has_cloud_identity(each, cluster)]
        dropped = list_dropped_addons(cluster) if self.with_removals and not self.only else []
        if not (wanted or dropped) or cluster.record.kubeconfig is None:
            return None
        for phase in self.reach:
            cluster = yield from phase.run(cluster)
        server = find_working_server(cluster)
        is_down = server is None or cluster.fact(server.name).get("kube.api") == "down"
        if (cluster.direct is None and is_down) or not had_api_before_run(None, cluster):
            return None
        if cluster.direct is None:
            cluster = with_resolved_mtu(cluster)  # the values of a pod network addon include the MTU
        key = get_digest_key(cluster.record)
        present = [each for each in wanted if each.has_files(cluster.delivery)]
        made = [each.at(cluster).build_installation(cluster.delivery, key, self.fetcher) for each in present]
        notes: set[str] = set()

        def work(client: Client, say: Callable[[str], None]) -> dict[str, Comparison]:
            from sloth.addon_manager.installer import Installer  # slow to import

            return Installer(None, said=notes).compare(made, client, say)

        order = build_comparison_request(wanted, server, cluster, work)
        found = yield order
        held = list_held_deploys(wanted, found, cluster)
        plans = {name: comparison.plan for name, comparison in found.items() if name not in held}
        if dropped:
            from sloth.phases.addons.removal import plan_removals  # slow to import

            plans |= yield from plan_removals(dropped, key, cluster)
        return AddonComparisons(inputs=order.inputs, found=found, notes=frozenset(notes), plans=plans)
