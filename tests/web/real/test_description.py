"""An object's page in Chromium against the real `kubectl describe`."""

import base64
import re
import subprocess
from email.utils import parsedate_to_datetime
from pathlib import Path

import pytest
import yaml
from playwright.sync_api import expect

from sloth.kube import Client
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from sloth.runtime.programs.grant_cluster_access import grant_access
from tests.kube.conftest import kubectl_path  # noqa: F401
from tests.kube.real import RealKube
from tests.web.chromium import check_screen, launch, open_page
from tests.web.objects import C, set_status
from tests.web.real.test_changes import ok
from tests.web.real.world import bind
from tests.web.site import manage, serve

OBJECTS = yaml.safe_load(Path(__file__).with_name("described.yaml").read_text())
# What kubectl works out, or reads from other objects.
DERIVED = {
    "Node": ["250m (3%)", "300Mi", "checkout-7d9f8c6b54-x2x9q", "holder"],
    "Deployment": ["1 Running"],
    "PersistentVolumeClaim": ["checkout-7d9f8c6b54-x2x9q"],
    "Service": ["10.42.7.19:8443"],
    "Ingress": ["10.42.7.19:8443", "Service not found"],
    "NetworkPolicy": ["pods with tier=front in all namespaces", "denied"],
    "Namespace": ["54", "96Mi", "NotTerminating"],
    "Secret": ["17 bytes"],
    "ConfigMap": ["2 bytes"],
}
TIME = re.compile(r"\w{3}, \d\d \w{3} \d{4} [\d:]{8} \+0000")
READ_PAGE = "(main) => [main.innerText, ...Array.from(main.querySelectorAll('time'), (time) => time.dateTime)].join(' ')"


@pytest.fixture(scope="module")
def kube(kube, tmp_path_factory):
    """A server of its own: other tests must not meet this node."""
    server = RealKube(tmp_path_factory.mktemp("described"))
    yield server
    server.stop()


@pytest.fixture(scope="module")
def stored(kube):
    with Client(kube.connection) as client:
        found = {"Namespace": client.get("namespaces", "default")}
        for item in OBJECTS:
            made = client.create({**item, "metadata": {"name": "shop", **item.get("metadata", {})}})
            found[item["kind"]] = set_status(client, made, item["status"]) if "status" in item else made
            if item["kind"] == "CustomResourceDefinition":
                client.wait("crd", made["metadata"]["name"])
    return found


def split_words(text):
    """`41s` is `41`, and a time is one word."""
    words = re.findall(r"\d{4}-\d\d-\d\dT[\d:]{8}|[A-Za-z0-9]+", text)
    return {re.sub(r"(?<=\d)s$", "", word) for word in words}


def list_values(value):
    if isinstance(value, dict):
        value = [inner for key, inner in value.items() if key != "managedFields"]
    if isinstance(value, list):
        return {word for each in value for word in list_values(each)}
    return set() if isinstance(value, bool | None) else split_words(str(value))


def test_page_has_every_value_that_kubectl_prints(site, client, stored, kubectl_path):  # noqa: F811
    missing = {}
    with grant_access(client) as environment, launch() as browser, open_page(browser) as page:
        page.goto(site.entry("/account"))
        expect(page.get_by_role("button", name="Log out")).to_be_visible()
        for kind, item in stored.items():
            name, namespace = item["metadata"]["name"], item["metadata"].get("namespace", "")
            words = [kubectl_path, "describe", kind, name, f"--namespace={namespace}"]
            told = subprocess.run(words, env={**environment, "TZ": "UTC"}, capture_output=True, text=True, check=True).stdout
            told = TIME.sub(lambda found: parsedate_to_datetime(found[0]).isoformat(), told.replace("was never-on-the-page", ""))
            page.goto(f"{site.url}{C}/objects/{kind.lower()}/{name}?namespace={namespace}")
            expect(page.get_by_role("region", name="Facts")).to_contain_text(item["apiVersion"])
            shown = page.locator("main").evaluate(READ_PAGE)
            # kubectl prints 0 for every count that is not set.
            printed = (split_words(told) & list_values(item)) - {"0"}
            assert printed > split_words(name), told
            missing[kind] = printed - split_words(shown)
            missing[kind] |= {fact for fact in DERIVED.get(kind, ()) if fact not in shown}
            assert "never-on-the-page" not in page.content()
            if kind in ("Pod", "Node", "Ingress"):
                check_screen(page, f"described-{kind}")
    assert {kind: words for kind, words in missing.items() if words} == {}


def test_what_a_member_may_not_list_is_unknown(kube, client, stored, tmp_path):
    rules = [{"apiGroups": ["*"], "resources": ["nodes", "persistentvolumeclaims", "ingresses"], "verbs": ["get"]}]
    client.create({"metadata": {"name": "getter"}, "rules": rules}, kind="clusterroles")
    client.create(bind("getter", "sloth:getters"))
    with serve(manage(tmp_path, test=kube.connection), team=True) as team:
        for kind in ("Node", "PersistentVolumeClaim", "Ingress"):
            text = team.log_in("jo", "getters").get(f"{C}/objects/{kind}/{stored[kind]['metadata']['name']}/description").text
            assert "Could not list" in text
            assert [fact for fact in (*DERIVED[kind], "no pod", "0m (0%)") if fact in text] == []


def test_request_for_a_certificate_shows_its_names(site, client):
    words = "openssl req -new -newkey ed25519 -nodes -keyout /dev/null -subj /O=admins/CN=jo -addext subjectAltName=DNS:a.example"
    request = subprocess.run(words.split(), capture_output=True, check=True).stdout
    spec = {"request": base64.b64encode(request).decode(), "signerName": "example.com/signer", "usages": ["client auth"]}
    client.create({"metadata": {"name": "jo"}, "spec": spec}, kind="certificatesigningrequests")
    text = site.http.get(f"{C}/objects/csr/jo/description").text
    assert "CN=jo,O=admins" in text and "a.example" in text


def test_edit_of_a_custom_object(site, client, stored):
    """Python holds 0 and False equal; the server names a misspelt field only in its text; kubectl's copy is out of the way."""
    address = f"{C}/objects/paths/shop"
    client.patch("paths", "shop", {"metadata": {"annotations": {LAST_APPLIED: "{}"}}})
    text = site.http.get(f"{address}/yaml", params={"last_applied": False}).text
    assert "annotations" not in text

    refusal = site.http.post(f"{address}/plans", json={"original": text, "edited": text.replace("weight:", "wieght:")})
    assert refusal.json()["errors"][0]["where"] == f"editor:{text.splitlines().index('  weight: 61') + 1}:3", refusal.text

    edited = text.replace("debug: 0", "debug: false").replace("metadata:\n", "metadata:\n  annotations: {a: b}\n")
    plan = ok(site.http.post(f"{address}/plans", json={"original": text, "edited": edited}))
    assert "spec.values.debug" in [field["path"] for field in plan["objects"][0]["fields"]]
    ok(site.http.post(f"{C}/plans/{plan['digest']}/apply"))
    after = client.get("paths", "shop")
    assert after["spec"]["values"]["debug"] is False
    assert after["metadata"]["annotations"] == {LAST_APPLIED: "{}", "a": "b"}
