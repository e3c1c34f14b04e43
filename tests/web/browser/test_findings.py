"""The assistant's findings on the overview, on an object's page and in Ctrl K; accepted warnings."""

import asyncio
import re
import threading

import pytest
from playwright.sync_api import expect

from sloth.web.objects import diagnosis
from sloth.web.overview import data_sources
from tests.assistant.cluster.tasks import job, make
from tests.assistant.recorded import Recorded
from tests.assistant.unit.test_diagnosis import inside
from tests.web.browser.test_assistant import enter, open_assistant
from tests.web.chromium import check_screen

C = "/clusters/test"
LINE = "fatal: <b>the schema</b> is too new"


@pytest.fixture
def kube(tmp_path):
    with Recorded(tmp_path, "selector", "target", "crash") as server:
        [pod] = [pod for pod in server.find("Pod") if pod["metadata"]["namespace"] == "crash"]
        for previous in (False, True):
            server.write_log("crash", pod["metadata"]["name"], f"starting\n{LINE}", previous=previous)
        yield server


def test_overview_leads_to_evidence_and_to_the_approval_of_a_fix(site, page, hurry):
    page.goto(site.entry(C))
    problems = page.get_by_role("region", name="Problems").get_by_role("listitem")
    expect(problems).to_have_count(3)
    problems.filter(has_text="crash/web").get_by_text("Evidence").click()
    expect(page.get_by_text(LINE)).to_be_visible()
    expect(page.locator(".timeline")).to_contain_text("Back-off restarting failed container app (5 times)")
    check_screen(page, "findings-overview")

    page.get_by_role("button", name="Plan the fix: Service selector/web").click()
    dialog = page.get_by_role("dialog")
    expect(dialog.get_by_role("article")).to_contain_text("selector")
    check_screen(page, "findings-plan")
    dialog.get_by_role("button", name="Approve").click()
    expect(page.get_by_text("test has 2 problems.")).to_be_visible()
    dialog.get_by_role("button", name="Close").click()

    page.get_by_role("link", name="See why: crash/web").click()
    causes = page.get_by_role("list", name="Why it is not healthy")
    expect(causes.get_by_role("link", name="Whole log")).to_be_visible()
    assert causes.inner_text().count(LINE) == 1
    check_screen(page, "findings-object")


def test_answer_has_a_summary_links_and_no_log_line_twice(site, page):
    enter(open_assistant(site, page, C), "what is wrong")
    answer = page.get_by_role("log", name="Answers")
    expect(answer).to_contain_text("3 causes: 2 proved, 1 possible.")
    assert answer.text_content().count(LINE) == 1
    expect(answer.get_by_role("button", name="Approve")).to_have_count(1)
    check_screen(page, "findings-answer")
    answer.get_by_role("link", name="crash/web").first.click()
    expect(page.get_by_role("heading", name="web", level=1)).to_be_visible()


def accept(page, title):
    page.get_by_role("button", name=f"Accept: {title}").click()
    page.get_by_label("Reason").fill("It is replaced next week.")
    check_screen(page, "accept")
    page.keyboard.press("Enter")
    expect(page.get_by_role("dialog")).to_have_count(0)
    expect(page.get_by_role("button", name=f"Accept: {title}")).to_have_count(0)


def test_warnings_are_accepted_and_come_back(demo, page):
    page.goto(demo.entry("/clusters/demo"))
    accept(page, "worker-2")
    expect(page.locator("section:focus")).to_contain_text("What will go wrong")
    expect(page.get_by_text("the disk of worker-2 is full")).to_be_hidden()
    page.get_by_text("1 accepted").click()
    expect(page.get_by_text("the disk of worker-2 is full")).to_be_visible()
    expect(page.get_by_text("It is replaced next week.")).to_be_visible()
    check_screen(page, "accepted")
    page.get_by_role("button", name="Warn again").click()
    expect(page.get_by_role("button", name="Accept: worker-2")).to_be_visible()

    page.goto(page.url + "/scan")
    accept(page, "cis/4.2.4")
    page.get_by_role("link", name="Accepted").click()
    page.get_by_role("button", name="Warn again: cis/4.2.4").click()
    expect(page.get_by_text("No finding is accepted.")).to_be_visible()


def test_pages_give_no_verdict_while_the_diagnosis_is_slow(site, page, hurry, monkeypatch):
    released = threading.Event()

    def hold(function):
        async def held(*arguments):
            await asyncio.to_thread(released.wait)
            return await function(*arguments)

        return held

    monkeypatch.setattr(data_sources, "take_survey", hold(data_sources.take_survey))
    monkeypatch.setattr(diagnosis, "diagnose", hold(diagnosis.diagnose))
    try:
        page.goto(site.entry(f"{C}?namespace=crash"))
        expect(page.get_by_role("heading", level=1)).to_have_text("Checking namespace crash…")
        page.goto(f"{site.url}{C}/objects/services/web?namespace=selector")
        expect(page.locator(".object-state")).to_contain_text("is being checked")
        page.goto(f"{site.url}{C}/objects/deployments.apps/web?namespace=crash")
        expect(page.get_by_text("Looking for the cause…")).to_be_visible()
    finally:
        released.set()
    expect(page.get_by_role("list", name="Why it is not healthy")).to_be_visible()
    expect(page.get_by_text("Looking for the cause…")).to_be_hidden()


def test_pages_claim_no_more_than_is_known(kube, site, page, hurry):
    pod = make("Pod", "new", spec={"nodeName": "work-1", "containers": [{"name": "app"}]}, status={"phase": "Pending"})
    pod["metadata"]["creationTimestamp"] = kube.now.isoformat()
    cron_job = make("CronJob", "sync", "batch/v1", spec={"schedule": "0 3 * * *", "jobTemplate": {"spec": job("true")}})
    kube.put(make("Namespace", "team"), inside("team", pod), inside("team", cron_job))
    page.goto(site.entry(f"{C}?namespace=team"))
    expect(page.get_by_role("heading", level=1)).to_have_text("Namespace team: not all pods are ready.")
    check_screen(page, "unknown-overview")
    page.goto(f"{site.url}{C}/objects/cronjobs.batch/sync?namespace=team")
    expect(page.locator(".object-state")).to_contain_text("Its health is not known: it has not run yet.")
    check_screen(page, "unknown-object")
    [ready] = [pod["metadata"]["name"] for pod in kube.find("Pod") if pod["metadata"]["namespace"] == "selector"]
    kube.write_log("selector", ready, "<b>Lager</b> voll\n" * 3 + "tick")
    page.goto(f"{site.url}{C}/objects/pods/{ready}?namespace=selector")
    expect(page.locator(".object-state")).to_contain_text("no readiness probe")
    expect(page.locator(".object-state")).to_contain_text(re.compile("Logged 3x .*: <b>Lager<.b> voll"))
    expect(page.get_by_text("no readiness probe")).to_be_hidden()
    check_screen(page, "healthy-object")
    page.get_by_text("How this was evaluated").click()
    expect(page.get_by_text("no readiness probe")).to_be_visible()
    page.keyboard.press("Control+k")
    enter(page.get_by_role("combobox", name="Go to, ask, or get a plan"), f"check pod selector/{ready}")
    expect(page.get_by_text(re.compile(r"3. in .*, container app: <b>Lager<.b> voll"))).to_be_visible()
    check_screen(page, "healthy-answer")
