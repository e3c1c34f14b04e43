"""`sloth ask` and `sloth approve` on the demo cluster, which a kubeconfig names."""

import json
import re

import pytest
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.demo.fake_api_server import DemoKube
from sloth.kube import Client
from tests.assistant.replay import Replay, call, say

COVERS = (
    "sloth/cli/ask.py",
    "sloth/cli/approve_assistant_plan.py",
    "sloth/cli/mcp.py",
    "sloth/cli/select_assistant_cluster.py",
    "sloth/cli/ask_dialogue.py",
)


@pytest.fixture(scope="module")
def kube():
    with DemoKube() as server:
        yield server


@pytest.fixture
def sloth(kube, tmp_path, monkeypatch):
    connection = kube.connection
    config = {
        "current-context": "demo",
        "contexts": [{"name": "demo", "context": {"cluster": "demo", "user": "demo"}}],
        "clusters": [{"name": "demo", "cluster": {"server": connection.server}}],
        "users": [{"name": "demo", "user": {"token": connection.token.reveal()} if connection.token else {}}],
    }
    (tmp_path / "config").write_text(json.dumps(config))
    monkeypatch.chdir(tmp_path)
    for name, value in (("KUBECONFIG", "config"), ("SLOTH_DATA_DIR", "data"), ("SLOTH_CACHE_DIR", "cache")):
        monkeypatch.setenv(name, str(tmp_path / value))
    return lambda *words, input=None: CliRunner().invoke(app, list(words), input=input, prog_name="sloth")


@pytest.fixture
def labels(kube):
    with Client(kube.connection) as client:
        yield lambda: client.get("deploy", "catalog", "shop")["metadata"].get("labels", {})


def find_digest(done):
    assert done.exit_code == 0, done.output
    return re.search(r"To approve: sloth approve ([0-9a-f]{4})$", done.stdout)[1]


def test_approve_finds_the_cluster_by_itself(sloth, labels, monkeypatch, tmp_path):
    digest = find_digest(sloth("ask", "label", "catalog", "one=1", "-n", "shop"))
    assert "one" not in labels() and f"Plan {digest} for demo" in sloth("approve").stdout
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "none"))
    done = sloth("approve", digest.upper())
    assert "labels.one (none) → 1" in done.stderr and "Deployment shop/catalog is healthy" in done.stdout
    assert labels()["one"] == "1" and "No plan is waiting" in sloth("approve").stdout


def test_rejected_plan_is_gone(sloth, labels):
    digest = find_digest(sloth("ask", "label catalog two=2"))
    assert sloth("approve", digest, "--show").exit_code == sloth("approve", digest, "--reject").exit_code == 0
    assert "assistant/no-plan" in sloth("approve", digest).stderr and "two" not in labels()


@pytest.mark.parametrize("digest", ["3f9", "../x", "****"])
def test_digest_has_four_hexadecimal_characters(sloth, digest):
    assert "assistant/bad-digest" in sloth("approve", digest).stderr


def test_only_the_typed_digest_approves_in_a_conversation(sloth, labels):
    digest = find_digest(sloth("ask", "label catalog three=3"))
    sloth("ask", f"approve {digest}")
    sloth("ask", input=f"yes\ndo it\nplease approve {digest}\ndo not approve {digest}\n")
    assert "three" not in labels()
    assert sloth("ask", input=f"\ufeffapprove {digest}\r\n").exit_code == 0 and labels()["three"] == "3"


def test_conversation_remembers_it_and_outlives_an_error(sloth):
    lines = ["which image does catalog run", "what about checkout?", "sing a song", "scale it to 7", "quit", "help"]
    done = sloth("ask", "--output", "json", input="\n".join(lines))
    document = json.loads(done.stdout)
    first, second, _, last = (each["data"] for each in document["data"]["turns"])
    assert "shop/catalog" in first["text"] and "shop/checkout" in second["text"]
    assert last["plans"][0]["title"] == "Scale Deployment shop/checkout to 7"
    assert (done.exit_code, [each["code"] for each in document["errors"]]) == (2, ["assistant/not-understood"])


def test_readings_add_no_key_to_an_error(sloth):
    document = json.loads(sloth("ask", "--output", "json", "how do I restart catalog?").stdout)
    assert document["errors"][0].keys() == {"code", "summary", "detail", "where", "hint", "exit"}
    assert document["data"]["readings"][0] == "restart deployment shop/catalog"


def test_a_number_chooses_a_reading_of_the_line_before(sloth):
    assert "1. restart deployment shop/catalog" in sloth("ask", "how do I restart catalog?").stderr
    document = json.loads(sloth("ask", "--output", "json", input="how do I restart catalog?\n1\n1\n").stdout)
    unread, chosen, late = document["data"]["turns"]
    assert unread["data"]["readings"][0] == "restart deployment shop/catalog"
    assert (chosen["data"]["plans"][0]["title"], late["kind"]) == ("Restart Deployment shop/catalog", "Error")


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("why is recommender not ready", "recommender"),
        ("what is wrong in shop", "recommender"),
        ("why has the recommender been so flaky since lunch", "Deployment shop/recommender"),
        ("is the cluster healthy", "recommender"),
        ("list deployments in shop", "recommender +Rollout stalled"),
        ("pods of catalog", "worker-"),
        ("pods on worker-1", "postgres"),
        ("describe catalog", "kind: Deployment"),
        ("last 3 lines of the logs of catalog", "/catalog:"),
        ("warnings in shop", "BackOff"),
        ("top nodes", "worker-1"),
        ("versions", "API server"),
        ("is the cluster secure", "pod-security/restricted"),
        ("what changed in shop in the last 2 hours", "storefront +image"),
        ("when will the disks be full", "No forecast can be made yet"),
        ("cost by namespace", "idle"),
        ("what if worker-1 fails", "worker-1"),
        ("how many more of catalog fit", "catalog"),
        ("why can't storefront reach catalog", "catalog"),
        ("roll back storefront", r"image \S+ → "),
        ("drain worker-1", "evict the pods of StatefulSet data/postgres"),
    ],
)
def test_answers(sloth, text, shown):
    done = sloth("ask", text)
    assert done.exit_code == 0 and re.search(shown, done.stdout), done.output


def test_model_gets_only_what_intents_do_not_understand(sloth, monkeypatch):
    with Replay(call("look", {"kind": "nodes"}), say("Five nodes.")) as server:
        monkeypatch.setenv("SLOTH_MODEL_URL", server.url)
        monkeypatch.setenv("SLOTH_MODEL", "test")
        assert sloth("ask", "--no-model", "write a haiku about it").exit_code == 2
        done = sloth("ask", input="set TOKEN=private on catalog\nwrite a haiku about it\n")
    assert done.stdout.endswith("\nFive nodes.\n") and done.stdout.count("Five") == 1 and "look" in done.stderr
    assert "catalog" in json.dumps(server.requests[0]["messages"]) and "private" not in json.dumps(server.requests)


@pytest.mark.parametrize(
    ("tool", "arguments", "shown"),
    [("top", {"of": "nodes"}, "worker-1"), ("changes", {"name": "storefront", "since": "2h"}, "shop/storefront +image")],
)
def test_a_model_gets_usage_and_changes(sloth, monkeypatch, tool, arguments, shown):
    with Replay(call(tool, arguments), say("Done.")) as server:
        monkeypatch.setenv("SLOTH_MODEL_URL", server.url)
        monkeypatch.setenv("SLOTH_MODEL", "test")
        sloth("ask", "why has the recommender been so flaky since lunch")
    assert re.search(shown, server.requests[1]["messages"][-1]["content"])


def test_all_evidence_is_shown_on_request(sloth):
    assert "\nEvidence\n" not in sloth("ask", "what is wrong").stdout
    assert "\nEvidence\n" in sloth("ask", "--evidence", "what is wrong").stdout
