"""Finds the peer changes that joining or leaving nodes cause, without rendering and comparing all other peer files.

The peer files of two nodes depend only on the inputs of these two nodes. Each node stores two digests: of the mesh view from
which its files were generated, and of its own inputs in that view. If two nodes have stored the same view digest and their own
inputs are unchanged, their peer files for each other are correct. Both nodes also have the same peers, so only one node needs to
list the peers.

Each node also stores the previous view's digest, so that an interrupted change resumes just as cheaply.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from sloth.mesh.render_wireguard_config import MeshView, peer_files
from sloth.mesh.wireguard_setup_steps import find_outdated_peer_files
from sloth.model.node import Node

_SEPARATOR = "_"  # the note is one word


@dataclass(frozen=True, kw_only=True)
class PeerChanges:
    """The peer files that may be outdated on the nodes of a group."""

    others: Sequence[Node]  # today's peers outside the group
    doubtful: Sequence[str]  # those of them that are not new, such as unreachable ones: their files must be compared
    gone: Sequence[str]


@dataclass(frozen=True)
class Group:
    """The nodes that have the peer files of the same earlier mesh view, and whose own inputs have not changed since."""

    nodes: list[Node] = field(default_factory=list)
    updated: set[str] = field(default_factory=set)  # such nodes that have got the files of their next view


def build_inputs_fact(node: Node, view: MeshView, former: str = "") -> str:
    """Return the value that the node reports as the fact `mesh.inputs` while it has the files of this mesh view."""
    own = view.digest_node(node)
    earlier, earlier_own, _ = _parse_inputs_fact(former)
    return _SEPARATOR.join([view.digest, own, earlier if earlier_own == own else ""])


def read_view_digest(note: str) -> str:
    """Return the digest of the mesh view from a value of the fact `mesh.inputs`."""
    return _parse_inputs_fact(note)[0]


def _parse_inputs_fact(note: str) -> list[str]:
    return [*note.split(_SEPARATOR), "", ""][:3]


def group_outdated_nodes(view: MeshView, notes: Mapping[str, str]) -> list[Group]:
    """Group the outdated nodes by the earlier mesh view from which their files were rendered."""
    groups: defaultdict[str, Group] = defaultdict(Group)
    for node in view.nodes:
        noted, own, before = _parse_inputs_fact(notes.get(node.name, ""))
        if own and own == view.digest_node(node):
            groups[noted].nodes.append(node)
            groups[before].updated.add(node.name)
    return [group for digest, group in groups.items() if digest != view.digest and group.nodes]


def find_peer_changes(view: MeshView, group: Group, have: Mapping[str, str]) -> PeerChanges | None:
    """Derive a group's peer changes from `have`, the peer files of its first node (peer name -> SHA-256).

    Return None unless peers were added or removed.
    """
    members = group.updated.union(node.name for node in group.nodes)
    wanted = peer_files(group.nodes[0], view)
    others = [node for node in view.nodes if node.name in wanted and node.name not in members]
    doubtful = [node.name for node in others if node.name in have]
    gone = [name for name in have if name not in wanted]
    # A file that differs within the group was written by a sloth with another format.
    if wanted.keys() == have.keys() or not members.isdisjoint(find_outdated_peer_files(wanted, have)):
        return None
    return PeerChanges(others=others, doubtful=doubtful, gone=gone)
