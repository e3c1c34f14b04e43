"""Which snapshots the job of `volume-snapshots` takes and deletes. tests/managed/flows/test_snapshots.py has the real API."""

import json
import subprocess
import sys

import pytest

from sloth.addon_manager import snapshot_job
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.addon_manager.snapshot_job import CLASS, LABEL, RefusedError, run_once
from sloth.backup.pvc_coverage import SCRATCH
from sloth.backup.volume_selection import pattern_to_regex
from sloth.config.default_addons import with_defaults
from sloth.config.load import load_recorded_spec
from tests.kube.addons.contract import delivery
from tests.managed.services.samples import ZONES, document

COVERS = ("sloth/addon_manager/snapshot_job.py", "sloth/addon_manager/volume_snapshot_settings.py")

DRIVER = "disks.test"


class Api:
    """Stores objects by kind and name, and plays the snapshot controller in `finish`."""

    def __init__(self):
        self.kinds = {
            kind: {} for kind in ("persistentvolumes", "persistentvolumeclaims", "volumesnapshots", "volumesnapshotcontents")
        }
        self.refuses, self.created, self.at_cloud = lambda method, path: False, 0, set()

    def __call__(self, method, path, body=None):
        if self.refuses(method, path):
            raise RefusedError(f"{method} {path}: 403")
        *_, parent, last = path.split("/")
        if method == "GET":
            return {"items": json.loads(json.dumps(list(self.kinds[last].values())))}
        if method == "POST":
            return self.add(last, body)
        if method == "PATCH":
            return self.kinds[parent][last]["spec"].update(body["spec"])
        if self.kinds[parent].pop(last)["spec"].get("deletionPolicy") == "Delete":
            self.at_cloud.remove(last)
        return None

    def add(self, kind, item):
        self.created += 1
        item["metadata"]["uid"] = f"{self.created:08x}-uid"
        self.kinds[kind][item["metadata"]["name"]] = item
        return item

    def add_claim(self, name, *, driver=DRIVER, phase="Bound", spec=None, **meta):
        self.add("persistentvolumes", {"metadata": {"name": name}, "spec": {"csi": {"driver": driver}}})
        claim = {"metadata": {"name": name, "namespace": "shop", **meta}, "spec": {"volumeName": name, **(spec or {})}}
        return self.add("persistentvolumeclaims", {**claim, "status": {"phase": phase}})

    def finish(self, day):
        for name, snapshot in self.snapshots.items():
            if "status" not in snapshot:
                snapshot["status"] = {"readyToUse": True, "creationTime": f"2027-01-{day:02}T00:00:05Z"}
                spec = {"volumeSnapshotRef": {"uid": snapshot["metadata"]["uid"]}, "deletionPolicy": "Retain"}
                self.add("volumesnapshotcontents", {"metadata": {"name": name}, "spec": spec})
                self.at_cloud.add(name)

    def run(self, day, exclude=()):
        return run_once(self, DRIVER, [pattern_to_regex(pattern) for pattern in exclude], f"2027-01-{day:02}")

    def pass_days(self, first, last, *, works=True):
        for day in range(first, last + 1):
            assert self.run(day) == 0
            if works:
                self.finish(day)
            assert self.run(day) == 0

    @property
    def snapshots(self):
        return self.kinds["volumesnapshots"]

    @property
    def days(self):
        return sorted(int(name[-2:]) for name in self.snapshots)


@pytest.fixture
def api():
    made = Api()
    made.add_claim("db")
    return made


def test_seven_days_are_kept_also_at_the_cloud(api):
    api.pass_days(1, 10)
    assert api.days == [4, 5, 6, 7, 8, 9, 10]
    assert api.at_cloud == set(api.snapshots)


def test_only_lasting_disks_that_are_not_excluded_get_snapshots(api):
    api.add_claim("cache-1")
    api.add_claim("share", driver="files.test")
    api.add_claim("pending", phase="Pending")
    api.add_claim("leaving", deletionTimestamp="2027-01-01T00:00:00Z")
    api.add_claim("scratch", labels={SCRATCH: "true"})
    api.add_claim("ephemeral", ownerReferences=[{"kind": "Pod", "controller": True}])
    assert api.run(1, exclude=["shop/cache-*"]) == 0
    assert [each["spec"]["source"]["persistentVolumeClaimName"] for each in api.snapshots.values()] == ["db"]


def test_an_outage_of_the_driver_costs_no_day_of_history(api):
    api.pass_days(1, 7)
    api.pass_days(8, 16, works=False)
    assert api.days == list(range(1, 17))
    api.pass_days(17, 17)  # ten snapshots become ready at once, with the same data
    assert api.days == list(range(2, 18))


def test_snapshots_of_a_deleted_claim_outlast_a_new_claim_of_its_name(api):
    api.pass_days(1, 3)
    api.add_claim("db")
    api.pass_days(4, 12)
    assert api.days == [1, 2, 3, *range(6, 13)]


@pytest.mark.parametrize(
    "edit",
    [
        lambda snapshot: snapshot["metadata"]["labels"].pop(LABEL),
        lambda snapshot: snapshot["metadata"].update(name="before-the-migration-01"),
        lambda snapshot: snapshot["metadata"].update(namespace="other"),
        lambda snapshot: snapshot["spec"].update(volumeSnapshotClassName=f"not-{CLASS}"),
    ],
    ids=["label", "name", "namespace", "class"],
)
def test_a_snapshot_without_every_proof_is_kept(api, edit):
    api.pass_days(1, 1)
    edit(*api.snapshots.values())
    api.pass_days(2, 10)
    assert api.days == [1, *range(4, 11)]


@pytest.mark.parametrize("is_deleted", [True, False])
def test_only_a_failed_snapshot_that_holds_a_deleted_claim_goes(api, is_deleted):
    api.pass_days(1, 1)
    api.pass_days(2, 3, works=False)
    list(api.snapshots.values())[1]["status"] = {"readyToUse": False, "error": {"message": "quota"}}
    if is_deleted:
        api.kinds["persistentvolumeclaims"]["db"]["metadata"]["deletionTimestamp"] = "2027-01-03T10:00:00Z"
    assert api.run(3) == 0
    assert api.days == ([1, 3] if is_deleted else [1, 2, 3])


def test_the_source_of_a_waiting_restore_is_kept(api):
    api.pass_days(1, 1)
    api.add_claim("restored", phase="Pending", spec={"dataSource": {"name": next(iter(api.snapshots))}})
    api.pass_days(2, 10)
    assert api.days == [1, *range(4, 11)]


def test_a_refusal_is_a_failure_that_spares_other_claims_and_is_resumed(api):
    api.pass_days(1, 7)
    api.run(8)
    api.finish(8)
    api.add_claim("uploads")
    api.refuses = lambda method, path: method == "DELETE" and "/volumesnapshots/" in path
    assert api.run(8) == 1
    assert api.days == [*range(1, 9), 8]
    api.refuses = lambda method, path: False
    assert api.run(8) == 0
    assert api.days == [*range(2, 9), 8]


@pytest.mark.parametrize(
    ("service", "driver", "parameters"),
    [
        ("eks", "ebs.csi.aws.com", None),
        ("gke", "pd.csi.storage.gke.io", {"storage-locations": ZONES["gke"][0].rpartition("-")[0]}),
        ("aks", "disk.csi.azure.com", None),
    ],
)
def test_each_service_gets_a_class_for_its_driver_by_default(service, driver, parameters, tmp_path):
    spec = with_defaults(load_recorded_spec(document(service), tmp_path).spec, None)
    (addon,) = (each for each in chosen(spec, spec.kubernetes.version) if each.name == "volume-snapshots")
    (found,) = (each for each in addon.objects(delivery(addon, tmp_path)) if each["kind"] == "VolumeSnapshotClass")
    assert (found["metadata"]["name"], found["driver"], found.get("parameters")) == (CLASS, driver, parameters)


def test_the_program_needs_only_the_standard_library():
    load = f"import runpy; runpy.run_path({snapshot_job.__file__!r})"
    subprocess.run([sys.executable, "-I", "-S", "-c", load], check=True)
