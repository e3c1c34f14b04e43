"""A sentence is answered as it stands, or gets a choice of readings. It is never swapped for another."""

import pytest

from sloth.assistant.answer_one_question import Memory, answer_question
from sloth.assistant.english.all_rules_and_examples import EXAMPLES, RULES
from sloth.assistant.english.match_sentence_to_rules import parse_sentence
from sloth.assistant.intents.did_you_mean import UnparsedSentenceError
from sloth.assistant.intents.question_context import Question
from sloth.errors import UsageError
from tests.assistant.clusters import container, node
from tests.assistant.recorded import Recorded

WORKLOADS = {
    "Deployment": "shop/web shop/cart shop/api shop/worker billing/ledger billing/app shop-eu/search shop/queue billing/queue",
    "StatefulSet": "shop/db",
}


@pytest.fixture(scope="module")
def kube(tmp_path_factory):
    with Recorded(tmp_path_factory.mktemp("readings")) as made:
        made.put(node("work-1"))
        for name in ("shop", "shop-eu", "billing", "kube-system"):
            made.put({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
        for kind, paths in WORKLOADS.items():
            for namespace, name in (path.split("/") for path in paths.split()):
                template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container()]}}
                spec = {"replicas": 4, "selector": {"matchLabels": {"app": name}}, "template": template}
                made.put(
                    {"apiVersion": "apps/v1", "kind": kind, "metadata": {"namespace": namespace, "name": name}, "spec": spec}
                )
        spec = {"selector": {"app": "cart"}, "ports": [{"port": 80}]}
        made.put({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "shop", "name": "cart"}, "spec": spec})
        yield made


def say(kube, text, subject="", **options):
    async def answer(scope):
        return [piece async for piece in answer_question(scope, text, Memory(subject), "intents")][-1]

    return kube.run(answer, **options)


def list_readings(kube, text, subject=""):
    with pytest.raises(UnparsedSentenceError) as raised:
        say(kube, text, subject)
    return raised.value.as_data()["readings"]


@pytest.mark.parametrize(
    ("text", "first"),
    [
        ("How do I restart cart?", ["restart deployment shop/cart"]),
        ("is it safe to drain work-1?", ["what if node work-1 fails", "drain node work-1"]),
        ("scale cart to 3 and restart worker", ["scale cart to 3 in shop", "restart worker in shop"]),
        ("restart cart and worker", ["restart cart in shop", "restart deployment shop/worker"]),
        (
            "set cart cpu to 200m and memory to 256Mi",
            ["set cart cpu to 200m in shop", "memory to 256Mi for deployment shop/cart"],
        ),
        ("delete the pods of cart", ["restart deployment shop/cart", "pods of deployment shop/cart"]),
        ("delete evicted pods in shop", ["list pods in namespace shop"]),
        ("delete failing pods in shop", ["what is wrong in namespace shop"]),
        ("remove the taint from work-1", ["describe node work-1"]),
        ("increase the memory limit of cart by 128Mi", ["describe deployment shop/cart"]),
        ("Scale down deployment web in namespace shop by 50%", ["pods of deployment shop/web"]),
        ("scale down web", ["pods of deployment shop/web"]),
        ("logs of web that mention invoices", ["errors in the logs of deployment shop/web"]),
        ("queue feels flaky today", ["what is wrong with deployment billing/queue", "what is wrong with deployment shop/queue"]),
    ],
)
def test_each_reading_is_understood_and_names_an_object_exactly(kube, text, first):
    readings = list_readings(kube, text)
    assert readings[: len(first)] == first
    for request in (parse_sentence(reading, RULES) for reading in readings):
        assert not request.unsure and request.intent != "delete"
        if request.words not in ("", "pods", "deployments"):
            assert not kube.run(lambda scope, request=request: Question(scope, request).find()).note


@pytest.mark.parametrize(
    "text",
    [
        "restart everything in shop except db",
        "delete deployment cart but keep the pods",
        "don't restart web",
        "stop autoscaling api",
        "delete service web",
        "fix web without restarting it",
        "delete web and delete cart",
        "list pods except kube-system",
    ],
)
def test_no_reading_changes_what_the_sentence_spares(kube, text):
    readings = list_readings(kube, text)
    assert readings and not [reading for reading in readings if parse_sentence(reading, RULES).changes]


@pytest.mark.parametrize(
    "text",
    ["delete its pods", "delete that service", "restart that node", "upgrade the cluster to 1.35"],
)
def test_no_word_is_dropped(kube, text):
    with pytest.raises(UnparsedSentenceError):
        say(kube, text, "deployments.apps/web in shop")


@pytest.mark.parametrize("ending", ["in billing", "-n billing", "gently", "by half"])
def test_no_order_is_planned_without_its_last_words(kube, ending):
    for order in EXAMPLES["Get a plan"][1:]:  # `fix` only diagnoses
        with pytest.raises(UsageError):
            say(kube, f"{order} {ending}")


@pytest.mark.parametrize(
    ("text", "subject"),
    [
        ("I have a web application in the 'billing' namespace that keeps crashing. Can you fix it?", "Namespace billing"),
        ("the billing namespace has a web thing that crashes", "Namespace billing"),
        ("why is it down in billing", "Namespace billing"),
        ("The deployment in the billing namespace is not working. Find out why.", "Namespace billing"),
        ("Why can't the api create pods in shop", "Deployment shop/api"),
        ("why is the worker deployment down", "Deployment shop/worker"),
        ("our queue in billing feels flaky today", "Deployment billing/queue"),
        ("Please fix the error in the deployment named 'app' in namespace billing", "Deployment billing/app"),
        ("fix the deployment named 'app' in namespace billing", "Deployment billing/app"),
        ('I get "dial tcp: lookup cart.shop.svc.cluster.local:80: no such host"', "Service shop/cart"),
        ("GET http://cart.shop.svc.cluster.local/items failed: connection refused", "Service shop/cart"),
        ("my web shop's worker called 'ledger' fails to create files", "Deployment billing/ledger"),
    ],
)
def test_a_complaint_is_about_what_it_names(kube, text, subject):
    assert say(kube, text, "deployments.apps/web in shop").data["subject"] == subject


def test_the_chosen_namespace_binds_a_complaint(kube):
    assert say(kube, "the web thing feels flaky today", namespace="billing").data["subject"] == "Namespace billing"


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("restart search in shop", "unknown-name"),
        ("why is shop/search down", "unknown-name"),
        ("why can't web reach ledger in shop", "unknown-name"),
        ("scale web from 3 to 5", "bad-change"),
        ("restart web in shpo", "unknown-name"),
        ("I think the web thing in namespace staging keeps crashing", "unknown-name"),
        ("restart shop/web in billing", "ambiguous-name"),
        ("raise the memory request of web to 128Mi", "bad-change"),
    ],
)
def test_another_namespace_or_direction_is_never_taken(kube, text, code):
    with pytest.raises(UsageError) as raised:
        say(kube, text)
    assert raised.value.code == f"assistant/{code}"
