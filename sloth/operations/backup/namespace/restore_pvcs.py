"""Decides where each PVC of a namespace gets its data from, and restores the PVCs."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from sloth.cluster.volume_restore.backup_choice import Copies
from sloth.cluster.volume_restore.request_and_result_types import ClaimResult, RestoreRequest
from sloth.cluster.volume_restore.restore import restore_claims
from sloth.kube import Client
from sloth.kube.wire import Object
from sloth.model.local_volume_types import PROVISIONED_BY, has_node_path, is_local_volume
from sloth.operations.backup.namespace.build_restore_manifests import CLAIM, UNFINISHED, kind_of, labels_of
from sloth.operations.backup.namespace.plan_restore import Entry
from sloth.operations.backup.namespace.read_from_backup import SavedNamespace
from sloth.runtime.run_context import RunContext


@dataclass
class Claims:
    """The missing PVCs of a plan, grouped by the source of their data. A PVC that was never bound is in none of the lists."""

    saved: SavedNamespace
    retained: list[Entry] = field(default_factory=list)  # their volume still exists, and is newer than any copy
    copied: list[Entry] = field(default_factory=list)
    empty: list[Entry] = field(default_factory=list)  # they had data, which is nowhere
    results: list[ClaimResult] = field(default_factory=list)

    def find_retained_volumes(self, client: Client, entries: Sequence[Entry]) -> None:
        """Group the missing PVCs by whether their PersistentVolume was retained for them."""
        for entry in entries:
            if kind_of(entry.saved) != CLAIM or entry.action != "create" or not entry.saved["spec"].get("volumeName"):
                continue
            name = entry.saved["spec"]["volumeName"]
            volume = client.look_up([(client.resource("persistentvolumes"), "", name)])[0]
            if volume and _is_retained_for(volume, entry.saved):
                entry.note = f"gets its volume {name} again, which was retained"
                self.retained.append(entry)
            else:
                self.copied.append(entry)

    def find_volume_backups(self, context: RunContext, copies: Copies) -> None:
        """Plan the restore of the PVCs without a retained volume, and set apart the PVCs that have no volume backup."""
        planned = self._restore_entries(context, copies, self.copied, plan_only=True)
        self.copied = []
        for entry, result in planned:
            volume = self.saved.volumes.get(entry.saved["spec"]["volumeName"])
            if volume and not has_node_path(volume["spec"]) and _can_data_outlive_pv(volume):  # its data is newer than any copy
                self._plan_without_backup(entry)
                if result.error is None:
                    entry.note += f"; if that storage is gone: sloth volumes restore {result.claim}"
            elif result.error is None:
                entry.note = _describe_claim_result(result)
                self.copied.append(entry)
            elif result.error.code == "volumes/no-copy":
                self._plan_without_backup(entry)
            else:
                entry.fail(result.problem)

    def release_volumes(self, client: Client) -> None:
        """Allow the retained PersistentVolumes to bind again. Each volume stays reserved for its PVC's name. Raises ApiError."""
        for entry in self.retained:
            meta = entry.saved["metadata"]
            claim = {"namespace": meta["namespace"], "name": meta["name"], "uid": None, "resourceVersion": None}
            client.patch("persistentvolumes", entry.saved["spec"]["volumeName"], {"spec": {"claimRef": claim}})

    def restore_volume_backups(self, context: RunContext, copies: Copies) -> None:
        """Create the PVCs that have a volume backup, with their data.

        A retained volume is restored only if its directory is gone.
        """
        retained = [entry for entry in self.retained if entry.action == "create"]
        for entry, result in self._restore_entries(context, copies, [*self.copied, *retained], plan_only=False):
            self.results.append(result)
            if result.is_restored:
                entry.note = _describe_claim_result(result)
            if result.error:
                entry.fail(result.problem)

    def _plan_without_backup(self, entry: Entry) -> None:
        name = entry.saved["spec"]["volumeName"]
        volume = self.saved.volumes.get(name)
        if volume and _can_data_outlive_pv(volume):
            command = f"sloth backup show {self.saved.manifest.name} --objects --kind pv --name {name}"
            entry.note = f"stays Pending until its PersistentVolume is created again, without the uid in claimRef: {command}"
            return
        del entry.manifest["spec"]["volumeName"]
        entry.note = "gets an EMPTY volume: no backup contains its data"
        self.empty.append(entry)

    def _restore_entries(
        self, context: RunContext, copies: Copies, entries: Sequence[Entry], *, plan_only: bool
    ) -> list[tuple[Entry, ClaimResult]]:
        if not entries:
            return []
        wanted = [self._build_claim_request(entry) for entry in entries]
        results = restore_claims(context, copies, wanted, workloads=self.saved.objects, plan_only=plan_only)
        by_claim = {result.claim: result for result in results}
        return [(entry, by_claim[each.claim]) for entry, each in zip(entries, wanted, strict=True)]

    def _build_claim_request(self, entry: Entry) -> RestoreRequest:
        meta = {**entry.manifest["metadata"], "labels": {**labels_of(entry.manifest), UNFINISHED: "true"}}
        volume = self.saved.volumes.get(entry.saved["spec"]["volumeName"])
        return RestoreRequest(
            claim=f"{self.saved.name}/{meta['name']}", manifest={**entry.manifest, "metadata": meta}, volume=volume
        )


def _describe_claim_result(result: ClaimResult) -> str:
    return "; ".join([str(result).removeprefix(f"PVC {result.claim}").lstrip(": "), *result.notes])


def _is_retained_for(volume: Object, claim: Object) -> bool:
    """Return whether the volume was retained for this PVC. A volume that another PVC has since used has other data."""
    reserved = volume["spec"].get("claimRef") or {}
    meta = claim["metadata"]
    is_own = (reserved.get("namespace"), reserved.get("name")) == (meta["namespace"], meta["name"])
    is_doomed = volume["spec"].get("persistentVolumeReclaimPolicy") != "Retain" and reserved.get("uid")
    return (is_own or not reserved) and not is_doomed and not volume["metadata"].get("deletionTimestamp")


def _can_data_outlive_pv(volume: Object) -> bool:
    """Tell whether the data is probably still there without the PersistentVolume: an NFS export, a retained disk of a cloud."""
    is_hand_made = PROVISIONED_BY not in volume["metadata"].get("annotations", {})
    is_retained = volume["spec"].get("persistentVolumeReclaimPolicy") == "Retain"
    return is_hand_made or (is_retained and not is_local_volume(volume["spec"]))
