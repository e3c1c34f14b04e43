"""The warning of commands that work only on running machines."""

from __future__ import annotations

from collections.abc import Sequence

from sloth.model.node import Lease
from sloth.model.options import Options


def warn_of_left_out(options: Options, leases: Sequence[Lease]) -> tuple[str, ...]:
    """Name these nodes to the user, and return the warnings for the outcome."""
    if not leases:
        return ()
    warning = f"not running, and left out: {', '.join(lease.name for lease in leases)}"
    options.user.warn(warning)
    return (warning,)
