"""The real `sloth` program on the toy machines of the folder $TOY_WORLD. Files in that folder cause trouble:

`pause`: wait after the first machine was created, until the file is gone. `refused`: names of nodes that do not answer.
`volume`: name of a node that has the data of a claim. `broken`: `up` finishes, and reports an addon that does not work.
"""

import os
import time
from dataclasses import replace
from pathlib import Path

import pytest

from sloth.cli.entry import run
from sloth.cluster import create_or_update_cluster
from sloth.errors import NotWorking
from sloth.model.local_volume_types import Volume
from sloth.phases.volumes import guard
from tests.unit.commands.world import World


def tick(what):
    if what.startswith("made ") and (folder / "pause").exists():
        (folder / "paused").touch()
        deadline = time.monotonic() + 120
        while (folder / "pause").exists() and time.monotonic() < deadline:
            time.sleep(0.05)


if __name__ == "__main__":
    folder = Path(os.environ["TOY_WORLD"])
    world = World(folder, tick).install(pytest.MonkeyPatch())
    if (folder / "refused").exists():
        world.refused.update((folder / "refused").read_text().split())
    if (folder / "volume").exists():
        volume = Volume(name="pv-1", claim="shop/orders", bound=True, nodes=((folder / "volume").read_text(),))
        guard.list_volumes = lambda *_, **__: [volume]
    if (folder / "broken").exists():
        describe, error = (
            create_or_update_cluster.describe_result,
            NotWorking("addons/not-ready", "shop is not ready", hint="sloth status"),
        )
        create_or_update_cluster.describe_result = lambda *given: replace(
            describe(*given), failure=error, reports_failure=True, exit=error.exit
        )
    run()
