"""Checks the PVCs of a drill cluster: which have their data, and why the others have none."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from sloth.backup.manifest import Manifest
from sloth.cluster.volume_restore.request_and_result_types import ClaimResult
from sloth.errors import SlothError
from sloth.kube import Client
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.typed_view_base import part, text
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import VolumeCopy, get_csi_driver_and_handle, is_local_volume
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.text_formatting import format_age, format_size
from sloth.operations.backup.drill.result import Check, State
from sloth.phases.find_control_plane_node import build_api_request


@dataclass(frozen=True)
class ListClaims:
    """A phase that fills `sources`: for each bound PVC, the external storage that serves it, or "" for a node's directory."""

    sources: dict[str, str] = field(default_factory=dict)
    title: str = "PVCs of the drill cluster"

    def run(self, cluster: Cluster) -> PhaseRun:
        yield build_api_request("list PVCs", None, cluster, self._list, changes=False)
        return cluster

    def _list(self, client: Client, _say: object) -> None:
        volumes = {item["metadata"]["name"]: item["spec"] for item in client.list("persistentvolumes")}
        for claim in client.list("persistentvolumeclaims", "*"):
            name = text(part(claim, "spec"), "volumeName")
            is_ephemeral = (controller(claim) or {}).get("kind") == "Pod"
            if name and not is_ephemeral:
                spec = volumes.get(name, {})
                source = get_csi_driver_and_handle(spec)[0] or ("" if is_local_volume(spec) else "a storage server")
                self.sources[f"{claim['metadata']['namespace']}/{claim['metadata']['name']}"] = source


def check_volumes(manifest: Manifest, sources: Mapping[str, str], results: Iterable[ClaimResult]) -> list[Check]:
    """Return a check for each PVC, and for each other volume in the backup."""
    copies = {copy.id: copy for copy in manifest.volumes}
    done = {result.claim: result for result in results}
    checks = []
    for name in sorted({*sources, *copies}):
        state, detail = _assess_volume(manifest, copies.get(name), sources.get(name), done.get(name))
        checks.append(Check("claim" if "/" in name else "volume", name, state, detail))
    return checks


def is_drill_limitation(error: SlothError) -> bool:
    """Return whether an error is caused by this machine's disk or a webhook without image or network, and not by the backup."""
    said = f"{error.summary}\n{error.detail}"
    return error.code == "volumes/no-room" or "No space left on device" in said or "failed calling webhook" in said


def _assess_volume(
    manifest: Manifest, copy: VolumeCopy | None, source: str | None, result: ClaimResult | None
) -> tuple[State, str]:
    if result and result.is_restored:
        return _assess_restored_volume(manifest, copy, result)
    error = result.error if result else None
    if error and is_drill_limitation(error):
        return "not-drilled", f"the copy cannot take it: {error.detail or error.summary}"
    if error and error.code != "volumes/no-copy":
        return "failed", error.summary
    if source is None:
        return "not-drilled", "no PVC of the backup uses it"
    return _assess_untried_volume(copy, source)


def _assess_untried_volume(copy: VolumeCopy | None, source: str) -> tuple[State, str]:
    if copy and copy.mounted and source:
        return "not-drilled", f"its volume at {source} could not be exchanged for a directory"
    if copy:
        return "failed", "the backup contains its data, which the restore did not put back"
    return "not-drilled", f"its data is at {source}, and in no backup of sloth" if source else "no backup contains its data"


def _assess_restored_volume(manifest: Manifest, copy: VolumeCopy | None, result: ClaimResult) -> tuple[State, str]:
    data = f"{format_size(result.size)}, {format_age(result.age)} old"
    if result.wal_problem:
        return "failed", result.wal_problem
    data += ", with its WAL" if result.has_wal else ""
    # If the backup has the database without WAL, the WAL of an earlier backup can lead further.
    if result.backup != manifest.name and copy and (copy.log or not result.has_wal):
        return "failed", f"its volume backup cannot be used; {result.backup} has an older one ({data})"
    if result.backup != manifest.name:
        return "passed", f"{data}, from {result.backup}"
    if copy and copy.empty:
        return "passed", f"{data}; the copy has no file"
    return "passed", f"{data}; files changed while it was copied" if copy and copy.in_use else data
