"""On a real kubelet, a new cluster is quiet, and the page names the same faults as `ask`."""

import json
import secrets
from pathlib import Path
from urllib.parse import urljoin

import pytest
import yaml
from playwright.sync_api import expect

from tests.e2e.cluster import Bed, eventually
from tests.web.chromium import check_screen

pytestmark = pytest.mark.e2e
LISTEN = "perl -MIO::Socket::INET -e '$s = IO::Socket::INET->new(LocalPort => 8080, Listen => 5); 1 while $s->accept'"
WAIT = "until getent hosts orders; do echo 'curl: (6) Could not resolve host: orders'; sleep 2; done"
FAULTS = {
    "Deployment default/flaky": "crash",
    "Deployment default/waiting": "unknown-service",
    "Service default/web": "target-port",
    "CronJob default/report": "job-sidecar",
}


@pytest.fixture(scope="module")
def bed(tmp_path_factory):
    made = Bed(tmp_path_factory.mktemp("cluster"), f"t{secrets.token_hex(3)}")
    made.write(control=1, workers=0)
    try:
        made.up()
        yield made
    finally:
        made.destroy()


def read(page, bed, path):
    return page.request.get(urljoin(page.url, f"/api/clusters/{bed.name}/{path}")).json()


def visit(page, bed, path):
    page.goto(urljoin(page.url, f"/clusters/{bed.name}{path}"))


def test_new_cluster_is_quiet(bed, ui, page):
    page.goto(ui.start())
    expect(page.get_by_role("heading", level=1)).to_have_text(f"{bed.name} is healthy.")
    expect(page.get_by_text("Nothing in sight.")).to_be_visible()
    warnings = [change for change in read(page, bed, "timeline")["items"] if change["tone"] in ("warning", "bad")]
    assert not warnings, bed.kubectl("get", "events", "--all-namespaces", "--field-selector=type=Warning")
    check_screen(page, "real-quiet")
    visit(page, bed, "/scan?view=Defaults")
    expect(page.get_by_text("No findings beyond the defaults.")).to_be_visible()
    check_screen(page, "real-defaults")


def build_deployment(image, name, script):
    text = Path(__file__).with_name("shop.yaml").read_text().replace("IMAGE", image).replace("shop", name)
    deployment = next(yaml.safe_load_all(text))
    spec = deployment["spec"]["template"]["spec"]
    spec["containers"][0]["command"] = ["sh", "-c", script]
    return deployment, spec


def build_faults(image):
    flaky, _ = build_deployment(image, "flaky", "sleep 40; echo 'fatal: the queue is corrupt'; exit 1")
    web, spec = build_deployment(image, "web", LISTEN)
    spec["containers"][0]["ports"] = [{"containerPort": 8080}]
    waiting, spec = build_deployment(image, "waiting", "sleep infinity")
    spec["initContainers"] = [{**spec["containers"][0], "name": "wait", "command": ["sh", "-c", WAIT]}]
    _, spec = build_deployment(image, "report", "true")
    spec["containers"].append({**spec["containers"][0], "name": "proxy", "command": ["sleep", "infinity"]})
    job = {"spec": {"template": {"spec": {**spec, "restartPolicy": "Never"}}}}
    schedule = {"schedule": "* * * * *", "concurrencyPolicy": "Forbid", "jobTemplate": job}
    service = {"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8081}]}
    return [
        *(flaky, web, waiting),
        {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "report"}, "spec": schedule},
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": service},
    ]


def name_faults(findings):
    return {finding["subject"]: finding["code"] for finding in findings}


def test_page_and_ask_name_the_same_faults(bed, ui, page):
    image = bed.inside("control-1", "ctr -n k8s.io images ls -q | grep /pause:").splitlines()[0]
    bed.kubectl("apply", "--filename", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": build_faults(image)}))
    page.goto(ui.start())
    expect(page.get_by_role("heading", level=1)).to_contain_text(bed.name)

    def agree_between_two_crashes():
        assert name_faults(problem["finding"] or problem for problem in read(page, bed, "overview")["problems"]) == FAULTS
        for subject, code in FAULTS.items():
            summary = read(page, bed, f"objects/{subject.replace(' default', '')}/summary?namespace=default")
            assert (summary["tone"] in ("warning", "bad"), summary["causes"][0]["finding"]["code"]) == (True, code)
            assert code != "crash" or summary["object"]["status"].get("readyReplicas")

    eventually(agree_between_two_crashes, timeout=420, every=5)
    assert read(page, bed, "proposals")["items"] == []
    assert name_faults(bed.json("ask", "--no-model", "what is wrong")["data"]["data"]["causes"]) == FAULTS
    expect(page.get_by_role("heading", level=1)).to_have_text(f"{bed.name} has 4 problems.")
    check_screen(page, "real-findings")

    page.get_by_role("link", name="See why: default/web").click()
    page.get_by_role("list", name="Why it is not healthy").get_by_role("button", name="Plan the fix").click()
    expect(page.get_by_role("article", name="Let Service default/web send to port 8080")).to_be_visible()
    check_screen(page, "real-fix")
    page.get_by_role("button", name="Approve").click()
    expect(page.locator(".causes")).to_have_count(0)
    assert bed.kubectl("get", "service", "web", "-o", "jsonpath={.spec.ports[0].targetPort}") == "8080"


def test_approve_fails_for_a_program_that_dies_seconds_later(bed):
    image = bed.inside("control-1", "ctr -n k8s.io images ls -q | grep /pause:").splitlines()[0]
    dying, _ = build_deployment(image, "dying", "sleep 8; exit 1")
    dying["spec"]["replicas"] = 0
    bed.kubectl("apply", "--filename", "-", stdin=json.dumps(dying))
    [plan] = bed.json("ask", "--no-model", "scale dying to 1")["data"]["plans"]
    result = bed.sloth("approve", plan["digest"], code=15)
    assert "exit code 1" in " ".join((result.stdout + result.stderr).split())
