"""Pages keep what was typed, and offer only what can still be done."""

import json

import pytest
from playwright.sync_api import expect

from sloth.fleet import ClusterManager
from sloth.model.common_command_options import Options
from tests.web.browser.test_application import open_tab, press
from tests.web.chromium import check_screen
from tests.web.site import serve

C = "/clusters/demo"


def test_demo_offers_only_what_it_simulates(demo, page):
    page.goto(demo.entry(f"{C}/applications/store"))
    for tab, text in {"Variables": "LOG_LEVEL", "Versions": "1.4.0", "Data": "store-db"}.items():
        open_tab(page, tab)
        expect(page.get_by_role("main")).to_contain_text(text)
        expect(page.get_by_role("main").get_by_role("button")).to_have_text(["Restart…", "Scale…"])
    open_tab(page, "Logs")
    page.get_by_label("Previous run").check()
    expect(page.get_by_text("There is no previous run.")).to_be_visible()
    page.get_by_role("link", name="Nodes and mesh").click()
    press(page, "Operate worker-1")
    expect(page.get_by_role("group", name="Operate worker-1").get_by_role("button")).to_have_text(["Cordon", "Drain"])
    page.get_by_role("link", name="Backups", exact=True).click()
    expect(page.get_by_text("Ready to restore")).to_be_visible()


def test_card_notices_an_approval_elsewhere(demo, page):
    demo.http.post(f"{C}/ask", json={"text": "scale catalog to 7"}).raise_for_status()
    (plan,) = demo.http.get(f"{C}/proposals").json()["items"]
    page.goto(demo.entry(f"{C}/plans"))
    expect(page.get_by_role("button", name="Approve")).to_be_visible()
    demo.http.post(f"{C}/proposals/{plan['digest']}/approve").raise_for_status()
    expect(page.get_by_role("article")).to_contain_text("approved or rejected elsewhere")
    expect(page.get_by_role("button", name="Approve")).to_have_count(0)


def test_undo_removes_the_notice_and_keeps_the_focus(site, page):
    manifest = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}}
    page.goto(site.entry("/clusters/test/apply"))
    page.get_by_role("textbox", name="Manifests").fill(json.dumps(manifest))
    press(page, "Apply")
    expect(page.get_by_text("Applied 1 object")).to_be_visible()
    press(page, "Undo…")
    press(page, "Undo")
    expect(page.locator("section:focus")).to_contain_text("undone")
    expect(page.get_by_text("Applied 1 object")).to_have_count(0)


@pytest.fixture
def empty_site(tmp_path):
    """A server that can store connections."""
    with serve(ClusterManager(Options(state_dir=tmp_path), sources=("stored",))) as running:
        yield running


def test_forms_keep_what_was_typed(empty_site, page):
    page.goto(empty_site.entry("/new"))
    page.get_by_role("spinbutton", name="Workers").fill("100")
    expect(page.get_by_role("alert")).to_contain_text("workers must be at most 99")
    page.get_by_role("link", name="All clusters").click()
    press(page, "Add connection")
    page.get_by_label("Token", exact=True).fill("typed")
    for way in ("Kubeconfig", "Address and token"):
        page.get_by_role("radio", name=way).check()
    expect(page.get_by_label("Token", exact=True)).to_have_value("typed")
    page.evaluate("history.back()")
    expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("not saved")
    page.get_by_label("Token", exact=True).fill("typed again")
    expect(page.get_by_role("dialog").get_by_role("alert")).to_have_count(0)
    page.keyboard.press("Escape")
    expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("not saved")
    check_screen(page, "unsaved-dialog")
    page.keyboard.press("Escape")
    page.get_by_role("link", name="New cluster").click()
    expect(page.get_by_role("spinbutton", name="Workers")).to_have_value("100")
