"""`sloth images`: bring images to the nodes without a registry."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Annotated, Any

import typer

from sloth.errors import UsageError
from sloth.model.options import Options, Outcome
from sloth.runtime.command import verb

if TYPE_CHECKING:
    from sloth.model.cluster import Cluster
    from sloth.model.phase import Phase
    from sloth.phases.tools import Tools
    from sloth.runtime.kept_images import KeptImages

Images = Annotated[list[str], typer.Argument(metavar="IMAGE...", help="Images of this machine's container engine, or archives.")]
Name = Annotated[str, typer.Argument(metavar="IMAGE", help="An image from `sloth images list`.")]
Nodes = Annotated[list[str] | None, typer.Option("--node", help="Only this node; can be repeated.", show_default=False)]


def register(group: typer.Typer) -> None:
    """Add the verbs of the group."""

    @verb(group, "load")
    def load(options: Options, images: Images, *, node: Nodes = None) -> Outcome:
        """Copy images to all nodes, also to later ones: sloth images load shop:dev"""
        return load_images(options, images, node or ())

    @verb(group, "list")
    def list_(options: Options) -> Outcome:
        """List loaded images and the nodes that have them."""
        return list_images(options)

    @verb(group, "remove")
    def remove(options: Options, image: Name, *, node: Nodes = None) -> Outcome:
        """Delete a loaded image from the nodes."""
        return remove_image(options, image, node or ())


def _run(
    options: Options, verb_name: str, phase: Callable[[Tools], Phase], then: Callable[[KeptImages], None] | None = None
) -> Cluster:
    """Run one phase on the running nodes, `then` update the kept archives; only that needs the lock. Raises SlothError."""
    from sloth.phases.looks import connect_phases
    from sloth.runtime.context import run_context
    from sloth.runtime.kept_images import KeptImages
    from sloth.runtime.spec import data_root, known_spec

    with run_context(options, known_spec(options), verb_name, lock=then is not None) as context:
        cluster = context.run([*connect_phases(context.tools), phase(context.tools)], context.cluster(as_recorded=True))
        if then:
            then(KeptImages(data_root(options), cluster.spec.name))
        return cluster


def load_images(options: Options, images: Sequence[str], nodes: Sequence[str]) -> Outcome:
    """Run the command. Nothing is loaded unless all images are found. Raises SlothError."""
    from contextlib import ExitStack

    from sloth.operations.images.archive import archive
    from sloth.operations.images.phases import Load
    from sloth.runtime.spec import known_spec

    known_spec(options)  # what is wrong with it is said before a large image is saved
    with ExitStack() as stack:
        archives = [stack.enter_context(archive(image)) for image in dict.fromkeys(images)]
        cluster = _run(
            options,
            "images-load",
            lambda tools: Load(distribution=tools.distribution, archives=archives, nodes=nodes),
            lambda kept: kept.add([image for each in archives for image in each.to_keep(nodes)]),
        )
    names = list(dict.fromkeys(name for each in archives for name in each.names))
    on = list(nodes or (node.name for node in cluster.nodes))
    missed = () if nodes else tuple(f"{name} is stopped: load again when it runs" for name in sorted(cluster.stopped))
    data = {"cluster": cluster.spec.name, "images": names, "nodes": on}
    lines = [f"{', '.join(names)}: on {', '.join(on)}", *missed, "use it in pods with imagePullPolicy: IfNotPresent"]
    return Outcome("ImagesLoaded", data=data, text="\n".join(lines), warnings=missed)


def list_images(options: Options) -> Outcome:
    """Run the command. Raises SlothError."""
    cluster, found = _loaded(options)
    rows = [{"image": name, "nodes": nodes} for name, nodes in sorted(found.items())]
    lines = [f"{row['image']}: {', '.join(row['nodes'])}" for row in rows]
    data: dict[str, Any] = {"cluster": cluster, "images": rows}
    return Outcome("Images", data=data, text="\n".join(lines) or f"{cluster}: no loaded images")


def _loaded(options: Options) -> tuple[str, dict[str, list[str]]]:
    """The cluster's name, and its loaded images with their nodes."""
    from sloth.operations.images.phases import List

    found: dict[str, list[str]] = {}
    cluster = _run(options, "images-list", lambda tools: List(distribution=tools.distribution, found=found))
    return cluster.spec.name, found


def remove_image(options: Options, image: str, nodes: Sequence[str]) -> Outcome:
    """Run the command. Raises SlothError."""
    from sloth.operations.images.archive import full_name
    from sloth.operations.images.phases import Remove
    from sloth.runtime.kept_images import KeptImages
    from sloth.runtime.spec import data_root

    name = full_name(image)
    owner, found = _loaded(options)
    if name not in found and all(each.name != name for each in KeptImages(data_root(options), owner).read()):
        raise UsageError(
            "images/not-loaded",
            f"{name} was not loaded into a node",
            detail=f"loaded: {', '.join(sorted(found)) or 'none'}",
            hint="sloth images list",
        )
    cluster = _run(
        options,
        "images-remove",
        lambda tools: Remove(distribution=tools.distribution, image=name, nodes=nodes),
        lambda kept: kept.remove(name, nodes),
    )
    data = {"cluster": cluster.spec.name, "image": name}
    return Outcome("ImageRemoved", data=data, text=f"{cluster.spec.name}: {name} removed")
