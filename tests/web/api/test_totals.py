"""The sums over an object's pods."""

import pytest

from sloth.kube.workloads.cpu_memory_usage_tables import Usage
from sloth.testing import fake_kube_pod_logs
from sloth.web.graphs.chart_lines import sum_requests_and_limits
from sloth.web.objects import pod_totals
from tests.web.objects import CRASHING, RUNNING, C, config_map, owned_by, pod, set_status, template, workload

COVERS = ("sloth/kube/workloads/cpu_memory_usage_tables.py",)

RESOURCES = {"requests": {"cpu": "100m", "memory": "1Mi"}, "limits": {"memory": "2Mi"}}


def read(site, address):
    return site.http.get(f"{C}/objects/{address}/totals").raise_for_status().json()


def test_workload_sums_the_pods_that_have_not_ended(site, client, monkeypatch):
    client.create(workload())
    for name, status in {"a": RUNNING, "b": CRASHING, "c": {"phase": "Succeeded"}}.items():
        set_status(client, client.create(pod(name, image=f"web:{name}", resources=RESOURCES)), status)
    client.create({**pod(), "metadata": {"name": "other"}})
    found = read(site, "deploy/web")
    assert (found["ready"], found["pods"], found["restarts"], found["last_end"]["exitCode"]) == (1, 2, 4, 3)
    assert found["images"] == {"web:a": 1, "web:b": 1}
    assert found["memory"] == {"used": None, "requested": 2 << 20, "limit": 4 << 20}
    assert read(site, "pods/a")["cpu"] == {"used": None, "requested": 0.1, "limit": None}

    client.create(pod("unlimited"))
    assert read(site, "deploy/web")["memory"]["limit"] is None
    monkeypatch.setattr(pod_totals, "MOST_SUMMED", 2)
    assert read(site, "deploy/web")["left_out"] == "Only the first 2 pods were read."


def test_claim_and_cron_job_name_their_pods(site, client):
    job = {"spec": {"template": template()}}
    cron = client.create({"metadata": {"name": "report"}, "spec": {"schedule": "@daily", "jobTemplate": job}}, kind="cronjobs")
    client.create(pod("reporter", client.create({"metadata": {"name": "report-1", **owned_by(cron)}, **job}, kind="jobs")))
    client.create({"metadata": {"name": "data"}, "spec": {}}, kind="pvc")
    writer = pod("writer")
    writer["spec"]["volumes"] = [{"name": "disk", "persistentVolumeClaim": {"claimName": "data"}}]
    client.create(writer)
    assert read(site, "pvc/data")["choice"]["names"] == ["writer"]
    assert read(site, "cronjobs/report")["choice"]["names"] == ["reporter"]


def test_object_without_a_selector_has_no_pods(site, client):
    client.create(pod())
    client.create(config_map())
    client.create({"metadata": {"name": "manual"}, "spec": {"ports": [{"port": 80}]}}, kind="services")
    assert [read(site, address)["choice"] for address in ("cm/app", "svc/manual")] == [None, None]


def test_totals_and_graphs_count_the_resources_of_a_whole_pod(site, client):
    whole = pod("whole")
    whole["spec"] |= {"nodeName": "a", "resources": RESOURCES}
    client.create(whole)
    assert read(site, "pods/whole")["memory"] == {"used": None, "requested": 1 << 20, "limit": 2 << 20}
    assert sum_requests_and_limits([whole]) == ({"cpu": 0.1, "memory": 1 << 20}, {"memory": 2 << 20})


@pytest.mark.parametrize(("kind", "owner"), [("Deployment", ("ReplicaSet", "web-5d8")), ("StatefulSet", ("StatefulSet", "web"))])
def test_pods_of_other_workloads_with_the_same_labels_are_left_out(site, client, kube, kind, owner):
    client.create(workload(kind))
    client.create({"metadata": {"name": "web"}, "spec": {"selector": {"app": "web"}}}, kind="services")
    owners = {"own": owner, "worker": ("ReplicaSet", "web-worker-5d8"), "agent": ("DaemonSet", "web")}
    for name, (owner_kind, owner_name) in owners.items():
        made = pod(name, {"apiVersion": "apps/v1", "kind": owner_kind, "metadata": {"name": owner_name, "uid": name}})
        set_status(client, client.create(made), RUNNING if name == "own" else CRASHING)
        fake_kube_pod_logs.write_log_lines(kube.state, name, "hello")
    found = read(site, f"{kind}/web")
    assert (found["choice"]["names"], found["pods"], found["restarts"]) == (["own"], 1, 0)
    assert site.http.get(f"{C}/objects/{kind}/web/logs").text == "[own/app] hello\n"
    assert read(site, "svc/web")["pods"] == 3


def test_restarts_are_counted_as_in_the_table_of_pods(site, client):
    made = pod()
    made["spec"]["initContainers"] = [{"name": "migrate"}, {"name": "proxy", "restartPolicy": "Always"}]
    statuses = [
        {"name": "migrate", "restartCount": 3, "state": {"terminated": {"exitCode": 0}}},
        {"name": "proxy", "restartCount": 2, "started": True, "state": {"running": {}}},
    ]
    set_status(client, client.create(made), {**RUNNING, "initContainerStatuses": statuses})
    assert read(site, "pods/web-0")["restarts"] == 2


def test_usage_names_the_running_pods_that_it_lacks(site, client, monkeypatch):
    async def measure(*_):
        return [Usage("a", 1, 1)]

    monkeypatch.setattr(pod_totals, "_read_usage", measure)
    client.create(workload())
    for name, status in {"a": RUNNING, "b": RUNNING, "c": {"phase": "Pending"}}.items():
        set_status(client, client.create(pod(name)), status)
    assert read(site, "deploy/web")["left_out"] == "The usage is incomplete: metrics-server has no figures for b."
    assert read(site, "pods/a")["left_out"] == ""
