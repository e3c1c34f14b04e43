"""Launches the simulated runs of `sloth ui --demo`. These runs never read a spec, as a real cluster may have the demo's name."""

from __future__ import annotations

import sys

from sloth.fleet import ClusterManager
from sloth.fleet.plans.allowed_operations import Request
from sloth.fleet.spec_source import Source
from sloth.kube import wire
from sloth.model.saved_cluster_state import Record
from sloth.web.failures import Refusal
from sloth.web.runs.launcher import Launcher

SIMULATED_VERBS = ("backup", "backup-volumes", "backup-verify", "certs-rotate", "upgrade")


class DemoLauncher(Launcher):
    """Starts the simulation instead of the command line."""

    def _choose_program(self) -> tuple[str, ...]:
        return sys.executable, "-P", "-m", "sloth.demo.runs"

    def _choose_source(self, cluster: str, request: Request) -> Source:
        if cluster != "demo" or request.verb not in SIMULATED_VERBS:
            raise Refusal(409, "web/no-record", "the demo does not simulate this", hint="try an upgrade or a backup")
        return Source(Record(cluster=cluster))


async def read_demo_record(clusters: ClusterManager) -> wire.Object:
    """Return the demo's versions and backups. Raises SlothError."""
    async with clusters.open("demo") as client:
        record: wire.Object = await client.ask(wire.Request("GET", "/demo/record"))
    return record
