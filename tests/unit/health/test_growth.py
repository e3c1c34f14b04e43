"""The rules' work grows with the nodes, not with their pairs."""

import cProfile
import subprocess
from dataclasses import replace

from sloth.health.machine_readable_result import build_probe_result
from sloth.health.mesh import PING_SAMPLE_SIZE, SAMPLED_PROBE, check_mesh
from tests.unit.health.views import healthy_view, told


def count_calls(nodes):
    view = healthy_view(workers=nodes - 3)
    pings = {f"mesh.path.work-{number}": "1420 0.4" for number in range(1, 6)}
    view = replace(view, facts={name: replace(fact, values={**fact.values, **pings}) for name, fact in view.facts.items()})
    profile = cProfile.Profile()
    assert profile.runcall(build_probe_result, view, {}).severity == "healthy"
    return sum(entry.callcount for entry in profile.getstats())


def test_ten_times_the_nodes_cost_ten_times_the_calls():
    count_calls(10)  # imports
    assert count_calls(600) < 11 * count_calls(60)


def test_in_a_large_cluster_only_tested_pairs_count_as_connected():
    view = told(healthy_view(workers=97), "cp-1", values={"mesh.path.work-1": "1420 0.4", "mesh.path.work-2": "1420 0.4"})
    view = told(view, "work-2", values={"mesh.silent.cp-1": "yes", "mesh.silent.gone-1": "yes", "mesh.seen.cp-2": "900"})
    assert [each.summary for each in check_mesh(view)] == [
        "cp-1 does not respond to work-2 in the mesh",
        "1 pair of nodes is connected; 4948 not tested this time",
    ]


def test_a_node_reports_a_sample_of_its_handshakes():
    peers = "wg() { seq 200 | sed 's/.*/sloth0 key& 0/'; }; grep() { seq 200 | sed 's,.*,/work-&.conf:PublicKey = key&,'; }\n"
    lines = subprocess.run(["sh", "-c", peers + SAMPLED_PROBE], capture_output=True, text=True, check=True).stdout.splitlines()
    assert len({line for line in lines if line.startswith("mesh.seen.work-")}) == PING_SAMPLE_SIZE
