"""An application's graphs, variables and data, in Chromium."""

import pytest
import yaml
from playwright.sync_api import expect

from tests.web import chromium
from tests.web.application import serve_shop
from tests.web.browser.test_application import MARKUP, agree, open_page, open_tab, press
from tests.web.browser.test_objects import replace_text
from tests.web.chromium import check_screen
from tests.web.real.conftest import kube  # noqa: F401

STORE = "/clusters/demo/applications/store"


@pytest.fixture
def shop(monkeypatch, tmp_path, kube, client):  # noqa: F811
    with serve_shop(monkeypatch, tmp_path, kube, client) as made:
        yield made


def answer_plans(page, route):
    """The demo neither offers nor plans these changes, so answer in its place. Return the bodies that the page sends."""
    page.route("**/api/me", lambda me: me.fulfill(json={"name": "you", "owner": True, "demo": False}))
    sent = []
    plan = {"digest": "abcd", "cluster": "demo", "lines": ["a line"], "risks": []}

    def answer(intercepted):
        if intercepted.request.method != "POST":
            return intercepted.fallback()
        sent.append(intercepted.request.post_data_json)
        confirm = "store" if route == "restores" else ""
        return intercepted.fulfill(json={"plan": plan, "losses": [], "warnings": [], "confirm": confirm})

    for pattern in (f"**/{route}?*", "**/approve"):
        page.route(pattern, answer)
    return sent


def test_form_and_editor_write_the_entry(shop, page):
    def read_values():
        return yaml.safe_load(shop.toys.world.spec.read_text())["spec"]["addons"][0]["values"]

    open_page(page, shop, "variables")
    form = page.get_by_role("form", name="Worker mail")
    form.get_by_role("button", name="Add a variable").click()
    form.get_by_label("Name of the new variable").fill("NOTE")
    form.get_by_label("Value of NOTE").fill(MARKUP)
    form.get_by_label("Memory limit").fill("300Mi")
    form.get_by_role("button", name="Save…").click()
    agree(page, shop, "Save", MARKUP)
    assert read_values()["workers"]["mail"] == {"command": "bin/worker", "memoryLimit": "300Mi", "env": {"NOTE": MARKUP}}

    address = f"/clusters/demo/objects/deployments.apps/{shop.name}-mail"
    page.goto(f"{shop.toys.site.url}{address}?namespace={shop.name}")
    press(page, "Edit")
    replace_text(page, "YAML to edit", "alert(1)", "alert(2)")
    press(page, "Save in the spec…")
    agree(page, shop, "Save", "NOTE of the worker mail")
    assert read_values()["workers"]["mail"]["env"] == {"NOTE": MARKUP.replace("1", "2")}


def test_form_keeps_and_sends_only_the_changes(demo, page):
    sent = answer_plans(page, "settings")
    page.goto(demo.entry(f"{STORE}?tab=variables"))
    form = page.get_by_role("form", name="Site, workers and jobs")
    expect(form.get_by_role("button", name="Save…")).to_be_disabled()
    expect(form).to_contain_text("A reference to the url of store-db")
    form.get_by_role("button", name="Remove CURRENCY").click()
    form.get_by_role("button", name="Add a variable").click()
    form.get_by_label("Name of the new variable").fill("LOG_LEVEL")
    expect(form.locator("input:invalid")).to_have_count(1)
    form.get_by_label("Name of the new variable").fill("a.b")
    form.get_by_label("Value of a.b").fill("010\n")
    for tab in ("Versions", "Variables"):
        open_tab(page, tab)
    expect(form.get_by_label("Value of a.b")).to_have_value("010\n")
    check_screen(page, "application-form")
    form.get_by_role("button", name="Save…").click()
    expect(page.get_by_role("list", name="Plan")).to_be_visible()
    assert sent == [{"worker": "", "variables": {"CURRENCY": None, "a.b": "010\n"}, "resources": {}}]
    press(page, "Save")
    expect(form.get_by_role("button", name="Save…")).to_be_disabled()


@pytest.mark.parametrize(("button", "field"), [("Restore…", "backup"), ("Restore to a time…", "at")])
def test_restore_waits_for_the_name_and_sends_it(demo, page, button, field):
    sent = answer_plans(page, "restores")
    page.goto(demo.entry(f"{STORE}?tab=data"))
    page.get_by_role("button", name=button).first.click()
    page.get_by_label("Type store to confirm").fill("stor")
    expect(page.get_by_role("button", name="Restore", exact=True)).to_be_disabled()
    check_screen(page, f"application-restore-{field}")
    page.get_by_label("Type store to confirm").fill("store")
    press(page, "Restore")
    expect(page.get_by_role("dialog")).to_be_hidden()
    assert (sent[0]["claims"], list(sent[0]), sent[1]) == (["store/store-db"], ["claims", field], {"confirm": "store"})


def test_restore_asks_for_a_volume(demo, page):
    answer_plans(page, "restores")
    page.goto(demo.entry(f"{STORE}?tab=data"))
    page.get_by_role("button", name="Restore…").first.click()
    page.get_by_role("checkbox").uncheck()
    expect(page.get_by_role("alert")).to_contain_text("no volume is selected")


def test_time_is_local_also_in_the_hour_that_occurs_twice(demo, browser):
    with chromium.open_page(browser, timezone_id="Europe/Berlin") as page:
        sent = answer_plans(page, "restores")
        ranges = [{"claim": "store/store-db", "start": "2026-10-24T00:00:00Z", "end": "2026-10-25T01:30:00Z"}]
        page.route("**/data?*", lambda route: route.fulfill(json={"backups": [], "ranges": ranges}))
        page.goto(demo.entry(f"{STORE}?tab=data"))
        with page.expect_response("**/restores?*"):
            page.get_by_role("button", name="Restore to a time…").click()
        with page.expect_response("**/restores?*"):
            page.get_by_label("Time (Europe/Berlin)").fill("2026-10-24T12:00:05")
    assert [each["at"] for each in sent] == ["2026-10-25T01:30:00Z", "2026-10-24T10:00:05Z"]


def test_requests_come_first_and_replace_the_pods(demo, page):
    page.goto(demo.entry(STORE))
    graphs = page.get_by_role("region", name="Graphs")
    expect(graphs.get_by_role("heading", level=3)).to_have_text(["Requests", "5xx responses", "Response time", "CPU", "Memory"])
    expect(graphs).to_contain_text("/min")
    graphs.scroll_into_view_if_needed()
    check_screen(page, "application-graphs")
