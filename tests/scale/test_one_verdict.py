"""Whichever one or two parts of an application are broken or deleted, every screen gives the same verdict and version.

All cases are applications of one cluster, with the real API server and controllers. SLOTH_TEST_SEED deals other pairs.
"""

import json
import os
import random
from functools import partial

import pytest
from typer.testing import CliRunner

from sloth import registry
from sloth.addon_manager import select_and_order_addons
from sloth.cli.main import app
from sloth.fleet import ClusterManager
from sloth.health.applications.failing_rollout_checks import select_live_pods
from sloth.kube.workloads.object_health import count_pods, read_state
from sloth.model.common_command_options import Options
from sloth.operations.health import probe_for_polling_servers
from sloth.web.overview.problem_and_risk_types import TONES
from tests.scale.applications import IMAGE, NODE, start_node, write_applications
from tests.scale.driver import LabProvider
from tests.web.overview import await_overview
from tests.web.site import serve
from tests.web.toys import wait_for
from tools.bench.instant_pods import describe_failed, serve_logs

C = "/clusters/far"


def list_pods(client, kind, name, namespace):
    return select_live_pods(client.get(kind, name, namespace), client.list("pods", namespace))


def delete(client, kind, name, namespace):
    """The lab has no garbage collector, and no controller that releases a PVC."""
    has_pods = kind in ("deployments", "statefulsets")
    pods = list_pods(client, kind, name, namespace) if has_pods else []
    client.delete(kind, name, namespace)
    if kind == "pvc":
        client.patch(kind, name, {"metadata": {"finalizers": None}}, namespace)
    for owned in client.list("replicasets", namespace):
        if kind == "deployments" and owned["metadata"]["ownerReferences"][0]["name"] == name:
            client.delete("replicasets", owned["metadata"]["name"], namespace)
    for pod in pods:
        client.delete("pods", pod["metadata"]["name"], namespace)


def stop(client, kind, name, namespace):
    """Scale to 0 as a plan does, under sloth's own field manager."""
    client.patch(kind, name, {"spec": {"replicas": 0}}, namespace)


def roll_out(tag, client, kind, name, namespace):
    change = {"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": f"{IMAGE}:{tag}"}
    client.patch(kind, name, [change], namespace)


def crash(client, kind, name, namespace):
    for pod in list_pods(client, kind, name, namespace):
        status = describe_failed(pod["spec"], "CrashLoopBackOff")
        client.patch("pods", pod["metadata"]["name"], {"status": status}, namespace, subresource="status")


def fail_run(client, kind, name, namespace):
    cron_job = client.get(kind, name, namespace)
    spec = cron_job["spec"]["jobTemplate"]["spec"]
    spec["template"]["spec"]["containers"][0]["image"] = f"{IMAGE}:0-crash"
    owner = {"apiVersion": "batch/v1", "kind": "CronJob", "name": name, "uid": cron_job["metadata"]["uid"], "controller": True}
    client.create(
        {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "ownerReferences": [owner]}, "spec": spec}, namespace
    )


def select_nothing(client, kind, name, namespace):
    client.patch(kind, name, {"spec": {"selector": {"colour": "blue"}}}, namespace)


def change_port(client, kind, name, namespace):
    client.patch(kind, name, [{"op": "replace", "path": "/spec/ports/0/targetPort", "value": 1}], namespace)


def refuse_run(client, kind, name, namespace):
    """Leave a Job as its controller does when a quota refuses the pod."""
    cron_job = client.get(kind, name, namespace)
    owner = {"apiVersion": "batch/v1", "kind": "CronJob", "name": name, "uid": cron_job["metadata"]["uid"], "controller": True}
    spec = {**cron_job["spec"]["jobTemplate"]["spec"], "managedBy": "example.test/nobody"}
    metadata = {"name": name, "ownerReferences": [owner]}
    client.create({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec}, namespace)
    client.patch("jobs", name, {"status": {"startTime": "2020-01-01T00:00:00Z"}}, namespace, subresource="status")


# The kind of a part and the end of its name -> its faults, each with words that the verdict must have.
FAULTS = {
    ("deployments", ""): [
        (partial(roll_out, "1-crash"), "version 1-crash of Deployment {} fails"),
        (partial(roll_out, "1-missing"), "version 1-missing of Deployment {} fails"),
        (crash, "Deployment {} keeps crashing"),
        (stop, "Deployment {} was scaled to 0"),
        (delete, "Deployment {} does not exist"),
    ],
    ("deployments", "-mail"): [
        (partial(roll_out, "1-crash"), "version 1-crash of Deployment {} fails"),
        (delete, "Deployment {} does not exist"),
    ],
    ("statefulsets", "-db"): [
        (crash, "StatefulSet {} keeps crashing"),
        (stop, "StatefulSet {} was scaled to 0"),
        (delete, "StatefulSet {} does not exist"),
    ],
    ("cronjobs", "-cleanup"): [
        (fail_run, "the last run of {} failed"),
        (refuse_run, "a run of {} cannot start"),
        (delete, "CronJob {} does not exist"),
    ],
    ("services", ""): [(select_nothing, "Service {} selects none of its pods"), (delete, "Service {} does not exist")],
    ("services", "-db"): [(change_port, "Service {} sends to the port 1"), (delete, "Service {} does not exist")],
    ("secrets", "-db"): [(delete, "Secret {} does not exist")],
    ("pvc", "-db"): [(delete, "PersistentVolumeClaim {} does not exist")],
}


def overlap(one, other):
    """Two faults are of the same part, or an edited Service has no workload left to be compared with."""
    causes = {one[1], other[1]}
    return one[0] == other[0] or (one[0][1] == other[0][1] and delete in causes and causes & {select_nothing, change_port})


def deal_faults(seed):
    """Deal all faults to applications, which get one fault or two of different parts. The first application gets none."""
    dice, hands = random.Random(seed), [[], []]
    faults = [(part, *fault) for part, own in FAULTS.items() for fault in own]
    for fault in dice.sample(faults, len(faults)):
        if len(hands[-1]) == 2 or (hands[-1] and (overlap(hands[-1][0], fault) or dice.random() < 0.2)):
            hands.append([])
        hands[-1].append(fault)
    return {f"shop{number}": hand for number, hand in enumerate(hands)}


CASES = deal_faults(os.environ.get("SLOTH_TEST_SEED", "1"))


def is_at_rest(client):
    """Return whether the controllers and the simulated node have done all that follows from the faults."""
    pods = [pod for pod in client.list("pods", "*") if pod["metadata"]["namespace"] in CASES]
    if any("deletionTimestamp" in pod["metadata"] or not pod["status"].get("containerStatuses") for pod in pods):
        return False
    for item in (*client.list("deployments", "*"), *client.list("statefulsets", "*")):
        meta, status = item["metadata"], item["status"]
        own = select_live_pods(item, [pod for pod in pods if pod["metadata"]["namespace"] == meta["namespace"]])
        ready, wanted = count_pods(item)
        is_counted = ready == sum(read_state(pod).tone == "good" for pod in own) and status.get("replicas", 0) == len(own)
        is_updated = status.get("observedGeneration") == meta["generation"] and status.get("updatedReplicas", 0) == wanted
        if meta["namespace"] in CASES and not (is_counted and is_updated and (wanted or not own)):
            return False
    return all(job["status"].get("conditions") for job in client.list("jobs", "*") if "managedBy" not in job["spec"])


@pytest.fixture(scope="module")
def lab():
    with start_node() as (lab, client), pytest.MonkeyPatch.context() as patch:
        write_applications(lab, list(CASES))
        done = lab.run("up", "--yes")
        assert done.returncode == 0, done.stdout + done.stderr
        for name, hand in CASES.items():
            for (kind, ending), cause, _ in hand:
                cause(client, kind, name + ending, name)
        wait_for(lambda: is_at_rest(client))
        provider = LabProvider(json.loads((lab.folder / "lab.json").read_text()))
        patch.setattr(registry, "provider", lambda _name: provider)
        patch.setattr(select_and_order_addons, "catalogue", list)
        patch.setattr("sloth.fleet.cluster_sources.connect_to_record", lambda *_, **__: lab.api.server.connection)
        with serve_logs(client, lab.folder / "certs", NODE):
            yield lab


@pytest.fixture
def sloth(lab, monkeypatch):
    monkeypatch.chdir(lab.folder)
    monkeypatch.setenv("SLOTH_DATA_DIR", lab.env["SLOTH_DATA_DIR"])

    def run(*words):
        done = CliRunner().invoke(app, [*words, "--json"], catch_exceptions=False)
        envelope = json.loads(done.stdout)
        assert envelope.get("data"), envelope
        return envelope["data"]

    return run


def test_all_screens_give_one_verdict_and_one_version(lab, sloth, monkeypatch):
    verdicts = {each["name"]: each for each in sloth("status")["applications"]}
    expected = {name: (each["severity"], each["words"], each["version"]) for name, each in verdicts.items()}
    for name, hand in CASES.items():
        said = [text for fault in verdicts[name]["faults"] for text in (fault["summary"], *fault["effects"])]
        for (_, ending), _, words in hand:
            assert words.format(name + ending) in "\n".join(said), verdicts[name]
        assert verdicts[name]["severity"] in (("warning", "critical") if hand else ("healthy",)), verdicts[name]
        assert verdicts[name]["version"] == "0"

    assert {row["name"]: (row["state"], row["verdict"], row["version"]) for row in sloth("app")["apps"]} == expected

    with serve(ClusterManager(Options(state_dir=lab.folder / "data"))) as site:
        check_web(site.http, expected)

    view = probe_for_polling_servers.read_health_view(
        Options(state_dir=lab.folder / "data")
    )  # one probe for all questions, to save time
    monkeypatch.setattr(probe_for_polling_servers, "read_health_view", lambda *_, **__: view)
    for name, verdict in expected.items():
        answer = sloth("ask", "--no-model", f"check namespace {name}")["data"]
        assert [(row["severity"], row["words"], row["version"]) for row in answer["applications"]] == [verdict], answer
        severities = {cause["severity"] for cause in answer["causes"]}
        assert min(severities, default="healthy") == verdict[0], answer  # `critical` sorts before `warning`


def check_web(http, expected):
    def describe(row):
        return row["verdict"]["severity"], row["verdict"]["words"], row["version"]

    rows = {row["name"]: row for row in await_overview(http, C)["applications"]["items"]}
    assert {row["name"]: describe(row) for row in http.get(f"{C}/applications").json()["items"]} == expected
    for name, (severity, words, version) in expected.items():
        page = http.get(f"{C}/applications/{name}", params={"namespace": name}).raise_for_status().json()
        assert describe(page) == (severity, words, version)
        assert page["claims"] == [f"{name}/{name}-db"]
        overview = await_overview(http, C, namespace=name)
        assert overview["tone"] == TONES[severity], overview
        for row in (rows[name], *overview["applications"]["items"]):
            assert (row["tone"], row["verdict"], row["version"]) == (TONES[severity], words, version)
