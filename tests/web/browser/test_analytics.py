"""The page of forecasts and cost, on the demo cluster."""

import re

from playwright.sync_api import expect

from sloth.demo import usage_history
from sloth.kube import Client
from tests.web.chromium import check_screen


def test_overview_leads_to_forecasts_and_a_suggestion_to_an_approval(demo, demo_kube, page, monkeypatch):
    monkeypatch.setattr("sloth.fleet.plans.watch_new_pods.STEADY", 0)
    page.goto(demo.entry("/clusters/demo"))
    expect(page.get_by_text(re.compile(r"The disk of worker-1 is full in \d+ to \d+ days"))).to_be_visible()
    page.get_by_role("link", name="See the forecast").first.click()
    expect(page.get_by_text("History and prices are simulated.")).to_be_visible()
    expect(page.get_by_role("img", name="History: the disk of worker-1").locator("canvas")).to_be_visible()
    check_screen(page, "forecast")

    page.get_by_role("link", name="Cost", exact=True).click()
    expect(page.get_by_text("The machines cost 128.00 EUR a month.")).to_be_visible()
    expect(page.get_by_role("rowheader", name="(idle)")).to_be_visible()
    check_screen(page, "cost")

    page.get_by_role("link", name="Capacity").click()
    page.get_by_label("How many more of this fit?").fill("cpu=100")
    page.get_by_role("button", name="Count").click()
    expect(page.get_by_text("0 more pods with cpu 100 fit.")).to_be_visible()
    expect(page.get_by_text(re.compile(r"The loss of \d of 5 nodes does harm"))).to_be_visible()
    check_screen(page, "capacity")

    page.get_by_role("link", name="Suggestions").click()
    page.get_by_role("button", name="Plan: Fit the requests of shop/catalog").click()
    card = page.get_by_role("article", name="Fit the requests of shop/catalog")
    expect(card.get_by_text("256Mi → 128Mi")).to_be_visible()
    check_screen(page, "suggestions")
    with page.expect_response(re.compile("/approve"), timeout=120_000):
        card.get_by_role("button", name="Approve").click()
    with Client(demo_kube.connection) as client:
        (main,) = client.get("deployments", "catalog", "shop")["spec"]["template"]["spec"]["containers"]
    assert main["resources"]["requests"]["memory"] == "128Mi"


def test_a_bar_has_the_colour_of_its_forecast(demo, page, monkeypatch):
    render = usage_history._render_node_samples

    def add_runaway(machine, pods, now):
        yield from render(machine, pods, now)
        for ago in range(0, 20 * 3600, 300) if machine.name == "control-1" else ():
            yield f"node {now - ago:.0f} disk:/data={64_000_000 - 1000 * min(ago, 18_000)}/100000000"

    monkeypatch.setattr(usage_history, "_render_node_samples", add_runaway)
    page.goto(demo.entry("/clusters/demo/analytics"))
    for words, tone in (("full in about 10 hours", "bad"), (r"full in about \d\d days", "warning"), ("no clear growth", "good")):
        expect(page.get_by_role("row", name=re.compile(words)).first.locator(".share i")).to_have_class(tone)
    expect(page.get_by_role("img", name="History: the disk /data of control-1").locator("canvas")).to_be_visible()
    check_screen(page, "runaway")
