"""Claims of a CSI driver are copied and restored through their mounts, on a real node. The tests build on each other."""

import shlex

import pytest

from sloth.backup.render_pvc_mount_scripts import render_mount_script
from tests.e2e.cluster import docker, eventually
from tests.e2e.long import csi

pytestmark = pytest.mark.timeout(2400)
NODE, DATA, FILES = "control-1", "shop/data-db-0", "shop/files"
MOUNT = render_mount_script("kubectl --kubeconfig /etc/kubernetes/admin.conf")
# Each start of the database notes what it has found, so a start without the data shows.
SHOP = """
apiVersion: v1
kind: Namespace
metadata: {name: shop, labels: {pod-security.kubernetes.io/enforce: restricted}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: shop}
spec: {hard: {limits.memory: 1Gi, requests.cpu: 1}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: files}
spec: {storageClassName: disks, accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
"""
WORKLOAD = """---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: NAME}
spec:
  selector: {matchLabels: {app: NAME}}
  template:
    metadata: {labels: {app: NAME}}
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, runAsUser: 999, fsGroup: 999, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: main
          image: IMAGE
          command: [sh, -c, "busybox cat /data/rows; exec busybox sleep 9999"]
          resources: {limits: {memory: 64Mi}, requests: {cpu: 1m}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /data}]
"""
WEB = WORKLOAD.replace("NAME", "web") + "      volumes: [{name: data, persistentVolumeClaim: {claimName: files}}]\n"
TEMPLATE = """  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: disks, accessModes: [ReadWriteOncePod], resources: {requests: {storage: 3Gi}}}
"""


class Shop:
    def __init__(self, bed):
        self.bed = bed

    def kubectl(self, words, **more):
        return self.bed.kubectl("--namespace", "shop", *shlex.split(words), **more)

    def volume(self, claim):
        return self.kubectl(f"get pvc {claim.partition('/')[2]} -o jsonpath={{.spec.volumeName}}")

    def on_disk(self, claim, script):
        return self.bed.inside(NODE, f"cd {csi.DISKS}/{self.volume(claim)} && {script}")

    def restore(self, *words):
        [result] = self.bed.json("volumes", "restore", *words, "--yes")["data"]["volumes"]
        return result

    def expect_start(self, pod, rows):
        def has_found_them():
            assert rows in self.kubectl(f"logs {pod}")

        eventually(has_found_them, timeout=300, every=2)
        assert "sloth-" not in self.kubectl("get pods,pvc -o name")


@pytest.fixture(scope="module")
def shop(bed):
    return Shop(bed)


def test_backup_copies_a_stopped_and_a_running_claim(bed, shop):
    volumes = f"{{mounted: true, hooks: [{{claims: [{DATA}], stop: true}}]}}"
    bed.write(workers=0, extra=f"  backup: {{schedule: never, to: 'file://{bed.folder}/place', volumes: {volumes}}}\n")
    bed.up()
    bed.sloth("images", "load", str(csi.build_image()))
    bed.kubectl("apply", "-f", "-", stdin=csi.MANIFESTS)
    shell = bed.inside(NODE, "ctr -n k8s.io images ls -q | grep busybox:").splitlines()[0]
    shop.kubectl("apply -f -", stdin=(SHOP + WEB + WORKLOAD.replace("NAME", "db") + TEMPLATE).replace("IMAGE", shell))
    for pod, rows in (("db-0", "orders"), ("web-0", "pages")):
        shop.expect_start(pod, "")
        shop.kubectl(f"wait --for=condition=Ready pod/{pod} --timeout=300s", timeout=310)
        shop.kubectl(f"exec {pod} -- sh -c 'echo {rows} >/data/rows'")

    copies = bed.json("backup", "create", "--volumes")["data"]["volumes"]

    assert {(copy["claim"], copy["mounted"], copy["empty"]) for copy in copies} == {(DATA, True, False), (FILES, True, False)}
    shop.expect_start("db-0", "orders")
    assert bed.json("volumes", "list")["data"]["stray_folders"] == []


def test_killed_restore_keeps_the_workload_stopped_until_it_is_repeated(bed, shop):
    volume = shop.volume(DATA)
    shop.on_disk(DATA, "echo mistake >rows")
    assert "stopped" in bed.sloth("volumes", "restore", DATA, "--dry-run").stdout
    bed.killed_at(f"find the mount of PVC {DATA}", "volumes", "restore", DATA, "--yes")
    bed.inside(NODE, "sh /etc/sloth/backup/hold expire")
    assert shop.kubectl("get statefulset db -o jsonpath={.spec.replicas}") == "0"
    assert "until `sloth volumes restore` has finished" in bed.sloth("health", code=None).stdout
    assert "is not finished" in bed.inside(NODE, f"{shlex.join(['sh', '-c', MOUNT, '-', 'open', 'backup', DATA])} 2>&1; true")

    result = shop.restore(DATA)

    shop.expect_start("db-0", "orders")
    assert (result["action"], shop.volume(DATA)) == ("replaced", volume)
    assert shop.on_disk(DATA, f"stat -c %u rows && cat {result['earlier_data']}/rows").split() == ["999", "mistake"]


def test_one_file_comes_back_while_the_pod_runs(shop):
    pod = shop.kubectl("get pod db-0 -o jsonpath={.metadata.uid}")
    shop.on_disk(DATA, "rm rows && echo newer >other")
    shop.restore(DATA, "--path", "rows")
    assert shop.on_disk(DATA, "cat rows other").split() == ["orders", "newer"]
    assert shop.kubectl("get pod db-0 -o jsonpath={.metadata.uid}") == pod


def test_copy_goes_into_a_new_claim_of_the_same_class(shop):
    shop.restore(FILES, "--into", "monday")
    shop.kubectl("wait --for=jsonpath={.status.phase}=Bound pvc/monday --timeout=100s")
    assert shop.on_disk("shop/monday", "cat rows") == "pages"


def test_new_volume_leaves_the_former_disk(bed, shop):
    former = shop.volume(DATA)
    shop.on_disk(DATA, "echo newer >rows")
    assert shop.restore(DATA, "--new-volume")["volume"] == shop.volume(DATA) != former
    shop.expect_start("db-0", "orders")
    assert shop.kubectl(f"get pv {former} -o jsonpath={{.spec.persistentVolumeReclaimPolicy}}") == "Retain"
    assert bed.inside(NODE, f"cat {csi.DISKS}/{former}/rows") == "newer"
    shop.kubectl(f"delete pv {former}")


def test_deleted_claim_comes_back_in_the_default_class(shop):
    shop.kubectl("delete pvc/files pod/web-0")
    assert shop.restore(FILES)["action"] == "created"
    shop.expect_start("web-0", "pages")


def test_deleted_namespace_comes_back(bed, shop):
    shop.kubectl("delete namespace shop", timeout=300)
    bed.sloth("backup", "restore", "--namespace", "shop", "--yes")
    shop.expect_start("db-0", "orders")
    shop.expect_start("web-0", "pages")
    assert shop.on_disk(FILES, "cat rows") == "pages"


def test_drill_fills_folders_of_its_own(bed, shop):
    before = bed.inside(NODE, f"ls -lRA --full-time {csi.DISKS}")
    drill = bed.json("backup", "drill", code=4)["data"]  # partial: the driver is held back
    checks = {check["name"]: check["state"] for check in drill["volumes"]}
    assert checks == {DATA: "passed", FILES: "passed"}
    assert bed.inside(NODE, f"ls -lRA --full-time {csi.DISKS}") == before


def test_restore_on_a_new_machine(bed, shop, tmp_path):
    """One disk survives. One is known to be on the lost node, as Longhorn's are. One is gone without a sign."""
    shop.restore(FILES, "--into", "lasting")
    term = f"{{matchExpressions: [{{key: kubernetes.io/hostname, operator: In, values: [{NODE}]}}]}}"
    shop.kubectl(f"patch pv {shop.volume(DATA)} -p 'spec: {{nodeAffinity: {{required: {{nodeSelectorTerms: [{term}]}}}}}}'")
    bed.sloth("backup", "create", "--volumes")
    shop.on_disk("shop/lasting", "echo newer >rows")
    docker("cp", f"{bed.container(NODE)}:{csi.DISKS}/{shop.volume('shop/lasting')}", str(tmp_path))
    docker("rm", "-fv", bed.container(NODE))
    bed.killed_at(1, "backup", "restore", "--yes")
    docker("cp", f"{tmp_path}/.", f"{bed.container(NODE)}:{csi.DISKS}")
    (bed.folder / "kubeconfig").unlink()

    said = bed.sloth("backup", "restore", "--yes").stdout

    assert f"restored PVC {DATA}" in said and "PVC shop/lasting keeps the data on its volume" in said, said
    shop.expect_start("db-0", "orders")
    assert shop.on_disk("shop/lasting", "cat rows") == "newer"
    [advice] = [line for line in said.splitlines() if line.startswith("if the storage of PVC")]
    bed.sloth(*shlex.split(advice.partition(": sloth ")[2]), "--yes")
    shop.expect_start("web-0", "pages")
