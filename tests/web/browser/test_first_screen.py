"""What a laptop shows without scrolling: the menu, an object's key facts, whole events, and a member's own namespace."""

import re

import pytest
from playwright.sync_api import expect

from sloth.kube import Client
from sloth.testing import fake_kube_pod_logs
from tests.kube.real import RealKube
from tests.mirrored import find_newest
from tests.tools import missing
from tests.web import objects
from tests.web.chromium import check_screen
from tests.web.real.world import CLOSED, OWN, make, populate
from tests.web.site import manage, serve
from tests.web.toys import serve_toys

LAPTOP = {"width": 1366, "height": 768}
IS_CUT = "(box) => box.scrollWidth > box.clientWidth || box.scrollHeight > box.clientHeight"


def check_first_screen(page, name, *patterns):
    page.set_viewport_size(LAPTOP)
    facts = page.get_by_role("region", name="At a glance")
    for pattern in patterns:
        expect(facts).to_contain_text(re.compile(pattern))
    expect(facts).to_be_in_viewport(ratio=0.99)
    check_screen(page, f"first-{name}")


def test_links_lead_from_a_workload_to_its_service_pod_and_node(demo, page):
    page.goto(demo.entry("/clusters/demo/objects/deployments.apps/storefront?namespace=shop"))
    facts, pods = page.get_by_role("region", name="At a glance"), page.get_by_role("grid", name="Pods").get_by_role("link")
    expect(pods).to_have_text([re.compile("storefront-")] * 3)
    check_first_screen(page, "deployment", "Pods ready3 of 3", r"CPU\d+m", r"Memory[\d.]+ MiB", "shop/storefront:")
    facts.locator("a[href*='/services/']").click()
    check_first_screen(page, "service", "storefront.shop.svc", "3 of 3")
    expect(page.locator(".family").get_by_text(re.compile(r"^….*-\w{5}$"))).to_have_count(3)
    pods.first.click()
    check_first_screen(page, "pod", "Containers ready", "Restarts0", r"Memory[\d.]+ MiB", "Deploymentstorefront")
    expect(page.get_by_role("group", name="Containers").get_by_text("shop/storefront:")).to_be_in_viewport()
    facts.locator("a[href*='/nodes/']").click()
    expect(pods.first).to_be_in_viewport()
    check_first_screen(page, "node", r"Memory\d.* GiB for pods", "Kubeletv1", "Pod restarts")
    page.goto(f"{demo.url}/clusters/demo/objects/persistentvolumeclaims")
    page.get_by_role("grid", name="PersistentVolumeClaims").get_by_role("link").first.click()
    expect(pods).to_have_count(1)
    check_first_screen(page, "claim", r"Size\d+ GiB")


def test_restart_is_marked_in_the_followed_log_and_leads_to_the_earlier_one(site, client, kube, page):
    pod = objects.set_status(client, client.create(objects.pod()), objects.RUNNING)
    fake_kube_pod_logs.write_log_lines(kube.state, "web-0", "before")
    fake_kube_pod_logs.write_log_lines(kube.state, "web-0", "last words", previous=True)
    page.goto(site.entry("/clusters/test/objects/pods/web-0?tab=logs"))
    expect(page.get_by_role("log")).to_contain_text("before")
    end = {"terminated": {"exitCode": 137, "reason": "OOMKilled"}}
    objects.set_status(client, pod, objects.container_status({"running": {}}, ready=True, restartCount=1, lastState=end))
    expect(page.locator(".remark span")).to_have_text(
        "container app restarted after exit code 137 (OOMKilled); this is restart 1"
    )
    check_screen(page, "log-restart")
    page.get_by_role("main").get_by_role("link", name="Overview").click()
    check_first_screen(page, "restarted", "Restarts1 OOMKilled, exit code 137", "not measured")
    page.get_by_role("link", name="OOMKilled, exit code 137").click()
    expect(page.get_by_role("log")).to_contain_text("last words")


def test_events_show_whole_messages(site, client, page):
    pod = client.create(objects.pod())
    message = "0/9 nodes are available: " + "1 node(s) had untolerated taint {example.com/team: payments}, " * 9 + "the end"
    client.create(objects.event(pod, "FailedScheduling", message))
    for number in range(200):
        client.create({**objects.event(pod, f"Pulled{number}", "pulled"), "type": "Normal"})
    page.goto(site.entry("/clusters/test/objects/events"))
    cell = page.get_by_role("gridcell").filter(has_text=message)
    expect(cell).to_be_in_viewport(ratio=0.99)
    assert not cell.evaluate(IS_CUT)
    page.get_by_role("button", name="Show more").click()
    expect(page.locator("#row-200")).to_be_attached()
    page.keyboard.press("G")
    expect(page.locator("#row-200")).to_be_in_viewport()
    page.get_by_role("searchbox").fill("payments")
    check_screen(page, "events-whole")


def test_longest_menu_fits_a_laptop(monkeypatch, tmp_path, page):
    with serve_toys(monkeypatch, tmp_path) as toys:
        page.set_viewport_size(LAPTOP)
        page.goto(toys.site.entry("/clusters/demo/runs"))
        page.get_by_role("button", name="Objects").click()
        expect(page.get_by_role("link", name="Drift").locator("svg")).to_be_visible()
        assert [box.inner_text() for box in page.locator(".places, .places a").all() if box.evaluate(IS_CUT)] == []
        check_screen(page, "menu")


@pytest.fixture
def team(tmp_path):
    if not find_newest("kube-apiserver"):
        missing("the mirror has no kube-apiserver: sloth mirror create")
    kube = RealKube(tmp_path)
    try:
        with Client(kube.connection) as client, serve(manage(tmp_path / "data", test=kube.connection), team=True) as site:
            populate(client)
            client.create(make("Pod", "own", OWN, spec=objects.template()["spec"]))
            yield site
    finally:
        kube.stop()


def test_member_lands_in_their_namespace_and_no_entry_refuses_them(team, page):
    cookie = team.log_in("tenant", "tenants").cookies[team.server.cookie]
    page.context.add_cookies([{"name": team.server.cookie, "value": cookie, "url": team.url}])
    page.add_init_script(f"localStorage.setItem('namespace test', '{CLOSED}')")  # of this browser's previous user
    page.goto(f"{team.url}/clusters/test")
    expect(page.get_by_label("Namespace", exact=True)).to_have_value(OWN)
    page.get_by_role("button", name="Objects").click()
    entries = page.locator(".entries a")
    expect(entries.filter(has_text=re.compile("Nodes|Namespaces|Operators"))).to_have_count(0)
    expect(page.get_by_role("region", name="Usage")).to_contain_text(re.compile("CPU requested.*Usage is not measured"))
    check_screen(page, "member")
    for entry in entries.all():
        entry.click()
        expect(entry).to_have_attribute("aria-current", "page")
        expect(page.get_by_role("main")).not_to_contain_text(re.compile("Loading|Choose a namespace above"))
        assert page.get_by_role("alert").all_inner_texts() == [], page.url
        assert CLOSED not in page.content()
    entries.filter(has_text="Pods").click()
    expect(page.get_by_role("grid").get_by_role("link")).to_have_text(["own"])
    page.keyboard.press("Control+k")
    page.get_by_role("combobox", name="Go to, ask, or get a plan").fill("list pods")
    page.get_by_role("option", name="Ask: list pods").click()
    expect(page.get_by_role("log", name="Answers")).to_contain_text(re.compile(r"own +0/1"))
