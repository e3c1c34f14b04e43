"""Parses a node's list of volumes, and decides like `select_volumes.jq` whether a PVC is backed up. All functions are pure."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from sloth.backup.volume_selection import DATABASE_LABEL, LABEL, is_selected, list_required_claims
from sloth.model.local_volume_types import Volume, get_csi_driver_and_handle, parse_persistent_volume
from sloth.model.replicated_volumes import COPY_OF, INSTANCE_OF
from sloth.model.spec import BackupVolumesSpec

SCRATCH = "sloth.dev/scratch"  # a label of the claims under which a restore fills new volumes

# Tab-separated, one PersistentVolume a line; kubectl prints spec and annotations as JSON.
_FIELDS = (
    "metadata.name",
    "metadata.deletionTimestamp",
    "status.phase",
    "spec",
    "metadata.annotations",
    "metadata.creationTimestamp",
)
COLUMNS = '{"\\t"}'.join(f"{{.{field}}}" for field in _FIELDS) + '{"\\n"}'
CLAIM_COLUMNS = '{.metadata.namespace}/{.metadata.name}{"\\t"}{.metadata.ownerReferences}{"\\t"}{.metadata.labels}{"\\n"}'
_EVERY = "-o jsonpath='{range .items[*]}%s{end}'"
END = "end"  # the last line of a complete answer, which may have no other


@dataclass(frozen=True)
class Claim:
    """A bound PVC on any kind of storage."""

    volume: Volume
    storage: str  # for messages
    is_block: bool
    is_labelled: bool = False  # it has `selection.LABEL`
    is_database: bool = False  # that label says `postgres`

    def is_wanted(self, wanted: BackupVolumesSpec) -> bool:
        """Return whether the spec includes the PVC in backups."""
        is_left_out = not self.volume.path and wanted.mounted is False and not self._is_explicitly_included(wanted)
        return is_selected(self.volume.claim, wanted) and not is_left_out

    def explain_why_not_backed_up(self, wanted: BackupVolumesSpec) -> str:
        """Say why backups cannot copy the PVC, or return "" if they can."""
        if self.is_block:
            return "it is a block volume"
        if not self.volume.path:
            is_copied = self.volume.provisioned or wanted.mounted or self._is_explicitly_included(wanted)
            return "" if is_copied else f"its volume on {self.storage} was created manually"
        if not self.volume.provisioned:
            return "its volume is a hand-made directory of a host"
        return "" if self.volume.can_be_backed_up else "its volume is no directory of one node"

    def _is_explicitly_included(self, wanted: BackupVolumesSpec) -> bool:
        return self.is_labelled or self.volume.claim in list_required_claims(wanted)


def read_bound_claim(item: Mapping[str, Any]) -> Claim | None:
    """Return the PVC that a PersistentVolume is bound to, or None if the volume is not bound."""
    volume, spec = parse_persistent_volume(item), item["spec"]
    if volume is None or not volume.bound:
        return None
    storage = get_csi_driver_and_handle(spec)[0] or ("NFS" if "nfs" in spec else "network storage")
    return Claim(volume, storage, is_block=spec.get("volumeMode") == "Block")


def is_temporary_claim(metadata: Mapping[str, Any]) -> bool:
    """Return whether a PVC is deleted with its pod or at the end of a restore, and so needs no backup."""
    has_pod = any(owner["kind"] == "Pod" and owner.get("controller") for owner in metadata.get("ownerReferences") or ())
    return has_pod or SCRATCH in (metadata.get("labels") or ())


def build_list_volumes_command(kubectl: str, *, with_claims: bool = True) -> str:
    """Return the command that lists the PersistentVolumes and the PVCs. A complete answer ends with `END`."""
    listing = f"{kubectl} get persistentvolumes {_EVERY % COLUMNS} 2>/dev/null"
    if with_claims:
        listing += f" && {kubectl} get persistentvolumeclaims -A {_EVERY % CLAIM_COLUMNS} 2>/dev/null"
    return f"{listing} && echo {END} || echo failed"


def parse_claims(rows: list[list[str]]) -> list[Claim]:
    """Return the PVCs that are not temporary, from the tab-separated rows that `build_list_volumes_command` prints."""
    temporary = {row[0] for row in rows if len(row) == 3 and is_temporary_claim(_read_claim_row(row))}
    all_labels = read_claim_labels(rows)
    # A database with `replicas` is backed up once, under the claim of its StatefulSet.
    temporary |= {claim for claim, own in all_labels.items() if COPY_OF in own and INSTANCE_OF in own}
    labels = {claim: own.get(LABEL) for claim, own in all_labels.items()}
    claims = [
        claim for claim in map(read_bound_claim, parse_persistent_volumes(rows)) if claim and claim.volume.claim not in temporary
    ]
    labelled = [(claim, labels.get(claim.volume.claim)) for claim in claims]
    return [
        replace(claim, is_labelled=label is not None, is_database=(LABEL, label) == DATABASE_LABEL) for claim, label in labelled
    ]


def read_claim_labels(rows: list[list[str]]) -> dict[str, dict[str, str]]:
    """Map each PVC in the rows that `build_list_volumes_command` prints to its labels."""
    return {row[0]: _read_claim_row(row)["labels"] for row in rows if len(row) == 3}


def _read_claim_row(row: list[str]) -> dict[str, Any]:
    _, owners, labels = row
    return {
        "ownerReferences": json.loads(owners) if owners.startswith("[{") else [],
        "labels": json.loads(labels) if labels.startswith("{") else {},
    }


def parse_persistent_volumes(rows: list[list[str]]) -> list[dict[str, Any]]:
    """Return the PersistentVolumes in the rows that `build_list_volumes_command` prints."""
    return [_parse_volume_row(row) for row in rows if len(row) in (4, 6)]


def _parse_volume_row(row: list[str]) -> dict[str, Any]:
    name, deleted, phase, spec, annotations, created = [*row, "", ""][:6]
    meta = {
        "name": name,
        "creationTimestamp": created,
        "deletionTimestamp": deleted,
        "annotations": json.loads(annotations or "{}"),
    }
    return {"metadata": meta, "status": {"phase": phase}, "spec": json.loads(spec)}
