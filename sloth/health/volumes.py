"""Rules for local volumes: the node of each one exists, and so does its folder."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from shlex import quote

from sloth.health.finding import Finding, critical, healthy, unknown, warning
from sloth.health.nodes import known_to_kubernetes
from sloth.health.view import FOLDERS, VOLUMES, View
from sloth.model.volume import Volume, is_local, read_volume
from sloth.model.words import pluralize

# Tab-separated, one PersistentVolume a line; kubectl prints the spec as JSON.
COLUMNS = '{.metadata.name}{"\\t"}{.metadata.deletionTimestamp}{"\\t"}{.status.phase}{"\\t"}{.spec}{"\\n"}'
END = "end"  # the last line of a complete answer, which may have no other


def read(view: View) -> list[Volume] | None:
    """The local volumes that name their nodes; None if no control-plane node could list them."""
    text = next((text for _, text in view.spoken(VOLUMES) if text.rstrip().rpartition("\n")[2] == END), None)
    if text is None:
        return None
    items = [
        {"metadata": {"name": row[0], "deletionTimestamp": row[1]}, "status": {"phase": row[2]}, "spec": json.loads(row[3])}
        for row in (line.split("\t") for line in text.split("\n"))
        if len(row) == 4
    ]
    found = (read_volume(item) for item in items if is_local(item["spec"]))
    return [volume for volume in found if volume and volume.nodes]


def folder_question(volumes: Sequence[Volume]) -> str:
    """Shell text that prints the names of those whose folder or device does not exist."""
    return "\n".join([*(f"[ -e {quote(each.path)} ] || echo {quote(each.name)}" for each in volumes), f"echo {END}"])


def has_folder_on(volume: Volume, node: str) -> bool:
    """Whether that node must have it. Of several nodes, only those that ran its pods would."""
    return bool(volume.path) and volume.nodes == (node,)


def find_lost_volumes(view: View) -> Iterator[tuple[Volume, str]]:
    """Each volume whose data is gone, with the evidence."""
    # Existing hosts have no number; their provider does not list one that left the spec, although it is still there.
    present = {x.name for x in view.leases if not x.ordinal or view.machine(x.name) != "missing"}
    present |= set(known_to_kubernetes(view)) - set(view.names)
    for volume in read(view) or ():
        node = volume.nodes[0]
        if present.isdisjoint(volume.nodes):
            yield volume, f"its node {', '.join(volume.nodes)} is gone"
        elif has_folder_on(volume, node) and volume.name in view.fact(node).get(FOLDERS).split()[:-1]:
            yield volume, f"its folder {volume.path} on {node} is gone"


def volumes(view: View) -> Iterator[Finding]:
    """Critical if the pods of a claim cannot start; a warning for a volume that no pod waits for."""
    listed = read(view)
    if listed is None and view.spoken(VOLUMES):
        yield unknown("volumes", "", "no control-plane node could list the PersistentVolumes", "sloth health")
    if not listed:
        return
    found = []
    for volume, evidence in find_lost_volumes(view):
        blocks = volume.bound and (volume.needs_path or not view.running.intersection(volume.nodes))
        summary = f"the data of {volume.title} is lost: {evidence}"
        found.append((critical if blocks else warning)("volumes", volume.id, summary, f"sloth volumes reset {volume.id}"))
    for node in view.names:
        if view.machine(node) != "missing" and not view.fact(node).get(FOLDERS) and any(has_folder_on(x, node) for x in listed):
            found.append(unknown("volumes", node, "the folders of its volumes could not be checked", "sloth health"))
    yield from found or [healthy("volumes", "", f"{pluralize(len(listed), 'local volume')}, none is lost")]
