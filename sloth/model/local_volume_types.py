"""Local volumes: PersistentVolumes whose data is on the disks of nodes, and is lost with them."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from copy import deepcopy
from dataclasses import dataclass, field, replace
from typing import Any, Literal

from sloth.model.match_affinity_and_taints import matches_affinity_terms
from sloth.model.text_formatting import format_size

HOSTNAME = "kubernetes.io/hostname"
NODE_NAME = "metadata.name"
PROVISIONED_BY = "pv.kubernetes.io/provisioned-by"
FILLED_FROM = "sloth.dev/filled-from"  # on a PersistentVolume: the backup whose data it got
CONTINUES = "sloth.dev/continues"  # likewise: where its data was before it was in this volume
LOSS_ACCEPTED = "sloth.dev/loss-accepted"  # likewise, by a person: the newest backup whose data the claim is meant to lack
UNDONE = "sloth.dev/undone"  # likewise, `OLD..NEW`: a restore has gone back to OLD, away from the data of the backups up to NEW
HOST_PATH_DATA = "the pods' hostPath data"
_PROVISIONER_NODE = "local.path.provisioner/selected-node"  # where local-path-provisioner deletes the folder
_MOVED = re.compile(r"\.from-([-a-z0-9.]+)$")
SET_ASIDE = r"\.before-\d{8}T\d{6}Z(?:-2)*"  # what a restore adds to the name of the folder that it replaces
_MAX_STEM = 156  # bytes: a folder's name has at most 255, with `.from-NODE` and `.before-TIME`
_SHRUNK = 4  # a factor of sizes, because a database that finds its folder empty writes new files at once
# Volumes of classes such as GKE's `standard` and EKS's `gp2` have no `csi`, although a driver serves them
# (kubernetes/csi-translation-lib, plugins): field of the spec -> driver, field of the disk's id.
_IN_TREE = {
    "awsElasticBlockStore": ("ebs.csi.aws.com", "volumeID"),
    "azureDisk": ("disk.csi.azure.com", "diskURI"),
    "cinder": ("cinder.csi.openstack.org", "volumeID"),
    "gcePersistentDisk": ("pd.csi.storage.gke.io", "pdName"),
}
_BINDING = ("pv.kubernetes.io/", "volume.kubernetes.io/", "volume.beta.kubernetes.io/storage-provisioner")  # annotations
REBUILT = "is rebuilt from the other copies"
# spare: the other copies have every acknowledged write. serving: it is Ready, and a drain waits for the missing copies.
# partial: another copy is Ready, but may lack writes.
Redundancy = Literal["", "spare", "serving", "partial"]


@dataclass(frozen=True, kw_only=True)
class Volume:
    """One local volume. Its data is lost when all of its `nodes` are lost."""

    name: str  # of the PersistentVolume; `NODE:PATH` for a folder without one
    nodes: tuple[str, ...]
    claim: str = ""  # `namespace/name`, also of a claim that was deleted
    bound: bool = False  # that claim still has it
    created: str = ""  # UTC, ISO 8601
    size: str = ""
    path: str = ""  # on the node; "" if only its driver knows
    needs_path: bool = False  # no pod starts without the folder; else it is created again, empty
    gone: bool = False  # its machines do not exist any more
    provisioned: bool = False  # not made by hand
    on_pool_disk: bool = False  # it outlasts the machine, and is deleted with the node
    is_host_path: bool = False  # pods name the path directly, without a PersistentVolume
    disposable: bool = False  # its data is being deleted, or ends with its pod
    roams: bool = False  # a hand-made folder that several nodes admit: each node that ran its pods has data of its own
    continues: bool = False  # a restore has given it the data of another volume
    loss_accepted: str = ""  # see LOSS_ACCEPTED
    undone: str = ""  # see UNDONE
    copy_of: str = field(default="", compare=False)  # the name of its group in `sloth.model.replicated_volumes`
    redundancy: Redundancy = field(default="", compare=False)

    @property
    def is_rebuilt(self) -> bool:
        """Whether the data is rebuilt from replicas, so that removing its node loses nothing and needs no move or restore."""
        return self.redundancy in ("spare", "serving")

    def has_undone(self, backup: str) -> bool:
        """Return whether `backup` has data that a restore of an older backup has discarded. Backup names sort by time."""
        restored, _, newest = self.undone.partition("..")
        return restored < backup <= newest

    @property
    def is_stray(self) -> bool:
        """Whether this is a directory that no PersistentVolume refers to. Only such a name has a colon."""
        return ":" in self.name

    def is_named_in(self, names: Collection[str]) -> bool:
        """Return whether `names` contains the volume's PVC or the volume's own name."""
        return self.id in names or self.name in names

    def has_folder_on(self, node: str) -> bool:
        """Return whether the directory must exist on `node`. With several nodes, only those that ran its pods have it."""
        return bool(self.path) and self.nodes == (node,)

    @property
    def can_be_backed_up(self) -> bool:
        """Whether sloth may copy the volume. A manually created volume is left alone: it can be any directory, even `/`."""
        return self.provisioned and self.path.startswith("/") and self.path != "/" and len(self.nodes) == 1

    @property
    def id(self) -> str:
        """The name that commands use for the volume: its PVC if it is bound, or else its own name."""
        return self.claim if self.bound else self.name

    @property
    def title(self) -> str:
        """The volume's name for display: `PVC shop/orders`, or `volume pvc-1 of the deleted PVC shop/orders`."""
        if self.is_stray and (self.on_pool_disk or self.is_host_path):
            return f"{HOST_PATH_DATA} in {self.path}"
        if self.is_stray:
            return f"stray directory {self.path}"
        if self.bound:
            return f"PVC {self.claim}"
        return f"volume {self.name} of the deleted PVC {self.claim}" if self.claim else f"volume {self.name} without a PVC"

    def __str__(self) -> str:
        path = "" if self.is_stray else self.path
        details = ", ".join(filter(None, (self.size, path, "its machine is gone already" if self.gone else "")))
        return f"{self.title} on {', '.join(self.nodes)}" + (f" ({details})" if details else "")

    def as_dict(self) -> dict[str, Any]:
        """The JSON form."""
        return {
            "volume": self.name,
            "claim": self.claim,
            "bound": self.bound,
            "nodes": list(self.nodes),
            "size": self.size,
            "path": self.path,
            "gone": self.gone,
            "title": self.title,
        }


@dataclass(frozen=True, kw_only=True)
class VolumeMove:
    """The move of a volume from a node that is being removed to another node."""

    volume: Volume
    receiver: str
    size: int  # bytes on the disk
    group: str  # the same for volumes whose pods need them on one node
    owner: Volume | None = None  # of a stray folder: the volume from which a restore has set it aside

    @property
    def path(self) -> str:
        """The path of the volume's directory on the receiving node."""
        folder = (self.owner or self.volume).path.rstrip("/")
        return format_moved_path(folder, self.volume.nodes[0]) + self.volume.path.rstrip("/").removeprefix(folder)

    def __str__(self) -> str:
        return f"{self.volume.title} from {self.volume.nodes[0]} to {self.receiver} ({format_size(self.size)})"

    def as_dict(self) -> dict[str, Any]:
        """The JSON form."""
        names = {"volume": self.volume.name, "claim": self.volume.claim, "from": self.volume.nodes[0], "to": self.receiver}
        return {**names, "path": self.path, "size": self.size}


@dataclass(frozen=True, kw_only=True)
class Base:
    """The full volume backup on which a differential backup builds. The fields are those of `VolumeCopy`."""

    file: str
    size: int
    sha256: str
    unpacked: int


@dataclass(frozen=True, kw_only=True)
class VolumeCopy:
    """A volume backup: a volume's data as an encrypted `file` in the backup location. `taken` is in Unix seconds."""

    volume: str
    claim: str  # "" if it had none
    node: str
    path: str
    file: str
    size: int  # bytes of the file
    sha256: str
    taken: int
    in_use: bool = False  # files changed while they were read
    paused: bool = False  # `file` ends with the files that had changed, as they were during a pause of the pods
    empty: bool = False  # it has no file; earlier releases did not look
    unpacked: int = 0  # bytes that its files took on the node's disk; 0 = not measured
    mounted: bool = False  # it was read through a pod's mount, so `path` is empty and `node` is only where that was
    base: Base | None = None  # if `file` has only the difference to it
    is_base: bool = False  # later backups may name it as their base
    log: str = ""  # of a database: the folder of the write-ahead log that continues it
    log_after: str = ""  # the last segment of that log that the copy has
    log_since: int = 0  # Unix seconds by its node's clock: the copy has no later commit

    @property
    def parts(self) -> list[VolumeCopy]:
        """The files that a restore reads, in order: the full backup, then the differential one. None has a `base`."""
        own = replace(self, base=None)
        return [replace(own, **vars(self.base), is_base=True, paused=False), own] if self.base else [own]

    @property
    def total_size(self) -> int:
        """Bytes that a restore reads."""
        return self.size + (self.base.size if self.base else 0)

    @property
    def id(self) -> str:
        """The name that commands use for the backed-up volume: its PVC, or else its own name."""
        return self.claim or self.volume

    @property
    def title(self) -> str:
        return self.as_volume().title

    def as_volume(self) -> Volume:
        """Return the volume as it was when it was copied."""
        return Volume(
            name=self.volume, nodes=(self.node,), claim=self.claim, bound=bool(self.claim), path=self.path, provisioned=True
        )

    def has_far_more_data_than(self, other: VolumeCopy) -> bool:
        """Return whether this backup is so much larger than `other` that the volume may have lost its data in between."""
        return not self.empty and (other.empty or self.total_size > _SHRUNK * other.total_size)

    def is_backup_of(self, volume: Volume) -> bool:
        """Return whether this is a backup of `volume`. The PVC's name also matches, so a recreated PVC finds its old data."""
        return self.volume == volume.name or self.id == volume.id


def stand_in_for(name: str) -> Volume:
    """Return a placeholder Volume for a PVC or volume of which only the name is known."""
    return Volume(name=name, nodes=(), claim=name, bound=True) if "/" in name else Volume(name=name, nodes=())


def create_stray_volume(node: str, path: str) -> Volume:
    """Return a Volume for a directory that no PersistentVolume refers to, such as one that a restore has set aside."""
    return Volume(name=f"{node}:{path}", nodes=(node,), path=path, provisioned=True)


def format_moved_path(path: str, node: str) -> str:
    """Return the path that a directory from `node` gets when it is moved to another node."""
    return f"{_shorten_directory_name(_MOVED.sub('', path.rstrip('/')))}.from-{node}"


def split_moved_path(path: str) -> tuple[str, str]:
    """Split a directory's path into the stem that all moves keep, and the node that it was last moved from, or ""."""
    path = path.rstrip("/")
    moved = _MOVED.search(path)
    # Neither what a restore has set aside, nor what it is unpacking, is a claim's folder.
    stem, node = (path[: moved.start()], moved[1]) if moved and not path.endswith(".unpacking") else (path, "")
    return _shorten_directory_name(stem), node


def _shorten_directory_name(path: str) -> str:
    """Replace the end of a long folder's name with a digest of that name."""
    parent, slash, name = path.encode().rpartition(b"/")
    if len(name) <= _MAX_STEM:
        return path
    ending = f"-{hashlib.sha256(name).hexdigest()[:16]}"
    return (parent + slash + name[: _MAX_STEM - len(ending)]).decode(errors="ignore") + ending


def get_reclaim_policy(spec: Mapping[str, Any]) -> str:
    """Return a PersistentVolume's reclaim policy, which decides what happens to its data when its PVC is deleted."""
    return str(spec.get("persistentVolumeReclaimPolicy") or "Retain")


def is_deleted_with_claim(spec: Mapping[str, Any]) -> bool:
    """Tell whether the provisioner deletes the volume once it has no claim."""
    return get_reclaim_policy(spec) == "Delete"


def parse_persistent_volume(item: Mapping[str, Any], *, disposable: bool = False) -> Volume | None:
    """Parse a PersistentVolume. Return None if it is empty or its data is being deleted anyway, unless `disposable` is set."""
    spec = item["spec"]
    claim = spec.get("claimRef") or {}
    bound = bool(claim) and item.get("status", {}).get("phase") not in ("Released", "Failed")
    going = not bound and (is_deleted_with_claim(spec) or item["metadata"].get("deletionTimestamp"))
    if going and not disposable:
        return None
    naming = [
        each for each in list_affinity_requirements(spec) if each["key"] in (HOSTNAME, NODE_NAME) and each["operator"] == "In"
    ]
    return Volume(
        name=item["metadata"]["name"],
        nodes=tuple(sorted({name for each in naming for name in each["values"]})),
        claim=f"{claim.get('namespace', '')}/{claim.get('name', '')}" if claim else "",
        bound=bound,
        created=item["metadata"].get("creationTimestamp", ""),
        size=str(spec.get("capacity", {}).get("storage", "")),
        path=(spec.get("local") or spec.get("hostPath") or {}).get("path", ""),
        needs_path="local" in spec or spec.get("hostPath", {}).get("type") == "Directory",
        provisioned=PROVISIONED_BY in item["metadata"].get("annotations", {}),
        disposable=bool(going),
        continues=CONTINUES in item["metadata"].get("annotations", {}),
        loss_accepted=item["metadata"].get("annotations", {}).get(LOSS_ACCEPTED, ""),
        undone=item["metadata"].get("annotations", {}).get(UNDONE, ""),
    )


def build_local_volume_fields(node: str, path: str) -> dict[str, Any]:
    """Return the fields of a PersistentVolume's spec that tie it to this folder."""
    term = {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [node]}]}
    return {"local": {"path": path}, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}


def build_relocated_volume(item: Mapping[str, Any], node: str, path: str) -> dict[str, Any]:
    """Return a copy of a PersistentVolume's manifest that points to `path` on `node`. No pod starts without that directory."""
    meta = {key: deepcopy(value) for key, value in item["metadata"].items() if key in ("name", "labels", "annotations")}
    for part, key in (("annotations", _PROVISIONER_NODE), ("labels", HOSTNAME)):
        if key in meta.get(part, {}):
            meta[part][key] = node
    spec = deepcopy(dict(item["spec"]))
    if "hostPath" in spec:  # it stays one: the kubelet applies a pod's `fsGroup` only to `local` volumes
        spec["hostPath"] = {"path": path, "type": "Directory"}
    else:
        spec["local"] = {**spec.get("local", {}), "path": path}
    spec["nodeAffinity"] = build_local_volume_fields(node, path)["nodeAffinity"]
    spec.get("claimRef", {}).pop("resourceVersion", None)
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": meta, "spec": spec}


def get_csi_driver_and_handle(spec: Mapping[str, Any]) -> tuple[str, str]:
    """Return a PersistentVolume's CSI driver and volume handle, or empty strings if it has none."""
    for kind, (driver, key) in _IN_TREE.items():
        if kind in spec:
            return driver, spec[kind][key]
    csi = spec.get("csi", {})
    return csi.get("driver", ""), csi.get("volumeHandle", "")


def has_node_path(spec: Mapping[str, Any]) -> bool:
    """Whether the PersistentVolume names a path on a node. Any other is reached only through a pod's mount."""
    return "local" in spec or "hostPath" in spec


def is_local_volume(spec: Mapping[str, Any]) -> bool:
    """Return whether a PersistentVolume is a node's directory or device, or has a CSI driver whose topology is the node.

    Such keys: `openebs.io/nodename`, `openebs.io/nodeid`, `topology.topolvm.io/node`, `kubernetes.io/hostname`.
    """
    keys = (each["key"].rpartition("/")[2] for each in list_affinity_requirements(spec) if each["operator"] == "In")
    per_node = any(key in ("node", "nodename", "nodeid", "hostname", NODE_NAME) for key in keys)
    return has_node_path(spec) or ("csi" in spec and per_node)


def fits_node(spec: Mapping[str, Any], name: str, labels: Mapping[str, str]) -> bool:
    """Return whether the volume's node affinity allows that node: all requirements of at least one term hold."""
    return matches_affinity_terms(_list_affinity_terms(spec), name, {HOSTNAME: name, **labels, NODE_NAME: name})


def list_affinity_requirements(spec: Mapping[str, Any]) -> Iterator[Mapping[str, Any]]:
    """Yield all requirements of a PersistentVolume's node affinity, on labels and on fields."""
    return (
        each for term in _list_affinity_terms(spec) for part in ("matchExpressions", "matchFields") for each in term.get(part, ())
    )


def list_pod_claims(pod: Mapping[str, Any]) -> set[str]:
    """The claims that a pod names, as `namespace/name`."""
    sources = (volume.get("persistentVolumeClaim") for volume in pod["spec"].get("volumes", ()))
    return {f"{pod['metadata']['namespace']}/{source['claimName']}" for source in sources if source}


def build_unbound_claim(claim: Mapping[str, Any]) -> dict[str, Any]:
    """Return a PVC's manifest without its binding to a volume and without its data source, so that it can be created again."""
    meta = {key: value for key, value in claim["metadata"].items() if key in ("name", "namespace", "labels", "ownerReferences")}
    notes = {key: value for key, value in claim["metadata"].get("annotations", {}).items() if not key.startswith(_BINDING)}
    spec = {key: value for key, value in claim["spec"].items() if key not in ("volumeName", "dataSource", "dataSourceRef")}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {**meta, "annotations": notes}, "spec": spec}


def format_reset_command(volumes: Iterable[Volume]) -> str:
    """Return the command that resets lost volumes, or "" if none needs it.

    Unless a missing directory proves the loss, the command has `--allow-data-loss`.
    """
    volumes = [volume for volume in volumes if not volume.is_stray]
    if not volumes:
        return ""
    flag = [] if all(volume.needs_path and len(volume.nodes) == 1 for volume in volumes) else ["--allow-data-loss"]
    return " ".join(["sloth volumes reset", *dict.fromkeys(volume.id for volume in volumes), *flag])


def _list_affinity_terms(spec: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    return list(spec.get("nodeAffinity", {}).get("required", {}).get("nodeSelectorTerms", ()))
