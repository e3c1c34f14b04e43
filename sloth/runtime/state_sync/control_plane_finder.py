"""Finds the control-plane nodes for a run whose phases have not logged in to them yet."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from sloth import registry
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.provider import Ends
from sloth.errors import SlothError, StateError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Login, Machine
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_short_list
from sloth.phases.build_ssh_logins import Logins
from sloth.phases.hosts.uninstall import recall_only_server
from sloth.phases.kubernetes.create_or_join_control_plane import explain_lost_control_plane
from sloth.phases.machines.create import build_node
from sloth.phases.unreachable import build_stopped_error
from sloth.runtime.create_provider_adapter import make_machines
from sloth.runtime.run_context_protocol import OpenRun


class ControlPlaneFinder:
    """Finds the control-plane nodes by querying their providers."""

    def __init__(self, context: OpenRun) -> None:
        self._context = context
        self._machines: dict[str, Machine] = {}
        self._unrecorded: list[str] = []

    def find_logins(self, record: Record) -> list[Login]:
        """Build the logins of the running control-plane nodes. Raises SlothError."""
        spec = self._context.loaded.spec
        providers = dict.fromkeys(lease.provider for lease in record.leases)
        machines = self._machines = {
            machine.name: machine for name in providers for machine in self._list_provider_machines(name)
        }
        machines |= recall_only_server(record, machines)
        created = {name for name, machine in machines.items() if not machine.existing}
        self._unrecorded = sorted(created.difference(lease.name for lease in record.leases))
        running = [lease for lease in record.leases if lease.name in machines and machines[lease.name].running]
        nodes = tuple(build_node(lease, machines[lease.name], spec) for lease in running)
        cluster = Cluster(spec=spec, record=record, plan=Plan(leases=record.leases), nodes=nodes)
        logins, found = Logins(cluster, self._context.tools.login_for), []
        for node in cluster.control_plane:
            with suppress(SlothError):  # one host's settings must not shut out the others
                found.append(logins.build(node))
        return found

    def explain_absence(self, members: Sequence[str]) -> SlothError:
        """Return the error for a cluster in which no machine is running as a control-plane node."""
        cluster = self._context.record.cluster
        for name in members:
            if name in self._machines and not self._machines[name].running:
                return build_stopped_error(name, self._machines[name].start_hint)
        if self._unrecorded:
            return StateError(
                "state/unchecked",
                f"another computer seems to have replaced the control plane of {cluster}: nothing was changed",
                detail=f"gone: {format_short_list(members)}\nunknown to this computer: {format_short_list(self._unrecorded)}",
                hint="sloth explain state/unchecked",
            )
        lines = [f"{name}: its data is gone" for name in members]
        lines.append("if a colleague has moved the control plane, first get their spec and sloth.lock")
        return explain_lost_control_plane(cluster, lines, self._context.tools.newest_backup())

    def _list_provider_machines(self, provider: str) -> list[Machine]:
        if isinstance(registry.provider(provider), Cloud):  # its survey is slow, and serves the phases too
            return list(self._context.machines(provider).survey())
        # Not the run's own, because a command may yet change the artifacts. That one gives the warnings.
        machines = make_machines(self._context, provider, quiet=True)
        try:
            return list(machines.survey())
        finally:
            if isinstance(machines, Ends):
                machines.end()
