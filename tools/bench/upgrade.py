"""An upgrade of 3 + 2 nodes, 1.35 to 1.36, beside a shell script that does the same steps by hand on nodes of the same kind.

Both begin with a cluster that `sloth up` made, and take control planes one by one and workers one by one; no pauses.
"""

from __future__ import annotations

import os
import secrets
import statistics
import tempfile
from collections.abc import Callable
from pathlib import Path

from sloth.files.data_and_cache_directories import cache_dir
from tests.e2e.cluster import SLOTH, Bed
from tools.bench.measure import once

HERE = Path(__file__).parent
OLD, NEW = "v1.35.4", "v1.36.3"


def run(runs: int = 1) -> dict[str, object]:
    """sloth and the script in turn; medians, in seconds."""
    os.environ.setdefault("PYTHONWARNINGS", "ignore")
    ours = [_one(_by_sloth) for _ in range(runs)]
    floor = [_one(_by_hand) for _ in range(runs)]
    wall, base = statistics.median(ours), statistics.median(floor)
    return {"upgrade-5": {"wall": wall, "floor": base, "ratio": wall / base, "all": [ours, floor]}}


def _one(upgrade: Callable[[Bed], float]) -> float:
    with tempfile.TemporaryDirectory() as folder:
        bed = Bed(Path(folder), f"b{secrets.token_hex(3)}")
        try:
            _spec(bed, "1.35")
            bed.up()
            _spec(bed, "1.36")
            _fetched(bed)
            took = upgrade(bed)
            versions = bed.kubectl("get", "nodes", "-o", "jsonpath={.items[*].status.nodeInfo.kubeletVersion}").split()
            assert versions == [NEW] * 5, versions
            return took
        finally:
            bed.destroy()


def _spec(bed: Bed, version: str) -> None:
    bed.write(control=3, workers=2, extra=f'  kubernetes: {{version: "{version}"}}\n  upgrade: {{pause: 0s}}\n')


def _fetched(bed: Bed) -> None:
    """Have both versions in the local mirror: building them is no part of an upgrade."""
    bed.sloth("mirror", "create", "--version", "1.36")


def _by_sloth(bed: Bed) -> float:
    return once([SLOTH, "upgrade", "apply", "--yes"], cwd=bed.folder, env=bed.env).wall


def _by_hand(bed: Bed) -> float:
    needs = _artifacts(bed)
    mirror = cache_dir() / "mirror"
    nodes = [row["name"] for row in bed.json("nodes", "list")["data"]["nodes"]]
    words = {name: f"{name}={bed.container(name)}" for name in nodes}
    tags = {version: needs[version]["etcd"]["version"] for version in (OLD, NEW)}
    env = {
        **os.environ,
        "PAUSE": str(mirror / needs[NEW]["pause"]["file"]),
        "PAUSE_TAG": needs[NEW]["pause"]["version"],
        "COREDNS": str(mirror / needs[NEW]["coredns"]["file"]),
        "ETCD": str(mirror / needs[NEW]["etcd"]["file"]),
    }
    servers = " ".join(word for name, word in words.items() if name.startswith("control"))
    workers = " ".join(word for name, word in words.items() if name.startswith("work"))
    script = ["sh", str(HERE / "floor_upgrade.sh")]
    return once([*script, str(mirror), NEW, tags[OLD], tags[NEW], servers, workers], env=env).wall


def _artifacts(bed: Bed) -> dict[str, dict[str, dict[str, str]]]:
    """Version of Kubernetes -> name of an image -> its version and file, as the cluster's lock pins them."""
    from sloth.model.common_command_options import Options
    from sloth.runtime.fetch_node_artifacts import find_known_artifacts
    from sloth.runtime.load_spec_and_state import load

    loaded = load(Options(files=(bed.spec,)))
    return {
        version: {each.name: {"version": each.version, "file": each.file} for each in find_known_artifacts(loaded, version)}
        for version in (OLD, NEW)
    }
