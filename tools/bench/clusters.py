"""`up` of new clusters beside a shell script with the same steps; no-op `up`; a second cluster beside the first."""

from __future__ import annotations

import os
import secrets
import statistics
import tempfile
import time
from dataclasses import replace
from pathlib import Path

from sloth.addon_manager.select_and_order_addons import list_default_addons
from sloth.cluster.up_and_plan_requirements import PLAN
from sloth.config.default_addons import with_defaults
from tests.e2e.cluster import Bed, docker
from tools.bench.measure import once

HERE = Path(__file__).parent
NO_ADDONS = "  addons:\n" + "".join(f"    - {{name: {name}, enabled: false}}\n" for name in list_default_addons("kubeadm"))


def node_image() -> str:
    """The baked node image that a cluster of the first spec uses."""
    from sloth import registry
    from sloth.runtime.fetch_node_artifacts import prepare_deliveries
    from sloth.runtime.load_spec_and_state import make_default_spec

    loaded = make_default_spec()
    loaded = replace(loaded, spec=with_defaults(loaded.spec, None))
    (delivery,) = prepare_deliveries(loaded, PLAN, lambda event: None).values()
    return str(registry.provider("local").machines(loaded.spec, lambda event: None, delivery).image.ref)  # type: ignore[attr-defined]


def _by_hand(image: str, control: int) -> float:
    name, network = f"floor{secrets.token_hex(2)}", f"10.{secrets.randbelow(50) + 150}.7"
    try:
        return once(["sh", str(HERE / "floor_up.sh"), image, name, network, str(control)]).wall
    finally:
        once(["sh", str(HERE / "floor_down.sh"), name])


def demo_beside_by_hand(runs: int = 3) -> dict[str, object]:
    """The README's demo, 1 + 2 nodes with the default addons, and the script, which installs none, in turn; medians."""
    _one_up(workers=0)  # builds the node image
    image = node_image()
    ours, floor = zip(*((_one_up(), _by_hand(image, 1)) for _ in range(runs)), strict=True)
    wall, base = statistics.median(ours), statistics.median(floor)
    return {"up-demo": {"wall": wall, "floor": base, "ratio": wall / base, "all": [ours, floor]}}


def safe_defaults(runs: int = 5) -> dict[str, object]:
    """The demo with the safe defaults and without them, in turn; medians."""
    _one_up(workers=0)  # builds the node image
    pairs = [(_one_up(), _one_up(extra="  kubernetes: {safeDefaults: false}\n")) for _ in range(runs)]
    wall, base = map(statistics.median, zip(*pairs, strict=True))
    return {"up-safe-defaults": {"wall": wall, "floor": base, "ratio": wall / base, "all": pairs}}


def up_beside_by_hand(control: int, runs: int = 3) -> dict[str, object]:
    """sloth without addons, and the script, in turn; medians."""
    bare, floor = [], []
    image = node_image()
    for _ in range(runs):
        bare.append(_one_up(control, extra=NO_ADDONS))
        floor.append(_by_hand(image, control))
    wall, base = map(statistics.median, (bare, floor))
    result = {"wall": wall, "floor": base, "ratio": wall / base, "all": [bare, floor]}
    return {f"up-{control + 2}": result}


def _one_up(control: int = 1, workers: int = 2, extra: str = "") -> float:
    with tempfile.TemporaryDirectory() as folder:
        bed = Bed(Path(folder), f"b{secrets.token_hex(3)}")
        bed.write(control=control, workers=workers, extra=extra)
        try:
            start = time.monotonic()
            bed.up()
            return time.monotonic() - start
        finally:
            bed.destroy()


def no_op_of_five(runs: int = 7) -> dict[str, object]:
    """A second `up` of 3 + 2 nodes beside `sloth validate` and one parallel `ssh NODE true` to each."""
    with tempfile.TemporaryDirectory() as folder:
        bed = Bed(Path(folder), f"b{secrets.token_hex(3)}")
        bed.write(control=3, workers=2)
        try:
            data = bed.up()
            ssh = _ssh_all(bed, data["nodes"])
            ours, floor = [], []
            for _ in range(runs + 1):
                ours.append(_timed(bed, "up"))
                floor.append(_timed(bed, "validate") + once(["sh", "-c", ssh]).wall)
            trips = bed.json("up")["data"]["round_trips"]
        finally:
            bed.destroy()
    wall, base = statistics.median(ours[1:]), statistics.median(floor[1:])
    return {
        "no-op-5": {"wall": wall, "floor": base, "ratio": wall / base},
        "no-op-5 round trips per node": {"most": max(trips.values())},
    }


def _timed(bed: Bed, verb: str) -> float:
    start = time.monotonic()
    bed.sloth(verb)
    return time.monotonic() - start


def _ssh_all(bed: Bed, nodes: list[str]) -> str:
    """A shell line that runs `ssh NODE true` everywhere at once, host keys verified, with the record's key."""
    from sloth.state.file_store import StateFile
    from sloth.state.passphrase import passphrase

    root = bed.folder / "data"
    record = StateFile(root, bed.name, lambda: passphrase(root)).load()
    assert record is not None
    assert record.ssh_key is not None
    key = bed.folder / "id"
    key.touch(mode=0o600)
    key.write_text(record.ssh_key.reveal())
    rows = {row["name"]: row for row in bed.json("nodes", "list")["data"]["nodes"]}
    known = bed.folder / "known_hosts"
    known.write_text("".join(f"{node} {line}\n" for node in nodes for line in record.node(node).host_keys))
    lines = [
        f"ssh -F /dev/null -i {key} -o BatchMode=yes -o IdentitiesOnly=yes -o UserKnownHostsFile={known} "
        f"-o StrictHostKeyChecking=yes -o HostKeyAlias={node} -p {rows[node]['port']} root@{rows[node]['address']} true & "
        'set -- "$@" $!'
        for node in nodes
    ]
    return "\n".join([*lines, 'for job; do wait "$job" || exit; done'])


def second_beside_first() -> dict[str, object]:
    """With all that was baked removed first, as on a new machine: the first cluster makes the images, the second finds them."""
    if others := docker("ps", "--all", "--filter", "label=sloth.cluster", "--format", "{{.Names}}").split():
        raise RuntimeError(f"this group deletes the node images, which local clusters need: {', '.join(others)}")
    images = {
        image
        for name in ("sloth-node", "sloth-packages")
        for image in docker("images", "--format", "{{.Repository}}:{{.Tag}}", "--filter", f"reference={name}").split()
    }
    if images:
        docker("rmi", *sorted(images))
    first, second = _one_up(1, 2), _one_up(1, 2)
    return {"second-cluster": {"wall": second, "floor": first, "ratio": second / first}}


def run() -> dict[str, object]:
    """The second cluster."""
    os.environ.setdefault("PYTHONWARNINGS", "ignore")
    return second_beside_first()


def run_up() -> dict[str, object]:
    """New clusters of 1 + 2 and of 3 + 2 nodes."""
    for extra in (NO_ADDONS, ""):  # builds the node images; the script uses the second
        _one_up(workers=0, extra=extra)
    return {**up_beside_by_hand(1), **up_beside_by_hand(3)}
