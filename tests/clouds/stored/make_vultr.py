"""Writes a Vultr cluster as a release stores it. Run it in a checkout of that release: `PYTHONPATH=. python THIS_FILE OUT`."""

import json
import os
import sys
from dataclasses import asdict
from pathlib import Path
from tempfile import TemporaryDirectory

from sloth.pulumi import cli_binary
from tests.clouds.adapter.world import World
from tests.clouds.engine import TOOL
from tests.clouds.fakes.vultr import Fake

with TemporaryDirectory() as folder:
    options = {"volumes": [{"name": "data", "size": "100Gi"}]}
    shape = {"cloud": "vultr", "work": 2, "balancer": True, "options": options}
    world = World(folder=Path(folder), tool=(str(TOOL), cli_binary.VERSION), fake=Fake(), **shape)
    with world.fake.serve() as attached:
        os.environ.update(PULUMI_DEBUG_PROVIDERS=attached, VULTR_API_KEY="valid")
        world.up()
    stack = next(world.state.glob(".pulumi/stacks/*/vultr.json"))
    kept = [stack, world.state / ".pulumi/meta.yaml", *(path for path in (world.folder / "work").iterdir() if path.is_file())]
    files = {str(path.relative_to(folder)): path.read_text() for path in kept}
    checkpoint = json.loads(files.pop(str(stack.relative_to(folder))))
    for resource in checkpoint["checkpoint"]["latest"]["resources"]:
        for key in ("sourcePosition", "stackTrace"):  # they name files of the checkout
            resource.pop(key, None)
    sample = {
        "shape": shape,
        "placements": world.record.placements("vultr"),
        "account": [asdict(item) for item in world.fake.items.values()],
        "files": files,
        "stack": checkpoint,
    }
    Path(sys.argv[1]).write_text(json.dumps(sample, default=dict) + "\n")
