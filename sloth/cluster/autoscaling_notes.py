"""Prepares the notes on autoscaling for a plan or prompt: the credentials that nodes receive, and the pools that changed."""

from __future__ import annotations

from sloth.clouds.resolve_firewall_sources import list_node_managed_clouds
from sloth.config.load import load_recorded_spec
from sloth.model.autoscaler_server_placement import is_autoscaler_served_on_nodes
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec, PoolSpec


def describe_credential_handover(spec: ClusterSpec, record: Record) -> str:
    """Describe the cloud credentials that the control plane will newly receive for autoscaling, or return "" for none."""
    if not is_autoscaler_served_on_nodes(spec):
        return ""
    before = load_recorded_spec(record.document).spec if record.document else None
    held = {cloud.name for cloud in list_node_managed_clouds(before)} if before else set()
    scaled = {pool.provider for pool in spec.pools if pool.autoscale} - held
    names = " and ".join(cloud.name for cloud in list_node_managed_clouds(spec) if cloud.name in scaled)
    return names and f"For autoscaling, the control-plane nodes get your token or key of {names}, and create and delete servers."


def list_changed_pools(spec: ClusterSpec, record: Record) -> list[PoolSpec]:
    """List the autoscaled pools that are new or have been edited."""
    pools = [pool for pool in spec.pools if pool.autoscale]
    if not (pools and record.document):
        return pools
    before = load_recorded_spec(record.document).spec
    is_switched_on = is_autoscaler_served_on_nodes(spec) and not is_autoscaler_served_on_nodes(before)
    return [pool for pool in pools if is_switched_on or pool not in before.pools or spec.providers != before.providers]
