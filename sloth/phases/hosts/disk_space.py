"""Checks that a node has enough disk space for the binaries and images that are about to be installed."""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import replace
from pathlib import PurePosixPath

from sloth.contracts.artifact_install_steps import FOLDER
from sloth.errors import StepError, raise_all
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.host_requirements import SPARE_DISK, UNPACKED_RATIO, get_host_needs
from sloth.model.node import Node
from sloth.model.node_binary_and_image_types import Artifact
from sloth.node_setup.list_gc_pinned_images import parse_pinned_images, strip_tag
from sloth.node_setup.node_artifacts import list_node_artifacts

_IMPORT_FOLDER = "/agent/images/"  # K3s and RKE2 keep their image archives in this directory


def build_disk_space_query(cluster: Cluster) -> str:
    """Return a shell script that prints the node's delivered images and, if containerd's directory exists, its free space.

    `fs.nodefs` and `fs.imagefs` give the size in MiB and the mount point of the file systems that the kubelet and containerd use
    or will use.

    `fs.nodefs` and `fs.imagefs` are the MiB and the mount of the file systems that the kubelet and containerd use or will use.
    """
    needs = get_host_needs(cluster.spec.kubernetes.distribution)
    folders = " ".join(dict.fromkeys([needs.image_folder_beside_docker, needs.image_folder]))
    return (
        f"echo delivered= {FOLDER}/*.image /var/lib/rancher/*{_IMPORT_FOLDER}*\n"
        f'for folder in {folders}; do [ -d "$folder" ] || continue\n'
        '  echo "image_disk=$(stat -f -c \'%a %S\' "$folder" 2>/dev/null)"; break\n'
        "done\n"
        'for pair in nodefs=/var/lib/kubelet "imagefs=$folder"; do\n'
        '  folder=${pair#*=}; until [ -d "$folder/" ]; do folder=${folder%/*}; done\n'
        '  df -Pk "$folder/" 2>/dev/null |\n'
        '    { read -r _ && read -r _ size _ _ _ mount && echo "fs.${pair%%=*}=$((size / 1024)) $mount"; }\n'
        "done\n"
    )


def require_disk_space(nodes: Iterable[Node], cluster: Cluster) -> None:
    """Raise an error for every node whose disk is too small for its missing artifacts."""
    problems = []
    for node in nodes:
        free = _read_free_space(node, cluster)
        if free is None or node.machine.profile.baked:
            continue
        arriving = estimate_missing_artifact_size(node, cluster)
        if arriving and free < arriving + SPARE_DISK:
            problems.append(_build_disk_full_error(node, cluster, free, arriving))
    raise_all("nodes have too little disk space", problems)


def forget_free_space(cluster: Cluster, name: str) -> Cluster:
    """Remove a node's free space from the facts, because its file system has grown since the inspection."""
    fact = cluster.fact(name)
    values = {key: value for key, value in fact.values.items() if key not in ("disk_free", "image_disk")}
    return replace(cluster, facts={**cluster.facts, name: replace(fact, values=values)})


def estimate_missing_artifact_size(node: Node, cluster: Cluster) -> int:
    """Estimate the disk space, in MiB, that the node's missing binaries and images will use."""
    facts = cluster.fact(node.name)
    is_new = facts.get("kube.state") != "joined" and not facts.get("stamp.prepare")
    paths = facts.get("delivered").split()
    names = {PurePosixPath(path).stem for path in paths}
    keeps_archives = any(_IMPORT_FOLDER in artifact.path for artifact in cluster.delivery.artifacts)
    refs = {image.ref for image in parse_pinned_images(facts)}
    repositories = set(map(strip_tag, refs))
    total = 0.0
    for artifact in list_node_artifacts(node, cluster.at(node.name)):
        is_other_version = artifact.ref not in refs and strip_tag(artifact.ref) in repositories
        if artifact.kind == "image" and (artifact.name not in names or is_other_version):
            total += _estimate_image_size(artifact) + (artifact.size if keeps_archives else 0)
        elif artifact.kind == "binary" and is_new and artifact.path not in paths:
            total += _estimate_file_size(artifact)
    return math.ceil(total / 2**20)


def _estimate_image_size(image: Artifact) -> float:
    """Estimate an image's size on disk. containerd keeps the layers both as received and unpacked.

    The layers of images that sloth builds are not compressed.
    """
    return image.size * (1 + (1 if image.origin == "source" else UNPACKED_RATIO))


def _estimate_file_size(file: Artifact) -> float:
    """Estimate the disk space that a binary or an image bundle needs.

    A bundle is compressed as a whole, so containerd's two copies of its layers are each larger than the file.
    """
    return file.size * (1 + 2 * UNPACKED_RATIO) if _IMPORT_FOLDER in file.path else file.size


def _read_free_space(node: Node, cluster: Cluster) -> int | None:
    """Return the free space for images in MiB, or None if the node did not report it."""
    facts = cluster.fact(node.name)
    needs = get_host_needs(cluster.spec.kubernetes.distribution)
    folder = needs.image_folder_beside_docker if facts.get("host.containerd") else needs.image_folder
    match facts.get(f"mount.{folder}").split(" "), facts.get("image_disk").split():
        case [_, free_bytes, _, _], _ if free_bytes.isdigit():  # reported by a new host, where the directory may not exist
            return int(free_bytes) // 2**20
        case _, [blocks, block_size] if blocks.isdigit() and block_size.isdigit():
            return int(blocks) * int(block_size) // 2**20
    return int(facts.get("disk_free")) if facts.get("disk_free").isdigit() else None


def _build_disk_full_error(node: Node, cluster: Cluster, free: int, arriving: int) -> StepError:
    folder = get_host_needs(cluster.spec.kubernetes.distribution).image_folder
    return StepError(
        "node/disk-full",
        f"{node.name}: only {free} MiB free for {folder}; {arriving + SPARE_DISK} needed",
        detail=f"its binaries and images take about {arriving} MiB, and {SPARE_DISK} MiB must stay free",
        where=node.name,
        hint=f"sloth ssh {node.name} -- df -h",
    )
