"""Keeps a member of etcd at its version, or moves it to another.

sloth changes the image before `kubeadm upgrade`, which ignores the required patch, and whose rollback would start the older
etcd again (kubernetes/kubernetes: cmd/kubeadm/app/phases/upgrade/staticpods.go).
"""

from __future__ import annotations

from dataclasses import replace
from shlex import quote

from sloth.api import WHY, Cluster, Do, KubernetesError, Node, Step, Wait, deliver, etcd_version

from .layout import CONFIG, OWN_API_ANSWERS
from .static_pods import running
from .text import text

MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"


def installed_image(node: Node, cluster: Cluster) -> str:
    """Return the image in the node's manifest, "" if it has none. Raises KubernetesError if its tag is no version."""
    image = cluster.fact(node.name).get("kube.etcd.image")
    if image and not etcd_version(image):
        raise KubernetesError(
            "etcd/unknown-version",
            f"{node.name}: the version of etcd is unknown, so sloth could install an older one",
            detail=f"{MANIFEST} has the image {image}; its tag must be its version",
            where=node.name,
            hint=f"sloth ssh {node.name} -- grep image: {MANIFEST}",
        )
    return image


def with_installed_image(node: Node, cluster: Cluster) -> Cluster:
    """Return the cluster with this member's installed etcd image, so that rewriting the manifest keeps the member's version.

    Members can have different versions.
    """
    image = installed_image(node, cluster).partition("@")[0]
    artifacts = [
        replace(artifact, ref=image)
        if image and artifact.name == "etcd" and etcd_version(artifact.ref) != etcd_version(image)
        else artifact
        for artifact in cluster.delivery.artifacts
    ]
    return replace(cluster, delivery=replace(cluster.delivery, artifacts=tuple(artifacts)))


def render_up_to_date_check() -> str:
    """Return a shell condition that is true if `kubeadm upgrade` would change only this etcd member's certificates."""
    return f"(\n{text('same-etcd.sh', CONFIG=CONFIG, MANIFEST=MANIFEST)})"


def change_member_version(node: Node, cluster: Cluster, version: str) -> list[Step]:
    """Return the steps that restart the member with `version` and change nothing else.

    The matching etcd tools are installed too, for the next snapshot.
    """
    artifacts = [
        artifact
        for artifact in cluster.delivery.artifacts
        if artifact.name in ("etcd", "etcdctl", "etcdutl") and etcd_version(artifact.version) == version
    ]
    image = next(artifact.ref for artifact in artifacts if artifact.name == "etcd")
    script = text("set-etcd-image.sh", MANIFEST=MANIFEST, IMAGE=quote(image), VERSION=version)
    return [
        *(step for artifact in artifacts for step in deliver(artifact, cluster.delivery)),
        Do(
            title=f"restart etcd with {version}",
            unless=f"grep -qx {quote(f' *image: {image}')} {MANIFEST}",
            run=f"(\n{script})",
            timeout=120.0,
            hint=f"sloth ssh {node.name} -- {WHY}",
        ),
        running("etcd", node),
        # It uses only this member, and must be back before the next one loses its own.
        Wait(
            title="wait for the API server of this node", until=OWN_API_ANSWERS, timeout=240.0, diagnose=WHY, hint="sloth status"
        ),
    ]
