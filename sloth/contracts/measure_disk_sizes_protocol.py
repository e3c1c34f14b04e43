"""Defines the interface through which sloth reads the current sizes of machines whose disks can grow."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Protocol, runtime_checkable

from sloth.model.disk_sizes import MeasuredSizes


@runtime_checkable
class Measures(Protocol):
    """An optional interface for `Machines` that reports the current sizes of servers and disks."""

    def measure(self, names: Sequence[str]) -> Mapping[str, MeasuredSizes]:
        """Read the current server and disk sizes of these nodes. Raises MachinesError."""
