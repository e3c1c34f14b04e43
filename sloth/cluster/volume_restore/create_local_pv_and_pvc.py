"""Creates a PersistentVolume and a PVC for a directory on a node.

The PVC is created last, so that no pod sees the directory before the data is restored. The volume's name is derived from the
request, so repeating the command finishes an interrupted run.
"""

from __future__ import annotations

import math
import re
import uuid
from collections.abc import Callable, Generator, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

from sloth.backup.query_node_volumes import measure_size_step
from sloth.errors import UsageError
from sloth.kube import Client
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import CONTINUES, FILLED_FROM, PROVISIONED_BY, build_relocated_volume, build_unbound_claim
from sloth.model.node_step_types import run_step
from sloth.model.phase_and_request_types import Api, Each, PhaseRequest, PhaseRun
from sloth.phases.find_control_plane_node import list_api_servers
from sloth.phases.volumes.migration.record_pvc_directories import mark_folder

Object = Mapping[str, Any]
_LABEL = r"[a-z0-9](?:[-a-z0-9]*[a-z0-9])?"
_CLAIM = re.compile(rf"{_LABEL}/(?=.{{1,253}}$){_LABEL}(?:\.{_LABEL})*")
_PROVISIONER = "sloth.dev/volumes"  # makes backups and `--keep-volumes` include the volume
INHERITED_SPEC_FIELDS = ("accessModes", "resources", "storageClassName")


def require_claim_name(claim: str) -> None:
    """Raise UsageError unless `claim` is a valid PVC name of the form NAMESPACE/NAME."""
    if not _CLAIM.fullmatch(claim):
        raise UsageError(
            "volumes/claim-name",
            f"`{claim}` is not a valid name for a PVC",
            detail="expected NAMESPACE/NAME, of lower-case letters, digits and dashes",
            hint="sloth volumes list",
        )


def require_namespace(client: Client, claim: str, *, is_lost: bool) -> None:
    """Raise UsageError unless the PVC's namespace exists. With `is_lost`, the hint is to restore the namespace from a backup."""
    namespace = claim.partition("/")[0]
    if not client.look_up([(client.resource("namespaces"), "", namespace)])[0]:
        hint = f"sloth backup restore --namespace {namespace}" if is_lost else f"sloth kube create namespace {namespace}"
        raise UsageError("volumes/claim-name", f"namespace {namespace} does not exist: nothing was changed", hint=hint)


def refuse_taken_name(claim: str) -> None:
    """Raise the UsageError for a new PVC whose name is already in use."""
    summary = f"PVC {claim} exists already: nothing was changed"
    raise UsageError("volumes/claim-name", summary, detail="choose another name", hint="sloth volumes list")


def derive_volume_name(claim: str, source: str) -> str:
    """Derive a stable PersistentVolume name from the PVC's name and the source of its data."""
    return f"pvc-{uuid.uuid5(uuid.NAMESPACE_URL, f'{claim} {source}')}"


@dataclass(frozen=True, kw_only=True)
class CreateClaim:
    """A phase that checks that the PVC can be created, calls `fill` to write the data, and creates the volume and the PVC."""

    claim: str
    volume: str
    node: str
    path: str
    source: str = "a stray folder"  # where the data comes from, for the volume's annotations
    like: str = ""  # another PVC whose class, size and access modes are copied, if that PVC exists
    manifest: Object | None = None  # the PVC's manifest from a backup
    former_volume: Object | None = None  # the PersistentVolume from a backup, whose provisioner and reclaim policy are copied
    takes_unbound: bool = False  # whether an existing PVC with this name is used if it has no volume yet
    fill: Callable[[], Generator[PhaseRequest, Any, object]] | None = None
    title: str = "Create the PVC"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Create the PersistentVolume and the PVC. Raises SlothError."""
        servers = list_api_servers(cluster)
        order = partial(Api, node=servers[0].name, servers=servers)
        yield order(title=f"check PVC {self.claim}", work=self._check_can_create, changes=False)
        if self.fill:
            yield from self.fill()
        sizes = yield Each(title=f"measure {self.path}", scripts={self.node: run_step(measure_size_step(self.path))})
        gibibytes = max(1, math.ceil(int(sizes[self.node].out or 0) / 2**20))
        yield from mark_folder(self.node, self.path, self.claim)
        yield order(title=f"create PVC {self.claim}", work=partial(self._create_volume_and_claim, gibibytes))
        return cluster

    def _check_can_create(self, client: Client, _say: object) -> None:
        if self._find_unbound_claim(client):
            return
        require_namespace(client, self.claim, is_lost=self.takes_unbound)
        client.create(self._build_claim(client, 1), dry_run=True)  # detects problems such as an exhausted quota

    def _find_unbound_claim(self, client: Client) -> Object | None:
        """Return the PVC if it exists and waits for this volume. Raises UsageError if the name is taken."""
        claim = find_claim(client, self.claim)
        if claim is None:
            return None
        waits = claim["spec"].get("volumeName", self.volume) == self.volume and not claim["metadata"].get("deletionTimestamp")
        if not (self.takes_unbound and waits):
            refuse_taken_name(self.claim)
        return claim

    def _create_volume_and_claim(self, gibibytes: int, client: Client, _say: object) -> bool:
        existing = self._find_unbound_claim(client)
        claim = existing or self._build_claim(client, gibibytes)
        if client.look_up([(client.resource("persistentvolumes"), "", self.volume)])[0]:
            # The existing volume may still be reserved for a deleted PVC with the same name.
            owner = {"uid": claim["metadata"].get("uid"), "resourceVersion": None}
            client.patch("persistentvolumes", self.volume, {"spec": {"claimRef": owner}})
        else:
            client.create(self._build_volume(claim))
        if existing is None:
            client.create(dict(claim))
        else:  # bind the PVC immediately, so that no provisioner creates an empty volume for it
            meta = existing["metadata"]
            client.patch("persistentvolumeclaims", meta["name"], {"spec": {"volumeName": self.volume}}, meta["namespace"])
        return True

    def _build_claim(self, client: Client, gibibytes: int) -> dict[str, Any]:
        """Build the manifest of the new PVC.

        Owner references are never copied, and neither are the labels of a different PVC, because the tool that manages the
        original PVC would then delete the new PVC.
        """
        namespace, _, name = self.claim.partition("/")
        meta: dict[str, Any] = {"namespace": namespace, "name": name}
        spec: dict[str, Any] = {
            "accessModes": ["ReadWriteOnce"],
            "resources": {"requests": {"storage": f"{gibibytes}Gi"}},
            "storageClassName": "",
        }
        if self.manifest:
            former = build_unbound_claim(self.manifest)
            meta |= {key: value for key, value in former["metadata"].items() if key in ("labels", "annotations")}
            spec |= former["spec"]
        elif self.like and (old := find_claim(client, self.like)):
            spec |= {key: value for key, value in old["spec"].items() if key in INHERITED_SPEC_FIELDS}
        spec["volumeName"] = self.volume
        return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": meta, "spec": spec}

    def _build_volume(self, claim: Object) -> dict[str, Any]:
        blank = {"metadata": {}, "spec": {"persistentVolumeReclaimPolicy": "Retain"}}
        volume = build_relocated_volume(self.former_volume or blank, self.node, self.path)
        notes = {PROVISIONED_BY: _PROVISIONER, **volume["metadata"].get("annotations", {}), FILLED_FROM: self.source}
        notes[CONTINUES] = self.source
        volume["metadata"] |= {"name": self.volume, "annotations": notes}
        volume["spec"] |= {
            "accessModes": claim["spec"]["accessModes"],
            "capacity": {"storage": claim["spec"]["resources"]["requests"]["storage"]},
            "storageClassName": read_storage_class(claim) or "",
            "claimRef": {key: value for key, value in claim["metadata"].items() if key in ("namespace", "name", "uid")},
        }
        return volume


def read_storage_class(claim: Object) -> str | None:
    """Return a PVC's storage class. As in Kubernetes, the deprecated beta annotation overrides `storageClassName`."""
    notes = claim["metadata"].get("annotations") or {}
    found: str | None = notes.get("volume.beta.kubernetes.io/storage-class", claim["spec"].get("storageClassName"))
    return found


def find_claim(client: Client, claim: str) -> Object | None:
    namespace, _, name = claim.partition("/")
    return client.look_up([(client.resource("persistentvolumeclaims"), namespace, name)])[0]
