"""Phase: compare the objects of addons with the spec."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from sloth.addon_manager.desired_installation_types import ExternalInstallation, Installation
from sloth.addon_manager.installer import compare_addons
from sloth.addon_manager.manifest_source_protocols import Fetcher, Say
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.errors import ConnectError, Interrupted, ManyErrors, SlothError, flat
from sloth.model.addon_plan import AddonPlan
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.drift import Drifted, describe_unknown_digest
from sloth.model.phase_and_request_types import PhaseRun
from sloth.phases.addons.apply import get_digest_key
from sloth.phases.find_control_plane_node import build_api_request, find_working_server

if TYPE_CHECKING:
    from sloth.kube import Client


@dataclass(frozen=True)
class AddonDrift:
    """A phase that reports each object that `sloth up` would create, change or delete, and addons that have left the spec."""

    fetcher: Fetcher
    report: Callable[[Drifted], None]
    title: str = "Compare addons"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Compare the addons. Without a working control-plane node nothing is compared, which `KubernetesDrift` reports."""
        wanted, server = chosen(cluster.spec, cluster.version), find_working_server(cluster)
        for name in sorted(set(cluster.record.addons) - {each.name for each in wanted}):
            self.report(_new_addon_drift(f"{name} is no longer in the spec", f"sloth addons remove {name}"))
        unknown = {image.name for image in cluster.delivery.artifacts if image.kind == "image" and image.is_placeholder}
        present = []
        for each in wanted:
            if not each.has_files(cluster.delivery):
                self.report(
                    _new_addon_drift(f"{each.name} was not compared: its files are missing", "sloth mirror create", unread=True)
                )
            elif each.name in cluster.record.addons and any(need.name in unknown for need in each.needs()):
                # The pin decides which version of an image the addon runs.
                self.report(describe_unknown_digest("addons", "", f"the images of {each.name}"))
            else:
                present.append(each)
        if server and present and cluster.record.kubeconfig:
            made = [
                each.at(cluster).build_installation(cluster.delivery, get_digest_key(cluster.record), self.fetcher)
                for each in present
            ]
            for found in (yield build_api_request("compare addons", server, cluster, partial(_find_drift, made), changes=False)):
                self.report(found)
        return cluster


def _find_drift(wanted: Sequence[Installation | ExternalInstallation], client: Client, say: Say) -> list[Drifted]:
    try:
        plans = [each.plan for each in compare_addons(wanted, client, lambda _: None).values()]
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        cause = flat([error])[0]
        if len(wanted) > 1 and not isinstance(cause, ConnectError):  # one addon must not hide the others
            return [found for each in wanted for found in _find_drift([each], client, say)]
        return [_new_addon_drift(f"{', '.join(each.name for each in wanted)} was not compared", cause.summary, unread=True)]
    return list_addon_drift(plans)


def list_addon_drift(plans: Sequence[AddonPlan]) -> list[Drifted]:
    """Convert the planned changes of addons to drift."""
    return [
        _new_addon_drift(f"{plan.name}: {each.action} {each.title}", each.hook or ", ".join(path for path, _, _ in each.fields))
        for plan in plans
        for each in plan.changes
    ]


def _new_addon_drift(what: str, detail: str, *, unread: bool = False) -> Drifted:
    return Drifted(layer="addons", node="", what=what, detail=detail, unread=unread)
