"""Grows the file systems on disks that were enlarged at the cloud."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial
from shlex import join
from typing import Any

from sloth.clouds.user_data import filesystem_label
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.disk_sizes import GROWING, SYSTEM_DISK, describe_disk, list_disks, with_pending_growth
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Step, run_steps
from sloth.model.phase_and_request_types import Each, PhaseRun, Say, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.node_setup.file_templates import HOSTING
from sloth.phases.hosts.disk_space import forget_free_space

_RESIZE_WAIT_SECONDS = 20  # how many seconds a node may take to see the new size
_TIMEOUT = 1800.0  # seconds, because ext4 writes metadata for all of the new space
# grow.sh prints a keyword if it could not grow a file system. For these keywords, sloth shows the advice and tries again in the
# next run. For any other keyword, sloth stops tracking the disk.
_RETRY_ADVICE = {
    "small": "sloth nodes reboot {node}, then sloth up",
    "unmounted": "mount it, then sloth up",
    "lacking": "install it, then sloth up",
}


@dataclass(frozen=True)
class GrowFileSystems:
    """A phase that grows the file systems on enlarged disks.

    The state lists each disk until its file system has grown, so the work resumes after an interruption or once an unreachable
    node returns.
    """

    title: str = "Grow file systems"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Grow the file systems. Only nodes with an enlarged disk are contacted."""
        placements = {node.name: cluster.record.placements(node.lease.provider).get(node.name, {}) for node in cluster.nodes}
        growing = [node for node in cluster.nodes if placements[node.name].get(GROWING)]
        unreachable = [node.name for node in growing if not cluster.answers(node.name)]
        cluster = cluster.with_waiting("its larger file systems", unreachable)
        nodes = [node for node in growing if node.name not in unreachable and not cluster.fact(node.name).is_untouched]
        if not nodes:
            return cluster
        scripts = {node.name: run_steps(list_grow_steps(node.name, placements[node.name])) for node in nodes}
        answers = yield Each(title=self.title, scripts=scripts)
        finished = []
        for node in nodes:
            for disk, result in zip(placements[node.name][GROWING], answers[node.name], strict=True):
                word, _, reason = result.out.partition(" ")
                if word:
                    advice = _RETRY_ADVICE.get(word, "the disk is larger, so grow what is on it yourself").format(node=node.name)
                    text = f"{node.name}: the file system of its {describe_disk(disk)} has not grown: {reason}; {advice}"
                    yield Say(text=text, warning=True)
                if word not in _RETRY_ADVICE:
                    finished.append((node, disk))
                if result.changed and not word:
                    cluster = replace(forget_free_space(cluster, node.name), changed=cluster.changed | {node.name})
        if not finished:
            return cluster
        return replace(cluster, record=(yield UpdateRecord(change=partial(_without_grown_disks, finished=finished))))


def list_grow_steps(node: str, placement: Mapping[str, Any], seconds: int = _RESIZE_WAIT_SECONDS) -> list[Step]:
    """Return a step for each enlarged disk. The steps do not upload a script first, because the disk may be full."""
    mounts = {
        volume["name"]: (volume.get("mount") or "-", filesystem_label(volume["name"])) for volume in placement.get("volumes", ())
    }
    mounts[SYSTEM_DISK] = ("/", "-")
    script = ["sh", "-c", HOSTING.text("grow.sh"), "grow.sh"]
    steps: list[Step] = []
    for disk in placement[GROWING]:
        size = list_disks(placement)[disk]
        arguments = [str(size), *mounts[disk]]
        step = Do(
            title=f"grow the file system of the {describe_disk(disk)} to {size} GiB",
            unless=join([*script, "check", *arguments]),
            run=join([*script, "grow", *arguments, str(seconds)]),
            timeout=_TIMEOUT,
            hint=f"sloth ssh {node} -- lsblk --fs",
        )
        steps.append(step)
    return steps


def _without_grown_disks(record: Record, finished: list[tuple[Node, str]]) -> Record:
    for node, disk in finished:
        placement = record.placements(node.lease.provider)[node.name]
        record = record.with_placements(node.lease.provider, {node.name: with_pending_growth(placement, disk, None)})
    return record
