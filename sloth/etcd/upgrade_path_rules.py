"""Defines the valid etcd upgrades: never a downgrade, one minor version at a time, and only from a recent patch.

Source: etcd.io, "Upgrade etcd from v3.5 to v3.6" and "Upgrade etcd from v3.6 to v3.7". Versions here look like `3.6.8`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.kubernetes_version_rules import format_minor_version, minor, parse_version, sort_newest_first
from sloth.model.node_binary_and_image_types import Delivery, Need

IMAGE_FACT = "kube.etcd.image"  # in the member's manifest; only where sloth chooses etcd
_MIN_BEFORE_NEXT_MINOR = {(3, 5): "3.5.32", (3, 6): "3.6.11"}
_TAG = re.compile(r"v?(\d+\.\d+\.\d+)(?:[-+_].*)?", re.ASCII)


def etcd_version(text: str) -> str:
    """Extract the etcd version from `v3.6.8`, `3.6.8-k3s1` or `registry.k8s.io/etcd:3.6.8-0`. Return "" if not found."""
    tag = text.partition("@")[0].rpartition(":")[2]
    found = _TAG.fullmatch(tag.strip())
    return found[1] if found else ""


def find_newest_version(versions: Iterable[str]) -> str:
    """Return the newest of the known versions, or ""."""
    return max(filter(None, versions), key=parse_version, default="")


def is_older(version: str, other: str) -> bool:
    return parse_version(version) < parse_version(other)


def next_minor(version: str) -> str:
    """Return the first release of the following minor version."""
    major, number = minor(version)
    return f"{major}.{number + 1}.0"


def find_snapshot_problem(written_by: str, target: str) -> str:
    """Return why etcd `target` cannot open a snapshot from etcd `written_by`, or "" if it can.

    All patches of a minor version share the same format.
    """
    if minor(target) < minor(written_by):
        return f"etcd {target} is older"
    if minor(target) > minor(next_minor(written_by)):
        return f"etcd {target} skips a minor version"
    return ""


def find_upgrade_problem(running: str, target: str) -> str:
    """Return the reason why a member cannot be upgraded from `running` to `target`, or "" if the upgrade is possible."""
    if is_older(target, running):
        return f"etcd {target} is older"
    if problem := find_snapshot_problem(running, target):
        return problem
    required = _MIN_BEFORE_NEXT_MINOR.get(minor(running), running)
    if minor(target) != minor(running) and is_older(running, required):
        return f"etcd {format_minor_version(target)} needs {required} or later first"
    return ""


def find_upgrade_path(running: Iterable[str], target: str, available: Iterable[str] = ()) -> list[str] | None:
    """List the versions that the members must be upgraded to, in order.

    At most one version from `available` precedes `target`. Returns an empty list if all members already run `target`, and None if
    there is no upgrade path.
    """
    behind = set(running) - {target}
    if not behind:
        return []
    stuck = [version for version in behind if find_upgrade_problem(version, target)]
    if not stuck:
        return [target]
    for stop in sort_newest_first(available):
        reachable = all(minor(version) == minor(stop) and is_older(version, stop) for version in stuck)
        if reachable and not find_upgrade_problem(stop, target):
            return [stop, target]
    return None


def get_required_etcd_version(needs: Iterable[Need], *, from_source: bool = False) -> str:
    """Return the version of etcd among a release's needs, or ""."""
    for need in needs:
        if need.name == "etcd":
            return etcd_version(need.source_version if from_source and need.source_version else need.version)
    return ""


def get_delivered_etcd_version(delivery: Delivery) -> str:
    """Return the version of the etcd image, or "" if there is no such image, as when the distribution bundles etcd."""
    images = [artifact for artifact in delivery.artifacts if (artifact.name, artifact.kind) == ("etcd", "image")]
    return find_newest_version(etcd_version(image.version) for image in images)


def get_installed_etcd_version(cluster: Cluster) -> str:
    """Return the newest version in the manifests of the inspected members, or ""."""
    return find_newest_version(etcd_version(facts.get(IMAGE_FACT)) for facts in cluster.facts.values())
