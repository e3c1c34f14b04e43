"""Builds the lines in which `plan`, `up` and `status` say which nodes each application depends on."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from functools import partial

from sloth.addon_manager.locate_ingress_controller import list_site_addresses
from sloth.applications.application import get_database_name, is_application
from sloth.errors import SlothError
from sloth.health.applications.single_points_of_failure import (
    Dependency,
    describe_dependencies,
    predict_dependencies,
    read_dependencies,
)
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.spec import EMPTY
from sloth.runtime.observe_applications import query_api
from sloth.runtime.run_context import RunContext

_MAX_NODES = 50  # in a larger cluster, listing all pods would slow every command down


def list_dependency_lines(
    context: RunContext,
    cluster: Cluster,
    *,
    changing: Collection[str] = (),
    resolved: Mapping[str, Sequence[str]] = EMPTY,
    losses: Mapping[str, int | None] = EMPTY,
) -> dict[str, str]:
    """Return a line for each application about the nodes on which it depends, unless the cluster has a single node.

    `changing` names the applications that a plan changes; their current pods are ignored. `resolved` has the addresses in DNS by
    application. `losses` has the seconds by which the backup of a database lags, by PVC. Raises Interrupted.
    """
    spec = cluster.spec
    entries = [entry for entry in spec.addons if is_application(entry) and entry.values.get("replicas", 1)]
    if sum(pool.most for pool in spec.pools) < 2 or len(cluster.nodes) > _MAX_NODES:
        return {}
    found = {entry.name: predict_dependencies(entry, spec) for entry in entries if entry.name in changing}
    if len(found) < len(entries):
        simulated = query_api(context, cluster, "Simulate node failures", partial(read_dependencies, spec))
        found = found if isinstance(simulated, SlothError) else simulated | found
    lines = {}
    for entry in (entry for entry in entries if entry.name in found):
        dependencies = [*found[entry.name], *_find_dns_dependency(resolved.get(entry.name, ()), cluster)]
        row_loss = losses.get(f"{entry.namespace}/{get_database_name(entry)}")
        lines[entry.name] = describe_dependencies(entry.name, dependencies, row_loss=row_loss)
        if not dependencies and entry.name in changing and "volume" not in entry.values:
            lines[entry.name] += ", unless its image declares a VOLUME"
    return lines


def _find_dns_dependency(resolved: Sequence[str], cluster: Cluster) -> list[Dependency]:
    """Return a dependency if the domain leads to only one of several nodes that serve the site."""
    nodes = [node.name for node in cluster.nodes if [node.machine.address] == list(resolved)]
    spare = [address for address in list_site_addresses(cluster) if address not in resolved] if nodes else []
    return [Dependency("DNS record", nodes[0], f"add DNS records for {' and '.join(spare)}")] if spare else []
