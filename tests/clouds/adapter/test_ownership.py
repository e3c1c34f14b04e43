"""With the real engine: a cluster touches only its own, in accounts whose lists lag."""

from __future__ import annotations

import shutil
from dataclasses import replace

import pytest

from sloth.model.identity import with_identity
from sloth.model.ownership import Deletion
from sloth.model.record import Record
from sloth.runtime.logins import make_seed
from tests.clouds.adapter.test_names import PLAN, desk  # noqa: F401
from tests.clouds.adapter.world import failing
from tests.clouds.fakes import aws, azure, gcp, hcloud
from tests.clouds.plugins import CLOUDS
from tests.clouds.specs import KEY


def new_record():
    return with_identity(Record(cluster="shop", ssh_public_key=KEY), make_seed)


def begin(elsewhere, cloud, **more):
    world = elsewhere(cloud, **{"work": 1, "record": new_record(), **more})
    return world


def down(world, **deletion):
    """Delete the cluster; return the last look."""
    machines = world.machines()
    machines.expect(Deletion(**deletion))
    machines.destroy()
    assert machines.leftovers() == []
    return machines.owners()


@pytest.mark.parametrize("cloud", sorted(CLOUDS))
def test_an_old_cluster_gets_its_id_in_place_and_a_colleague_cannot_touch_it(elsewhere, cloud):
    volumes = {"volumes": [{"name": "data", "size": "100Gi"}]}
    world = begin(elsewhere, cloud, record=Record(cluster="shop", ssh_public_key=KEY), options=volumes, balancer=True)
    world.fake.keeps_outputs = True  # else new tags make addresses and ARNs unknown, which looks like a replacement
    world.up()
    world.calls()
    world.record = with_identity(replace(world.record, engine_key=make_seed()), make_seed)
    world.up()
    assert {method for method, _ in world.calls()} == {"Update"}
    colleague = replace(world, folder=world.folder.with_name("colleague"), record=new_record())
    assert failing(colleague.up).code == "cloud/exists"
    assert {item.cluster_id for item in down(colleague).namesakes} - {None} == {world.record.cluster_id}
    assert world.calls() == []
    assert down(world).namesakes == ()
    assert world.fake.items == {}


def test_a_cluster_whose_record_is_lost_is_deleted_on_request(elsewhere):
    world = begin(elsewhere, "hcloud")
    world.up()
    shutil.rmtree(world.folder)
    world.record = Record(cluster="shop")
    down(world, by_name=True)
    assert [item.name for item in world.fake.items.values() if item.get("labels")] == []


def test_of_attached_disks_only_the_released_one_goes(elsewhere):
    world = begin(elsewhere, "hcloud")
    server = int(world.up()[0].id)
    names = ("released", "retained", "unknown")
    disks = {name: world.fake.create(hcloud.VOLUME, name, {"name": name, "size": 10, "serverId": server}) for name in names}
    left = down(world, released=(disks["released"].id,), retained=(disks["retained"].id,))
    assert [item.name for item in world.fake.items.values()] == ["retained", "unknown"]
    assert [item.name for item in (*left.retained, *left.unproven)] == ["retained", "unknown"]


def test_what_controllers_made_in_our_vpc_goes_and_the_name_is_free_at_once(elsewhere):
    world = begin(elsewhere, "aws")
    world.up()
    fake = world.fake
    tags = {"kubernetes.io/cluster/shop": "owned"}
    subnet = fake.all(aws.SUBNET)[0]
    group = fake.create(aws.GROUP, "elb", {"name": "k8s-elb", "vpcId": subnet["vpcId"], "tags": tags})
    fake.create(aws.BALANCER, "elb", {"subnets": [subnet.id], "securityGroups": [group.id], "tags": tags})
    disk = fake.create(aws.VOLUME, "pvc", {"availabilityZone": aws.ZONES[0], "size": 8, "tags": tags})
    assert disk.id in [item.id for item in down(world).unproven]
    assert list(fake.items.values()) == [disk]
    world.record = new_record()
    assert {machine.network for machine in world.up()} == {f"aws/{fake.all(aws.VPC)[0].id}"}
    down(world)
    assert list(fake.items.values()) == [disk]


def test_azures_group_stays_with_a_disk_and_serves_the_next_cluster(elsewhere):
    world = begin(elsewhere, "azure")
    world.up()
    claim = {"name": "pvc-1", "location": "westeurope", "resourceGroupName": "shop-group", "createOption": "Empty"}
    disk = world.fake.create(azure.DISK, "pvc-1", {**claim, "storageAccountType": "StandardSSD_LRS", "diskSizeGb": 8})
    world.fake.strange = ["Microsoft.Compute/snapshots"]
    left = down(world)
    assert [item.name for item in (*left.occupied, *left.unproven)] == ["shop-group", "pvc-1", "snapshots-1"]
    world.fake.strange = []
    world.record = new_record()
    world.up()
    down(world, released=(disk.id.lower(),))
    assert world.fake.items == {}


def test_a_firewall_rule_is_imported_only_from_the_clusters_own_network(elsewhere):
    world = begin(elsewhere, "gcp")
    network = world.fake.create(gcp.NETWORK, "theirs", {"name": "theirs"})
    rule = {"name": "shop-ssh", "network": network.id, "sourceRanges": ["0.0.0.0/0"], "allows": [{"protocol": "tcp"}]}
    world.fake.disown([network, world.fake.create(gcp.FIREWALL, "theirs", rule)])
    world.fake.faults.lost = {"mesh"}
    failing(world.up)
    assert failing(world.up).code == "cloud/conflict"
    down(world)
    assert world.fake.items == {}


@pytest.mark.parametrize("desk", sorted(CLOUDS), indirect=True)
def test_an_old_dns_name_gets_the_id_and_is_then_no_other_clusters(desk):  # noqa: F811
    desk.publish(PLAN, None)
    ours = replace(PLAN, cluster_id="a" * 16, predates_id=True)
    desk.publish(ours, ours)
    before = desk.texts()
    assert ours.mark in before
    if CLOUDS[desk.name].lists_names():
        theirs = replace(ours, cluster_id="b" * 16)
        assert failing(lambda: desk.publish(theirs, None)).code == "cloud/name-taken"
        desk.publish(None, theirs)
        assert desk.texts() == before
