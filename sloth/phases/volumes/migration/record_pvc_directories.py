"""Keeps a file on each node that says which PVC uses each volume directory.

A restore reads the file if it has neither the Kubernetes API nor a recent state.

Each line of the file is called a mark and has the form `TIME CLAIM PATH`. The last line for a path wins. The marks mirror the
`sloth.dev/continues` annotation, which a restore puts on a PersistentVolume that received another volume's data.
"""

from __future__ import annotations

import re
from collections.abc import Generator
from dataclasses import dataclass
from shlex import quote
from typing import Any

from sloth.backup.scripts import RUN
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Do, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun
from sloth.model.volume_data_location import Disk
from sloth.phases.volumes.views import ViewVolumes, inspect_disks

MARKS = f"{RUN}/claims"  # list_folders.sh reads this file
_NO_CLAIM = "-"
_LINE = re.compile(r"(\d+(?:\.\d+)?) (\S+) (/.*)")


@dataclass(frozen=True, order=True)
class Mark:
    """A record that a directory was assigned to a PVC."""

    time: float  # a Unix timestamp from the node's clock
    claim: str


def mark_folder(node: str, path: str, claim: str) -> Generator[PhaseRequest, Any, None]:
    """Record on the node that this directory belongs to the PVC. Call this before any pod can write to the directory."""
    # The leading newline terminates any line that a full disk cut short.
    append = f"printf '\\n%s %s %s\\n' \"$(date +%s.%N)\" {quote(claim)} {quote(path.rstrip('/'))} >>{MARKS}"
    step = Do(title=f"record the PVC of {path}", run=f"mkdir -p -m 0700 {RUN} && {append} && sync {MARKS} {RUN}")
    yield Each(title=step.title, scripts={node: script_from_steps(step)})


def read_marks(disk: Disk) -> dict[str, Mark]:
    """Return the marks of a node's non-empty directories, keyed by path."""
    lines = filter(None, map(_LINE.fullmatch, disk.marks))
    marks = {line[3]: Mark(float(line[1]), line[2]) for line in lines}
    return {path: mark for path, mark in marks.items() if mark.claim != _NO_CLAIM}


@dataclass(frozen=True)
class RenewMarks:
    """A phase that updates each node's list of PVC directories from the PersistentVolumes.

    The list needs an update after a restore and on a new machine.
    """

    title: str = "Record the directories of PVCs"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Update the marks on all reachable nodes. Raises SlothError."""
        listing = ViewVolumes()
        yield from listing.run(cluster)
        continuing = [view.volume for view in listing.views if view.volume.bound and view.volume.continues]
        found = yield from inspect_disks(cluster, [node.name for node in cluster.answering], continuing)
        for node, disk in found.disks.items():
            noted = {path: mark.claim for path, mark in read_marks(disk).items()}
            wanted = {volume.path.rstrip("/"): volume.claim for volume in continuing if volume.has_folder_on(node)}
            for path in sorted({*noted, *wanted}):
                if noted.get(path) != wanted.get(path):
                    yield from mark_folder(node, path, wanted.get(path, _NO_CLAIM))
        return cluster
