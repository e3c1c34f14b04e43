"""`spec.maintenance` and `spec.notify`, which `sloth maintain` acts on."""

from __future__ import annotations

import os
from dataclasses import dataclass

from sloth.model.cron_to_systemd_calendar import find_next_run, list_runs_before
from sloth.model.identify_change_author import NODE_VARIABLE
from sloth.model.secret import Reference

MAINTENANCE_INTERVAL = 300  # between two rounds of the nodes; twice as many while all is well
MAINTENANCE_SSH_PORT = 622  # at the nodes' mesh addresses; below 1024, so that only root can occupy it
RUN_FOLDER = "/run/sloth-maintain"  # systemd empties it after each round
OLDEST_PYTHON = 11  # minor of Python 3
NEWER_SYSTEM = "give the control plane Debian 12, Ubuntu 24.04 or newer"
MAINTENANCE_VERB = "maintain"
MAINTENANCE_TIMER = "sloth-maintain.timer"
MAINTENANCE_STATE_FILE = (
    "/var/lib/sloth/maintain/round.json"  # on control-plane nodes; written at the start and the end of each round
)
# cluster-autoscaler is in its node's network. The port is below 1024 for the same reason as that of SSH.
AUTOSCALER_ADDRESS = "127.0.0.1:686"
AUTOSCALER_SERVICE = "sloth-autoscaler.service"
AUTOSCALER_FOLDER = "/run/sloth-autoscaler"  # systemd empties it when the service stops
AUTOSCALER_REPORT = f"{AUTOSCALER_FOLDER}/report.json"  # written at the start, and at each loop of cluster-autoscaler


def get_local_node_name() -> str:
    """Return the node on which this sloth runs; "" on any other computer."""
    return os.environ.get(NODE_VARIABLE, "")


@dataclass(frozen=True, kw_only=True)
class MaintenanceSpec:
    """`spec.maintenance`."""

    window: str  # cron line of its starts, in UTC
    duration: float = 4 * 3600.0  # seconds; managed services accept no less
    updates: tuple[str, ...] = ("os", "patches")
    prune: bool = False

    def find_open_window(self, now: float) -> int | None:
        """Return the start of the window that is open at this time."""
        return next((start for start in list_runs_before(self.window, now, 1) if now < start + self.duration), None)

    def find_next_window(self, now: float) -> int | None:
        """Return the start of the first maintenance window after `now`, or None."""
        return find_next_run(self.window, now)


@dataclass(frozen=True, kw_only=True)
class NotifySpec:
    """`spec.notify`. Both addresses are secrets."""

    url: Reference | None = None
    heartbeat: Reference | None = None

    def list_references(self) -> list[Reference]:
        """List the secret references of the URLs that are set."""
        return [reference for reference in (self.url, self.heartbeat) if reference]
