"""Words find the object that is meant, and a guess is never silent."""

import pytest

from sloth.assistant.object_lookup import find_similar_name, find_target
from sloth.errors import UsageError
from tests.assistant.recorded import Recorded

OBJECTS = {
    "v1/Namespace": "/shop /blog /jobs",
    "v1/Node": "/work-1 /work-2",
    "apps/v1/Deployment": "shop/web blog/web shop/invoices jobs/runner",
    "apps/v1/StatefulSet": "shop/orders-db",
    "v1/Service": "shop/web",
    "v1/Pod": "shop/web-7c9d5b6f48-x2x9p shop/invoices-5d8f-abcde",
    "v1/ConfigMap": "shop/settings",
}


@pytest.fixture(scope="module")
def kube(tmp_path_factory):
    with Recorded(tmp_path_factory.mktemp("names")) as made:
        for full_kind, names in OBJECTS.items():
            api, _, kind = full_kind.rpartition("/")
            for namespace, name in (each.split("/") for each in names.split()):
                made.put({"apiVersion": api, "kind": kind, "metadata": {"namespace": namespace, "name": name}})
        yield made


@pytest.mark.parametrize(
    ("words", "meant"),
    [
        ("shop/web", "Deployment shop/web"),
        ("`Shop/Web`?", "Deployment shop/web"),
        ("the web service in shop", "Service shop/web"),
        ("svc/web -n shop", "Service shop/web"),
        ("web in the blog namespace", "Deployment blog/web"),
        ("shop/deploy/web", "Deployment shop/web"),
        ("web.shop.svc.cluster.local", "Service shop/web"),
        ("invoices", "Deployment shop/invoices"),
        ("jobs/runner", "Deployment jobs/runner"),
        ("node work-2", "Node work-2"),
        ("shop", "Namespace shop"),
        ("configmap settings", "ConfigMap shop/settings"),
    ],
)
def test_exact_names_are_no_guess(kube, words, meant):
    target = kube.run(find_target, words)
    assert (str(target), target.note) == (meant, "")


@pytest.mark.parametrize(
    ("words", "meant"),
    [
        ("shop/wbe", "Deployment shop/web"),
        ("shpo/web", "Deployment shop/web"),
        ("invoice", "Deployment shop/invoices"),
        ("the invoices pod", "Deployment shop/invoices"),
        ("orders", "StatefulSet shop/orders-db"),
        ("blog web", "Deployment blog/web"),
    ],
)
def test_a_guess_says_so(kube, words, meant):
    assert kube.run(find_target, words).note == f"“{words}” is taken as {meant}."


def test_a_name_in_two_namespaces_lists_both_unless_one_is_chosen(kube):
    with pytest.raises(UsageError) as raised:
        kube.run(find_target, "web")
    assert (raised.value.code, raised.value.detail) == ("assistant/ambiguous-name", "Deployment blog/web\nDeployment shop/web")
    assert str(kube.run(find_target, "web", namespace="blog")) == "Deployment blog/web"


@pytest.mark.parametrize("words", ["work-3", "payments", "blog/invoices", "", "///", "a=b,c", "x" * 5000])
def test_what_is_not_near_is_not_found(kube, words):
    with pytest.raises(UsageError) as raised:
        kube.run(find_target, words)
    assert raised.value.code == "assistant/unknown-name"


def test_of_two_names_that_are_equally_near_neither_is_meant():
    assert find_similar_name("setings", ["settings", "secrets"]) == "settings"
    assert find_similar_name("config", ["config-a", "config-b"]) == ""
