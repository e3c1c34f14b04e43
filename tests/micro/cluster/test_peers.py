"""An ASGI app on one real node finds the gateway's pods in the cluster's DNS, and believes `x-sloth-*` only from them."""

import json
import re
import secrets
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import pytest

from tests.e2e.cluster import Bed, curl, eventually

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(2400)]  # a new machine builds the images first

PROJECT = """
[tool.sloth.micro]
services = ["echo:app"]
owns = { "echo:app" = ["/echo"] }
[tool.sloth.micro.deploy]
replicas = 2
"""
APP = """
import json

async def app(scope, receive, send):
    if scope["type"] == "http":
        seen = {"client": scope["client"][0], "headers": [name.decode() for name, _ in scope["headers"]]}
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": json.dumps(seen).encode()})
"""
CALL = """
import sys, urllib.request as http
headers = {"x-sloth-client": "192.0.2.9", "x-sloth-claims": "e30=", "x-other": "1"}
print(http.urlopen(http.Request(sys.argv[1], headers=headers), timeout=30).read().decode())
"""


@pytest.fixture(scope="module")
def bed(tmp_path_factory):
    made = Bed(tmp_path_factory.mktemp("peers") / "site", f"m{secrets.token_hex(3)}")
    made.env |= {"SLOTH_DATA_DIR": str(made.folder.with_name("data")), "SLOTH_MICRO_BASE": "debian"}
    made.folder.mkdir()
    made.write(workers=0, extra="  artifacts: {source: build}\n")
    yield made
    made.destroy()


@pytest.fixture(scope="module", autouse=True)
def url(bed):
    (bed.folder / "pyproject.toml").write_text(PROJECT)
    (bed.folder / "echo.py").write_text(APP)
    bed.up()
    cache_cluster_names(bed)
    return bed.json("micro", "deploy")["data"]["address"] + "/echo"


def cache_cluster_names(bed):
    """Let CoreDNS keep answers for 30 s, as the addon `node-local-dns` does. kubeadm turns that off."""
    config = json.loads(bed.kubectl("get", "configmap/coredns", "-n", "kube-system", "-o", "json"))
    config["data"]["Corefile"] = re.sub(r" *disable .*\n", "", config["data"]["Corefile"])
    bed.kubectl("replace", "-f", "-", stdin=json.dumps(config))
    for verb in ("restart", "status"):
        bed.kubectl("rollout", verb, "deployment/coredns", "-n", "kube-system")


def list_pods(bed, name):
    """Return each pod's name with its address."""
    found = json.loads(bed.kubectl("get", "pods", "-n", "site", "-l", f"app.kubernetes.io/name={name}", "-o", "json"))
    return {each["metadata"]["name"]: each["status"].get("podIP") for each in found["items"]}


def call_with_claims(bed, pod, url):
    return json.loads(bed.kubectl("exec", pod, "-n", "site", "--", "python3", "-c", CALL, url))


def test_the_app_sees_the_address_of_the_gateways_caller(bed):
    caller, address = list_pods(bed, "echo").popitem()
    seen = call_with_claims(bed, caller, "http://sloth-gateway.site.svc/echo")
    assert seen["client"] == address
    assert "x-sloth-claims" not in seen["headers"]


@pytest.mark.parametrize("path", ["/echo", "/-/owned/echo"])
def test_a_pod_that_calls_directly_names_no_address_and_no_claims(bed, path):
    (caller, address), (_, target) = list_pods(bed, "echo").items()
    seen = call_with_claims(bed, caller, f"http://{target}:8080{path}")
    assert seen["client"] == address
    assert [name for name in seen["headers"] if name.startswith("x-")] == ["x-other"]


def test_a_rollout_of_the_gateway_fails_no_request_and_changes_no_address(bed, url):
    def read_address():
        return json.loads(curl(url, "--max-time", "30"))["client"]

    def keep_calling():
        while not done.wait(0.05):
            try:
                answers[read_address()] += 1
            except AssertionError as error:
                answers[str(error)] += 1

    def check_replaced():
        assert not old.keys() & list_pods(bed, "sloth-gateway").keys()

    old, own_address = list_pods(bed, "sloth-gateway"), read_address()
    assert own_address not in old.values()
    answers, done = Counter(), Event()
    with ThreadPoolExecutor() as pool:
        calling = pool.submit(keep_calling)
        try:
            bed.kubectl("rollout", "restart", "deployment/sloth-gateway", "-n", "site")
            eventually(check_replaced, timeout=300, every=3)
        finally:
            done.set()
    calling.result()
    print(answers)
    assert list(answers) == [own_address], answers
