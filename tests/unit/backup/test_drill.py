"""What a drill gives its copy, and how it judges what came back. tests/e2e/long/test_drill.py runs it on containers."""

import json
import time
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.backup.integrity import record_damage
from sloth.backup.last_drill import get_last_drill, with_last_drill
from sloth.backup.storage import DirectoryLocation
from sloth.cluster.volume_restore.request_and_result_types import ClaimResult
from sloth.config.load import load, load_recorded_spec
from sloth.errors import KubernetesError, StateError, UsageError
from sloth.model.loaded_image import KeptImage
from sloth.model.saved_cluster_state import Record
from sloth.operations.backup.drill.drill_spec import LEASE_NAMESPACE, build_drill_spec
from sloth.operations.backup.drill.find_local_workload_images import ImageSources, NoImage, normalize_image_name
from sloth.operations.backup.drill.read_only_location import ReadOnlyLocation
from sloth.operations.backup.drill.result import Check, DrillResult
from sloth.operations.backup.drill.start_workloads import StartWorkloads
from sloth.operations.backup.drill.volume_checks import check_volumes
from sloth.operations.backup.drill.workload_checks import Key, check_workload, group_pods_by_workload, list_held_jobs

COVERS = (
    "sloth/operations/backup/drill",
    "sloth/cluster/volume_restore/request_and_result_types.py",
    "sloth/model/loaded_image.py",
)

NOW = 1_800_000_000
OUTSIDE = "outside.example"  # in every value of the spec that leads somewhere


def load_spec(folder, name, spec):
    path = folder / f"{name}.yaml"
    path.write_text(json.dumps({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": name}, "spec": spec}))
    return load([path])


@pytest.mark.parametrize("distribution", ["kubeadm", "k3s", "rke2"])
def test_copy_is_one_isolated_node_and_knows_nothing_outside(tmp_path, distribution):
    hosts = [{"name": name, "address": f"{name}.{OUTSIDE}"} for name in "abc"]
    spec = {
        "protect": True,
        "kubernetes": {
            "distribution": distribution,
            "api": {"hostname": f"api.{OUTSIDE}"},
            "apiServer": {"args": {"audit-webhook-config-file": f"/{OUTSIDE}", "service-node-port-range": "80-32767"}},
        },
        "backup": {"to": f"s3://{OUTSIDE}/shop?region=eu", "accessKey": {"env": "A"}, "secretKey": {"env": "B"}},
        "mesh": {"cidr": "10.91.0.0/16", "links": [{"cluster": "other", "from": f"{OUTSIDE}.json"}]},
        "network": {"services": "10.44.0.0/16", "dnsDomain": "shop.local", "proxy": {"url": f"http://{OUTSIDE}:3128"}},
        "pools": [
            {"name": "cp", "role": "control-plane", "provider": "ssh", "hosts": hosts, "labels": {"disk": "slow", "a": "b"}},
            {"name": "db", "role": "worker", "count": 40, "labels": {"disk": "fast"}, "taints": ["db:NoSchedule"]},
        ],
    }
    document = build_drill_spec("drill-0", load_spec(tmp_path, "shop", spec), 4096, tmp_path / "entry.pem")
    assert OUTSIDE not in json.dumps(document)
    copy = load_spec(tmp_path, "drill-0", document["spec"]).spec
    [pool] = copy.pools
    assert (pool.count, pool.provider, pool.taints, pool.labels) == (1, "local", (), {"disk": "fast", "a": "b"})
    assert copy.providers == {"local": {"isolated": True, "entryCertificate": str(tmp_path / "entry.pem")}}
    assert (copy.backup.to, copy.backup.schedule, copy.mesh.links, copy.protect) == ("", "", (), False)
    assert (copy.kubernetes.distribution, copy.network.services) == (distribution, "10.44.0.0/16")
    assert copy.kubernetes.args["apiServer"] == {"service-node-port-range": "80-32767"}
    for part in ("scheduler", "controllerManager"):
        assert copy.kubernetes.args[part]["leader-elect-resource-namespace"] == LEASE_NAMESPACE
    assert load_recorded_spec(document).spec.network.dns_domain == "shop.local"


def test_copy_cannot_change_the_place(tmp_path):
    (tmp_path / "file").write_text("data")
    place = ReadOnlyLocation(DirectoryLocation(tmp_path))
    for change in (lambda: place.write("new", b""), lambda: place.store("new", tmp_path / "file"), lambda: place.delete("file")):
        with pytest.raises(StateError) as caught:
            change()
        assert caught.value.code == "backup/drill-read-only"
    record_damage(place, "shop-20260101T000000Z.tar.gz.cms", "damaged")
    assert (place.names(), place.read("file")) == (["file"], b"data")


def stamp(age):
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(NOW - age))


def running(age, **more):
    return {"name": "main", "ready": True, "state": {"running": {"startedAt": stamp(age)}}, **more}


def crashing(reason="Error"):
    ended = {"terminated": {"exitCode": 1, "reason": reason}}
    return {"name": "main", "restartCount": 3, "state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": ended}


def pod(container=None, *, claim="", owner=("apps/v1", "StatefulSet"), conditions=None, **spec):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}] if claim else []
    owners = [{"apiVersion": owner[0], "kind": owner[1], "name": "db", "controller": True}]
    ready = [{"type": "Ready", "status": str(bool(container and container.get("ready")))}]
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "db-0", "namespace": "shop", "ownerReferences": owners},
        "spec": {"containers": [{"name": "main", "image": "db:1"}], "volumes": volumes, **spec},
        "status": {
            "phase": "Running" if container else "Pending",
            "conditions": conditions or ready,
            "containerStatuses": [container] if container else [],
        },
    }


def stateful_set(replicas=1, **labels):
    template = {"spec": {"containers": [{"name": "main", "image": "db:1"}]}}
    metadata = {"name": "db", "namespace": "shop", "labels": labels}
    return {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": metadata,
        "spec": {"replicas": replicas, "template": template},
    }


UNSCHEDULABLE = [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "Insufficient memory"}]


@pytest.mark.parametrize(
    ("replicas", "pods", "state", "words"),
    [
        (1, [pod(running(60), claim="data")], "passed", "ready"),
        (1, [pod(running(2), claim="data")], "not-drilled", "not ready in time"),
        (1, [pod(running(15, restartCount=2), claim="data")], "not-drilled", "not ready in time"),
        (1, [pod(running(60), claim="cloud")], "not-drilled", "PVC shop/cloud has no restored data"),
        (1, [pod(crashing(), claim="data")], "failed", "exits with code 1 on the data of PVC shop/data"),
        (1, [pod(crashing())], "not-drilled", "outside the copy"),
        (1, [pod(crashing("OOMKilled"), claim="data")], "not-drilled", "out of memory"),
        (2, [pod(running(60)), pod(conditions=UNSCHEDULABLE)], "not-drilled", "1 of 2 ready; it does not fit"),
        (2, [pod(conditions=UNSCHEDULABLE), pod(crashing(), claim="data")], "failed", "0 of 2 ready"),
        (1, [], "not-drilled", "no pod was created"),
    ],
)
def test_workload_passes_only_if_it_runs_on_its_data(replicas, pods, state, words):
    [workload] = group_pods_by_workload([stateful_set(replicas)], pods, [])
    check = check_workload(workload, {}, {"shop/data"}, NOW).check
    assert (check.state, words in check.detail) == (state, True), check


def test_every_workload_that_ran_is_named():
    earlier = [Key("Pod", "shop", "bare"), Key("Cluster", "shop", "operated")]
    job = pod(running(60), owner=("batch/v1", "Job"))
    held = stateful_set(0, **{"sloth.dev/backup-replicas": "1"})
    checks = [
        check_workload(each, {"db:1": "is absent"}, (), NOW).check for each in group_pods_by_workload([held], [job], earlier)
    ]
    assert [(check.name, check.state) for check in checks] == [(f"shop/{x}", "not-drilled") for x in ("bare", "db", "operated")]
    assert checks[1].detail == "image db:1 is absent"
    assert group_pods_by_workload([stateful_set(0)], [], []) == []


def test_workload_that_is_held_back_is_named_gets_no_image_and_never_passes():
    privileged, on_disk = stateful_set(), stateful_set()
    privileged["spec"]["template"]["spec"]["containers"][0]["securityContext"] = {"privileged": True}
    on_disk["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}}]
    for item, words in ((privileged, "privileged container main"), (on_disk, "PVC shop/data-db-0")):
        [workload] = group_pods_by_workload([item], [pod(running(60))], [], {"shop/data-db-0"})
        check = check_workload(workload, {}, (), NOW).check
        assert check.state == "not-drilled" and "held back" in check.detail and words in check.detail
        assert list(StartWorkloads(None, "node", None, (), (), (), 30.0)._supply_images([workload], "amd64")) == []


def test_job_that_is_held_back_is_named():
    template = {"spec": {"containers": [{"name": "trim", "image": "trim:1"}], "hostPID": True}}
    meta = {"namespace": "ops", "name": "trim"}
    nightly = {"kind": "CronJob", "metadata": meta, "spec": {"jobTemplate": {"spec": {"template": template}}}}
    done = {"kind": "Job", "metadata": meta, "spec": {"template": template}}
    done["status"] = {"conditions": [{"type": "Complete", "status": "True"}]}
    [check] = list_held_jobs([done, nightly], ())
    assert (check.kind, check.name, check.state) == ("cronjob", "ops/trim", "not-drilled")


def failed(error):
    return ClaimResult(claim="shop/data", action="failed", error=error)


MOVED = ClaimResult(claim="shop/data", action="moved", backup="new")


@pytest.mark.parametrize(
    ("has_copy", "source", "result", "state"),
    [
        (True, "", MOVED, "passed"),
        (False, "", replace(MOVED, backup="old"), "passed"),
        (True, "", replace(MOVED, backup="old"), "failed"),
        (True, "", None, "failed"),
        (True, "", ClaimResult(claim="shop/data", action="kept"), "failed"),
        (True, "", failed(KubernetesError("backup/damaged", "damaged", hint="")), "failed"),
        (True, "", failed(KubernetesError("volumes/no-room", "no room", hint="")), "not-drilled"),
        (False, "", failed(UsageError("volumes/no-copy", "none", hint="")), "not-drilled"),
        (True, "", failed(KubernetesError("kube/server", 'failed calling webhook "policy"', hint="")), "not-drilled"),
        (True, "", ClaimResult(claim="shop/data", action="filled", backup="old", has_wal=True), "passed"),
        (True, "", ClaimResult(claim="shop/data", action="filled", backup="new", has_wal=True, wal_problem="a gap"), "failed"),
        (False, "", None, "not-drilled"),
        (False, "ebs.csi.aws.com", None, "not-drilled"),
        (True, None, None, "not-drilled"),
    ],
)
def test_claim_passes_only_with_its_newest_data(has_copy, source, result, state):
    copies = [SimpleNamespace(id="shop/data", empty=False, in_use=False, mounted=False, log="")] if has_copy else []
    sources = {} if source is None else {"shop/data": source}
    [check] = check_volumes(SimpleNamespace(name="new", volumes=copies), sources, [result] if result else [])
    assert check.state == state
    assert (source or "") in check.detail


@pytest.mark.parametrize(
    ("states", "seconds", "outcome"),
    [
        ("passed passed", 1, "passed"),
        ("passed not-drilled", 1, "partial"),
        ("not-drilled failed", 1, "failed"),
        ("", None, "failed"),
    ],
)
def test_what_is_not_drilled_is_never_passed(states, seconds, outcome):
    checks = [Check("claim", "a/b", state) for state in states.split()]
    drill = DrillResult(SimpleNamespace(name="new", taken=1), volumes=checks, restore_seconds=seconds).to_keep(2, 3.0)
    assert (drill.outcome, drill.volumes_restored) == (outcome, states.count("passed"))
    record = with_last_drill(Record(cluster="shop"), drill)
    assert get_last_drill(replace(record, backup={"drilled": {**record.backup["drilled"], "of_a_later_release": 1}})) == drill


def test_images_are_named_as_the_kubelet_asks_for_them():
    assert normalize_image_name("db") == "docker.io/library/db:latest"
    assert normalize_image_name("localhost:5000/db:1@sha256:ab") == "localhost:5000/db@sha256:ab"


def test_loaded_image_comes_with_its_parent_and_only_for_its_architecture(tmp_path):
    base = KeptImage(name="a.test/base:1", sha256="1", path="base.tar")
    app = KeptImage(name="a.test/app:1", sha256="2", path="app.tar", parent=base.name, architectures=("arm64",))
    sources = ImageSources([base, app], tmp_path)
    with sources.open(app.name, "arm64") as files:
        assert [file.path for file in files] == ["base.tar", "app.tar"]
    with pytest.raises(NoImage, match="is for arm64, and this machine is amd64"), sources.open(app.name, "amd64"):
        pass
