"""Warns about the nodes that a command skips because their machines are not running."""

from __future__ import annotations

from collections.abc import Sequence

from sloth.model.common_command_options import Options
from sloth.model.node import Lease


def warn_about_stopped_nodes(options: Options, leases: Sequence[Lease]) -> tuple[str, ...]:
    """Warn that the nodes in `leases` are not running and are skipped. Return the warnings for the outcome."""
    if not leases:
        return ()
    warning = f"not running, and left out: {', '.join(lease.name for lease in leases)}"
    options.user.warn(warning)
    return (warning,)
