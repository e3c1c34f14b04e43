"""Lists the extra disks that a pool gives its nodes ("pool volumes"), and the data that pods store on nodes without a PVC.

Pool volumes are deleted with their nodes.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Any

from sloth.model.local_volume_types import Volume
from sloth.model.saved_cluster_state import Record

if TYPE_CHECKING:
    from sloth.kube import Client

PoolVolumes = Mapping[str, list[Mapping[str, Any]]]  # node -> the `volumes` in its placement
# Node agents mount these directories. They belong to the node, or to provisioners whose volumes the volume guard checks
# individually.
_NODE_DIRECTORIES = (
    "/var/lib/kubelet", "/var/lib/containerd", "/var/lib/etcd", "/var/lib/rancher", "/var/lib/cni", "/var/lib/calico", "/var/log",
    "/var/run", "/var/lib/longhorn", "/var/openebs", "/opt/cni", "/opt/local-path-provisioner",
)  # fmt: skip
_WITHOUT_DATA = ("/dev", "/proc", "/run", "/sys", "/etc/localtime", "/etc/timezone")
_SYSTEM_DIRECTORIES = ("/boot", "/etc", "/lib", "/usr")  # node agents write settings there, but other pods may store data


def list_pool_volumes(record: Record, names: Collection[str]) -> PoolVolumes:
    """Return the pool volumes of the given nodes, omitting the nodes that have none."""
    placements = (item for provider in record.providers for item in record.placements(provider).items())
    return {node: list(placement["volumes"]) for node, placement in placements if node in names and placement.get("volumes")}


def describe_pool_volumes(record: Record, names: Collection[str]) -> list[str]:
    """Describe each pool volume of these nodes, for a confirmation prompt."""
    return [
        f"{node}-{volume['name']} ({', '.join(filter(None, (volume['size'], volume.get('mount'))))})"
        for node, volumes in sorted(list_pool_volumes(record, names).items())
        for volume in volumes
    ]


def list_used_by_pods(client: Client, pool_volumes: PoolVolumes) -> list[Volume]:
    """Return the pool volumes that a pod on the same node can write to through `hostPath`. Raises ApiError."""
    used = []
    for node, volumes in pool_volumes.items():
        mounts = [volume["mount"] for volume in volumes if volume.get("mount")]
        pods = list(client.each("pods", "*", fields=f"spec.nodeName={node}")) if mounts else []
        for mount in mounts:
            if any(_can_write_to_mount(pod, PurePosixPath(mount)) for pod in pods):
                used.append(Volume(name=f"{node}:{mount}", nodes=(node,), path=mount, on_pool_disk=True))
    return used


def list_host_path_data(client: Client, node: str, known: Collection[Volume]) -> list[Volume]:
    """List the paths on any disk of the node in which pods can store data, except in `known` volumes. Raises ApiError."""
    covered = [volume.path for volume in known if volume.has_folder_on(node)]
    paths: set[str] = set()
    for pod in client.each("pods", "*", fields=f"spec.nodeName={node}"):
        ignored = (*covered, *_NODE_DIRECTORIES, *_WITHOUT_DATA, *(_SYSTEM_DIRECTORIES if _is_node_agent_pod(pod) else ()))
        paths.update(str(path) for path in _list_writable_paths(pod) if path.name and not any(map(path.is_relative_to, ignored)))
    return [Volume(name=f"{node}:{path}", nodes=(node,), path=path, is_host_path=True) for path in sorted(paths)]


def _is_node_agent_pod(pod: Mapping[str, Any]) -> bool:
    return any(owner["kind"] in ("DaemonSet", "Node") for owner in pod["metadata"].get("ownerReferences", ()))


def _can_write_to_mount(pod: Mapping[str, Any], mount: PurePosixPath) -> bool:
    for path in _list_writable_paths(pod):
        is_inside = path.is_relative_to(mount) and not any(map(path.is_relative_to, _NODE_DIRECTORIES))
        is_above = path in mount.parents and bool(path.name) and not _is_node_agent_pod(pod)
        if is_inside or is_above:
            return True
    return False


def _list_writable_paths(pod: Mapping[str, Any]) -> Iterator[PurePosixPath]:
    spec = pod["spec"]
    containers = [*spec.get("containers", ()), *spec.get("initContainers", ())]
    written = {mount["name"] for each in containers for mount in each.get("volumeMounts", ()) if not mount.get("readOnly")}
    for volume in spec.get("volumes", ()):
        if "hostPath" in volume and volume["name"] in written:
            yield PurePosixPath(volume["hostPath"]["path"])
