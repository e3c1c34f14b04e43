"""Supplies the machines from the cluster's state when this computer cannot query their provider."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NoReturn

from sloth.config.diff_against_applied_spec import list_edited_settings
from sloth.contracts.provider import Machines
from sloth.errors import SlothError
from sloth.model.api_dns_record_types import NamePlan
from sloth.model.node import Machine
from sloth.model.plan import MachineChange, MachineRequest
from sloth.model.saved_cluster_state import Record
from sloth.model.serialize_machine import parse_machine
from sloth.phases.kubernetes.save_admin_kubeconfig import read_endpoint
from sloth.phases.machines.publish_api_dns_name import published_names
from sloth.runtime.run_context_protocol import OpenRun

# Any other edit may change a firewall, a load balancer or a role.
_NOT_FOR_PROVIDERS = tuple(
    f"spec.{field}"
    for field in ("host", "isolateApplications", "maintenance", "notify", "protect", "selfHeal", "state", "kubernetes.version")
)


def has_recorded_machines(record: Record, provider: str) -> bool:
    """Return whether the record has the machine of each node that had one at `provider`. A missing machine would seem deleted."""
    nodes = [record.node(lease.name) for lease in record.leases if lease.provider == provider]
    return any(node.machine for node in nodes) and all(node.machine for node in nodes if node.host_keys or node.joined)


@dataclass(frozen=True)
class RecordedMachines(Machines):
    """Reports the recorded machines as running. Every operation that needs the provider raises `reason`."""

    context: OpenRun
    provider: str
    reason: SlothError

    def survey(self) -> Sequence[Machine]:
        nodes = map(self.context.record.node, self._list_node_names())
        return [parse_machine(node.machine) for node in nodes if node.machine]

    def refuse_unlisted(self) -> None:
        if len(self.survey()) != len(self._list_node_names()):
            raise self.reason

    def apply(self, wanted: Sequence[MachineRequest]) -> Sequence[Machine]:
        """Return the machines, if the provider would have nothing to do."""
        machines = {machine.name: machine for machine in self.survey()}
        edits = list_edited_settings(self.context.record.document, self.context.loaded.raw)
        if machines.keys() != {each.name for each in wanted} or not all(path.startswith(_NOT_FOR_PROVIDERS) for path in edits):
            raise self.reason
        return [machines[request.name] for request in wanted]

    def preview(self, wanted: Sequence[MachineRequest], leaving: Sequence[str]) -> Sequence[MachineChange]:
        self.apply([request for request in wanted if request.name not in leaving])
        return ()

    def preflight(self, new: Sequence[str], known: Mapping[str, Any], inherited: Mapping[str, str]) -> Mapping[str, Any]:
        if self.context.record.placements(self.provider):
            raise self.reason
        return {}

    def balance(self, targets: Sequence[str]) -> str:
        return self.balanced()

    def balanced(self) -> str:
        """Return the API address from the recorded kubeconfig, so that the address does not change."""
        kubeconfig = self.context.record.kubeconfig
        if kubeconfig is None:
            raise self.reason
        host, colon, port = read_endpoint(kubeconfig.reveal()).rpartition(":")
        names = published_names(self.context.cluster(as_recorded=True)).values()
        return next((name.targets[0] for name in names if name.host == host and name.targets), host) + colon + port

    def publish(self, wanted: NamePlan | None, before: NamePlan | None) -> bool:
        if wanted != before:
            raise self.reason
        return False

    def delete(self, names: Sequence[str]) -> NoReturn:
        raise self.reason

    def destroy(self) -> NoReturn:
        raise self.reason

    def leftovers(self) -> NoReturn:
        raise self.reason

    def protected(self, names: Sequence[str]) -> NoReturn:
        """Raise `reason`, so that a removal is refused before its node is drained."""
        raise self.reason

    def disks(self) -> NoReturn:
        raise self.reason

    def list_unproven(self) -> NoReturn:
        raise self.reason

    def adopt(self, wanted: Sequence[MachineRequest], names: Collection[str]) -> NoReturn:
        raise self.reason

    def release(self, names: Collection[str]) -> NoReturn:
        raise self.reason

    def _list_node_names(self) -> list[str]:
        return [lease.name for lease in self.context.record.leases if lease.provider == self.provider]
