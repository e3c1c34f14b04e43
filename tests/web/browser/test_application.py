"""The list of applications and an application's page, in Chromium: at the real API server, and in the demo."""

import json
import re

import pytest
from playwright.sync_api import expect

from sloth.fleet import ClusterManager
from sloth.kube import Client
from sloth.model.spec import BackupSpec
from sloth.testing import fake_kube_pod_logs
from sloth.web.runs.list_backups_addons_versions import StoredBackup
from tests.web.application import serve_shop
from tests.web.chromium import check_screen
from tests.web.real.conftest import kube  # noqa: F401
from tests.web.real.world import bind
from tests.web.site import serve

MARKUP = "<img src=x onerror=alert(1)>"


@pytest.fixture
def shop(monkeypatch, tmp_path, kube, client):  # noqa: F811
    with serve_shop(monkeypatch, tmp_path, kube, client) as made:
        yield made


def open_page(page, shop, tab=""):
    page.goto(shop.toys.site.entry(f"/clusters/demo/applications/{shop.name}?tab={tab}"))


def press(page, name):
    page.get_by_role("button", name=name, exact=True).click()


def open_tab(page, name):
    page.get_by_role("navigation", name="Views of the application").get_by_role("link", name=name).click()


def agree(page, shop, verb, *shown):
    dialog = page.get_by_role("dialog")
    for text in shown:
        expect(dialog).to_contain_text(text)
    expect(dialog.get_by_role("button", name=verb, exact=True)).to_be_enabled()
    check_screen(page, f"application-{verb}")
    dialog.get_by_role("button", name=verb, exact=True).click()
    page.wait_for_url("**/runs/*")
    assert shop.toys.finish({"id": page.url.rpartition("/")[2]})["errors"] == []
    page.get_by_role("link", name="Open the application").click()


def test_application_is_in_the_list_and_not_among_the_addons(shop, page, monkeypatch):
    name = shop.name
    facts = {"size": 1, "keys": 1, "kubernetes": "", "node": "", "verified": "", "taken": "2026-01-01T00:00:00Z"}
    backups = [
        StoredBackup(name="new", problem="damaged", volumes=[f"{name}/{name}-data"], **facts),
        StoredBackup(name="old", problem="", volumes=[f"{name}/{name}-db"], **facts),
    ]
    monkeypatch.setattr(
        "sloth.web.runs.list_backups_addons_versions.read_backups", lambda *_: (backups, "a folder", BackupSpec())
    )
    page.goto(shop.toys.site.entry("/clusters/demo/addons"))
    expect(page.get_by_role("button", name="Install: hello")).to_be_visible()
    expect(page.get_by_role("main")).not_to_contain_text(name)

    page.locator(".entries a").first.click()
    row = page.get_by_role("row").filter(has_text=name)
    expect(row.get_by_role("cell")).to_have_text([f"{name}.example.com", re.compile("."), "2", re.compile("ago"), "incomplete"])
    check_screen(page, "applications")

    page.goto(f"{shop.toys.site.url}/clusters/demo/objects/cronjobs.batch/{name}-bill?namespace={name}")
    page.get_by_role("link", name=name, exact=True).first.click()
    parts = page.get_by_role("region", name="Parts").get_by_role("rowheader")
    expect(parts).to_have_text([name, f"{name}-mail", f"{name}-bill", f"{name}-db"])
    check_screen(page, "application")


def test_buttons_act_on_all_parts(shop, page, client):
    open_page(page, shop, "versions")
    press(page, "Roll back to revision 1…")
    agree(page, shop, "Roll back", "revision 1")
    assert shop.list_images() == ["shop:1"] * 3

    client.patch("deployments", f"{shop.name}-mail", {"spec": {"replicas": 3}}, shop.name)
    press(page, "Deploy…")
    page.get_by_label("Image").fill("shop:3")
    expect(page.get_by_role("list", name="Plan").locator("code")).to_have_text("bin/migrate")
    agree(page, shop, "Deploy", "version 1 → 3", f"undoes the edits of Deployment {shop.name}-mail spec.replicas")
    assert (shop.count_replicas(), shop.list_images()) == ([1, 1], ["shop:3"] * 3)

    press(page, "Scale…")
    page.get_by_role("dialog").get_by_label("Part").select_option("mail")
    page.get_by_label("Replicas").fill("2")
    agree(page, shop, "Scale", "the spec is edited")
    shop.apply()
    assert (shop.count_replicas(), shop.list_images()) == ([1, 2], ["shop:3"] * 3)

    press(page, "Restart…")
    press(page, "Restart")
    expect(page.get_by_role("dialog")).to_be_hidden()
    assert ["restartedAt" in json.dumps(item["spec"]) for item in client.list("deployments", shop.name)] == [True, True]


def test_deploy_of_an_unshared_volume_names_the_outage(shop, page):
    shop.write(image="shop:2", volume="/data")
    shop.apply()
    open_page(page, shop)
    press(page, "Deploy…")
    page.get_by_label("Image").fill("shop:3")
    expect(page.get_by_role("list", name="Plan")).to_contain_text("version 2 → 3")
    expect(page.get_by_role("list", name="Risks")).to_contain_text("is down during the deploy")


def test_deploy_from_an_older_checkout_names_the_versions_and_what_it_leaves_out(shop):
    older = shop.toys.world.spec.read_text()
    shop.write(image="shop:2", env={"NEWER": "1"})
    shop.apply()
    shop.toys.world.spec.write_text(older)
    body = {
        "action": "deploy",
        "kind": "deployments",
        "objects": [{"name": shop.name, "namespace": shop.name}],
        "image": "shop:3",
    }
    plan = shop.toys.http.post("/clusters/demo/actions", json=body).raise_for_status().json()["plan"]
    assert plan["lines"] == [f"{shop.name}: version 2 → 3", f"{shop.name}: the migration `bin/migrate` runs first"]
    assert "only the image is deployed" in plan["risks"][0]


def test_member_sees_only_the_applications_of_their_namespace(shop, page, client):
    other = client.get("deployments", shop.name, shop.name)
    other["metadata"] = {"name": shop.name, "namespace": "default", "labels": other["metadata"]["labels"]}
    client.create(other)
    client.apply(bind("system:aggregate-to-view", f"sloth:{shop.name}", shop.name))
    try:
        with serve(ClusterManager(shop.toys.site.server.clusters.options), team=True) as site:
            member = site.log_in("member", shop.name)
            assert member.get(f"/clusters/demo/applications/{shop.name}?namespace=default").status_code == 404
            page.context.add_cookies([{"name": site.server.cookie, "value": member.cookies[site.server.cookie], "url": site.url}])
            page.goto(f"{site.url}/clusters/demo/applications")
            expect(page.get_by_role("rowheader")).to_have_text([shop.name])
            page.get_by_role("link", name=shop.name, exact=True).click()
            expect(page.get_by_text("You may not get the cluster's health.")).to_be_visible()
            expect(page.get_by_role("button", name="Deploy…")).to_be_hidden()
            check_screen(page, "application-member")
            open_tab(page, "Versions")
            expect(page.get_by_role("rowheader")).to_have_text(["2 current", "1"])
    finally:
        client.delete("deployments", shop.name, "default")


def test_every_tab_of_the_demo_shows_something_and_text_stays_text(demo, demo_kube, page):
    deploy = {"image": "store:2", "at": MARKUP, "author": MARKUP, "unstored": "true"}
    with Client(demo_kube.connection) as client:
        client.patch("configmaps", "store-deploys", {"data": {"journal": json.dumps({"deploys": [deploy]})}}, "store")
    with demo_kube.cluster.lock:
        fake_kube_pod_logs.write_log_lines(demo_kube.cluster, "store-db-0", MARKUP, namespace="store", container="postgres")
    page.goto(demo.entry("/clusters/demo/applications/store"))
    expect(page.get_by_text("Responds with 200")).to_be_visible()
    shown = {"Overview": "Requests", "Logs": MARKUP, "Variables": "LOG_LEVEL", "Versions": MARKUP, "Data": "store-db"}
    for tab, text in shown.items():
        open_tab(page, tab)
        expect(page.get_by_role("main")).to_contain_text(text)
        expect(page.get_by_role("main").locator("img")).to_have_count(0)
        check_screen(page, f"application-{tab}")


def test_next_step_of_each_finding_is_a_link(demo, demo_kube, page):
    with Client(demo_kube.connection) as client:
        client.scale("deployments", "store-mail", 0, "store")

    def add_failed_deploy(route):
        found = route.fetch().json()
        if found["verdict"]:
            found["verdict"]["faults"].append({"code": "deploy-failed", "severity": "warning", "summary": MARKUP, "effects": []})
        route.fulfill(json=found)

    page.route("**/api/clusters/demo/applications/store", add_failed_deploy)
    page.goto(demo.entry("/clusters/demo/applications/store"))
    findings = page.get_by_role("region", name="Findings")
    expect(findings.get_by_role("link")).to_have_text(["See why", "See the versions"])
    expect(findings).to_contain_text(MARKUP)
    check_screen(page, "application-findings")
    page.unroute_all(behavior="wait")
    findings.get_by_role("link", name="See why").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("store-mail")


def test_application_without_its_site_is_red_and_keeps_its_data(demo, demo_kube, page):
    with Client(demo_kube.connection) as client:
        client.delete("deployments", "store", "store")
    page.goto(demo.entry("/clusters/demo/applications/store"))
    expect(page.get_by_role("region", name="Findings")).to_contain_text("responds with 503")
    expect(page.get_by_role("main")).to_contain_text(re.compile("checked .* ago"))
    check_screen(page, "application-without-site")
    open_tab(page, "Data")
    expect(page.get_by_role("region", name="Backups")).to_contain_text("store-db")


def test_kinds_are_one_group_that_opens_for_its_pages(demo, page):
    page.goto(demo.entry("/clusters/demo/applications"))
    menu = page.get_by_role("navigation", name="Main")
    pods = menu.get_by_role("link", name="Pods", exact=True)
    expect(menu.get_by_role("button", name="Objects")).to_have_attribute("aria-expanded", "false")
    expect(pods).to_be_hidden()
    page.goto(f"{demo.url}/clusters/demo/objects/pods")
    expect(pods).to_be_visible()
    menu.get_by_role("link", name="Applications").click()
    expect(pods).to_be_hidden()
    press(page, "Objects")
    page.reload()
    expect(pods).to_be_visible()
