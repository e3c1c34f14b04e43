"""Implements `sloth images`, which loads, lists and removes container images on the nodes."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from sloth.errors import UsageError
from sloth.managed.unsupported_commands import NO_IMAGES
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import INDEPENDENT, READING, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.loaded_image import KeptImage
from sloth.model.phase_and_request_types import Phase, PhaseRun
from sloth.phases.discovery import connect_phases
from sloth.phases.find_machines import list_stopped_or_lost_nodes
from sloth.phases.injected_tools import Tools
from sloth.runtime.confirmation import is_auto_accepted
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.images.load_list_remove_phases import List, Load, Remove
from sloth.runtime.images.read_archive import full_name, open_image_archive
from sloth.runtime.images.unpin_old_tags import Release
from sloth.runtime.load_spec_and_state import data_root, load_selected_spec
from sloth.runtime.run_context import run_context
from sloth.runtime.skipped_nodes import with_unreachable_nodes
from sloth.runtime.store_loaded_image_archives import KeptImages
from sloth.runtime.warn_about_stopped_nodes import warn_about_stopped_nodes

_LOAD = Command("images-load", INDEPENDENT, on_managed=NO_IMAGES)
_LIST = Command("images-list", READING, on_managed=NO_IMAGES)
_REMOVE = Command("images-remove", INDEPENDENT, on_managed=NO_IMAGES)


def _run_on_nodes(
    options: Options, command: Command, phases: Callable[[Tools], list[Phase]], then: Callable[[KeptImages], None] | None = None
) -> Cluster:
    """Run `phases` on the running nodes, and call `then` to update the kept archives. Only `then` needs the lock.

    Raises SlothError.
    """
    with run_context(options, load_selected_spec(options), command, lock=then is not None) as context:
        cluster = context.run([*connect_phases(context.tools), *phases(context.tools)], context.cluster(as_recorded=True))
        if then:
            end_dry_run(options)
            then(KeptImages(data_root(options), cluster.spec.name))
        return cluster


def load_images(options: Options, images: Sequence[str], nodes: Sequence[str]) -> Outcome:
    """Copy images to nodes. Nothing is loaded unless all images are found. Raises SlothError."""
    load_selected_spec(options)  # what is wrong with it is said before a large image is saved
    with ExitStack() as stack:
        archives = [stack.enter_context(open_image_archive(image)) for image in dict.fromkeys(images)]
        names = list(dict.fromkeys(name for each in archives for name in each.names))
        released: list[str] = []

        def phases(tools: Tools) -> list[Phase]:
            load = Load(distribution=tools.distribution, archives=archives, nodes=nodes)
            return [load, Release(tools=tools, loaded=names, released=released)]

        def keep(kept: KeptImages) -> None:
            kept.add([image for each in archives for image in each.to_keep(nodes)])
            for name in released:
                kept.remove(name, ())

        cluster = _run_on_nodes(options, _LOAD, phases, keep)
    on = [name for name in nodes or (node.name for node in cluster.nodes) if cluster.answers(name)]
    data = {"cluster": cluster.spec.name, "images": names, "nodes": on}
    lines = [f"{', '.join(names)}: on {', '.join(on)}", "use it in an `app`, or in pods with imagePullPolicy: IfNotPresent"]
    if released:
        data["released"] = released
        lines.append(f"released, because no pod or revision needs them: {', '.join(released)}")
    return _report_skipped_nodes(Outcome("ImagesLoaded", data=data, text="\n".join(lines)), cluster, nodes)


def _report_skipped_nodes(outcome: Outcome, cluster: Cluster, nodes: Sequence[str]) -> Outcome:
    unreachable = {name: error for name, error in cluster.silent.items() if not nodes or name in nodes}
    return with_unreachable_nodes(outcome, replace(cluster, silent=unreachable))


def list_images(options: Options) -> Outcome:
    """List the loaded images with their nodes. Raises SlothError."""
    found: dict[str, list[str]] = {}
    cluster = _run_on_nodes(options, _LIST, lambda tools: [List(distribution=tools.distribution, found=found)])
    rows = [{"image": name, "nodes": nodes} for name, nodes in sorted(found.items())]
    lines = [f"{row['image']}: {', '.join(row['nodes'])}" for row in rows]
    data: dict[str, Any] = {"cluster": cluster.spec.name, "images": rows}
    warnings = warn_about_stopped_nodes(options, list_stopped_or_lost_nodes(cluster))
    outcome = Outcome("Images", data=data, text="\n".join(lines) or f"{cluster.spec.name}: no loaded images", warnings=warnings)
    running = {name: error for name, error in cluster.silent.items() if name not in cluster.stopped}
    return with_unreachable_nodes(outcome, replace(cluster, silent=running))


def remove_image(options: Options, image: str, nodes: Sequence[str]) -> Outcome:
    """Delete a loaded image from nodes. Raises SlothError."""
    name = full_name(image)
    found: dict[str, list[str]] = {}

    def phases(tools: Tools) -> list[Phase]:
        return [
            List(distribution=tools.distribution, found=found),
            _AnnounceRemoval(name, nodes, found, tools.kept_images, partial(is_auto_accepted, options.user)),
            Remove(distribution=tools.distribution, image=name, nodes=nodes),
        ]

    cluster = _run_on_nodes(options, _REMOVE, phases, lambda kept: kept.remove(name, nodes))
    data = {"cluster": cluster.spec.name, "image": name}
    return _report_skipped_nodes(Outcome("ImageRemoved", data=data, text=f"{cluster.spec.name}: {name} removed"), cluster, nodes)


@dataclass(frozen=True)
class _AnnounceRemoval:
    """Phase that rejects an image that was never loaded, or else announces from where the image will be deleted."""

    image: str
    nodes: Sequence[str]
    found: Mapping[str, Sequence[str]]
    kept: Callable[[], Sequence[KeptImage]]
    tell: Callable[[str], object]
    title: str = "Find the image"

    def run(self, cluster: Cluster) -> PhaseRun:
        if self.image not in {*self.found, *cluster.record.loaded_images, *(each.name for each in self.kept())}:
            raise UsageError(
                "images/not-loaded",
                f"{self.image} was not loaded into a node",
                detail=f"loaded: {', '.join(sorted(self.found)) or 'none'}",
                hint="sloth images list",
            )
        holders = [node for node in self.found.get(self.image, ()) if not self.nodes or node in self.nodes]
        archive_goes = "" if self.nodes else ", and from the archives that are kept for new nodes"
        self.tell(f"{self.image} is deleted from {', '.join(holders) or 'no running node'}{archive_goes}.")
        return cluster
        yield  # makes this a generator, as phases are
