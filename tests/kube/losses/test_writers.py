"""When a change counts as a second writer. tests/search/objects/test_second_writer.py tries the ways in."""

import json

import pytest

from sloth.analytics.drain_outages import KINDS, build_lean_snapshot, predict_outages
from sloth.kube.losses import Write, find_all_losses
from sloth.kube.losses.concurrent_pvc_writers import find_restart_writers, find_second_writers
from sloth.kube.merge_patch import apply_merge_patch
from sloth.model.predicted_outage_types import list_drain_steps
from sloth.operations.certificates.phase_predict_rotation_outage import _predict_outages
from sloth.testing.kube import Fault
from tests.kube.losses.objects import CLAIM, OPEN, claim, database, definition, make, reference, version, writer

COVERS = ("sloth/operations/certificates/phase_predict_rotation_outage.py",)

DB = writer("Deployment", "db")
NEW_PODS = {"template": {"metadata": {"annotations": {"version": "2"}}}}
OWN_CLAIMS = writer("StatefulSet", "db", volumeClaimTemplates=[{"metadata": {"name": "data"}, "spec": CLAIM}])
TARGET = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "db"}
AUTOSCALER = make("HorizontalPodAutoscaler", "db", api="autoscaling/v2", spec={"scaleTargetRef": TARGET, "maxReplicas": 3})


def judge(client, *writes):
    losses = [loss for found in client.run(find_all_losses(writes)) for loss in found]
    assert all(loss.code == "writer" and not loss.needs_consent for loss in losses)
    return "\n".join(loss.text for loss in losses)


def create(item):
    return Write("create", apply_merge_patch(item, {"metadata": {"namespace": "default"}}))


def change(live, spec):
    return Write("change", live, apply_merge_patch(live, {"spec": spec}))


def controlled(item, owner):
    return apply_merge_patch(item, {"metadata": {"ownerReferences": [reference(owner) | {"controller": True}]}})


@pytest.mark.parametrize(
    ("item", "spec", "warns"),
    [
        (DB, {"replicas": 2}, True),
        (DB, NEW_PODS, True),
        (DB, NEW_PODS | {"strategy": {"rollingUpdate": {"maxSurge": 0}}}, True),
        (DB, NEW_PODS | {"strategy": {"type": "Recreate"}}, False),
        (DB, NEW_PODS | {"paused": True}, False),
        (DB, NEW_PODS | {"replicas": 0}, False),
        (DB, {"minReadySeconds": 5}, False),
        (writer("Deployment", "db", paused=True), {"paused": None}, True),
        (writer("Deployment", "db", replicas=0), {"replicas": 1}, False),
        (writer("Deployment", "db", replicas=3), {"replicas": 2}, False),
        (writer("Deployment", "db", read_only=True), {"replicas": 2}, False),
        (writer("StatefulSet", "db"), {"replicas": 2}, True),
        (writer("StatefulSet", "db"), NEW_PODS, False),
        (OWN_CLAIMS, {"replicas": 2**31 - 1}, False),
        (writer("DaemonSet", "db"), NEW_PODS, False),
        (writer("DaemonSet", "db"), NEW_PODS | {"updateStrategy": {"rollingUpdate": {"maxSurge": 1}}}, True),
        (writer("CronJob", "db", concurrencyPolicy="Forbid"), {"concurrencyPolicy": "Allow"}, True),
        (writer("CronJob", "db", suspend=True), {"suspend": False}, True),
        (writer("CronJob", "db"), {"schedule": "* * * * *"}, True),
        (writer("CronJob", "db"), {"jobTemplate": {"spec": NEW_PODS}}, False),
        (writer("CronJob", "db"), {"suspend": True}, False),
        (writer("Job", "db"), {"parallelism": 2}, True),
        (writer("Job", "db", completions=1), {"parallelism": 2}, False),
    ],
)
def test_change_of_one_workload(client, item, spec, warns):
    client.create(claim("ledger"))
    assert bool(judge(client, change(client.create(item), spec))) == warns


@pytest.mark.parametrize(
    ("mode", "replicas", "warns"),
    [("ReadWriteOncePod", 1, False), ("ReadWriteOnce", 2, True), ("ReadWriteMany", 1, True), ("ReadWriteMany", 2, False)],
)
def test_access_mode(client, mode, replicas, warns):
    client.create(claim("ledger", accessModes=[mode]))
    live = client.create(writer("Deployment", "db", replicas=replicas))
    assert bool(judge(client, change(live, {"replicas": 3}))) == warns
    assert bool(judge(client, create(writer("Job", "import")))) == warns
    assert bool(client.run(find_restart_writers([live]))) == (warns and replicas == 1)


@pytest.mark.parametrize(
    ("first", "second", "warns"),
    [
        (DB, writer("CronJob", "dump"), True),
        (DB, writer("CronJob", "dump", suspend=True), False),
        (DB, writer("Job", "dump", read_only=True), False),
        (DB, writer("Job", "dump", on="other"), False),
        (DB, AUTOSCALER, True),
        (AUTOSCALER, DB, True),
        (OWN_CLAIMS, writer("Pod", "copy", on="data-db-0"), True),
        (OWN_CLAIMS, writer("Pod", "copy", on="data-db-1"), False),
    ],
)
def test_two_objects_together_and_in_turn(client, first, second, warns):
    assert bool(judge(client, create(first), create(second))) == warns
    client.create(first)
    assert bool(judge(client, create(second))) == warns


def test_only_the_topmost_workload_is_named(client):
    replica_set = client.create(controlled(writer("ReplicaSet", "db-1"), client.create(DB)))
    client.create(controlled(writer("Pod", "db-1-a"), replica_set))
    assert judge(client, create(writer("Job", "import"))).endswith("Job default/import mounts it beside Deployment default/db")


def test_run_of_a_cronjob_meets_only_unfinished_runs(client):
    cronjob = client.create(writer("CronJob", "dump"))
    client.create(controlled(writer("Job", "earlier"), cronjob))
    run = create(controlled(writer("Job", "now"), cronjob))
    assert judge(client, run).endswith("beside Job default/earlier")
    client.patch("jobs", "earlier", {"status": {"conditions": [{"type": "Complete", "status": "True"}]}}, subresource="status")
    assert not judge(client, run)


@pytest.mark.parametrize(("kind", "warns"), [("ReplicaSet", True), ("StatefulSet", False)])
def test_deletion_and_recreation(client, kind, warns):
    owner = client.create(writer(kind, "db"))
    pod = client.create(controlled(writer("Pod", "db-0"), owner)) | {"status": {"phase": "Running"}}
    assert bool(judge(client, Write("delete", pod))) == warns
    assert bool(judge(client, Write("force-replace", owner, owner))) == warns
    assert "may still run" in judge(client, Write("delete", pod, is_forced=True))
    assert judge(client, Write("delete", apply_merge_patch(pod, {"spec": {"terminationGracePeriodSeconds": 0}})))
    assert not judge(client, Write("delete", pod | {"status": {"phase": "Failed"}}, is_forced=True))


def test_unreadable_pods_are_no_proof_of_safety(fake, client):
    fake.faults += [Fault(lambda method, target: "/pods" in target, 403)] * 5
    assert "cannot be read" in judge(client, create(DB))


@pytest.mark.parametrize(
    "spec", [{"replicas": "two"}, {"template": []}, {"template": {"spec": {"volumes": [None, 3], "containers": 1}}}]
)
def test_invalid_manifest_is_left_to_the_server(client, spec):
    assert not judge(client, create(apply_merge_patch(DB, {"spec": spec})))


def test_rotation_of_authorities_names_it_before_it_restarts_all_workloads(client):
    client.create(DB)
    assert "default/ledger may get a second writer" in _predict_outages(client, None)[0].text


def test_verb_warns_and_continues(client, run):
    client.create(DB)
    code, _, err = run("scale", "deploy/db", "--replicas", "2", "--warnings-as-errors")
    assert (code, err.count("second writer")) == (0, 1)
    assert client.get("deploy", "db")["spec"]["replicas"] == 2


def start_pod(client, name, owner):
    client.create(controlled(writer("Pod", name, nodeName="a"), owner))
    client.patch("pods", name, {"status": {"phase": "Running"}}, subresource="status")


@pytest.mark.parametrize(
    ("kind", "pods", "mode", "source", "warns"),
    [
        ("ReplicaSet", 1, "ReadWriteMany", {"csi": {"driver": "driver.longhorn.io"}}, True),
        ("ReplicaSet", 1, "ReadWriteOnce", {"csi": {"driver": "driver.longhorn.io"}}, False),
        ("ReplicaSet", 1, "ReadWriteOnce", {"csi": {"driver": "nfs.csi.k8s.io"}}, True),
        ("ReplicaSet", 1, "ReadWriteOncePod", {"csi": {"driver": "nfs.csi.k8s.io"}}, False),
        ("ReplicaSet", 1, "ReadWriteMany", {"hostPath": {"path": "/data"}}, False),
        ("ReplicaSet", 1, "ReadWriteOnce", {"nfs": {"path": "/data"}}, True),
        ("ReplicaSet", 2, "ReadWriteOnce", {"nfs": {"path": "/data"}}, False),
        ("StatefulSet", 1, "ReadWriteMany", {"nfs": {"path": "/data"}}, False),
    ],
)
def test_drain_and_its_plan_agree(client, run, *, kind, pods, mode, source, warns):
    for name in "ab":
        client.create(make("Node", name))
        status = {"allocatable": {"pods": "10"}, "conditions": [{"type": "Ready", "status": "True"}]}
        client.patch("nodes", name, {"status": status}, subresource="status")
    bound = {"accessModes": [mode], "claimRef": {"namespace": "default", "name": "ledger"}}
    client.create(make("PersistentVolume", "disk", spec=source | bound))
    client.create(claim("ledger", accessModes=[mode], volumeName="disk"))
    owner = client.create(writer(kind, "db"))
    for number in range(pods):
        start_pod(client, f"db-{number}", owner)
    plan = predict_outages(build_lean_snapshot({each: client.list(each, "*") for each in KINDS}), list_drain_steps(["a"]))
    code, _, err = run("drain", "a", "--dry-run=server")
    assert (code, "second writer" in err, "second writer" in plan.text) == (0, warns, warns)


def test_eviction_without_a_drain(client, run, tmp_path):
    start_pod(client, "db-0", client.create(writer("ReplicaSet", "db")))
    file = tmp_path / "eviction.json"
    file.write_text(json.dumps(make("Eviction", "db-0", api="policy/v1")))
    code, _, err = run("create", "--raw", "/api/v1/namespaces/default/pods/db-0/eviction", "-f", str(file))
    assert (code, err.count("second writer")) == (0, 1)


@pytest.mark.parametrize(
    ("policy", "schedule", "deadline", "warns"),
    [
        (None, "@daily", None, True),
        ("Replace", "@daily", None, True),
        ("Forbid", "* * * * *", None, False),
        ("Allow", "@daily", 7200, False),
        ("Allow", "0 3 * * *", 7200, False),
        ("Allow", "0 3,4 * * *", 7200, True),
        ("Allow", "@hourly", 3600, True),
        ("Allow", "*/20 * * * *", 900, False),
        ("Allow", "*/25 * * * *", 900, True),
        ("Allow", "*/0 * * * *", 900, True),
    ],
)
def test_runs_of_a_new_cronjob(client, policy, schedule, deadline, warns):
    spec = {"concurrencyPolicy": policy, "schedule": schedule, "jobTemplate": {"spec": {"activeDeadlineSeconds": deadline}}}
    assert bool(judge(client, create(apply_merge_patch(writer("CronJob", "dump"), {"spec": spec})))) == warns


def custom(kind, group, **spec):
    return create(make(kind, "db", api=f"{group}/v1", spec=spec)).live


ROLLOUT = custom("Rollout", "argoproj.io", **DB["spec"])
SCALED_OBJECT = custom("ScaledObject", "keda.sh", scaleTargetRef={"name": "db"}, maxReplicaCount=1)
SCALED_JOB = custom("ScaledJob", "keda.sh", jobTargetRef=writer("Job", "db")["spec"], maxReplicaCount=1)


@pytest.mark.parametrize(
    ("item", "spec", "warns"),
    [
        (ROLLOUT, {"replicas": 2}, True),
        (ROLLOUT, NEW_PODS, True),
        (ROLLOUT, {"restartAt": "2026-01-01T00:00:00Z"}, True),
        (ROLLOUT, {"revisionHistoryLimit": 5}, False),
        (custom("Rollout", "argoproj.io", workloadRef=TARGET), {"replicas": 2}, True),
        (custom("StatefulSet", "apps.kruise.io", **DB["spec"]), {"replicas": 2}, True),
        (custom("StatefulSet", "apps.kruise.io", **DB["spec"]), NEW_PODS, False),
        (custom("CloneSet", "apps.kruise.io", **OWN_CLAIMS["spec"]), {"replicas": 2}, False),
        (custom("Report", "example.com", template="text", workloadRef=3), {"replicas": 2}, False),
        (SCALED_OBJECT, {"maxReplicaCount": None}, True),
        (SCALED_OBJECT, {"minReplicaCount": 0}, False),
        (SCALED_JOB, {"maxReplicaCount": 2}, True),
        (SCALED_JOB, {"jobTargetRef": NEW_PODS}, False),
    ],
)
def test_change_of_a_custom_object(client, item, spec, warns):
    client.create(writer("Deployment", "db", replicas=0))
    assert bool(client.run(find_second_writers([change(item, spec)]))) == warns


def test_new_custom_object_and_its_autoscaler(client, run, tmp_path):
    client.create(definition(version("v1", OPEN)))
    for name, warnings in (("db", 0), ("twin", 1)):
        file = tmp_path / f"{name}.json"
        file.write_text(json.dumps(database(name, replicas=1, **DB["spec"])))
        code, _, err = run("create", "-f", str(file))
        assert (code, err.count("second writer")) == (0, warnings)
        client.create(controlled(writer("Pod", name), client.get("databases", name)))
    target = {"scaleTargetRef": {"apiVersion": "example.com/v1", "kind": "Database"}}
    assert "up to 3 pods" in judge(client, create(apply_merge_patch(AUTOSCALER, {"spec": target})))


@pytest.mark.parametrize(("workload", "warns"), [(DB, True), (OWN_CLAIMS, False)])
def test_scale_subresource_of_an_operator(client, workload, warns):
    client.create(definition(version("v1", OPEN) | {"subresources": {"scale": {"specReplicasPath": ".spec.pool.servers"}}}))
    live = client.create(database("db", pool={"servers": 1}))
    client.create(controlled(workload, live))
    assert bool(judge(client, change(live, {"pool": {"servers": 2}}))) == warns
    assert not judge(client, change(live, {"port": 5432}))
