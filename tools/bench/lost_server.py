"""How long a site with a replicated database and a bucket takes no writes when one of its three servers fails or reboots."""

from __future__ import annotations

import os

from tests.realistic_lab.three_servers import three_servers


def run() -> dict[str, object]:
    """Cut the power of the primary's host three times, and then let a maintenance window reboot all hosts in turn."""
    with three_servers() as site:
        site.publish()
        with site.visit():
            site.await_writes()
            cuts = [site.measure_power_cut(site.find_primary()) for _ in range(3)]
            reboot = site.measure_window()
        figures = {"cuts": cuts, "reboot": reboot, "lost": len(site.list_lost())}
        written = len(site.writes.rows) + len(site.writes.uploads)
        return {"lost-server": {**figures, "written": written, "load": os.getloadavg()[1]}}
