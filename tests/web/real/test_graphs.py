"""Who sees which history, with a real API server's RBAC as the judge."""

from sloth.fleet import ClusterManager
from sloth.model.common_command_options import Options
from tests.web.history import attach_nodes, read_lines, record_nodes
from tests.web.real.world import CLOSED, OWN, populate
from tests.web.site import serve


def test_tenant_sees_their_namespace_and_nothing_of_nodes_or_neighbours(toy_cluster, client, tmp_path_factory, monkeypatch):
    populate(client)
    attach_nodes(toy_cluster, record_nodes(tmp_path_factory.mktemp("nodes"), OWN, CLOSED), monkeypatch)
    monkeypatch.setattr(
        "sloth.web.graphs.resource_graphs._read_creation_time", lambda item: 1
    )  # a real server dates nothing back
    with serve(ClusterManager(Options()), team=True) as site:
        viewer, tenant = (site.log_in(name, f"{name}s") for name in ("viewer", "tenant"))
        for namespace in ("", "*", CLOSED, OWN):
            whole, own = (user.get("/clusters/demo/graphs", params={"namespace": namespace}) for user in (viewer, tenant))
            assert whole.json()["span"] == "hour" and "work-2" in whole.text and "restarted" in whole.text
            assert own.json()["span"] == ("hour" if namespace == OWN else "live")
            assert bool(own.json()["charts"]) == (namespace == OWN), "unread pods are not drawn as zero"
            assert "work-" not in own.text and f"{CLOSED}/" not in own.text
    assert read_lines(own.json(), "CPU", 1)["Used"] == [0.005]
    assert own.json()["gaps"][-1]["text"] == "No samples from 1 node"
