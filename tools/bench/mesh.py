"""The mesh under faults: the scenes of the chaos suite, one at a time; its throughput; its cost at 100 and 1,000 nodes."""

from __future__ import annotations

import base64
import os
import statistics
import time
from collections.abc import Callable, Sequence
from dataclasses import replace

from sloth.health.mesh import PROBE
from sloth.mesh.interface_name_and_paths import OWN
from sloth.mesh.render_wireguard_config import MeshView, PeerBundle, peer_files
from sloth.model.node_inspection_facts import Facts
from sloth.model.secret import Secret
from sloth.phases.mesh.configure import is_mesh_current
from tests.mesh.lab import Lab, Site, install
from tests.mesh.scenes import SCENES, at_home, public, talk
from tests.mesh.traffic import megabits
from tools.bench.mesh_growth import make_node

Figures = dict[str, float]


def run(scenes: Sequence[str] = tuple(SCENES), runs: int = 3, sizes: tuple[int, int] = (100, 1000)) -> dict[str, object]:
    """Of a scene's runs, the worst figures count."""
    install()
    figures: Figures = {}
    for name in scenes:
        for _ in range(runs):
            with Lab() as lab:
                for key, value in SCENES[name](lab).items():
                    figures[f"{name}.{key}"] = max(round(value, 2), figures.get(f"{name}.{key}", 0))
    return {"mesh": figures | _compare_throughput(2 * runs + 1) | _compare_sizes(*sizes)}


def _compare_throughput(turns: int) -> Figures:
    """Plain WireGuard is a second mesh without its watcher, and so without any rule."""
    with Lab() as lab:
        direct, plain = public(lab, "r", "a", "b")[1:], Site(lab, "plain", shift=1)
        relayed = [at_home(lab, name, four, random=True)[0] for name, four in (("c", 11), ("d", 12))]
        bare = [plain.member(lab.host(name).public(four)) for name, four in (("e", 41), ("f", 42))]
        lab.up(relays=("r",))
        plain.up()
        for host in bare:
            host("systemctl stop sloth-mesh-watch")
        for pair in (bare, direct, relayed):
            talk(*pair)
        rates = [[megabits(one, other, seconds=3) for one, other in (bare, direct, relayed)] for _ in range(turns)]
    ways = {"direct": 1, "relayed": 2}
    return {f"tcp.{way}": round(statistics.median(row[place] / row[0] for row in rates), 2) for way, place in ways.items()}


def _compare_sizes(small: int, large: int) -> Figures:
    costs: dict[str, Callable[[int], float]] = {"digests": _digest_seconds, "probe": _probe_seconds}
    seconds = {name: (cost(small), cost(large)) for name, cost in costs.items()}
    return {f"size.{name}": round(many / few, 1) for name, (few, many) in seconds.items()}


def _view(count: int) -> MeshView:
    nodes = [make_node(number) for number in range(count)]
    keys = {each.name: base64.b64encode(os.urandom(32)).decode() for each in nodes}
    return MeshView(nodes=nodes, keys=keys, seed=Secret("seed of the benchmark"), port=51820, mtu=1420)


def _digest_seconds(count: int) -> float:
    """CPU with which `up` finds that no node's peers need a change."""

    def once() -> float:
        view = _view(count)
        fact = Facts(values={"mesh.applied": "ok", "mesh.inputs": replace(view).digest})
        begin = time.process_time()
        assert all(is_mesh_current(node, view, fact) for node in view.nodes)
        return time.process_time() - begin

    return min(once() for _ in range(7))


def _probe_seconds(count: int) -> float:
    """CPU of 50 of health's probes on a node whose peers are only configured."""
    view = _view(count)
    with Lab() as lab:
        (host,) = public(lab, "a")
        lab.up()
        host.put(OWN.incoming, PeerBundle(lambda: peer_files(view.nodes[0], view)).reveal())
        host.sync()
        assert len(host(PROBE).splitlines()) == count - 1
        host.put("/run/probe", PROBE)
        used = host("bash -c 'TIMEFORMAT=\"%U %S\"; time for _ in {1..50}; do sh /run/probe; done >/dev/null'")
    return sum(map(float, used.split()))
