"""Phases: record the addons that a restore has brought back, and compare them with the spec, which may be older."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from sloth.addon_manager.apply_set import PREFIX, SET_NAMESPACE
from sloth.addon_manager.cloud_addon_facts import get_addon_provider
from sloth.addon_manager.manifest_source_protocols import Fetcher, Say
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.model.bundled_components import INGRESS
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.phases.addons.apply import build_comparison_request, get_digest_key
from sloth.phases.find_control_plane_node import build_api_request, require_working_server

if TYPE_CHECKING:
    from sloth.kube import Client


@dataclass(frozen=True)
class RecordRestoredAddons:
    """A phase that adds the restored addons to the state, so that `sloth plan` and `sloth addons remove` find the addons."""

    title: str = "Find restored addons"

    def run(self, cluster: Cluster) -> PhaseRun:
        work = partial(_find_unrecorded_addons, cluster.record.addons)
        found = yield build_api_request("list addons", require_working_server(cluster), cluster, work, changes=False)
        if not found:
            return cluster
        for each in chosen(cluster.spec, cluster.version):
            # Later runs ask the catalogue for the recorded version.
            if each.name in found and not each.addon.exactly(found[each.name]):
                found[each.name] = each.release.version
        return replace(cluster, record=(yield UpdateRecord(change=lambda old: replace(old, addons={**found, **old.addons}))))


@dataclass(frozen=True)
class CompareRestoredAddons:
    """A phase that clears the rolled-back mark of the addons that match the spec. Changes no object."""

    fetcher: Fetcher
    title: str = "Compare addons with the spec"

    def run(self, cluster: Cluster) -> PhaseRun:
        from sloth.addon_manager.installer import compare_addons  # slow to import

        wanted = [each for each in chosen(cluster.spec, cluster.version) if each.has_files(cluster.delivery)]
        if not wanted:
            return cluster
        made = [
            each.at(cluster).build_installation(cluster.delivery, get_digest_key(cluster.record), self.fetcher) for each in wanted
        ]
        # Its notes are about changes, which only `up` makes.
        found = yield build_comparison_request(
            wanted, require_working_server(cluster), cluster, lambda client, _: compare_addons(made, client, lambda _: None)
        )
        same = {each.name: each.release.version for each in wanted if not found[each.name].plan.changes}

        def release(record: Record) -> Record:
            return replace(record.without_rollbacks(same), addons={**record.addons, **same})

        return replace(cluster, record=(yield UpdateRecord(change=release)))


def mark_addons_rolled_back(cluster: Cluster, record: Record) -> Record:
    """Mark the addons as rolled back, so that repairs and node operations do not apply the spec to the addons."""
    for each in chosen(cluster.spec, cluster.version, strict=False):
        record = record.with_rollback(each.name)
    return record


def describe_differences(cluster: Cluster) -> list[str]:
    """Give a sentence for each addon that is not as in the spec after the comparison."""
    wanted, record = chosen(cluster.spec, cluster.version), cluster.record
    lines = []
    for each in wanted:
        if each.name not in record.rolled_back_addons:
            continue
        line = f"addon {each.name} is as in the backup, and differs from the spec"
        if get_addon_provider(each.spec) or INGRESS in each.addon.provides:
            line += f"; new machines may need their network or address in it: sloth addons plan {each.name}"
        lines.append(line)
    unwanted = sorted(record.addons.keys() - {each.name for each in wanted})
    return lines + [f"addon {name} is installed, but not in the spec" for name in unwanted]


def _find_unrecorded_addons(recorded: Collection[str], client: Client, _say: Say) -> dict[str, str]:
    """Return the name and version of each addon that is installed in the cluster but not `recorded`."""
    names = [each["metadata"]["name"] for each in client.list("configmaps", SET_NAMESPACE, labels="applyset.kubernetes.io/id")]
    return {
        name.removeprefix(PREFIX): next((each.note.why for each in client.manifests.history(name, SET_NAMESPACE)), "")
        or "unknown"
        for name in names
        if name.startswith(PREFIX) and name.removeprefix(PREFIX) not in recorded
    }
