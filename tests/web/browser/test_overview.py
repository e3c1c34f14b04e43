"""The overview and the page of nodes."""

import os
import re
from dataclasses import asdict, replace

from playwright.sync_api import expect

from sloth.health.machine_readable_result import build_probe_result
from sloth.kube import Client
from sloth.testing.kube import Fault
from tests.unit.health.views import healthy_view, told
from tests.web.chromium import check_screen
from tests.web.overview import put
from tests.web.states import BROKEN, define

MARKUP = "<img src=x onerror=alert(1)>"


def test_demo_answers_three_questions_and_shows_its_mesh(demo, demo_kube, page):
    about = {"apiVersion": "v1", "kind": "Pod", "namespace": "shop", "name": MARKUP}
    event = {"apiVersion": "v1", "kind": "Event", "metadata": {"name": "odd", "namespace": "shop"}, "involvedObject": about}
    with Client(demo_kube.connection) as client:
        client.create({**event, "type": "Warning", "reason": "Odd", "message": MARKUP})
    page.goto(demo.entry("/clusters/demo"))
    expect(page.get_by_role("heading", name="demo has 1 problem.", level=1)).to_be_visible()
    problem = page.get_by_role("region", name="Problems").get_by_role("link", name="shop/recommender", exact=True)
    expect(problem).to_have_attribute("href", "/clusters/demo/objects/deployments.apps/recommender?namespace=shop")
    expect(page.get_by_role("button", name="Renew")).to_be_visible()
    expect(page.get_by_text("--cluster NAME")).to_have_count(0)
    expect(page.get_by_text("10 of 10 pairs connected")).to_be_visible()
    expect(page.locator("p.key")).to_contain_text("worker-1 and worker-2: relayed by control-1 (both are behind NAT)")
    expect(page.locator(".map path.relayed")).to_have_count(1)
    expect(page.get_by_text(f"shop/{MARKUP} {MARKUP}")).to_be_visible()
    expect(page.get_by_role("img", name="CPU over time").locator("canvas")).to_be_visible()
    assert len(demo.http.get("/clusters/demo/usage").json()["times"]) > 10, "the demo has a past"
    expect(page.get_by_role("region", name="Usage")).to_contain_text(re.compile(r"CPU used \d+ %.* of 14 cores.*Memory used"))
    address = page.get_by_role("region", name="Applications").get_by_role("link", name="shop.example", exact=True)
    expect(address).to_have_attribute("href", "http://shop.example")
    expect(address).to_be_in_viewport()
    expect(page.locator(".concerns > li").filter(has_text="worker-2")).to_have_text([re.compile("is free.*Forecast: ")])
    check_screen(page, "overview")

    page.get_by_role("link", name="All nodes").click()
    expect(page.get_by_role("region", name="Round trips").get_by_title(re.compile(r" ms$"))).to_have_count(20)
    expect(page.locator(".matrix .relayed")).to_have_count(2)
    expect(page.get_by_role("row", name=re.compile("worker-2.*10.3 GiB free"))).to_be_visible()
    expect(page.get_by_role("img", name="Memory over time")).to_be_visible()
    check_screen(page, "nodes")


def test_broken_custom_objects_are_problems_that_lead_to_their_cause(site, client, page):
    cases = [case for case in BROKEN if "." in case.group]
    put(client, *{case.resource: define(case) for case in cases}.values())
    put(client, *(case.build() for case in cases))
    page.goto(site.entry("/clusters/test"))
    expect(page.get_by_role("heading", name=f"test has {len(cases)} problems.", level=1)).to_be_visible()
    page.get_by_role("button", name="Show all").click()
    expect(page.get_by_text("Backup default/daily: its phase is Failed")).to_be_visible()
    check_screen(page, "overview-custom")
    page.get_by_role("link", name="See why: default/daily").click()
    expect(page.get_by_role("list", name="Why it is not healthy")).to_contain_text("the bucket is not found")
    check_screen(page, "failed-backup")


def test_dead_api_server_offers_recover_and_nodes_can_be_operated(record_site, toy_cluster, kube, page):
    kube.faults.extend([Fault(status=500)] * 1000)
    toy_cluster.refused.add("work-2")
    page.goto(record_site.entry("/clusters/demo"))
    expect(page.get_by_role("heading", name="The API server of demo is down.")).to_be_visible()
    expect(page.get_by_role("button", name="Recover")).to_be_visible()
    expect(page.get_by_text("work-2: SSH does not respond").last).to_be_visible()
    check_screen(page, "overview-down")

    page.get_by_role("link", name="All nodes").click()
    page.get_by_role("button", name="Operate work-2").press("Enter")
    verbs = page.get_by_role("group", name="Operate work-2").get_by_role("button")
    expect(verbs).to_have_text(["Cordon", "Drain", "Reboot", "Replace", "Remove"])
    check_screen(page, "nodes-down")
    verbs.get_by_text("Drain").click()
    expect(page.get_by_role("dialog")).to_have_css("white-space", "normal")  # not the table's, which cuts its text off


def test_mesh_of_one_and_of_fifty_nodes(demo, page):
    for count in (1, 50):
        view = healthy_view(workers=47)
        view = replace(view, leases=view.leases[:count])
        regions = {name: ("fsn1", "nbg1", "hel1", "ash")[number % 4] for number, name in enumerate(view.names)}
        for name in view.names:
            times = {peer: 0.5 + 9 * abs(ord(regions[peer][0]) - ord(regions[name][0])) for peer in view.names}
            said = {f"ping.{peer}": f"rtt min/avg/max/mdev = {time}/0/0/0 ms" for peer, time in times.items()}
            view = told(view, name, values={**said, "mesh.silent.work-9": "yes" if name == "cp-1" else None})
        mesh = asdict(build_probe_result(view, regions))
        unknown = dict.fromkeys(("cpu", "memory", "disk", "pods"), dict.fromkeys(("total", "used", "requested")))
        rows = [{**each, **unknown, "tone": "good", "state": "Ready", "recorded": True} for each in mesh["nodes"]]
        page.route("**/api/clusters/demo/mesh", lambda route, _, mesh=mesh: route.fulfill(json=mesh))
        page.route("**/api/clusters/demo/nodes?*", lambda route, _, rows=rows: route.fulfill(json={"items": rows}))
        page.goto(demo.entry("/clusters/demo/nodes") if count == 1 else f"{demo.url}/clusters/demo/nodes")
        expect(page.locator(".halves .map .node")).to_have_count(count)
        page.locator(".map").scroll_into_view_if_needed()
        if count == 1:
            check_screen(page, "mesh-1")
    expect(page.get_by_text("1,224 of 1,225 pairs connected")).to_be_visible()
    expect(page.locator("p.key").get_by_text("cp-1 and work-9: lost")).to_be_visible()
    expect(page.locator(".map path.lost")).to_have_count(1)
    expect(page.locator(".matrix .lost")).to_have_count(2)
    page.get_by_role("searchbox").fill("cp-")
    expect(page.locator(".nodes tbody")).to_have_count(3)
    if folder := os.environ.get("SLOTH_SCREENSHOTS"):  # without axe, which takes long for 2,500 cells
        page.set_viewport_size({"width": 1280, "height": 1900})
        page.screenshot(path=f"{folder}/mesh-50.png", caret="initial")
