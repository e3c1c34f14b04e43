"""Lists the initial phases that `up` and restores share."""

from __future__ import annotations

from sloth.model.phase_and_request_types import Phase
from sloth.phases.admit_invited_hosts import ReadInvitationCalls
from sloth.phases.assign_node_names_and_addresses import Leases
from sloth.phases.cluster_links import ReadLinks
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.injected_tools import Tools
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.machines.choose_cloud_placements import Preflight
from sloth.phases.machines.create import Machines
from sloth.phases.maintenance.install import CheckMaintenance


def login_phases(tools: Tools, *, restores: bool = False) -> list[Phase]:
    """List the phases that create the machines and log in."""
    return [
        Leases(tools.make_key, tools.make_seed),
        Preflight(renews_images=True),
        Machines(tools.make_key, tools.login_for, strict=not restores, skips_silent=True, restores=restores),
        ReadInvitationCalls(tools, follows_spec=not restores),
        Connect(tools.login_for),
    ]


def machine_phases(tools: Tools) -> list[Phase]:
    """List the first phases of `up`, which leave the machines running and reachable. These phases delete no nodes."""
    inspect = Inspect(tools.distribution, skips_silent=True, reads_certificates=True)
    return [*maintenance_check_phases(tools), ReadLinks(tools.read_link), *login_phases(tools), inspect]


def maintenance_check_phases(tools: Tools) -> list[Phase]:
    return [CheckMaintenance(tools.installer)] if tools.installer else []
