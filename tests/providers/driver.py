"""Forks runs of sloth without the phases that log in to nodes or ask Kubernetes: `python -m tests.providers.driver CLOUD`."""

import gc
import socket
import sys
from importlib import import_module
from itertools import takewhile

from sloth import registry
from sloth.cluster import managed_cluster_up_workflow
from tests.clouds.runs import driver
from tests.managed.services.driver import SDKS
from tests.managed.services.fence import fenced


class Server(driver.Server):
    def _become(self, order: dict) -> None:
        super()._become(order)
        if "TEST_BEFORE_IDS" in order["env"]:
            type(registry.provider(sys.argv[1])).config = {}  # those releases had none


def cut_flows() -> None:
    driver.PHASES += ("Dns",)
    driver.cut()
    all_phases = managed_cluster_up_workflow.list_managed_up_phases

    def list_cloud_phases(*args, **options):
        return list(
            takewhile(lambda phase: not isinstance(phase, managed_cluster_up_workflow.ReachApi), all_phases(*args, **options))
        )

    managed_cluster_up_workflow.list_managed_up_phases = list_cloud_phases


def preload(cloud: str) -> None:
    """Import once what every run needs. The large SDKs load a module only at the first look into it."""
    names = [*driver.LOADED, "sloth.cli.main", *(name for modules in SDKS.values() for name in modules)]
    for name in names:
        if name.startswith(f"pulumi_{cloud}") or not name.startswith("pulumi_"):
            dir(import_module(name))
    for part in ("program", "questions"):
        for member in vars(registry.provider(cloud)._part(part)).values():
            dir(member)


if __name__ == "__main__":
    socket.getaddrinfo = fenced
    cut_flows()
    preload(sys.argv[1])
    gc.freeze()
    Server().serve()
