"""Gives new nodes the images that were loaded with `sloth images load`, which are not in any registry."""

from __future__ import annotations

from collections.abc import Callable, Generator, Mapping, Sequence
from dataclasses import dataclass
from shlex import quote
from typing import Any

from sloth.contracts.artifact_install_steps import IMPORT, PINNED
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasContainerd
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.loaded_image import KeptImage
from sloth.model.missed_changes import LOAD, REMOVE
from sloth.model.node_step_types import Ask, Do, Script, Step, Upload, run_step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say

LABEL = "sloth.dev/loaded"  # an image label on the node; its value is the start of the archive's digest
_FOLDER = "/var/lib/sloth/images"
SERVICE_IMAGE_PREFIX = "localhost/sloth/"  # images that `sloth micro deploy` builds and loads
Marks = Mapping[str, str]  # image -> the value of its label


@dataclass(frozen=True)
class LoadedImages:
    """A phase that imports the loaded images on new nodes.

    It runs before nodes join, so that no pod starts without its image. It runs again afterwards, because K3s and RKE2 start
    containerd only when they join.
    """

    distribution: Distribution
    kept: Callable[[], Sequence[KeptImage]]
    joined: bool = False
    title: str = "Loaded images"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Import the missing images.

        No node is queried unless nodes are joining an existing cluster, or the state lists images that have no local copy.
        """
        new = [node.name for node in cluster.nodes if _is_new_node(node.name, cluster)]
        members = [node.name for node in cluster.nodes if node.name not in new and _was_member(node.name, cluster)]
        recorded = cluster.record.loaded_images if self.joined else ()
        if not (new or recorded) or not isinstance(self.distribution, HasContainerd):
            return cluster
        kept, ctr = self.kept(), self.distribution.ctr()
        uncopied = sorted(set(recorded) - {image.name for image in kept})
        if not uncopied and not (new and (kept or (self.joined and members))):
            return cluster
        answers = yield Each(
            title=self.title, scripts={name: self._list_loaded_images(ctr, name in new) for name in (*new, *members)}
        )
        yield from _warn_about_lost_images(uncopied, answers)
        elsewhere = [answers[name] for name in members if answers[name] is not None]
        usable = [image for image in kept if not _is_superseded(image, elsewhere)]
        wanted = {name: _select_newest_images(usable, name, cluster) for name in new if answers[name] is not None}
        steps = {name: _build_missing_image_steps(ctr, images, answers[name]) for name, images in wanted.items()}
        yield Each(title=self.title, scripts={name: script_from_steps(each) for name, each in steps.items() if each})
        everywhere = set(elsewhere[0]).intersection(*elsewhere) if elsewhere else set()
        for image in sorted(everywhere - {each.name for each in usable}) if self.joined else ():
            if lacking := [name for name in wanted if image not in answers[name]]:
                text = f"{image} is missing on {', '.join(lacking)}, and this machine has no current copy"
                yield Say(text=f"{text}: sloth images load {image}", warning=True)
        return cluster

    def _list_loaded_images(self, ctr: str, new: bool) -> Script[Marks | None]:
        """List a node's loaded images, or return None if containerd does not respond.

        This phase runs before and after the nodes join. A dry run pretends that containerd on a new node responds only the first
        time, so that the plan shows each import once.
        """
        expected = "REF" if new and not self.joined else ""
        result = yield from run_step(Ask(title="list images", run=f"{ctr} images ls", check=False, expected=expected))
        return parse_loaded_images(result.out) if result.ok else None


def _warn_about_lost_images(images: Sequence[str], answers: Mapping[str, Marks | None]) -> Generator[PhaseRequest, Any, None]:
    """Warn about each image in `images` that no node has."""
    for image in images:
        if not any(image in marks for marks in answers.values() if marks):
            command = "sloth micro deploy" if image.startswith(SERVICE_IMAGE_PREFIX) else f"sloth images load {quote(image)}"
            yield Say(text=f"{image} was loaded into this cluster, but no node has it: {command}", warning=True)


def catch_up_images(
    distribution: Distribution, kept: Sequence[KeptImage], node: str, changes: Mapping[str, str], cluster: Cluster
) -> Generator[PhaseRequest, Any, None]:
    """Load and remove images on a node that was unreachable. `changes` maps each image to LOAD or REMOVE."""
    assert isinstance(distribution, HasContainerd)  # noqa: S101  `sloth images` refuses others before it records anything
    ctr = distribution.ctr()
    listing = yield Each(title="list images", scripts={node: run_step(Ask(title="list images", run=f"{ctr} images ls"))})
    marks = parse_loaded_images(listing[node].out)
    images = [image for image in _select_newest_images(kept, node, cluster) if changes.get(image.name) == LOAD]
    steps = _build_missing_image_steps(ctr, images, marks)
    steps += [build_image_removal_step(ctr, name) for name, change in changes.items() if change == REMOVE]
    yield Each(title="load and remove images", scripts={node: script_from_steps(steps)} if steps else {})
    for name in sorted({name for name, change in changes.items() if change == LOAD} - {image.name for image in images}):
        yield Say(text=f"{node} has missed {name}, and this machine has no copy: sloth images load {name}", warning=True)


def build_image_removal_step(ctr: str, image: str) -> Do:
    """Return the step that deletes an image if the node has it."""
    name = quote(image)
    return Do(title=f"remove {image}", run=f"{ctr} images rm {name}", unless=f"! {ctr} images ls -q name=={name} | grep -q .")


def parse_loaded_images(listing: str) -> dict[str, str]:
    """Parse the loaded images and their labels from the output of `ctr images ls`."""
    lines = (line for line in listing.splitlines() if f"{LABEL}=" in line)
    return {line.split()[0]: line.partition(f"{LABEL}=")[2].split(",")[0].strip() for line in lines}


def shorten_digest(sha256: str) -> str:
    return sha256[:16]


def build_image_import_steps(ctr: str, path: str, sha256: str, names: Sequence[str]) -> list[Step]:
    """Return the steps that upload and import an image archive.

    The images are pinned, because the kubelet must not garbage-collect an image that cannot be pulled again.
    """
    target = f"{_FOLDER}/{shorten_digest(sha256)}.tar"
    labels = f"--label {PINNED} --label {LABEL}={shorten_digest(sha256)}"
    run = f"{ctr} {IMPORT} {labels} {target} >/dev/null && rm {target} || {{ rm -f {target}; false; }}"
    return [
        Upload(path=target, source=path, sha256=sha256, mode=0o600),
        # containerd does the work, so the step shows no progress.
        Do(title=f"import {', '.join(names)}", run=run, timeout=3600.0),
    ]


def _is_new_node(name: str, cluster: Cluster) -> bool:
    fact = cluster.fact(name)
    return fact.get("kube.state", "none" if fact.predicted else "") in ("none", "broken")


def _was_member(name: str, cluster: Cluster) -> bool:
    """Return whether the node had joined before this run.

    Joining also sets `kube.state`, but only the inspection sets `booted`.
    """
    return bool(cluster.fact(name).get("booted"))


def _is_superseded(image: KeptImage, members: Sequence[Marks]) -> bool:
    """Return whether someone has since loaded a different build of the image from another computer."""
    marks = {each[image.name] for each in members if image.name in each}
    return not image.nodes and bool(marks) and shorten_digest(image.sha256) not in marks


def _select_newest_images(kept: Sequence[KeptImage], node: str, cluster: Cluster) -> list[KeptImage]:
    """Return the latest image of each name that applies to this node, in the order in which the images were loaded."""
    last = {image.name: image for image in kept if image.is_for_node(node, cluster.architecture(node))}
    return [image for image in kept if last.get(image.name) is image]


def _build_missing_image_steps(ctr: str, images: Sequence[KeptImage], marks: Marks) -> list[Step]:
    """If any image is missing, return steps that import all archives in order, because a later archive may override a name."""
    if all(marks.get(image.name) == shorten_digest(image.sha256) for image in images):
        return []
    archives = {image.sha256: image for image in images}.values()
    steps = [step for image in archives for step in build_image_import_steps(ctr, image.path, image.sha256, image.archive_names)]
    if removed := sorted({name for image in archives for name in image.archive_names} - {image.name for image in images}):
        steps.append(Do(title=f"remove {', '.join(removed)}", run=f"{ctr} images rm {' '.join(map(quote, removed))}"))
    return steps
