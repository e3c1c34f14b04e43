"""`sloth ui --read-only` offers nothing that it would refuse, on any page."""

import re

import pytest
from playwright.sync_api import expect

from sloth.fleet import ClusterManager
from sloth.model.common_command_options import Options
from sloth.testing.kube import TOKEN
from sloth.web.demo import start_demo
from tests.web.browser.test_assistant import enter, open_assistant
from tests.web.chromium import check_screen
from tests.web.site import serve

# A new button fails the test until it is named here, or has the class `writes`.
READING = re.compile(
    r"(Show( all.*| earlier.*| \d.*)?|See (why|the forecast)|Download|Copy|Columns|[★☆]|Keep open|Newer|Older|Count|Simulate"
    r"|Live|Hour|Day|Week|Scan again|Definitions|New address|openapi\.json)"
)
BUTTONS = "main :is(button, a.button):not([role=columnheader] *):visible"


def list_writing_buttons(page):
    return [text for text in page.locator(BUTTONS).all_inner_texts() if not READING.fullmatch(text)]


@pytest.fixture
def demo():
    with start_demo() as clusters, serve(clusters, demo=True, read_only=True) as site:
        yield site


def test_no_page_or_tab_offers_a_change(demo, page):
    def visit(link):
        link.click()
        expect(page.locator("main h1")).to_be_visible()
        expect(page.get_by_role("main")).not_to_contain_text("Loading")
        assert list_writing_buttons(page) == [], page.url

    refused = []
    page.on("response", lambda response: response.status == 403 and refused.append(response.url))
    page.goto(demo.entry("/clusters/demo"))
    menu = page.get_by_role("navigation", name="Main")
    menu.get_by_role("button", name="Objects").click()
    expect(menu.get_by_role("link", name="Pods")).to_be_visible()
    expect(menu.get_by_role("link", name="Apply")).to_have_count(0)
    for link in menu.locator(".places a[href*='/clusters/']").all():
        visit(link)
        if link.inner_text() in ("Pods", "Deployments", "CronJobs", "Secrets"):
            visit(page.get_by_role("grid").get_by_role("link").first)
        for tab in page.locator("main .tabs a").all():
            visit(tab)
    for name in ("Tokens", "sloth"):
        visit(menu.get_by_role("link", name=name))
    for address in ("/new", "/clusters/demo/apply"):
        page.goto(demo.url + address)
        expect(page.get_by_text("This server changes nothing.")).to_be_visible()
    assert refused == []


def test_assistant_shows_its_plan_without_buttons(demo, page):
    line = open_assistant(demo, page, "/clusters/demo/kinds")
    line.fill("upgr")
    expect(page.get_by_role("option", name="Go to Upgrade")).to_be_visible()
    enter(line, "scale storefront to 5")
    expect(page.get_by_role("article")).to_contain_text("cannot be approved here")
    expect(page.get_by_role("article").get_by_role("button")).to_have_count(0)
    check_screen(page, "read-only-plan")


def test_no_connection_can_be_added_or_forgotten(kube, tmp_path, page):
    def serve_stored(**settings):
        return serve(ClusterManager(Options(state_dir=tmp_path), sources=("stored",)), **settings)

    with serve_stored(read_only=True) as site:
        page.goto(site.entry())
        expect(page.get_by_text("No clusters yet")).to_be_visible()
        assert list_writing_buttons(page) == []
    with serve_stored() as site:
        site.http.post("/clusters", json={"name": "staging", "server": kube.url, "token": TOKEN}).raise_for_status()
    with serve_stored(read_only=True) as site:
        page.goto(site.entry())
        expect(page.get_by_role("region", name="staging")).to_be_visible()
        assert list_writing_buttons(page) == []
