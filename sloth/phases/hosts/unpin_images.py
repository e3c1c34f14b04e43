"""Lets the kubelet garbage-collect the images that sloth delivered but that are no longer in the lock file."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from pathlib import PurePosixPath
from shlex import quote

from sloth.addon_manager.definition import catalogue, is_in_catalogue, load_addon
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.contracts.artifact_install_steps import FOLDER, PINNED, RELEASED
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasContainerd
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Do, Step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.node_setup.list_gc_pinned_images import parse_pinned_images, strip_tag
from sloth.phases.hosts.copy_images_to_new_nodes import LABEL


@dataclass(frozen=True)
class UnpinImages:
    """A phase that unpins old images, without deleting any.

    It uses the facts from the inspection, so it needs no round trip unless a pin changes.
    """

    distribution: Distribution
    title: str = "Unpin old images"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Update the pins, except during an upgrade or if this run does not know the pinned artifacts."""
        artifacts = cluster.delivery.artifacts
        is_known = bool(artifacts) and all(artifact.sha256 for artifact in artifacts)
        if cluster.record.upgrade or not is_known or not isinstance(self.distribution, HasContainerd):
            return cluster
        held, scripts = _list_images_to_keep_pinned(cluster), {}
        for node in cluster.answering:
            facts = cluster.fact(node.name)
            if facts.is_untouched or cluster.record.node(node.name).missed:
                continue
            # Remove the archives last, because they prove that sloth delivered an image.
            if steps := [
                *_build_pin_steps(self.distribution.ctr(), facts, cluster, held),
                *_remove_archives(facts, cluster, held),
            ]:
                scripts[node.name] = script_from_steps(steps)
        if scripts:
            yield Each(title=self.title, scripts=scripts)
        return cluster


def _list_images_to_keep_pinned(cluster: Cluster) -> set[str]:
    """List the images that must stay pinned because an installed addon may still use them.

    These are the addons whose installed version differs from the lock file, such as an addon that was removed from the spec but
    not from the cluster.
    """
    record = cluster.record
    locked = {each.name: each.release.version for each in chosen(cluster.spec, cluster.version, strict=False)}
    names = [name for name, version in record.addons.items() if locked.get(name) != version or name in record.rolled_back_addons]
    return {image["name"] for name in names if is_in_catalogue(name) for image in load_addon(name).images}


def _build_pin_steps(ctr: str, facts: Facts, cluster: Cluster, held: Collection[str]) -> list[Step]:
    wanted = {artifact.ref for artifact in cluster.delivery.artifacts if artifact.kind == "image"}
    images = parse_pinned_images(facts)
    unnamed = [
        image
        for image in images
        if PINNED in image.labels and image.ref not in {*wanted, *cluster.record.loaded_images} and "sha256:" not in image.ref
        if not any(label.startswith(f"{LABEL}=") for label in image.labels)
    ]
    own = _list_own_repositories(facts, cluster, held) if unnamed else set()
    old = [image for image in unnamed if strip_tag(image.ref) in own]
    # K3s also pins the image's digest reference, and any pinned reference keeps the image.
    twins = {f"{strip_tag(image.ref)}@{image.digest}" for image in old}
    old = [image for image in images if image.ref in twins] + old
    # After a rollback, the node still has the image, so no import would pin it again.
    back = [image for image in images if RELEASED in image.labels and image.ref in wanted]
    unpin = [build_image_label_step(ctr, "unpin", each.ref, RELEASED) for each in old]
    return [*unpin, *(build_image_label_step(ctr, "pin", each.ref, PINNED) for each in back)]


def _list_own_repositories(facts: Facts, cluster: Cluster, held: Collection[str]) -> set[str]:
    """List the repositories of the images that sloth delivers now, or has delivered to this node before."""
    notes = [path for path in facts.get("delivered").split() if path.startswith(FOLDER)]
    delivered = {PurePosixPath(path).stem for path in (*notes, *facts.below("archive."))}
    known = [(image["name"], strip_tag(image["ref"])) for each in catalogue() for image in each.images]
    own = {strip_tag(artifact.ref) for artifact in cluster.delivery.artifacts if artifact.kind == "image"}
    own |= {repository for name, repository in known if name in delivered}
    return own - {repository for name, repository in known if name in held}


def build_image_label_step(ctr: str, verb: str, ref: str, label: str) -> Do:
    """Return the step that labels an image if the node has it."""
    is_gone = f"! {ctr} images ls -q {quote(f'name=={ref}')} | grep -q ."
    return Do(title=f"{verb} {ref}", unless=is_gone, run=f"{ctr} images label {quote(ref)} {label} >/dev/null", hint="sloth up")


def _remove_archives(facts: Facts, cluster: Cluster, held: Collection[str]) -> list[Step]:
    """Delete the archives of removed addons, which K3s and RKE2 would import and pin at their next start."""
    steps: list[Step] = []
    for path, proof in facts.below("archive.").items():
        name = PurePosixPath(path).stem
        if any(name == artifact.name or path == artifact.path for artifact in cluster.delivery.artifacts):
            continue
        note = quote(f"{FOLDER}/{name}.binary")
        if name not in held:
            steps.append(Do(title=f"remove {path}", run=f"rm -f {quote(path)} {note}"))
        elif proof != "noted":  # leave a note that sloth delivered the archive, which the new completion marker does not list
            steps.append(Do(title=f"record {path}", run=f"mkdir -p {FOLDER} && touch {note}"))
    return steps
