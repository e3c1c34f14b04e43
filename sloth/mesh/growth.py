"""Recognizes a mesh that has only gained nodes, so that the files of all other pairs need not be rendered and compared.

A node notes the digest of the view from which its files were made. If that is the digest of today's view without some nodes,
it lacks the files of exactly those.
"""

from __future__ import annotations

from collections.abc import Iterable, Set
from dataclasses import replace

from sloth.mesh.wireguard import MeshView
from sloth.model.node import Node


def find_additions(view: MeshView, guesses: Iterable[Set[str]]) -> dict[str, list[Node]]:
    """Map the digest of each earlier view to the peers that `view` adds to it.

    `guesses`: sets of nodes that may be new. A wrong one gives a digest that no node has noted.
    """
    additions = {}
    for names in guesses:
        added = [node for node in view.nodes if node.name in names and view.keys.get(node.name)]
        if not added:
            continue
        earlier = _omit_nodes(view, names)
        if _keeps_files(earlier, view):
            additions[earlier.digest] = added
    return additions


def _omit_nodes(view: MeshView, names: Set[str]) -> MeshView:
    return replace(
        view,
        nodes=[node for node in view.nodes if node.name not in names],
        keys={name: key for name, key in view.keys.items() if name not in names},
        rotations={name: count for name, count in view.rotations.items() if name not in names},
    )


def _keeps_files(earlier: MeshView, view: MeshView) -> bool:
    """Whether the files of earlier pairs stay. A third node changes them as their relay, or by taking a port of theirs."""
    return earlier.relay_addresses == view.relay_addresses and earlier.ports.items() <= view.ports.items()
