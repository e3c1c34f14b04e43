"""Claims come back, judged by the real API server, controllers and scheduler. The machines are toys with real folders."""

from contextlib import nullcontext
from itertools import count

import pytest

from sloth.backup import pvc_coverage
from sloth.cluster.volume_restore.backup_choice import read_volume_backups
from sloth.cluster.volume_restore.request_and_result_types import RestoreRequest
from sloth.cluster.volume_restore.restore import restore_claims
from sloth.errors import Interrupted
from sloth.kube import Client
from sloth.model.local_volume_types import parse_persistent_volume
from sloth.operations.volumes import restore as command
from tests.cli.volumes.conftest import HOSTNAME, Storage, affinity
from tests.kube.real import binary
from tests.kube.workloads.conftest import node
from tests.mirrored import find_newest
from tests.search.objects.cluster import Cluster, make, wait_until
from tests.search.volumes import shop as toy_shop
from tests.search.volumes.machine import hint_in
from tests.tools import missing

pytestmark = [pytest.mark.kube, pytest.mark.needs("openssl")]
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "storageClassName": "local-path"}
CLAIMS = ("data-db-0", "log-db-0")
_numbers = count(1)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    if not all(map(find_newest, ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd"))):
        missing("the mirror has no control plane: sloth mirror create")
    made = Cluster(tmp_path_factory.mktemp("scheduled"))
    try:
        made._spawn(
            binary("kube-scheduler", made.folder), f"--kubeconfig={made.kubeconfig()}", "--leader-elect=false", "--secure-port=0"
        )
        fields = {"provisioner": "rancher.io/local-path", "volumeBindingMode": "WaitForFirstConsumer"}
        with Client(made.connection) as client:
            client.create(make("StorageClass", "local-path", api="storage.k8s.io/v1", **fields))
        yield made
    finally:
        made.api.http.close()
        made.stop()


class RealShop(toy_shop.Shop):
    """The database `db` has two claims on work-2, which a backup has."""

    def _register(self, name):
        if name not in self.storage.names("nodes"):
            self.api.create({**node(name), "metadata": {"name": name, "labels": {HOSTNAME: name}}})
            taint = {"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}
            self.api.patch("nodes", name, {"spec": {"taints": [taint] if name == "cp-1" else None}})

    def _handlers(self):
        def ask_kubelet(_host, match):
            dead = [lease.mesh_address for lease in self.world.state.load().leases if lease.name in self.world.refused]
            return 7 if match[1] in dead else ""  # curl(1): failed to connect

        return [(r"curl .* https://(\S+):10250/healthz", ask_kubelet), *super()._handlers()]

    def start_database(self, source):
        for claim in CLAIMS:
            name = f"pvc-{next(_numbers):08}-0000-0000-0000-000000000000"
            (self.disk("work-2") / "volumes" / name).mkdir(parents=True)
            (self.disk("work-2") / "volumes" / name / claim).write_text(claim)
            spec = {
                "accessModes": CLAIM["accessModes"],
                "capacity": {"storage": "1Gi"},
                "storageClassName": "local-path",
                "persistentVolumeReclaimPolicy": "Delete",
                "claimRef": {"namespace": "default", "name": claim},
                source: {"path": str(self.root / name), **({"type": "DirectoryOrCreate"} if source == "hostPath" else {})},
                **affinity("work-2"),
            }
            notes = {"pv.kubernetes.io/provisioned-by": "rancher.io/local-path", "local.path.provisioner/selected-node": "work-2"}
            self.storage.create("PersistentVolume", name, spec, annotations=notes)
        labels = {"app": "db"}
        spec = {
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "db", "image": "db"}]}},
            "volumeClaimTemplates": [{"metadata": {"name": name}, "spec": CLAIM} for name in ("data", "log")],
        }
        self.database = make("StatefulSet", "db", "default", api="apps/v1", spec=spec)
        self.api.create(self.database)
        assert self.wait_for_pod() == "work-2"

    def pod_node(self):
        return next((pod["spec"].get("nodeName") for pod in self.api.list("pods")), None)

    def wait_for_pod(self):
        wait_until(lambda: [x["status"]["phase"] for x in self.api.list("pvc")] == ["Bound"] * 2, "the claims are not bound")
        return wait_until(self.pod_node, "the pod is not scheduled")

    def has_data_on(self, name):
        """Whether a pod on that node would find its files."""
        folders = self.folders()
        volumes = [self.api.get("pv", claim["spec"]["volumeName"])["spec"] for claim in self.api.list("pvc")]
        paths = [(spec.get("local") or spec["hostPath"])["path"] for spec in volumes]
        return [folders.get((name, path.rpartition("/")[2])) for path in paths] == [{claim} for claim in CLAIMS]

    def clear(self, *kinds):
        for kind in kinds:
            for name in self.storage.names(kind):
                self.api.delete(kind, name, grace=0)
            wait_until(lambda kind=kind: not self.storage.names(kind), f"{kind} stay")


@pytest.fixture
def shop(server, monkeypatch, request):
    monkeypatch.setattr(toy_shop, "FakeKube", lambda: nullcontext(server))
    monkeypatch.setattr(Storage, "volume", lambda *_, **__: None)
    delete = Client.delete  # no kubelet would confirm the end of a pod

    def delete_at_once(client, kind, *names, **how):
        return delete(client, kind, *names, **how | ({"grace": 0} if kind == "pods" else {}))

    monkeypatch.setattr(Client, "delete", delete_at_once)
    with RealShop() as made:
        try:
            made.start_database(getattr(request, "param", "local"))
            assert made.run("backup create --volumes").exit_code == 0
            yield made
        finally:
            print(*made.history, sep="\n")
            made.clear("statefulsets", "pods", "pvc", "pv", "nodes")


def let_die(shop, name):
    shop.world.refused.add(name)
    shop.api.patch("nodes", name, {"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}, subresource="status")


def uids(shop):
    return [claim["metadata"]["uid"] for claim in shop.api.list("pvc")]


def test_claims_of_a_dead_node_move_together_also_if_the_run_ends_while_a_volume_is_missing(shop, monkeypatch):
    before = uids(shop)
    let_die(shop, "work-2")
    create = Client.create

    def create_or_end(client, item, *more, **how):
        if item["kind"] == "PersistentVolume":
            raise Interrupted("run/interrupted", "killed", hint="sloth up")
        return create(client, item, *more, **how)

    with monkeypatch.context() as patch:
        patch.setattr(Client, "create", create_or_end)
        done = shop.run("nodes remove work-2 --allow-data-loss --yes")
    assert done.exit_code == 130 and "is restored from a backup first" in done.output and "stays down" not in done.output
    shop.api.delete_matching("pods", "default", labels="app=db", grace=0)  # as the collector of pods does for a deleted node
    wait_until(lambda: any(pod["status"].get("conditions") for pod in shop.api.list("pods")), "the scheduler has not looked")
    assert len(shop.api.list("pv")) == 1 and shop.pod_node() is None
    assert [row["code"] for row in shop.ask("health")["findings"] if row["area"] == "volumes"] == ["volume-lost"] * 2

    assert shop.run("up --yes").exit_code == 0

    assert shop.wait_for_pod() == "work-1" and shop.has_data_on("work-1")
    assert uids(shop) == before
    for volume in shop.api.list("pv"):  # its provisioner still deletes it with the claim
        assert volume["spec"]["persistentVolumeReclaimPolicy"] == "Delete"
        assert volume["metadata"]["annotations"]["local.path.provisioner/selected-node"] == "work-1"


def test_kubectl_prints_what_health_reads(shop, server):
    printed = server.kubectl("default", "get", "pv", "-o", f"jsonpath={{range .items[*]}}{pvc_coverage.COLUMNS}{{end}}")
    rows = [
        parse_persistent_volume(item)
        for item in pvc_coverage.parse_persistent_volumes([line.split("\t") for line in printed.splitlines()])
    ]
    assert len(rows) == 2 and rows == [parse_persistent_volume(item) for item in shop.api.list("pv")]


def test_claims_leave_a_silent_node_and_its_folders_are_strays_when_it_returns(shop):
    shop.world.refused.add("work-2")
    line = f"volumes restore {' '.join(f'default/{claim}' for claim in CLAIMS)} --yes"
    assert hint_in(shop.run(line).output) == "recover --yes" and shop.pod_node() == "work-2"
    let_die(shop, "work-2")

    assert shop.run(line).exit_code == 0

    assert shop.wait_for_pod() == "work-1" and shop.has_data_on("work-1")
    shop.world.refused.clear()
    assert [row["nodes"] for row in shop.ask("volumes list")["stray_folders"]] == [["work-2"]] * 2


@pytest.mark.parametrize("shop", ["hostPath"], indirect=True)
def test_no_kubelet_may_create_the_folder_on_a_new_machine(shop):
    types = []

    def look(title):
        if "join" in title and title.startswith("work-2"):
            types.append([volume["spec"]["hostPath"]["type"] for volume in shop.api.list("pv")])

    shop.world.machines.delete(["work-2"])
    assert shop.run("up --yes", look).exit_code == 0
    assert types[-1] == ["Directory"] * 2
    assert shop.wait_for_pod() == "work-2" and shop.has_data_on("work-2")


def test_deleted_claims_are_created_as_a_snapshot_has_them_where_their_pod_can_run(shop, monkeypatch):
    claims = shop.api.list("pvc")
    wanted = [RestoreRequest(f"default/{x['metadata']['name']}", x, shop.api.get("pv", x["spec"]["volumeName"])) for x in claims]
    shop.clear("statefulsets", "pods", "pvc", "pv")
    shop.database["spec"]["template"]["spec"]["nodeSelector"] = {HOSTNAME: "work-1"}

    def restore_from_snapshot(context, _copies, _wanted, **how):
        return restore_claims(context, read_volume_backups(context), wanted, workloads=[shop.database], **how)

    monkeypatch.setattr(command, "restore_claims", restore_from_snapshot)
    for _ in range(2):
        assert shop.run("volumes restore default/data-db-0 default/log-db-0 --yes").exit_code == 0
    shop.api.create(shop.database)

    assert shop.wait_for_pod() == "work-1" and shop.has_data_on("work-1")
    assert [claim["metadata"]["labels"] for claim in shop.api.list("pvc")] == [{"app": "db"}] * 2
    assert [volume["spec"]["persistentVolumeReclaimPolicy"] for volume in shop.api.list("pv")] == ["Delete"] * 2
