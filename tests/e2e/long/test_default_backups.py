"""A spec with only a backup location survives the loss of all hosts and of the operator's home. The tests build on each other."""

import json
import re
import shutil
from dataclasses import dataclass, field

import pytest

from sloth.backup.retention import compute_week_number
from tests.e2e.cluster import eventually
from tests.e2e.long import csi
from tests.e2e.pages import commands, script
from tests.kube.addons.helm import helm
from tests.realistic_lab import ledgers
from tests.realistic_lab.lab import Lab, realistic_lab
from tests.realistic_lab.ledgers import MariaDB, SQLite

pytestmark = pytest.mark.timeout(2400)
CHART_CLAIM, CSI_CLAIM = "shop/data-wiki-0", "shop/data-disk-0"
BUSY_CLAIMS = {CSI_CLAIM, "shop/data-sqlite-0", "shop/mariadb-data"}
ONE_KEY = "backup-key-only-here"  # sloth cannot know that the only SSH key outlives the computer
REPOSITORY = {"sloth.yaml", "sloth.lock", "wiki", "driver", "databases"}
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
      securityContext: {runAsUser: 999, fsGroup: 999}
      containers:
        - name: main
          image: IMAGE
          command: [sleep, infinity]
          workingDir: /data
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: CLASS, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
""".replace("IMAGE", ledgers.MARIADB_ENTRY["values"]["image"])


def describe_workload(name, storage_class="null"):
    return WORKLOAD.replace("NAME", name).replace("CLASS", storage_class)


@dataclass
class Shop:
    """An idle chart, MariaDB, and two SQLite databases, of which one is on the CSI driver's disk."""

    lab: Lab
    files: dict[str, str] = field(default_factory=dict)  # as of the last backup, by pod
    transfers: list[int] = field(default_factory=list)  # that each database had confirmed before the last backup

    def __post_init__(self):
        self.mariadb = MariaDB(self.lab)
        self.databases = [self.mariadb, SQLite(self.lab, "sqlite-0", "wal"), SQLite(self.lab, "disk-0", "delete")]

    def type(self, line, code=0):
        return self.lab.laptop.type(f"export MARIADB_PASSWORD=secret; {line}", code)

    def write_repository(self):
        files = {
            "driver/all.yaml": csi.MANIFESTS,
            "databases/all.yaml": describe_workload("sqlite") + describe_workload("disk", "disks"),
            "wiki/Chart.yaml": "{apiVersion: v2, name: wiki, version: 1.0.0}",
            "wiki/templates/all.yaml": describe_workload("wiki"),
        }
        self.type("mkdir -p driver databases wiki/templates")
        for name, text in files.items():
            self.lab.laptop.write(name, text)

    def write_spec(self, server, worker):
        keys = {"accessKey": {"env": "BACKUP_ACCESS_KEY"}, "secretKey": {"env": "BACKUP_SECRET_KEY"}}
        addons = [
            {"name": "driver", "path": "driver"},
            {"name": "databases", "path": "databases", "namespace": "shop"},
            {"name": "wiki", "chart": "./wiki", "namespace": "shop"},
            ledgers.MARIADB_ENTRY,
        ]
        self.lab.write_spec([server, worker], {}, backup={"to": self.lab.bucket.place, **keys}, addons=addons)

    def run(self, pod, script):
        # Because of fsGroup, the kubelet would make other files group-writable at the next mount.
        return self.lab.kubectl("exec", "--namespace=shop", pod, "--", "sh", "-ec", f"umask 002; {script}")

    def describe_files(self):
        return {pod: self.run(pod, "stat -c '%n %u:%g %a' page-*; cksum page-*") for pod in ("wiki-0", "disk-0")}

    def list_findings(self):
        data = json.loads(self.type("sloth status --output json 2>/dev/null", code=None))["data"]
        return [finding["code"] for finding in data["findings"] if finding["severity"] != "healthy"]

    def back_up(self):
        """Let the timer make a backup while all databases are written to. Return the volume backups by PVC."""
        self.files = self.describe_files()
        self.transfers = [database.count_transfers() for database in self.databases]
        name = self.lab.fire_backup_timer()
        for database, before in zip(self.databases, self.transfers, strict=True):
            assert database.count_transfers() > before
        assert re.search(rf"^{name} .* whole", self.type("sloth backup list"), re.M)
        copies = json.loads(self.type(f"sloth backup show {name} --output json"))["data"]["copies"]
        return {copy["claim"]: copy for copy in copies}


@pytest.fixture(scope="module")
def shop():
    images = [csi.build_image()]
    with realistic_lab(("server", "worker", "new-server", "new-worker")) as lab:
        shutil.copy(f"{helm()}/helm", lab.laptop.programs)
        for image in (*images, ledgers.write_image(lab.folder)):
            lab.offer_image(image, ("worker", "new-worker"))
        yield Shop(lab)


def test_up_starts_the_first_backup(shop):
    shop.write_repository()
    shop.write_spec("server", "worker")
    shop.type("sloth up --yes")
    assert re.search(rf"^{shop.lab.wait_for_first_backup()} .* whole", shop.type("sloth backup list"), re.M)


def test_timer_backs_up_every_pvc_and_pauses_only_the_busy_ones(shop):
    for pod in ("wiki-0", "disk-0"):
        shop.run(pod, "head -c 20M /dev/urandom | split -b 5M - page-")
    for database in shop.databases:
        database.start_writing()
    containers = ("get", "pods", "--namespace=shop", "--output=jsonpath={..containerStatuses[*].containerID}")
    before = shop.lab.kubectl(*containers)

    copies = shop.back_up()

    assert set(copies) == {CHART_CLAIM, *BUSY_CLAIMS}
    assert {claim for claim, copy in copies.items() if copy.get("paused")} == BUSY_CLAIMS
    assert shop.lab.kubectl(*containers) == before


def test_next_backup_has_the_changes_and_status_finds_no_fault(shop):
    for pod in ("wiki-0", "disk-0"):
        shop.run(pod, "rm page-aa; echo new >page-new")
    copies = shop.back_up()
    assert set(copies) == {CHART_CLAIM, *BUSY_CLAIMS}
    taken = copies[CSI_CLAIM]["taken"]
    is_new_week = compute_week_number(taken - 3600) != compute_week_number(taken)  # which begins with full backups
    assert is_new_week or (copies[CHART_CLAIM]["base"] and copies[CSI_CLAIM]["base"])
    assert shop.list_findings() == [ONE_KEY]


def test_restore_needs_only_the_repository_and_the_ssh_key(shop):
    shop.lab.destroy_hosts("server", "worker")
    kept = " ".join(f"! -name {name}" for name in (*REPOSITORY, "id"))
    shop.type(f"find . -mindepth 1 -maxdepth 1 {kept} -exec rm -rf {{}} +")
    shop.write_spec("new-server", "new-worker")

    [restore] = commands("guide/emergencies.md", "All machines are gone")
    said = shop.type(f"{restore} --yes", code=None)
    assert "volumes/not-mounted" in said
    # The driver's disks were on the worker, which sloth cannot know.
    [advice] = re.findall(rf"if the storage of PVC {CSI_CLAIM} is gone: (sloth .*)", said)
    shop.type(f"{advice} --yes")

    eventually(shop.describe_files, timeout=600, every=3)
    assert shop.describe_files() == shop.files


def test_databases_are_intact_and_have_no_half_transaction(shop):
    for database, before in zip(shop.databases, shop.transfers, strict=True):
        database.wait_for_server()
        database.check_integrity()
        assert database.count_transfers() >= before


def test_restored_cluster_is_backed_up_again(shop):
    name = shop.lab.fire_backup_timer()
    assert re.search(rf"^{name} .* 4 .* whole", shop.type("sloth backup list"), re.M)
    shop.type("sloth plan --exit-code")
    assert shop.list_findings() == [ONE_KEY]


def test_dump_of_the_mariadb_recipe_can_be_loaded(shop):
    dump, load = script("guide/publish.md", "Add MariaDB").splitlines()
    before = shop.mariadb.count_transfers()
    shop.type(dump)
    shop.mariadb.ask("drop table debits")
    shop.type(load)
    assert shop.mariadb.count_transfers() == before
