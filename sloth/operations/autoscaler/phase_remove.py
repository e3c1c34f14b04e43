"""Phase: remove the leaving nodes of autoscaled pools, with one Pulumi run for each cloud."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial, reduce
from itertools import chain

from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError, MachinesError, SlothError, UsageError, raise_all
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import DeleteMachines, Each, PhaseRun, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.operations.autoscaler.phase_inspect import list_autoscaled_nodes
from sloth.phases.drain import drain_if_alive
from sloth.phases.find_control_plane_node import require_working_server
from sloth.phases.machines.check_deletion_protection import refuse_protected_nodes
from sloth.phases.volumes.guard import guard_new_volumes, guard_volumes
from sloth.phases.volumes.remove_node_from_longhorn import remove_node_from_longhorn


@dataclass(frozen=True)
class Remove:
    """A phase that removes leaving nodes. A failed drain or a failing cloud does not prevent the removal of other nodes."""

    distribution: Distribution
    title: str = "Remove nodes"
    names: Sequence[str] = ()  # in place of the autoscaled nodes

    def run(self, cluster: Cluster) -> PhaseRun:
        """Drain and delete the leaving nodes. Raises all failures together."""
        server = require_working_server(cluster)
        errors: list[SlothError] = []
        empty: dict[str, list[str]] = {}
        for name in sorted(name for name in self.names or list_autoscaled_nodes(cluster) if cluster.record.node(name).leaving):
            try:
                yield from refuse_protected_nodes([name], cluster)
                cluster = yield from guard_volumes(self.distribution, server, [*chain(*empty.values()), name], cluster)
                if (yield from drain_if_alive(self.distribution, server, name, cluster)):
                    cluster = yield from guard_new_volumes(self.distribution, server, name, cluster)
            except (KubernetesError, MachinesError, UsageError) as error:
                if error.code == "volumes/would-be-lost":
                    error.hint = "sloth up"  # which hands the volumes over
                errors.append(error)
            else:
                empty.setdefault(cluster.node(name).lease.provider, []).append(name)
        for provider, names in empty.items():
            try:
                cluster = yield from self._delete_nodes(cluster, provider, names)
            except MachinesError as error:
                errors.append(error)
        raise_all("not every node was removed", errors)
        return cluster

    def _delete_nodes(self, cluster: Cluster, provider: str, names: Sequence[str]) -> PhaseRun:
        server = require_working_server(cluster)
        for name in names:
            yield Each(title=f"remove {name}", scripts={server.name: self.distribution.evict(server, name, cluster)})
        yield DeleteMachines(provider=provider, names=tuple(names))
        for name in names:
            yield from remove_node_from_longhorn(self.distribution, server, name, cluster)
        record = yield UpdateRecord(change=partial(reduce, Record.without_node, names))
        return replace(cluster, record=record, nodes=tuple(node for node in cluster.nodes if node.name not in names))
