"""A cluster like those of earlier releases gets the safe defaults, then `hardening: cis`. Tests build on each other."""

import json

from tests.e2e.cluster import eventually
from tests.e2e.hardening import (
    all_nodes_stay_ready,
    assert_kubelets_verified,
    audit_events,
    judge,
    metrics_arguments,
    served_by_cluster,
    served_serial,
)
from tests.security import kube_bench

NODES = ["control-1", "work-1"]
CIS = "  kubernetes: {hardening: cis}\n"
# The manual checks that a setting can settle.
SETTLED = ("1.2.3", "1.2.9", "1.2.27", "1.2.29", "1.3.1", "3.2.1", "4.2.9", "4.2.12", "4.2.13", "4.2.14")
LOOSE = ("run", "loose", "--image=sloth.test/none:1", "--dry-run=server", "-o", "name")
WRITER = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: writer}
spec:
  restartPolicy: Never
  securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: writer
      image: IMAGE
      command: [sh, -c, "echo written >/data/file && cat /data/file"]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
"""


def kubelet_processes(bed):
    return [bed.inside(node, "systemctl show -p MainPID kubelet") for node in NODES]


def test_existing_cluster_stays_as_it_is_while_the_spec_declines(bed):
    bed.write(extra="  kubernetes: {safeDefaults: false}\n")
    bed.up()
    assert bed.up()["changed"] == []
    assert "--kubelet-insecure-tls" in metrics_arguments(bed) and not served_by_cluster(bed, "work-1")


def test_up_gives_the_safe_defaults_without_restarting_a_kubelet(bed):
    bed.write()
    assert "one node at a time" in bed.sloth("plan", code=None).stderr
    assert "not hardened as the spec says" in bed.sloth("status", "--drift", code=None).stdout
    before = kubelet_processes(bed)
    with all_nodes_stay_ready(bed):
        bed.up()
    assert kubelet_processes(bed) == before
    assert_kubelets_verified(bed, NODES)
    assert audit_events(bed, "metrics-server")
    assert bed.up()["changed"] == []


def test_plan_names_the_workloads_that_cis_would_refuse(bed):
    bed.kubectl("create", "deployment", "loose", "--image=sloth.test/none:1", "--replicas=0")
    bed.write(extra=CIS)
    named = [line for line in bed.json("plan", code=None)["warnings"] if "will refuse" in line]
    assert len(named) == 1 and "Deployment default/loose" in named[0]
    assert bed.kubectl(*LOOSE) == "pod/loose"


def test_cis_is_turned_on_while_nodes_stay_ready(bed):
    with all_nodes_stay_ready(bed):
        bed.up()
    assert bed.kubectl(*LOOSE, check=False) == ""
    assert bed.up()["changed"] == []


def test_helper_pods_still_make_volumes(bed):
    images = bed.inside("work-1", "ctr -n k8s.io images ls -q").split()
    bed.kubectl("apply", "-f", "-", stdin=WRITER.replace("IMAGE", next(each for each in images if "busybox" in each)))
    bed.kubectl("wait", "pod/writer", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=240s", timeout=300)
    assert bed.kubectl("logs", "writer") == "written"
    bed.kubectl("delete", "pod/writer", "pvc/data")


def test_rotation_renews_kubelets_while_nodes_stay_ready(bed):
    before = served_serial(bed, "work-1")
    with all_nodes_stay_ready(bed):
        bed.sloth("certs", "rotate", "--yes")
    assert served_serial(bed, "work-1") != before
    listed = bed.json("certs", "check")["data"]["certificates"]
    assert [each["node"] for each in listed if each["name"] == "kubelet server"] == NODES


def test_new_node_is_hardened_and_verified(bed):
    bed.write(workers=2, extra=CIS)
    bed.up()
    assert_kubelets_verified(bed, [*NODES, "work-2"])

    def all_run():
        pods = json.loads(bed.kubectl("get", "pods", "-A", "-o", "json"))["items"]
        assert {pod["status"]["phase"] for pod in pods} == {"Running"}

    eventually(all_run, timeout=180)


def test_kube_bench_fails_nothing(bed):
    verdicts = judge(bed, "control-1")
    assert not kube_bench.failed(verdicts) and not kube_bench.failed(judge(bed, "work-2"))
    assert [number for number in SETTLED if verdicts[number].status != "PASS"] == []


def test_cis_can_be_turned_off_again(bed):
    bed.write(workers=2)
    with all_nodes_stay_ready(bed):
        bed.up()
    assert bed.kubectl(*LOOSE) == "pod/loose"
    assert_kubelets_verified(bed, [*NODES, "work-2"])
