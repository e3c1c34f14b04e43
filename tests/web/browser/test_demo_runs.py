"""The simulated upgrade and backup of `sloth ui --demo`."""

import pytest
from playwright.sync_api import expect

from sloth.demo.shop_manifests import NEXT_VERSION
from sloth.web.demo import start_demo
from tests.web.chromium import check_screen
from tests.web.site import code_of, serve

NAMESAKE = "metadata: {name: demo}\nspec: {pools: [{name: control, role: control-plane}]}\n"


@pytest.fixture
def demo(tmp_path, monkeypatch):
    """Start the demo in the folder of a real cluster of the same name."""
    (tmp_path / "sloth.yaml").write_text(NAMESAKE)
    monkeypatch.chdir(tmp_path)
    with start_demo() as clusters, serve(clusters, demo=True) as site:
        yield site
    assert (tmp_path / "sloth.yaml").read_text() == NAMESAKE


def confirm(page):
    page.get_by_role("dialog").locator("button.primary").click()
    page.wait_for_url("**/runs/*")
    expect(page.get_by_text("Simulated.")).to_be_visible()


def test_upgrade_moves_the_pods_and_reaches_every_node(demo, page):
    def read(kind, **query):
        return demo.http.get(f"/clusters/demo/objects/{kind}", params=query).json()["items"]

    def list_storefronts():
        return {pod["metadata"]["name"] for pod in read("pods", namespace="shop") if "storefront" in pod["metadata"]["name"]}

    before = list_storefronts()
    page.goto(demo.entry("/clusters/demo"))
    page.get_by_role("link", name="Upgrade", exact=True).click()
    page.get_by_role("button", name="Show the plan").click()
    expect(page.get_by_role("dialog")).to_contain_text("shop/storefront")
    check_screen(page, "demo-upgrade-plan")
    confirm(page)
    expect(page.locator(".phases")).to_contain_text("Check versions")
    page.get_by_role("button", name="Stop").click()
    page.get_by_role("button", name="Stop the run").click()
    page.get_by_role("button", name="Continue").click()
    page.locator("section.card button.primary").click()
    expect(page.locator(".phases")).to_contain_text("Upgrade workers")
    page.get_by_role("link", name="Upgrade", exact=True).click()
    page.locator(".notice", has_text="is running").get_by_role("link").click()
    expect(page.locator(".phases")).to_contain_text("Upgrade workers")
    check_screen(page, "demo-upgrade")
    expect(page.get_by_text(f"All nodes run {NEXT_VERSION}")).to_be_visible(timeout=180_000)
    assert {node["status"]["nodeInfo"]["kubeletVersion"] for node in read("nodes")} == {NEXT_VERSION}
    assert not any(node["spec"].get("unschedulable") for node in read("nodes"))
    events = demo.http.get(f"/runs/{page.url.rpartition('/')[2]}/lines").json()["items"]
    assert any(event["title"].startswith("refused for now: shop/storefront") for event in events)
    assert before and not before & list_storefronts()


def test_backup_is_created_and_verified(demo, page):
    page.goto(demo.entry("/clusters/demo/backups"))
    page.get_by_role("button", name="Create a backup").click()
    confirm(page)
    page.get_by_role("link", name="Show backups").click()
    expect(page.get_by_role("button", name="Verify")).to_have_count(4)
    page.get_by_role("button", name="Verify").nth(1).click()
    confirm(page)
    page.get_by_role("link", name="Show backups").click()
    expect(page.get_by_role("row").nth(2)).to_contain_text("Verified")
    check_screen(page, "demo-backups")


def test_certificates_are_renewed_from_the_overview(demo, page):
    page.goto(demo.entry("/clusters/demo"))
    page.get_by_role("button", name="Renew").click()
    confirm(page)
    expect(page.get_by_text("Done.")).to_be_visible()


@pytest.mark.parametrize("verb", ["up", "recover", "nodes-add"])
def test_no_other_run_starts(demo, verb):
    assert code_of(demo.http.post("/clusters/demo/runs", json={"verb": verb})) == (409, "web/no-record")
