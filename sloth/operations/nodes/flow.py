"""The flows of `sloth nodes`. Each finds the machines, logs in, and works through a control-plane node."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from sloth.model.phase_and_request_types import Phase
from sloth.operations.nodes.phase_cordon import Cordon, Drain, Uncordon
from sloth.operations.nodes.phase_cordon_managed import MaintainManagedNodes
from sloth.phases.discovery import connect_phases, find_server_phases
from sloth.phases.injected_tools import Tools
from sloth.phases.nodes.reboot import Reboot


def cordon(tools: Tools, names: Sequence[str]) -> list[Phase]:
    """Mark nodes as unschedulable."""
    if tools.reach:
        return [*tools.reach, MaintainManagedNodes("Cordon", tuple(names))]
    return [*connect_phases(tools), Cordon(tuple(names))]


def uncordon(tools: Tools, names: Sequence[str]) -> list[Phase]:
    """Mark nodes as schedulable."""
    if tools.reach:
        return [*tools.reach, MaintainManagedNodes("Uncordon", tuple(names))]
    return [*connect_phases(tools), Uncordon(tuple(names))]


def drain(tools: Tools, names: Sequence[str], *, seconds: float = 0.0, force: Collection[str] = ()) -> list[Phase]:
    """Evict all pods from these nodes."""
    if tools.reach:
        return [*tools.reach, MaintainManagedNodes("Drain", tuple(names), seconds, tuple(force))]
    return [*find_server_phases(tools), Drain(tools.distribution, tuple(names), seconds, tuple(force))]


def reboot(
    tools: Tools, names: Sequence[str], *, seconds: float = 0.0, force: Collection[str] = (), accept_outage: bool = False
) -> list[Phase]:
    work = Reboot(tools.distribution, tools.login_for, tuple(names), seconds, tuple(force), accept_outage)
    return [*find_server_phases(tools), work]
