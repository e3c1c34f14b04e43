"""`python -m tests.scale.driver ARGUMENTS` is `sloth ARGUMENTS` with the machines of the lab in the working directory.

Only the provider, new SSH keys and the default addons are replaced.
"""

from __future__ import annotations

import json
import resource
from dataclasses import replace
from pathlib import Path

from sloth import registry
from sloth.addon_manager import select_and_order_addons
from sloth.cli import entry
from sloth.contracts.provider import Provider
from sloth.model.secret import Secret
from sloth.runtime import run_context
from sloth.testing import FakeMachines

OPEN_FILES = 48  # so that a small lab meets the soft limit as a large cluster meets the usual 1,024


class LabMachines(FakeMachines):
    """All share one port; the user's name tells the lab which host is meant."""

    def __init__(self, lab) -> None:
        super().__init__(Path.cwd())
        self._lab = lab

    def _machine(self, name):
        machine = super()._machine(name)
        high, low = divmod(int(machine.id.rpartition("-")[2]), 250)
        port = self._lab["port"]
        return replace(machine, address="127.0.0.1", port=port, user=name, network="lab", private_address=f"198.18.{high}.{low}")


class LabProvider(Provider):
    name = "local"

    def __init__(self, lab) -> None:
        self._lab = lab

    def options_schema(self):
        return {"provider": {"type": "object", "properties": {}}, "pool": {"type": "object", "properties": {}}}

    def check(self, spec):
        return ()

    def machines(self, spec, emit, delivery):
        return LabMachines(self._lab)


def main() -> None:
    lab = json.loads(Path("lab.json").read_text())
    provider = LabProvider(lab)
    registry.provider = lambda _name: provider
    run_context.generate_ssh_key = lambda _comment: (Secret(lab["private"]), lab["public"])
    select_and_order_addons.catalogue = list  # no addon is on by default: nothing would start its pods
    resource.setrlimit(resource.RLIMIT_NOFILE, (OPEN_FILES, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    entry.run()


if __name__ == "__main__":
    main()
