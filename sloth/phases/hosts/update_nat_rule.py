"""Keeps the NAT rule on public nodes up to date, at clouds that have no NAT gateway."""

from __future__ import annotations

from sloth.clouds.track_machine_cloud_identity import find_cloud
from sloth.clouds.user_data import read_template
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Put, Step
from sloth.node_setup.systemd_unit import Unit
from sloth.phases.completion_marker import is_stamped, with_stamp

_STAMP = "nat"
_SCRIPT = "/usr/local/lib/sloth/nat"
_UNIT = Unit(name="sloth-nat", reads=[_SCRIPT], binary=_SCRIPT)


def nat_steps(node: Node, cluster: Cluster) -> list[Step]:
    """List the steps that install a unit which replaces the NAT rule from the node's user data at each boot."""
    # A machine keeps the user data that it was created with, and cloud-init runs that data at each boot.
    cloud = find_cloud(node.lease.provider)
    route = cloud.way_out(cluster.spec) if cloud else None
    if not route or not route.forwards or cluster.is_private(node):
        return []
    steps = [Put(path=_SCRIPT, content=read_template("forward.sh")), *_UNIT.steps(SCRIPT=_SCRIPT, NETWORK=route.network)]
    if is_stamped(cluster.fact(node.name), _STAMP, steps):
        return []
    return with_stamp(_STAMP, steps, [_SCRIPT, _UNIT.path])
