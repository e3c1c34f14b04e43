"""The nodes' program that holds workloads for a backup, with real controllers and kubectl. Only `exec` runs on this machine."""

import json
import os
import subprocess
import time
from types import SimpleNamespace

import pytest

from sloth.backup.remove_systemd_timer import OWN, UNITS
from sloth.backup.scripts import RUN, render_template
from sloth.health.backup_holds import build_holds_query, check_stopped_workloads
from sloth.health.unfinished_operations import build_restores_query, check_restores
from sloth.kube.losses import find_losses
from sloth.kube.merge_patch import apply_merge_patch
from sloth.operations.backup.namespace.build_restore_manifests import UNFINISHED
from tests.kube.workloads.cluster import NODE
from tests.kube.workloads.conftest import eventually

pytestmark = [pytest.mark.kube, pytest.mark.needs("jq")]
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
CONTAINERS = [
    {"name": "proxy", "image": "i"},
    {"name": "db", "image": "i", "volumeMounts": [{"name": "data", "mountPath": "/data"}]},
]
POD = {"containers": CONTAINERS, "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data-db-0"}}]}
KUBECTL = """#!/bin/sh
[ "$4" = exec ] || exec {tool} --kubeconfig {kubeconfig} --cache-dir {cache} "$@"
export CONTAINER=$7
shift 8
exec "$@"
"""


class Bench:
    def __init__(self, server, client, space, folder):
        self.client, self.space, self.folder = client, space, folder
        program = render_template("hold.sh", KUBECTL="kubectl", NODE="cp-1").replace("PATH=", f"PATH={folder}:")
        for path in (OWN, RUN, UNITS):
            program = program.replace(path, str(folder))
        kubectl = KUBECTL.format(tool=server.tool, kubeconfig=server.kubeconfig(), cache=server.folder / "cache")
        for name, text in {"hold": program, "kubectl": kubectl, "systemctl": "#!/bin/sh\n"}.items():
            (folder / name).write_text(text)
            (folder / name).chmod(0o755)

    def call(self, verb, code=0, **hook):
        defaults = {"before": [], "after": [], "container": "", "stop": False, "timeout": 60, "max_hold": 3600}
        request = json.dumps({**defaults, "claims": [f"{self.space}/data-db-0"], **hook})
        words = ["sh", "hold", verb, *([] if verb == "expire" else [self.space])]
        done = subprocess.run(words, input=request, cwd=self.folder, capture_output=True, text=True, check=False, timeout=120)
        assert done.returncode == code, done.stderr
        return (done.stdout + done.stderr).strip()

    def create(self, kind, spec, name="db", **meta):
        version = "v1" if kind.startswith("P") else "apps/v1"
        return self.client.create(
            {"apiVersion": version, "kind": kind, "metadata": {"name": name, **meta}, "spec": spec}, self.space
        )

    def start(self, kind="Deployment", replicas=1, **spec):
        template = {"metadata": {"labels": {"app": "db"}}, "spec": POD}
        if kind == "StatefulSet":
            template["spec"] = {"containers": CONTAINERS}
            spec["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": CLAIM}]
        self.create(kind, {"replicas": replicas, "selector": {"matchLabels": {"app": "db"}}, "template": template, **spec})
        self.await_pods(replicas)

    def await_pods(self, count):
        eventually(lambda: [pod["status"]["phase"] for pod in self.client.list("pods", self.space)] == ["Running"] * count)

    def uids(self, kind):
        return {item["metadata"]["uid"] for item in self.client.list(kind, self.space)}

    def backdate(self, file):
        os.utime(self.folder / "holds" / self.space / file, (1, 1))


@pytest.fixture
def bench(controlled, real_client, real_space, tmp_path):
    return Bench(controlled, real_client, real_space, tmp_path)


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_workload_stops_and_comes_back_as_it_was(bench, kind):
    bench.start(kind, 2)
    before, claims = bench.client.get(kind, "db", bench.space), bench.uids("pvc")
    assert bench.call("begin", stop=True) == "stop"
    bench.call("renew")
    bench.call("expire")
    assert not bench.uids("pods")
    bench.call("end")
    bench.await_pods(2)
    after = bench.client.get(kind, "db", bench.space)
    assert (after["spec"], after["metadata"].get("labels"), bench.uids("pvc")) == (before["spec"], None, claims)


@pytest.mark.parametrize("event", ["backup killed", "held too long", "node lost", "scaled by its owner"])
def test_hold_that_does_not_last_is_released_and_reported(bench, event):
    bench.start()
    bench.call("begin", stop=True)
    if event == "node lost":
        (bench.folder / "holds").rename(bench.folder / "lost")
        bench.client.patch("deployments", "db", {"metadata": {"labels": {"sloth.dev/backup-until": "1"}}}, bench.space)
    elif event == "scaled by its owner":
        bench.client.patch("deployments", "db", {"spec": {"replicas": 3}}, bench.space)
    else:
        bench.backdate("renewed")
    if event == "held too long":
        bench.backdate("hook")
        bench.call("renew")
    bench.call("expire")
    replicas = 3 if event == "scaled by its owner" else 1
    bench.await_pods(replicas)
    assert "ran again before the copy ended" in bench.call("end", 1)
    assert bench.client.get("deployments", "db", bench.space)["spec"]["replicas"] == replicas


@pytest.mark.parametrize("fate", ["runs", "has ended", "is deleted"])
def test_pod_that_starts_during_a_stop_is_reported(bench, fate):
    if fate == "runs":  # in the other cases nothing had to be stopped
        bench.start()
    bench.call("begin", stop=True)
    bench.create("Pod", {**POD, "restartPolicy": "Never"}, "import")
    bench.await_pods(1)
    if fate == "has ended":
        bench.client.patch("pods", "import", {"status": {"phase": "Succeeded"}}, bench.space, subresource="status")
    elif fate == "is deleted":
        bench.call("renew")
        bench.client.delete("pods", "import", bench.space)
        bench.await_pods(0)
    assert f"pod {bench.space}/import started" in bench.call("end", 1)
    if fate == "runs":
        bench.await_pods(2)
    else:  # neither an earlier pod counts, nor one without the claim
        bench.call("begin", stop=True)
        bench.create("Pod", {"containers": CONTAINERS[:1], "nodeName": NODE}, "other")
        bench.call("end")


@pytest.mark.parametrize(
    "reason", ["whenScaled", "no controller", "controlled by Job", "belongs to a pod", "Pod Security", "cordoned"]
)
def test_stop_that_would_lose_something_is_refused(bench, reason, request):
    if reason == "whenScaled":
        bench.start("StatefulSet", persistentVolumeClaimRetentionPolicy={"whenScaled": "Delete"})
    elif reason == "no controller":
        bench.create("Pod", POD)
    elif reason == "controlled by Job":
        spec = {"template": {"spec": {**POD, "restartPolicy": "Never"}}}
        bench.client.create({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "db"}, "spec": spec}, bench.space)
    else:
        bench.start()
    bench.await_pods(1)
    [pod] = bench.client.list("pods", bench.space)
    if reason == "belongs to a pod":
        owner = {"apiVersion": "v1", "kind": "Pod", "name": pod["metadata"]["name"], "uid": pod["metadata"]["uid"]}
        bench.create("PersistentVolumeClaim", CLAIM, "other", ownerReferences=[owner])
    elif reason == "Pod Security":
        bench.client.patch(
            "namespaces", bench.space, {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}
        )
    elif reason == "cordoned":
        request.addfinalizer(lambda: bench.client.patch("nodes", NODE, {"spec": {"unschedulable": None}}))
        bench.client.patch("nodes", NODE, {"spec": {"unschedulable": True}})
    assert reason in bench.call("begin", 1, stop=True)
    bench.call("end")
    assert bench.uids("pods") == {pod["metadata"]["uid"]}


@pytest.mark.parametrize(
    ("kind", "policy"),
    [("Deployment", None), ("StatefulSet", None), ("StatefulSet", "whenDeleted"), ("StatefulSet", "whenScaled")],
)
def test_stop_is_refused_exactly_where_the_rule_of_losses_sees_one(bench, kind, policy):
    """A node has no Python, so its program has a rule of its own for scaling to zero."""
    bench.start(kind, **({"persistentVolumeClaimRetentionPolicy": {policy: "Delete"}} if policy else {}))
    live = bench.client.get(f"{kind.lower()}s", "db", bench.space)
    losses = bench.client.run(find_losses("change", live, apply_merge_patch(live, {"spec": {"replicas": 0}})))
    loses_data = any(loss.needs_consent for loss in losses)
    assert loses_data == (policy == "whenScaled")
    bench.call("begin", int(loses_data), stop=True)
    bench.call("end")


def test_command_after_follows_every_command_before(bench):
    bench.start()
    text = "it's $(text) \\n @NODE@\nand more"
    after = ["sh", "-c", "echo after >>calls"]
    assert bench.call("begin", before=["sh", "-c", 'printf %s "$CONTAINER $0" >got', text], after=after) == "command"
    assert (bench.folder / "got").read_text() == f"db {text}"
    bench.call("end")
    said = bench.call("begin", 1, before=["sh", "-c", "echo private; exit 7"], after=after)
    assert "ended with 7" in said and "private" not in said and "private" in (bench.folder / "hooks.log").read_text()
    bench.call("end")
    bench.call("begin", after=["sh", "-c", "test -e ready && echo after >>calls"])
    assert "command after the copy ended with 1" in bench.call("end", 1)
    (bench.folder / "ready").touch()
    bench.backdate("renewed")
    bench.call("expire")
    assert (bench.folder / "calls").read_text().split() == ["after"] * 3
    assert "timed out after 1 s" in bench.call("begin", 1, before=["sleep", "60"], timeout=1)


def test_health_names_a_stopped_workload_and_is_critical_when_it_is_overdue(bench):
    def judge(seconds_later, kubectl=f"{bench.folder}/kubectl"):
        answer = subprocess.check_output(["sh", "-c", build_holds_query(kubectl)], text=True)
        view = SimpleNamespace(cluster_now=time.time() + seconds_later, spoken=lambda _key: [("cp-1", answer)])
        return [
            (found.severity.word, found.hint)
            for found in check_stopped_workloads(view)
            if found.subject in ("", f"{bench.space}/db")
        ]

    bench.start(replicas=2)
    bench.call("begin", stop=True)
    assert judge(0) == [("healthy", "")]
    assert judge(400) == [("critical", f"sloth kube scale deployment/db -n {bench.space} --replicas 2")]
    assert judge(0, "false") == [("unknown", "sloth health")]
    bench.call("end")
    assert judge(400) == []


def test_health_names_a_half_restored_namespace(bench):
    def judge(backup):
        bench.client.patch("namespaces", bench.space, {"metadata": {"annotations": {UNFINISHED: backup}}})
        answer = subprocess.check_output(["sh", "-c", build_restores_query(f"{bench.folder}/kubectl")], text=True)
        return [found.hint for found in check_restores(SimpleNamespace(spoken=lambda _key: [("cp-1", answer)]))]

    assert judge("shop-20260101T000000Z") == [f"sloth backup restore --namespace {bench.space}"]
    assert judge(None) == []


def test_stop_of_a_restore_waits_for_backups_and_never_expires(bench):
    bench.start(replicas=2)
    bench.call("begin", stop=True)
    assert "a running backup" in bench.call("stop", 1)
    bench.call("end")
    bench.await_pods(2)
    for verb in ("stop", "stop", "expire"):
        bench.call(verb)
    assert bench.client.get("deployments", "db", bench.space)["spec"]["replicas"] == 0
    bench.call("start")
    bench.await_pods(2)


def test_mount_pod_does_not_hinder_a_stop_and_ends_with_it(bench):
    bench.start()
    bench.create("Pod", POD, "sloth-mount", labels={"sloth.dev/mount": bench.space})
    bench.await_pods(2)
    bench.call("begin", stop=True)
    bench.call("end")
    eventually(lambda: "sloth-mount" not in [pod["metadata"]["name"] for pod in bench.client.list("pods", bench.space)])


def test_command_of_a_database_runs_only_beside_its_running_server(bench):
    bench.start("StatefulSet")
    hook = {"database": "data-db-0", "container": "db", "before": ["sh", "-c", "exit 28"]}
    assert bench.call("begin", **hook) == "live"
    bench.client.patch("pods", "db-0", {"metadata": {"labels": {"sloth.dev/postgres": "data-db-0"}}}, bench.space)
    for state, code, answer in (("waiting", 0, "live"), ("running", 1, "ended with 28")):
        status = {"name": "db", "image": "i", "imageID": "", "ready": False, "restartCount": 0, "state": {state: {}}}
        bench.client.patch("pods", "db-0", {"status": {"containerStatuses": [status]}}, bench.space, subresource="status")
        assert answer in bench.call("begin", code, **hook)
