"""The flow of `sloth status --drift`: compares machines, the DNS name, mesh, hosts, Kubernetes and addons with the spec.

The flow is a dry run. Unlike `sloth plan`, the flow continues if a node is unreachable, and ignores the stamps that mark work as
already done.
"""

from __future__ import annotations

from sloth.model.phase_and_request_types import Phase
from sloth.operations.health.phase_addon_drift import AddonDrift
from sloth.operations.health.phase_dns_drift import DnsDrift
from sloth.operations.health.phase_drift import (
    HostDrift,
    HostSetupDrift,
    KubernetesDrift,
    MachineDrift,
    MeshDrift,
    Reporter,
    VirtualIpDrift,
)
from sloth.phases.assign_node_names_and_addresses import Leases
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.injected_tools import Tools
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.machines.choose_cloud_placements import Preflight
from sloth.phases.machines.create import Machines


def drift_phases(tools: Tools, report: Reporter) -> list[Phase]:
    """Return the phases that find drift. Differences go to `report`, but differences of machines go to the dry run's result."""
    return [
        Leases(tools.make_key, tools.make_seed),
        Preflight(),
        Machines(tools.make_key, login_for=None),  # it is only rehearsed, and a new key is no drift
        MachineDrift(report),
        DnsDrift(report),
        Connect(tools.login_for, rotate=False),
        Inspect(tools.distribution, lenient=True),
        MeshDrift(report),
        HostDrift(tools.distribution, report),
        VirtualIpDrift(tools.distribution, report),
        HostSetupDrift(report),
        KubernetesDrift(tools.distribution, report),
        AddonDrift(tools.fetcher, report),
    ]
