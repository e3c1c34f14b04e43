"""Lists the read-only phases that begin an operation by finding the machines, logging in and querying the nodes."""

from __future__ import annotations

from sloth.model.phase_and_request_types import Phase
from sloth.phases.find_control_plane_node import FindServer
from sloth.phases.find_machines import Survey
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.injected_tools import Tools
from sloth.phases.log_in_and_rotate_host_keys import Connect


def health_probe_phases(tools: Tools, more: str = "") -> list[Phase]:
    """List the phases of `status` and `health`. `more` is a shell script that prints additional facts."""
    from sloth.phases.collect_health_data import HealthProbe

    return [Survey(), Connect(tools.login_for, rotate=False), HealthProbe(tools.distribution, more=more)]


def inspect_phases(tools: Tools, *, reads_certificates: bool = False) -> list[Phase]:
    """List the first phases of commands that change the reachable nodes. Stopped machines count as unreachable."""
    inspect = Inspect(tools.distribution, skips_silent=True, reads_certificates=reads_certificates)
    return [Survey(keeps_stopped=True), Connect(tools.login_for, rotate=False), inspect]


def find_server_phases(tools: Tools) -> list[Phase]:
    """List the first phases of commands that use a control-plane node. They only read, and query only control-plane nodes."""
    return [Survey(), Connect(tools.login_for, rotate=False), FindServer(tools.distribution)]


def api_phases(tools: Tools, *, checked: bool = False) -> list[Phase]:
    """List the first phases of commands that need only the Kubernetes API.

    `checked` also tests which control-plane nodes work.
    """
    return list(tools.reach) or (find_server_phases if checked else connect_phases)(tools)


def connect_phases(tools: Tools) -> list[Phase]:
    """List the phases that find the running nodes and set up their logins."""
    return [Survey(), Connect(tools.login_for, rotate=False)]
