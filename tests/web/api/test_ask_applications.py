"""Everyday questions about the demo's application `store`, without a language model. The questions are model-written."""

import asyncio

import pytest

from sloth.assistant.english.parse_application_question import parse_application_question
from sloth.assistant.tools.definitions import TOOLS
from sloth.assistant.tools.wrap_function_as_tool import ToolContext
from sloth.demo.fake_api_server import DemoKube
from sloth.fleet.request_scope import open_scope
from sloth.health.applications.verdict import Verdict
from sloth.kube import Client
from sloth.web.routes import ask_assistant as routes
from tests.web.site import manage, serve
from tests.web.toys import wait_for

COVERS = ("sloth/assistant", "sloth/web/routes/ask_assistant.py")

# A part of the answer, and the questions that must get it.
ANSWERS = {
    "Last complete deploy: 1.5.1": ("when was store last deployed?", "list applications", "did the last deploy go through?"),
    "Before that: 1.5.0": ("what was the previous version", "deploy history"),
    "Version of store: 1.5.1": ("what version is live?", "which version is store.example on"),
    "sloth app rollback store": ("how do I roll back?",),
    "Address of store: https://store.example": ("what's the url",),
    "The certificate is valid until": ("when does my ssl cert expire",),
    "Last backup of the volume store/store-db": ("when was the last backup?", "is the db backed up"),
    "Database store-db: 1 of 1 ready": ("is the database ok?",),
    "Worker store-mail: 1 of 1 ready": ("is the worker running", "are emails being sent?"),
    "Job store-invoices: ": ("did the invoices job run?", "what cron jobs do I have"),
    "sent the receipt": ("show the logs of the mail worker",),
    "Application store (healthy)": ("is my site up?",),
    "sloth has no closer answer than the summary of store.": ("who invented store",),
    "This is taken as: the database of store.": ("who loves the database",),
    "has graphs of the requests": ("how many visitors did store get today",),
    "sloth app psql store -- -c": ("how big is the databse",),
    "--from cronjob/store-invoices --namespace store": (
        "run the nightly job now",
        "can I run invoices right now instead of waiting?",
    ),
    "sloth maintain --test": ("how do I get notified when the site goes down",),
    "next run: 20": ("when does the scheduled job run next",),
    "lines match": ("any errors in the last hour?", "any 500 errors today?"),
    "deployed 1.5.0 → 1.5.1": ("what happened today?",),
}


@pytest.fixture(scope="module")
def kube():
    with DemoKube() as server:
        yield server


@pytest.fixture(scope="module")
def site(kube, tmp_path_factory):
    with serve(manage(tmp_path_factory.mktemp("data"), demo=kube.connection), demo=True) as running:
        yield running


@pytest.fixture
def ask(site, monkeypatch):
    monkeypatch.setattr(routes, "_RATE", "1000/minute")
    return lambda text, **more: site.http.post("/clusters/demo/ask", json={"text": text, "use": "intents", **more}).json()


@pytest.mark.parametrize(("wanted", "text"), [(wanted, text) for wanted, texts in ANSWERS.items() for text in texts])
def test_question_gets_its_fact(ask, wanted, text):
    answer = ask(text)
    assert wanted in answer.get("text", ""), answer


def test_answer_has_the_verdict_and_version_of_the_page(ask, site):
    [said] = ask("tell me about store")["data"]
    shown = site.http.get("/clusters/demo/applications/store").json()["verdict"]
    assert [said[key] for key in ("severity", "words", "version")] == [shown[key] for key in ("severity", "words", "version")]


@pytest.mark.parametrize(
    "text",
    ["what version is blog on", "is postgres ok", "when was catalog last deployed", "kubernetes version", "logs of catalog"],
)
def test_question_about_something_else_is_not_answered_for_the_application(ask, text):
    assert "of store" not in ask(text).get("text", "")


def test_question_that_may_mean_the_cluster_gets_both_answers(ask):
    answer = ask("which version is running")
    assert "Version of store: 1.5.1" in answer["text"] and answer["data"]["rows"][0][0] == "API server"


@pytest.mark.parametrize("text", ["restart the site", "don't restart the site", "delete the database", "restore store"])
def test_order_without_a_workload_is_refused(ask, text):
    assert ask(text)["errors"][0]["code"] in ("assistant/not-understood", "assistant/unknown-name")


def test_order_without_a_plan_fails_and_says_how_to_do_it(ask):
    [error] = ask("restart the worker")["errors"]
    assert error["summary"] == "nothing was planned" and "`restart store-mail`" in error["detail"]


def test_it_means_the_part_that_was_asked_about(ask):
    memory = ask("is the database ok?")["memory"]
    assert ask("its logs", memory=memory)["text"].startswith("store-db-0/")
    memory = ask("which image does catalog run")["memory"]
    assert ask("show the logs", memory=memory)["text"].startswith("catalog-")


def test_logs_of_a_job_are_those_of_its_runs(ask, kube):
    with Client(kube.connection) as client:
        client.patch("cronjobs", "store-invoices", {"spec": {"schedule": "* * * * *"}}, "store")
        wait_for(lambda: client.list("pods", "store", labels="app.kubernetes.io/component=job-invoices"))
    wait_for(lambda: ask("logs of the invoices job").get("text", "").startswith("store-invoices-"))
    assert "Job store-invoices: last run" in ask("did the invoices job run?")["text"]


def test_tool_without_a_verdict_has_the_facts_and_claims_no_health(kube, tmp_path):
    async def call(**arguments):
        async with manage(tmp_path, demo=kube.connection) as clusters, open_scope(clusters, "demo") as scope:
            return (await TOOLS["applications"].call(ToolContext(scope), arguments)).text

    text = asyncio.run(call(name="store.example"))
    assert all(each in text for each in ("Health of store: unknown", "Version of store: not checked", "Before that: 1.4.0"))
    assert asyncio.run(call(name="blog")).endswith("The applications are: store")


def test_name_or_domain_chooses_among_applications():
    blog, wiki = (
        Verdict(name=name, namespace=name, severity="unknown", words="", domains=[f"{name}.example"]) for name in ("blog", "wiki")
    )
    for text, wanted in (("is https://blog.example/feed up?", [blog]), ("wiki's version", [wiki]), ("is the site up", [])):
        assert parse_application_question(text, [blog, wiki]).applications == wanted
