"""Updates an outdated Pulumi state with the nodes that were replaced, added or removed since the state was saved."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from functools import partial

from sloth.model.cluster_id import get_cluster_id
from sloth.model.node import Machine
from sloth.model.plan import MachineRequest
from sloth.pulumi import success_marker
from sloth.pulumi.apply_stack import import_nodes
from sloth.pulumi.manage_cloud_machines import CloudMachines
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.stack_with_plan import find_owner_node
from sloth.pulumi.supervise_parallel_stacks import run_supervised
from sloth.pulumi.translate_progress_events import get_logical_name


class AdoptingMachines(CloudMachines):
    """Implements `sloth.cluster.refresh.compare_state_with_cluster.Adopts`. No method changes anything at the cloud."""

    def list_unproven(self) -> Sequence[Machine]:
        """List the servers that carry the cluster's ID but may be copies of the cluster's servers."""
        own_id = get_cluster_id(self.record())
        return [item.machine for item in self._inventory.owners().unproven if item.machine and item.cluster_id == own_id]

    def adopt(self, wanted: Sequence[MachineRequest], names: Collection[str]) -> None:
        """Import the current resources of these nodes into Pulumi's state, replacing the former ones. Raises SlothError."""
        for name in self._stacks():
            success_marker.clear_success_marker(self.engine.work, name)  # a note says that the state has missed nothing
        self._inventory.reset()
        plans = self._plans(self._recorded(), {request.name: request for request in wanted})
        shared = None
        for number in sorted(plans):
            [(name, task)] = self._tasks({number: plans[number]}, shared).items()
            jobs = {name: partial(import_nodes, task, names)}
            answers = run_supervised(jobs, self.engine.command, self.stop, title="import", pulse=self.engine.pulse)[name]
            if number == 0:
                shared = answers.shared
        self._inventory.reset()

    def release(self, names: Collection[str]) -> None:
        """Remove these nodes' resources from Pulumi's state without deleting the resources at the cloud.

        The removal of the nodes may have kept a volume. Raises SlothError.
        """
        nodes = set(self._recorded())
        for stack in (PulumiStack(self.engine, name) for name in self._stacks()):
            parts = [part for part in stack.resources() if find_owner_node(get_logical_name(part["urn"]), nodes) in names]
            stack.spare([(part["type"], part["id"]) for part in parts])
