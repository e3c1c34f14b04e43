"""Ctrl K and the cards of plans."""

from playwright.sync_api import expect

from sloth.kube import Client
from tests.assistant.replay import Replay, say
from tests.web.chromium import check_screen


def open_assistant(demo, page, path="/clusters/demo/nodes"):
    page.goto(demo.entry(path))
    expect(page.get_by_role("heading", level=1)).to_be_visible()
    page.keyboard.press("Control+k")
    line = page.get_by_role("combobox", name="Go to, ask, or get a plan")
    expect(line).to_be_focused()
    return line


def enter(line, text):
    line.fill(text)
    line.press("Enter")


def test_question_plan_and_approval(demo, demo_kube, page):
    line, panel = open_assistant(demo, page), page.get_by_role("complementary", name="Assistant")
    enter(line, "which image does catalog run")
    expect(panel.get_by_text("shop/catalog:")).to_be_visible()
    enter(line, "restart it")
    card = panel.get_by_role("article", name="Restart Deployment shop/catalog")
    expect(card.get_by_role("list", name="Risks")).to_contain_text("its pods are replaced")
    expect(card.get_by_role("list").first).to_have_accessible_name("Risks")
    expect(card.get_by_role("button", name="Approve")).to_have_class("danger")
    check_screen(page, "assistant")
    card.get_by_role("button", name="Reject").click()
    expect(card.get_by_role("status")).to_have_text("Rejected.")

    enter(line, "label it team=shop")
    card = panel.get_by_role("article", name="Label Deployment shop/catalog")
    card.get_by_role("button", name="Approve").press("Enter")
    expect(card.get_by_role("status")).to_contain_text("Deployment shop/catalog is healthy")
    with Client(demo_kube.connection) as client:
        assert client.get("deploy", "catalog", "shop")["metadata"]["labels"]["team"] == "shop"
    page.keyboard.press("Escape")
    expect(panel).to_be_hidden()


def test_go_to_the_plans_and_find_one_stale(demo, demo_kube, page):
    demo.http.post("/clusters/demo/ask", json={"text": "scale catalog to 7"}).raise_for_status()
    line = open_assistant(demo, page, "/")
    expect(page.get_by_role("option", name="Go to Cluster demo")).to_be_visible()
    enter(line, "demo")
    expect(page.get_by_role("link", name="Activity")).to_be_visible()
    page.keyboard.press("Control+k")
    expect(line).to_have_attribute("placeholder", "Go to, ask, or get a plan")
    enter(line, "go to pla")
    card = page.get_by_role("article", name="Scale Deployment shop/catalog to 7")
    expect(card).to_be_visible()
    with Client(demo_kube.connection) as client:
        client.scale("deploy", "catalog", 6, "shop")
    card.get_by_role("button", name="Approve").click()
    expect(card.get_by_role("alert")).to_contain_text("6 → 7")
    expect(card.get_by_role("button", name="Approve")).to_have_count(0)
    check_screen(page, "plans")


def test_answer_of_a_model_stays_text(demo, page, monkeypatch):
    text = '<img src="/static/icon.svg"> ![x](/static/icon.svg) [here](https://example.invalid)'
    with Replay(say(text)) as server:
        monkeypatch.setenv("SLOTH_MODEL_URL", server.url)
        monkeypatch.setenv("SLOTH_MODEL", "test")
        enter(open_assistant(demo, page), "write a haiku about this")
        answers = page.get_by_role("log")
        expect(answers).to_contain_text(text)
        expect(answers.locator("img, a")).to_have_count(0)


def test_a_click_chooses_a_reading(demo, page):
    enter(open_assistant(demo, page), "scale catalog to 9 and restart checkout")
    readings = page.get_by_role("group", name="Readings")
    expect(readings.get_by_role("button").first).to_have_text("scale catalog to 9 in shop")
    check_screen(page, "readings")
    readings.get_by_role("button", name="restart checkout in shop").click()
    card = page.get_by_role("article", name="Restart Deployment shop/checkout")
    card.get_by_role("button", name="Reject").click()
    expect(card.get_by_role("status")).to_have_text("Rejected.")


def test_a_diagnosis_shows_its_evidence_and_what_was_not_checked(demo, page):
    enter(open_assistant(demo, page), "why is shop/catalog failing?")
    for words in ("Deployment shop/catalog", "change", "not checked"):
        expect(page.get_by_role("log")).to_contain_text(words)
    check_screen(page, "diagnosis")


def test_search_finds_an_application_before_its_objects(demo, page):
    line, options = open_assistant(demo, page), page.get_by_role("listbox", name="Choices").get_by_role("option")
    for text in ("store.example", "https://store.example/", "1.5.1", "invoices", "store database"):
        line.fill("")
        expect(options).to_have_count(0)
        line.fill(text)
        expect(options.filter(has_text="Application, 1.5.1, store.example")).to_have_count(1)
    enter(line, "store")
    page.wait_for_url("**/applications/store?namespace=store")
    page.keyboard.press("Control+k")
    enter(line, "store backups")
    page.wait_for_url("**/applications/store?namespace=store&tab=data")
