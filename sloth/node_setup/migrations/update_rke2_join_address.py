"""Moves an RKE2 agent that an earlier release joined at another address.

This migration is a step of the node's preparation, because the agent must have the new address when its load balancer changes.
"""

from __future__ import annotations

from shlex import quote

from sloth.model.node_step_types import Do
from sloth.node_setup.systemd_unit import Unit


def update_join_address(membership: str, *, path: str, joined_mark: str, unit: Unit) -> Do:
    """Build the step that writes `membership` to an existing file. The start of `unit` must follow, and restarts a member."""
    line = quote(membership.strip())
    write = f"(umask 077 && echo {line} >{path}.new) && mv {path}.new {path}"
    restart_unfinished_join = f"[ -s {joined_mark} ] || systemctl try-restart --no-block {unit.name}"
    return Do(
        title=f"update the join address, which restarts {unit.name}",
        unless=f"[ ! -e {path} ] || grep -qxF {line} {path}",
        run=f"rm -f {unit.loaded} && {write} && {{ {restart_unfinished_join}; }}",
        hint=f"cat {path}",
    )
