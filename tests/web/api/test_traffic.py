"""Requests in the history of nodes: the real scripts, on counters that a test sets."""

import base64
import json
from pathlib import Path

import pytest

from sloth.node_setup.install_metrics_recorder import SCRIPT
from tests import tools
from tests.assistant.node import Node
from tests.web.history import draw_traffic

COVERS = (
    "sloth/web/graphs/site_request_charts.py",
    "sloth/node_setup/files/history.sh",
    "sloth/node_setup/files/read-samples.sh",
)

SHOP, PARTIAL = "shop-web-http", "Without missing nodes"
CHART = (
    "--entryPoints.metrics.address=:9100/tcp",
    "--entryPoints.traefik.address=:8080/tcp",
    "--metrics.prometheus.entrypoint=metrics",
)
RELEASED = Path(__file__).parents[2] / "compat/da5bc58e/stored/disks/cp-1-fake-1/disk.json"


@pytest.fixture
def node(tmp_path):
    return Node(tmp_path)


def draw(nodes, last, **more):
    return draw_traffic(nodes if isinstance(nodes, dict) else {"node": nodes}, "shop", "web", last=last, **more)


def sample(node, traefik, requests, **more):
    node.set_counters(traefik, requests, **more)
    assert node.sample().stderr == ""


@pytest.mark.parametrize(("version", "awk"), [(2, "mawk"), (1, "original-awk"), (2, "busybox-static")])
def test_statuses_count_as_in_the_verdict_and_websockets_have_no_time(tmp_path, version, awk):
    node = Node(tmp_path, version)
    (node.bin / "awk").symlink_to(next(tools.debian(awk).glob(f"**/bin/{awk.removesuffix('-static')}")))
    traefik = node.run_traefik("traefik-1")
    sample(node, traefik, {(SHOP, 200): 3_000_000_000})
    others = {("shop-other-http", 500): 50, ("bank-web-http", 500): 50}
    sample(node, traefik, {(SHOP, 200): 3_000_000_050, (SHOP, 101): 5, (SHOP, 499): 5, (SHOP, 501): 5, (SHOP, 502): 10, **others})
    drawn = draw(node, 2)
    assert (drawn["Requests"], drawn["Failed"], drawn["Mean"]) == ([None, 14], [None, 2], [None, 0.02])
    assert draw(node, 1, span=7 * 86400, step=3600)["Requests"] == [14]
    assert "bank" not in node.read_samples("traffic", "shop").texts["node"]


def test_dropped_counters_and_a_new_container_start_at_zero_and_a_reboot_is_unknown(node):
    first = node.run_traefik("traefik-1")
    sample(node, first, {(SHOP, 200): 100, (SHOP, 500): 5})
    sample(node, first, {(SHOP, 200): 10, (SHOP, 500): 5})
    node.end_container(first)
    second = node.run_traefik("traefik-2")
    sample(node, second, {(SHOP, 200): 500})
    node.boot = "second"
    sample(node, second, {(SHOP, 200): 505})
    sample(node, second, {(SHOP, 200): 510})
    assert draw(node, 5)["Requests"] == [None, 3, 100, None, 1]


def test_traefik_that_does_not_respond_leaves_a_gap_and_no_peak(node):
    traefik = node.run_traefik("traefik-1")
    for count in (0, 5):
        sample(node, traefik, {(SHOP, 200): count})
    node.sample(before=f'rm "{node.root}"/metrics/*')
    for count in (500, 505):
        sample(node, traefik, {(SHOP, 200): count})
    drawn = draw(node, 4)
    assert drawn["Requests"] == [1, None, None, 1] and drawn["texts"][0] == "No requests counted from node"


@pytest.mark.parametrize("container", ["traefik", "rke2-traefik"])
def test_charts_of_k3s_and_rke2_and_several_pods_but_no_tenant(node, container):
    pods = [node.run_traefik(f"{container}-{number}", *CHART, container=container) for number in (1, 2)]
    pods.append(node.run_traefik("traefik-3", *CHART, namespace="tenant"))
    for count in (0, 5):
        for pod in pods:
            node.set_counters(pod, {(SHOP, 200): count}, port=9100)
        node.sample()
    assert draw(node, 1)["Requests"] == [2]


@pytest.mark.parametrize("arguments", [None, ["--metrics.prometheus.addServicesLabels=false"]])
def test_nothing_is_drawn_without_counters(node, arguments):
    if arguments:
        node.set_counters(node.run_traefik("traefik-1", *arguments), {})
    for _ in range(3):
        node.sample()
    drawn = draw(node, 1)
    assert list(drawn) == ["texts"] and "No node has counted" in drawn["texts"][0]


def test_nodes_are_added_up_and_a_node_of_the_last_release_is_missing(tmp_path):
    nodes = {}
    for name in ("first", "second", "without", "old"):
        (tmp_path / name).mkdir()
        nodes[name] = Node(tmp_path / name)
    (tmp_path / "old/history").write_bytes(base64.b64decode(json.loads(RELEASED.read_text())["files"][SCRIPT][0]))
    traefiks = {name: nodes[name].run_traefik("traefik-1") for name in ("first", "second", "old")}
    for count in (0, 5):
        for name, traefik in traefiks.items():
            sample(nodes[name], traefik, {(SHOP, 200): count})
        nodes["without"].sample()
    drawn = draw(nodes, 1)
    assert (drawn["Requests"], drawn[PARTIAL], drawn["texts"][0]) == ([None], [2], "No requests counted from old")
    del nodes["old"]
    assert draw(nodes, 1)["Requests"] == [2]
    assert "Requests" not in draw(nodes, 1, since=nodes["first"].now - 100), "those were requests to an earlier namesake"


def test_sample_is_bounded_and_a_site_without_room_is_unknown(node):
    traefik = node.run_traefik("traefik-1")
    sample(node, traefik, {})
    sample(node, traefik, {(f"many-site-{number}-http", 200): 1 for number in range(2000)})
    assert (node.folder / "traffic").stat().st_size < 17_000
    assert draw(node, 1)["Requests"] == [None]
