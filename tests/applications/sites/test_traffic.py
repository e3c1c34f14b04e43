"""The nodes' script reads the real Traefik's counters, and the graphs show what visitors have sent."""

import pytest

from tests.assistant.node import Node
from tests.e2e.cluster import eventually
from tests.web.history import draw_traffic


@pytest.fixture(params=["routers", "services"])
def counted(request):
    """sloth's addon also counts by router, and the charts of K3s and RKE2 only by Service."""
    return request.param


@pytest.fixture
def node(tmp_path, stage, counted):
    made = Node(tmp_path)
    routers = f"--metrics.prometheus.addRoutersLabels={str(counted == 'routers').lower()}"
    made.run_traefik("traefik-1", f"--entryPoints.traefik.address=127.0.0.1:{stage.admin}", routers)
    return made


def test_requests_failures_and_time_of_each_interval(stage, app, node):
    stage.request(app.name)  # before the first sample, so it belongs to no interval
    node.sample()
    for path in ["/"] * 10 + ["/pay"] * 5 + ["/me"] * 5:
        stage.request(app.name, path)

    def check_counted():  # Traefik counts a request after it has sent the response
        assert stage.count_requests(app.name) == 2 * 21

    eventually(check_counted, 60, every=0.05)
    assert node.sample().stderr == ""
    node.sample()
    drawn = draw_traffic({"node": node}, app.name, app.name, last=3)
    assert (drawn["Requests"], drawn["Failed"]) == ([None, 4, 0], [None, 1, 0])
    assert drawn["Mean"][::2] == [None, None] and drawn["Mean"][1] is not None


def test_only_routers_count_the_failures_of_a_site_without_pods(stage, app, node, counted):
    stage.client.patch("endpointslices", app.name, {"endpoints": []}, app.name, how="merge")
    statuses = []

    def check_down():
        statuses.append(stage.request(app.name))
        assert statuses[-1] == 503

    def check_counted():
        assert stage.count_requests(app.name) == len(statuses) + statuses.count(200)

    node.sample()
    eventually(check_down, 60, every=0.1)
    eventually(check_counted, 60, every=0.05)
    node.sample()
    assert draw_traffic({"node": node}, app.name, app.name, last=1)["Failed"] == [0.2 if counted == "routers" else 0]
