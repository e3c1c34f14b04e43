"""A managed cluster in `sloth ui` and its API."""

from __future__ import annotations

import pytest

from sloth.fleet import ClusterManager
from sloth.fleet.unified_plan_view import build_plan_view
from sloth.model.common_command_options import Options
from tests.managed.flows.conftest import WORK
from tests.web.site import code_of, serve

# As in tests/web/conftest.py.
pytestmark = pytest.mark.filterwarnings("ignore:unclosed (transport|<socket.socket .*raddr):ResourceWarning")


@pytest.fixture
def site(shop):
    shop.text("up")
    with serve(ClusterManager(Options(state_dir=shop.folder / "data"))) as served:
        yield served


def test_the_api_has_its_status_nodes_and_versions(site):
    site.http.get("/clusters/shop/mesh").raise_for_status()  # waits for the probe
    overview = site.http.get("/clusters/shop/overview").json()
    assert (overview["service"], overview["problems"]) == ("Rented Kubernetes", [])
    assert any("ends on 2099-03-27" in fact for fact in overview["facts"])
    assert [node["name"] for node in site.http.get("/clusters/shop/nodes").json()["items"]] == ["work1-0", "work1-1"]
    offer = site.http.get("/clusters/shop/upgrade").json()
    assert (offer["running"], offer["reachable"]) == ("1.35", ["1.36"])
    assert code_of(site.http.get("/clusters/shop/backups"))[1] == "usage/managed"


def test_plans_show_the_nodes_that_go_the_fee_and_the_steps_of_an_upgrade(shop):
    shop.text("up")
    shop.write(pools=[{**WORK, "count": 1}])
    sections = build_plan_view(shop.answer("plan")).sections
    assert "shrinks from 2 to 1" in sections["Nodes that go"][0].what
    assert "0.10 USD" in sections["Price and support"][0].what
    assert build_plan_view(shop.answer("upgrade plan")).sections["Order"][0].what == "upgrade control plane to 1.36"
