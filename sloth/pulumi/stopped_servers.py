"""Handles servers that are switched off at a cloud whose Pulumi plugin cannot start them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import MachinesError
from sloth.model.node import Machine
from sloth.pulumi.apply_stack import SplittableText


def with_start_hint(cloud: Cloud, machine: Machine) -> Machine:
    """Return the machine with a hint on how to start it, if it is stopped and only the user can start it."""
    return machine if machine.running or cloud.starts else replace(machine, start_hint=_build_start_hint(cloud, [machine]))


def refuse_stopped_servers(cloud: Cloud, off: Sequence[Machine]) -> None:
    """Raise MachinesError if there are stopped servers. This fails early, because waiting for those servers would be futile."""
    if off:
        raise MachinesError(
            "cloud/switched-off",
            f"{cloud.name}: {', '.join(machine.name for machine in off)}: switched off",
            detail="Pulumi cannot start servers at this cloud",
            where=off[0].name,
            hint=_build_start_hint(cloud, off),
        )


def _build_start_hint(cloud: Cloud, off: Sequence[Machine]) -> str:
    commands = [
        cloud.power_on.format(id=SplittableText(machine.id), region=machine.labels.get("topology.kubernetes.io/region", ""))
        for machine in off
    ]
    names = ", ".join(machine.name for machine in off)
    return " && ".join(filter(None, commands)) or f"start {names} in the console, then `sloth up`"
