"""Contains the phases that import images into the nodes' container runtime, list the images, and delete them."""

from __future__ import annotations

from collections.abc import Collection, Generator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from shlex import quote
from typing import Any

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasContainerd
from sloth.errors import UsageError, raise_all
from sloth.model import missed_changes
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Script, run_step, script_from_steps
from sloth.model.phase_and_request_types import PhaseRequest, PhaseRun, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.phases.find_control_plane_node import require_running
from sloth.phases.hosts.copy_images_to_new_nodes import (
    LABEL,
    build_image_import_steps,
    build_image_removal_step,
    parse_loaded_images,
    shorten_digest,
)
from sloth.phases.unreachable import mark_stopped_unreachable, run_on_reachable_nodes
from sloth.runtime.images.read_archive import Archive


@dataclass(frozen=True, kw_only=True)
class Load:
    """A phase that copies archives to the nodes and imports them. A node skips the archives that it already has."""

    distribution: Distribution
    archives: Sequence[Archive]
    nodes: Collection[str] = ()  # empty = all
    is_temporary: bool = False  # nobody will miss them after a restore
    title: str = "Load images"

    def run(self, cluster: Cluster) -> PhaseRun:
        nodes = _select_nodes(cluster, self.nodes)
        for archive in self.archives:
            self._refuse_other_architectures(archive, {node.name: cluster.architecture(node.name) for node in nodes})
        cluster, _ = yield from _run_on_reachable_nodes(cluster, self.title, {node.name: self._script() for node in nodes})
        images = [name for archive in self.archives for name in archive.names]
        if not self.is_temporary and cluster.record.with_loaded_images(images) != cluster.record:
            cluster = replace(cluster, record=(yield UpdateRecord(change=lambda record: record.with_loaded_images(images))))
        return (yield from record_missed_image_change(cluster, images, self.nodes, missed_changes.LOAD))

    def _refuse_other_architectures(self, archive: Archive, nodes: Mapping[str, str]) -> None:
        odd = {name: kind for name, kind in nodes.items() if archive.architectures and kind not in archive.architectures}
        if odd:
            fitting = "".join(f" --node {name}" for name in nodes if name not in odd)
            build = f"docker build --platform linux/{min(odd.values())} --tag {quote(archive.names[0])} ."
            raise UsageError(
                "images/architecture",
                f"{', '.join(archive.names)} is for {', '.join(sorted(archive.architectures))} only: nothing was loaded",
                detail="\n".join(f"{name} is {kind}" for name, kind in odd.items()),
                hint=f"sloth images load {quote(archive.given)}{fitting}" if fitting else build,
            )

    def _script(self) -> Script[None]:
        ctr = get_ctr_command(self.distribution)
        for archive in self.archives:
            label = f"{LABEL}={shorten_digest(archive.sha256)}"
            there = " && ".join(f"{ctr} images ls name=={quote(name)} | grep -qF {label}" for name in archive.names)
            known = yield from run_step(Ask(title="check for the images", run=there, check=False))
            if not known.ok:
                yield build_image_import_steps(ctr, str(archive.path), archive.sha256, archive.names)


@dataclass(frozen=True, kw_only=True)
class List:
    """Find out which nodes have which loaded images."""

    distribution: Distribution
    found: dict[str, list[str]] = field(default_factory=dict)  # image -> nodes
    title: str = "List images"

    def run(self, cluster: Cluster) -> PhaseRun:
        """List the loaded images, with one query per node."""
        scripts = {node.name: self._script() for node in _select_nodes(cluster, ())}
        cluster, answers = yield from _run_on_reachable_nodes(cluster, self.title, scripts)
        for node, names in answers.items():
            for name in names:
                self.found.setdefault(name, []).append(node)
        return cluster

    def _script(self) -> Script[list[str]]:
        command = f"{get_ctr_command(self.distribution)} images ls | grep -F {LABEL}= || true"
        answer = yield from run_step(Ask(title="list images", run=command))
        return list(parse_loaded_images(answer.out))


@dataclass(frozen=True, kw_only=True)
class Remove:
    """A phase that deletes an image from the nodes that have it. Running containers keep their image."""

    distribution: Distribution
    image: str
    nodes: Collection[str] = ()  # empty = all
    title: str = "Remove images"

    def run(self, cluster: Cluster) -> PhaseRun:
        step = build_image_removal_step(get_ctr_command(self.distribution), self.image)
        cluster, _ = yield from _run_on_reachable_nodes(
            cluster, self.title, {node.name: script_from_steps(step) for node in _select_nodes(cluster, self.nodes)}
        )
        if not self.nodes and self.image in cluster.record.loaded_images:
            cluster = replace(cluster, record=(yield UpdateRecord(change=lambda record: record.without_loaded_image(self.image))))
        return (yield from record_missed_image_change(cluster, [self.image], self.nodes, missed_changes.REMOVE))


def record_missed_image_change(cluster: Cluster, images: Sequence[str], nodes: Collection[str], change: str) -> PhaseRun:
    """Record the image change as missed for the unreachable `nodes` (empty means all).

    For the reachable nodes, an earlier missed change is cleared.
    """
    chosen = [lease.name for lease in cluster.record.leases if not nodes or lease.name in nodes]
    away = [name for name in chosen if name in cluster.silent_members]
    keys = [missed_changes.IMAGE + image for image in images]

    def note(record: Record) -> Record:
        record = missed_changes.clear_missed_changes(record, chosen, keys)
        for key in keys:
            record = missed_changes.add_missed_change(record, away, key, change)
        return record

    if note(cluster.record) == cluster.record:
        return cluster
    return replace(cluster, record=(yield UpdateRecord(change=note)))


def _run_on_reachable_nodes(
    cluster: Cluster, title: str, scripts: Mapping[str, Script[Any]]
) -> Generator[PhaseRequest, Any, tuple[Cluster, Any]]:
    """Run the scripts on the reachable nodes. If no node responds, the errors of the unreachable nodes are raised."""
    cluster, answers = yield from run_on_reachable_nodes(cluster, title, scripts)
    if not answers:
        raise_all(title, [cluster.silent[name] for name in scripts])
    return mark_stopped_unreachable(cluster), answers


def _select_nodes(cluster: Cluster, names: Collection[str]) -> Sequence[Node]:
    """Return the named nodes, or all running nodes if `names` is empty. Raises UsageError."""
    if not cluster.nodes:
        raise UsageError("usage/not-running", f"no node of {cluster.spec.name} is running", hint="sloth up")
    return require_running(cluster, names) if names else cluster.nodes


def get_ctr_command(distribution: Distribution) -> str:
    """Return the command of the nodes' containerd client. Raises UsageError if the distribution does not support it."""
    if not isinstance(distribution, HasContainerd):
        raise UsageError(
            "usage/not-able",
            f"distribution {distribution.name} does not support images of your own",
            hint="push the image to a registry that the nodes can reach",
        )
    return distribution.ctr()
