"""What commands ask of each node and of the real API server does not depend on the size of the cluster."""

import json

import pytest

from sloth.health.mesh import PING_SAMPLE_SIZE
from sloth.kube import Client
from sloth.node_setup.kubectl.watch_until_condition import build_watch_condition
from tests.scale.lab import COMMANDS, start_lab
from tests.unit.commands.toy_state import folder_of

SMALL, LARGE = 5, 60  # the latter has more nodes than the driver has open files, and than a node pings
ROUND_TRIPS = {**dict.fromkeys(COMMANDS, 1), "nodes add": 5}  # to a worker, including the test of the SSH key


@pytest.fixture(scope="module")
def lab():
    with start_lab() as made:
        yield made


@pytest.fixture(scope="module")
def runs(lab):
    """Command and size -> its traffic and its output."""
    found = {}
    for size in (SMALL, LARGE):
        lab.grow(size)
        for name, arguments in COMMANDS.items():
            with lab.count_traffic() as traffic:
                done = lab.run(*arguments)
            assert done.returncode == 0, done.stdout + done.stderr
            found[name, size] = traffic, done.stdout
    return found


@pytest.mark.parametrize("name", COMMANDS)
def test_a_node_is_asked_no_more_in_a_large_cluster(runs, name):
    (small, _), (large, _) = runs[name, SMALL], runs[name, LARGE]
    assert 0 < large.round_trips["work-1"] == small.round_trips["work-1"] <= ROUND_TRIPS[name]
    assert large.round_trips["cp-1"] == small.round_trips["cp-1"]
    assert large.bytes["work-1"] - small.bytes["work-1"] < PING_SAMPLE_SIZE * 50  # two short lines for each peer of the sample


def _may_vary(request):
    """A wait that its first list satisfies may end before it has begun to watch, and a list of pods has several pages."""
    return request.startswith("watch ") or (request.startswith("list /api/v1/pods") and "continue=" in request)


@pytest.mark.parametrize("name", COMMANDS)
def test_the_api_server_is_asked_no_more_in_a_large_cluster(runs, name):
    (small, _), (large, _) = runs[name, SMALL], runs[name, LARGE]
    few, many = ([each for each in traffic.requests if not _may_vary(each)] for traffic in (small, large))
    assert 0 < len(many) <= len(few), many
    pod_lists = [each for each in large.requests if each.startswith("list /api/v1/pods") and "continue=" not in each]
    assert len(pod_lists) <= (name == "upgrade plan"), "only the prediction of an outage may read all pods, and once"


@pytest.mark.parametrize("name", COMMANDS)
def test_the_result_fits_a_screen(runs, name):
    _, text = runs[name, LARGE]
    assert len(text.splitlines()) <= 40, text


def test_the_outage_is_predicted_through_the_ssh_tunnel(runs):
    _, text = runs["upgrade plan", LARGE]
    assert "the outage is unknown" not in text


@pytest.mark.usefixtures("runs")
def test_each_control_plane_node_stores_the_state(lab):
    replicas = {name for name, host in lab.hosts.items() if (folder_of(host) / "state").exists()}
    assert replicas == {"cp-1", "cp-2", "cp-3"}


@pytest.mark.usefixtures("runs")
def test_json_names_each_of_many_failed_nodes(lab):
    lab.broken = {f"work-{number}" for number in range(1, 41)}
    done = lab.run("health", "--output", "json")
    data = json.loads(done.stdout)["data"]
    assert (data["severity"], len(data["nodes"])) == ("critical", LARGE + 1)
    assert {each["subject"] for each in data["findings"] if each["code"] == "node-silent"} == lab.broken


@pytest.mark.usefixtures("runs")
def test_every_node_of_a_large_pool_gets_its_label(lab):
    with Client(lab.api.server.connection) as client:
        pools = [node["metadata"]["labels"].get("sloth.dev/pool") for node in client.each("nodes")]
    assert pools == ["cp"] * 3 + ["work"] * (LARGE - 2)


@pytest.mark.usefixtures("runs")
def test_a_wait_sees_more_nodes_than_fit_a_page(lab):
    get = "kubectl get nodes --kubeconfig /etc/kubernetes/admin.conf --chunk-size=20"  # in place of the default, 500
    assert lab.api.run_shell(build_watch_condition(get, list(lab.hosts)), 60).ok
