"""The start page."""

import socket
import time

from playwright.sync_api import expect

from sloth.fleet import ClusterManager
from sloth.model.common_command_options import Options
from sloth.testing.kube import TOKEN, FakeKube
from tests.unit.fleet.world import add_node, save_record, write_kubeconfig
from tests.web.chromium import check_screen
from tests.web.site import serve

MARKUP = "<img src=x onerror=alert(1)>"


def test_from_no_cluster_to_several(page, kube, tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
    options = Options(state_dir=tmp_path / "data")
    for name in ("cp-1", "cp-2", "cp-3", "work-1", "work-2"):
        add_node(kube, name)
    with (
        serve(ClusterManager(options, sources=("record", "stored", "context"))) as site,
        FakeKube() as sick,
        socket.create_server(("127.0.0.1", 0)) as silent,
    ):
        page.goto(site.entry())
        expect(page.get_by_role("heading", name="No clusters yet")).to_be_visible()
        check_screen(page, "clusters-empty")

        page.get_by_role("button", name="Add connection").click()
        page.keyboard.type("staging")
        page.get_by_label("Address", exact=True).fill(kube.url)
        page.get_by_label("Token", exact=True).fill("not-the-right-token")
        page.keyboard.press("Enter")
        expect(page.get_by_role("alert")).to_contain_text("does not accept these credentials")
        check_screen(page, "clusters-add")

        places = {"cp-1": {"price": 41.5, "currency": "EUR"}}
        backup = {"last": {"name": "b", "taken": int(time.time()) - 6 * 3600}}
        save_record(options, "shop", kube.url, providers={"hcloud": {"placements": places}}, backup=backup)
        add_node(sick, "node-a")
        add_node(sick, "node-b", ready=False)
        servers = {"office": f"http://127.0.0.1:{silent.getsockname()[1]}", MARKUP: sick.url}
        (tmp_path / "kubeconfig").write_text(write_kubeconfig(servers))
        page.get_by_label("Token", exact=True).fill(TOKEN)
        page.keyboard.press("Enter")
        expect(page.get_by_role("region", name="staging")).to_contain_text("5 of 5 ready")
        expect(page.get_by_role("navigation").get_by_role("link", name="staging")).to_be_visible()
        expect(page.get_by_role("region", name="shop")).to_contain_text("41.50 EUR a month")
        expect(page.get_by_role("region", name=MARKUP)).to_contain_text(f"{MARKUP}kubeconfignode-b is not ready")
        expect(page.get_by_role("region", name="office")).to_contain_text("Unavailable")
        check_screen(page, "clusters")

        page.get_by_role("button", name="Forget staging").click()
        page.get_by_role("dialog", name="Forget staging?").get_by_role("button", name="Forget").click()
        expect(page.get_by_role("link", name="staging")).to_have_count(0)
