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

Image = Annotated[str, typer.Argument(metavar="IMAGE", help="An image of this machine's container engine, or an archive.")]
Name = Annotated[str, typer.Argument(metavar="IMAGE", help="An image from `sloth images list`.")]
Nodes = Annotated[list[str] | None, typer.Option("--node", help="Only this node; can be repeated.", show_default=False)]


def register(group: typer.Typer) -> None:
    """Add the verbs of the group."""

    @verb(group, "load")
    def load(options: Options, image: Image, *, node: Nodes = None) -> Outcome:
        """Copy an image to all nodes: sloth images load shop:dev"""
        return load_image(options, image, node or ())

    @verb(group, "list")
    def list_(options: Options) -> Outcome:
        """List loaded images and the nodes that have them."""
        return list_images(options)

    @verb(group, "remove")
    def remove(options: Options, image: Name, *, node: Nodes = None) -> Outcome:
        """Delete a loaded image from the nodes."""
        return remove_image(options, image, node or ())


def _run(options: Options, verb_name: str, phase: Callable[[Tools], Phase]) -> Cluster:
    """Run one phase on the running nodes. `phase` is made with the tools of the run. Raises SlothError."""
    from sloth.phases.looks import reach
    from sloth.runtime.context import run_context
    from sloth.runtime.spec import known_spec

    with run_context(options, known_spec(options), verb_name) as context:
        return context.run([*reach(context.tools), phase(context.tools)], context.cluster(as_recorded=True))


def load_image(options: Options, image: str, nodes: Sequence[str]) -> Outcome:
    """Run the command. Raises SlothError."""
    from sloth.operations.images.archive import archive
    from sloth.operations.images.phases import Load
    from sloth.runtime.spec import known_spec

    known_spec(options)  # what is wrong with it is said before a large image is saved
    with archive(image) as found:

        def phase(tools: Tools) -> Phase:
            return Load(
                distribution=tools.distribution,
                path=str(found.path),
                sha256=found.sha256,
                images=found.names,
                nodes=nodes,
                given=image,
                architectures=found.architectures,
            )

        cluster = _run(options, "images-load", phase)
    on = list(nodes or (node.name for node in cluster.nodes))
    data = {"cluster": cluster.spec.name, "images": list(found.names), "nodes": on}
    text = f"{', '.join(found.names)}: on {', '.join(on)}\nuse it in pods with imagePullPolicy: IfNotPresent"
    return Outcome("ImagesLoaded", data=data, text=text)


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

    name = full_name(image)
    _, found = _loaded(options)
    if name not in found:
        raise UsageError(
            "images/not-loaded",
            f"{name} was not loaded into a node",
            detail=f"loaded: {', '.join(sorted(found)) or 'none'}",
            hint="sloth images list",
        )
    cluster = _run(options, "images-remove", lambda tools: Remove(distribution=tools.distribution, image=name, nodes=nodes))
    data = {"cluster": cluster.spec.name, "image": name}
    return Outcome("ImageRemoved", data=data, text=f"{cluster.spec.name}: {name} removed")
