"""The guards around the rules of ownership, at a cloud whose plugin knows no ids."""

from __future__ import annotations

from dataclasses import replace

import pytest

from sloth import registry
from sloth.cluster import delete_cluster
from sloth.cluster.controller_resources import CloudResources, Disk, find_cloud_resources
from sloth.cluster.down_deletion_scope import Accounts
from sloth.errors import MachinesError, StateError
from sloth.model.cloud_plugin_types import ID_TAG, Found
from sloth.model.managed_cluster_types import Seen, SeenCluster
from sloth.model.saved_cluster_state import Record
from sloth.pulumi import managed_cluster
from sloth.pulumi.error_translation import is_missing_resource_error
from tests.unit.phases import orders
from tests.unit.pulumi import test_machines
from tests.unit.pulumi.engine import SERVER, Some
from tests.unit.pulumi.test_machines import NODES, VOLUME

COVERS = ("sloth/cluster/controller_resources.py", "sloth/cluster/down_deletion_scope.py")

run = test_machines.run


def api(**objects):
    return Some(each=lambda kind, *_: objects.get(kind, []), resource=str, look_up=lambda _: [None])


def add_disks(run, *names, **fields):
    survey = run.cloud.survey
    run.world.ids |= {name: name for name in names}
    run.world.hidden |= set(names)
    disks = [Found(kind="volume", id=name, name=name, token=VOLUME, **fields) for name in names]
    run.cloud.survey = lambda spec: [*survey(spec), *disks]  # also after their deletion


def test_without_the_record_nothing_is_entered_built_upon_or_deleted(run):
    run.up(*NODES)
    before = dict(run.world.ids)
    requests = run.requests(*NODES)
    run.record = Record(cluster="demo")
    machines = run.machines()
    assert machines.survey() == []
    for act in (lambda: run.place(*NODES), lambda: machines.apply(requests), lambda: machines.preview(requests, ())):
        with pytest.raises(StateError) as caught:
            act()
        assert caught.value.code == "cloud/exists"
    with pytest.raises(StateError) as caught:
        delete_cluster._find_node_resources(run, [run.cloud], Accounts([(run.cloud, machines)]), force=False)
    assert caught.value.code == "down/no-record"
    machines.destroy()
    assert run.world.ids == before


def test_a_new_node_does_not_take_a_volume_that_has_its_name(run):
    run.up("control-1")
    add_disks(run, "demo-work-1-data", node="work-1")
    with pytest.raises(StateError) as caught:
        run.place("work-1")
    assert "demo-work-1-data" in caught.value.detail


def test_a_plugin_that_knows_no_ids_gets_no_new_tag(run):
    run.record = replace(run.record, cluster_id="a")
    assert ID_TAG not in run.machines()._plans({}, {})[0].tags()


def test_the_report_has_what_is_left_and_a_policy_that_changed_after_the_question_counts(run):
    def disk(name, stays=False):
        return Disk(name=name, handle=name, driver="toy", claim=("db", name), size="1Gi", stays=stays)

    run.up(*NODES)
    add_disks(run, "released", "saved", "unannounced")
    machines = run.machines()
    accounts = Accounts([(run.cloud, machines)])
    accounts.announce(CloudResources(disks=(disk("released"), disk("saved"))))
    accounts.update(CloudResources(disks=(disk("released"), disk("saved", stays=True), disk("unannounced"))))
    machines.destroy()
    assert machines.leftovers() == []
    assert [item.handle for item in accounts.find_undeleted().disks] == list(run.world.ids) == ["saved", "unannounced"]
    assert [line.split()[1] for line in accounts.staying()] == ["unannounced"]


@pytest.mark.parametrize("owner", ["ours", "theirs"])
def test_a_managed_cluster_is_neither_adopted_nor_deleted_with_a_disk_in_it(run, monkeypatch, owner):
    service = registry.managed("aks")
    cluster = Found(kind="resource", id="cluster", name="demo", token=service.cluster_type, cluster_id=owner)
    disk = Found(kind="volume", id="disk", name="pvc", parent="cluster", external=True)
    run.world.ids["cluster"] = "cluster"
    monkeypatch.setattr(
        managed_cluster, "query_cloud", lambda *_: Seen(cluster=SeenCluster(version="1.36"), resources=(cluster, disk))
    )
    monkeypatch.setattr(managed_cluster, "PulumiStack", lambda engine, name, **_: run.stacks(engine, name))
    record = Record(cluster="demo", cluster_id="ours", managed={"version": "1.36"})
    at_service = managed_cluster.PulumiManagedService(
        service=service,
        cloud=run.cloud,
        spec=run.spec,
        engine=lambda: run.engine,
        stop=run.stop,
        access=list,
        record=lambda: record,
    )
    if owner == "theirs":
        assert at_service.survey() == Seen(namesakes=(cluster,))
        assert at_service.leftovers() == []
        return
    with pytest.raises(MachinesError) as caught:
        at_service.destroy(())
    assert caught.value.code == "down/would-take-along"
    monkeypatch.setattr(type(service), "keeps_disks", False)
    with pytest.raises(MachinesError) as caught:
        at_service.destroy(("unlisted",))
    assert "volume unlisted" in caught.value.detail
    assert run.stacks.order == []


@pytest.mark.parametrize("answers", [True, False])
def test_a_pools_volume_stays_if_any_driver_retains_it_or_nobody_can_tell(run, answers):
    volume = {"metadata": {"name": "db"}, "spec": {"csi": {"driver": "unknown", "volumeHandle": "data"}}}
    client = api(persistentvolumes=[volume])
    run.up(*NODES)
    add_disks(run, "data", node="work-1")
    machines = run.machines()
    accounts = Accounts([(run.cloud, machines)])
    accounts.announce(find_cloud_resources((), client) if answers else CloudResources(trouble="no answer"))
    machines.destroy()
    assert [line.split()[1] for line in accounts.staying()] == list(run.world.ids) == ["data"]


@pytest.mark.parametrize("proof", ["note", "login", "none"])
def test_a_name_counts_only_for_a_node_whose_creation_may_have_been_interrupted(run, proof):
    run.cloud.reads_id = True
    run.up(*NODES)
    add_disks(run, "demo-work-1-data", node="work-1")
    if proof != "note":
        (run.engine.work / "toy.note").unlink()
    if proof == "login":
        run.record = run.record.with_node("work-1", host_keys=("ssh-ed25519 AAAA",))
    run.machines().destroy()
    assert list(run.world.ids) == ([] if proof == "none" else ["demo-work-1-data"])


def test_an_update_that_erases_a_server_is_refused(run):
    run.up(*NODES)
    run.cloud.wipes = {SERVER: frozenset({"size"})}
    run.stacks.known["toy"].odd["work-1"] = "update"
    with pytest.raises(MachinesError) as caught:
        run.up(*NODES)
    assert caught.value.code == "cloud/would-replace"


@pytest.mark.parametrize(
    ("output", "absent"),
    [
        ("resource '17' does not exist", True),
        ("Error importing droplet: GET https://api.example/v2/droplets/17: 404", True),
        ('error getting instance (17): {"error":"instance not found"}', True),
        ("GET https://api.example/v2/droplets/117: 404", False),
        ("GET https://api.example/v2/instances/17/vpc2: 404", False),
    ],
)
def test_only_an_error_about_the_resource_itself_means_that_it_is_gone(output, absent):
    assert is_missing_resource_error(output, "17") == absent


def test_a_disk_that_is_retained_under_another_spelling_is_not_released():
    def volume(handle, policy):
        spec = {"csi": {"driver": "toy", "volumeHandle": handle}, "claimRef": {"name": policy}}
        return {"metadata": {"name": policy}, "spec": {**spec, "persistentVolumeReclaimPolicy": policy}}

    volumes = [volume("aws://zone/vol-1", "Retain"), volume("vol-1", "Delete"), volume("vol-2", "Delete")]
    assert find_cloud_resources(("toy",), api(persistentvolumes=volumes)).released == ("vol-2",)


@pytest.mark.parametrize(("value", "released"), [("true", ()), ("false", ("a1", "k8s-elb-a1", "k8s-shop-web-bb3c91bd31"))])
def test_a_disowned_load_balancer_is_not_released(value, released):
    annotations = {"service.kubernetes.io/do-loadbalancer-disown": value}
    metadata = {"namespace": "shop", "name": "web", "uid": "1", "finalizers": ["cleanup"], "annotations": annotations}
    assert find_cloud_resources((), api(services=[{"metadata": metadata, "spec": {"type": "LoadBalancer"}}])).released == released


def test_a_failed_down_does_not_advise_up():
    def fail(*_):
        raise MachinesError("cloud/failed", "deletion failed", hint="sloth up")

    with pytest.raises(MachinesError) as caught:
        delete_cluster._run_deletion(Some(run=fail, cluster=lambda **_: orders.cluster()), [], ())
    assert caught.value.hint == "sloth down"
