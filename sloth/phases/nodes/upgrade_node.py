"""Upgrades a drained node, either during `sloth upgrade` or in the first `up` after a worker that missed the upgrade returns."""

from __future__ import annotations

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import SettlesUpgrade, Upgrades
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Script
from sloth.phases.completion_marker import with_stamp
from sloth.phases.hosts.record_changes_for_undo import build_prepare_inventory_steps
from sloth.phases.prepare_hosts_for_kubernetes import STAMP, list_managed_paths, with_inventory_steps

CORDON_REASON = "upgrade"  # the `sloth.dev/cordoned` annotation of a node that an upgrade has cordoned and will uncordon
# The key in `record.upgrade` that lists the nodes of the most recent batch. The `sloth.dev/cordoned` annotation cannot identify
# those nodes, because they lose it if they are uncordoned early.
LAST_BATCH_KEY = "begun"


def upgrade_node(distribution: Distribution, node: Node, cluster: Cluster, *, first: bool = False) -> Script[None]:
    """Upgrade the node to `cluster.version`. `first` is true if no control-plane node has that version yet."""
    assert isinstance(distribution, Upgrades)  # noqa: S101  `sloth upgrade` refuses others before it records anything
    steps = list(distribution.prepare(node, cluster))
    if node.machine.existing:
        yield build_prepare_inventory_steps(distribution, node, cluster, steps)
    yield from distribution.upgrade(node, cluster, first=first)
    steps = with_inventory_steps(distribution, node, cluster, steps)  # so that the completion marker matches what `up` expects
    yield with_stamp(STAMP, steps, list_managed_paths(steps))
    if isinstance(distribution, SettlesUpgrade) and (waits := distribution.settle_upgrade(node, cluster)):
        yield list(waits)
