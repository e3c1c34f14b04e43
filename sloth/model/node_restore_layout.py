"""Describes the files that make a node a member of one cluster, and how to stop and start the node's services."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.model.node_step_types import Step


@dataclass(frozen=True, kw_only=True)
class NodeState:
    """Describes the files that a restore moves aside on a node, and moves back if the restore fails."""

    # Shell patterns of small files and folders. They go in this order and return in the reverse one, so those without which
    # no service starts come first.
    files: tuple[str, ...]
    etcd: str  # the folder that has etcd's `member`
    spare: tuple[str, ...]  # folders that may keep old data of etcd, where it is on another disk than sloth's folder
    stop: str  # shell text that ends the node's services and pods, and deletes nothing of the above
    start: str  # shell text that starts or restarts a member, without waiting
    ready: Step  # waits until a control-plane node serves
    # Shell condition: clients may have seen revisions of the present data that the old data does not reach.
    ahead: str = "false"

    @property
    def raises_revisions(self) -> bool:
        """Whether restored data begins above the revisions of the old data."""
        return self.ahead != "false"
