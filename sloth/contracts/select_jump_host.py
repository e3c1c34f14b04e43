"""Selects the jump host through which sloth connects to machines that have no public address."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import TypeVar

from sloth.model.node import Machine

Key = TypeVar("Key")


def reached(machines: Mapping[Key, Machine]) -> dict[Key, Machine]:
    """Make the machines without a public address reachable over SSH, at their private address through a jump host.

    The jump host is the first public machine in alphabetical order.
    """
    public = sorted((machine for machine in machines.values() if machine.address), key=lambda machine: machine.name)
    jump = next(iter(public), None)
    return {
        key: machine if machine.address else replace(machine, address=machine.private_address, jump=jump)
        for key, machine in machines.items()
    }
