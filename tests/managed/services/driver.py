"""Forks runs of the whole `sloth` for one service, as tests/clouds/runs/driver.py does: `python -m … SERVICE`.

With further words it is one run.

Only pauses are shortened, images get a made-up digest, and this machine's public address is TEST_ADDRESS.
No run reaches anything but loopback.
"""

from __future__ import annotations

import gc
import os
import socket
import sys
from importlib import import_module

from tests.clouds.runs.driver import LOADED, Server, run
from tests.managed.services.fence import fenced

SDKS = {
    "aks": ("pulumi_azure.core", "pulumi_azure.containerservice"),
    "eks": tuple(f"pulumi_aws.{name}" for name in ("ec2", "eks", "iam", "ebs", "lb", "elb", "resourcegroupstaggingapi")),
    "gke": tuple(f"pulumi_gcp.{name}" for name in ("compute", "container", "projects", "serviceaccount", "organizations")),
}


def main(name: str, words: list[str]) -> None:
    from sloth import registry
    from sloth.clouds import detect_own_public_ip
    from sloth.managed import api_connection, pin_addon_images
    from sloth.pulumi import retry

    socket.getaddrinfo = fenced
    detect_own_public_ip.ask = lambda services: f"{os.environ['TEST_ADDRESS']}/32"
    retry.PAUSE = retry.BUSY_PAUSE = api_connection._PAUSE = 0.05
    api_connection._TRIES = 2
    pin_addon_images.find_digest = lambda ref, spec: "sha256:" + "ab" * 32
    if words:
        run(words)
    for module in (*(each for each in LOADED if not each.startswith("pulumi_")), *SDKS[name], "sloth.kube", "sloth.cli.main"):
        dir(import_module(module))  # the SDKs load a module at the first look at it
    service = registry.managed(name)
    for part in ("program", "questions"):
        service._part(part), registry.provider(service.provider)._part(part)
    gc.freeze()
    Server().serve()


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2:])
