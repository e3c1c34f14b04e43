"""With the real engine: a cluster touches only its own, in accounts whose lists lag."""

from __future__ import annotations

import shutil
from dataclasses import replace

import pytest

from sloth.model.cloud_resource_ownership import Deletion
from sloth.model.cluster_id import ensure_cluster_identity
from sloth.model.created_resources import with_created_resources
from sloth.model.saved_cluster_state import Record
from sloth.pulumi.stack import PulumiStack
from sloth.runtime.build_ssh_logins import generate_mesh_seed
from tests.clouds.adapter.test_dns import PLAN, desk  # noqa: F401
from tests.clouds.adapter.world import failing
from tests.clouds.fakes import aws, azure, gcp, hcloud, openstack
from tests.clouds.plugins import CLOUDS
from tests.clouds.specs import KEY

VOLUMES = {"volumes": [{"name": "data", "size": "100Gi"}]}


def new_record():
    return ensure_cluster_identity(Record(cluster="shop", ssh_public_key=KEY), generate_mesh_seed)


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
    world = begin(elsewhere, cloud, record=Record(cluster="shop", ssh_public_key=KEY), options=VOLUMES, balancer=True)
    world.fake.keeps_outputs = True  # else new tags make addresses and ARNs unknown, which looks like a replacement
    world.up()
    world.calls()
    world.fake.faults.retired |= {place["image"] for place in world.record.placements(cloud).values()}
    world.record = ensure_cluster_identity(replace(world.record, engine_key=generate_mesh_seed()), generate_mesh_seed)
    world.up()
    assert {method for method, name in world.calls() if name != "id-tag"} == {"Update"}
    assert cloud != "digitalocean" or f"sloth:id:{world.record.cluster_id}" in {item.id for item in world.fake.all("Tag")}
    colleague = replace(world, folder=world.folder.with_name("colleague"), record=new_record())
    assert failing(colleague.up).code == "cloud/exists"
    assert {item.cluster_id for item in down(colleague).namesakes} - {None} == {world.record.cluster_id}
    assert world.calls() == []
    assert down(world).namesakes == ()
    assert world.fake.items == {}


def test_an_old_record_that_only_imported_the_cluster_cannot_touch_it(elsewhere):
    world = begin(elsewhere, "hcloud", record=Record(cluster="shop", ssh_public_key=KEY))
    world.up()
    world.calls()
    colleague = replace(
        world, folder=world.folder.with_name("colleague"), record=replace(world.record, engine_key=generate_mesh_seed())
    )
    ids = {(item.token, item.name): item.id for item in world.fake.items.values()}
    PulumiStack(colleague.machines().engine, "hcloud").take_over(CLOUDS["hcloud"], ids)
    assert failing(colleague.up).code == "cloud/exists"
    assert down(colleague).namesakes
    assert world.calls() == []
    world.record = replace(world.record, engine_key=generate_mesh_seed())
    down(world)
    assert world.fake.items == {}


@pytest.mark.parametrize("cloud", sorted(CLOUDS))
def test_without_the_api_and_with_a_server_deleted_by_hand_only_the_pools_volume_stays(elsewhere, cloud):
    world = begin(elsewhere, cloud, options=VOLUMES)
    world.up()
    server = next(item for item in world.fake.items.values() if item.name == "control-1")
    world.fake.delete(server.token, server.id)
    left = down(world, policies_unknown=True)
    assert "shop-work-1-data" in [item.name for item in left.unproven]
    assert [item.name for item in world.fake.items.values() if item.token != azure.RESOURCES] == ["work-1-data"]


@pytest.mark.parametrize("cloud", ["openstack", "vultr"])
def test_twins_of_its_parts_neither_stop_the_cluster_nor_go_with_it(elsewhere, cloud):
    world = begin(elsewhere, cloud, options=VOLUMES, balancer=True)
    machines = world.up()
    fake = world.fake
    parts = ("network", "subnet", "router", "firewall", "placement", "balancer", "work-1-data", "work-1-address")
    for item in [item for item in fake.items.values() if item.name in parts]:
        inputs = {key: item[key] for key in ("name", "label", "description") if item[key]}
        fake.disown([fake.put(item.token, f"twin-{item.name}", tags=["sloth:cluster:shop"], **inputs)])
    world.calls()
    assert world.up() == machines
    assert world.calls() == []
    assert {"twin-network", "twin-balancer", "twin-work-1-data"} <= {item.id for item in down(world).others}
    assert fake.items == {}


def test_another_image_rebuilds_no_server_at_openstack(elsewhere):
    world = begin(elsewhere, "openstack")
    world.up()
    image = openstack.IMAGES["ubuntu-24.04"]
    places = {node: {**place, "image": image} for node, place in world.record.placements("openstack").items()}
    world.record = world.record.with_placements("openstack", places)
    world.labels = {"team": "shop"}
    world.up()
    assert ("Update", "work-1") in world.calls()
    assert world.fake.wiped == []


def test_a_cluster_whose_record_is_lost_is_deleted_on_request(elsewhere):
    world = begin(elsewhere, "hcloud")
    world.up()
    shutil.rmtree(world.folder)
    world.record = Record(cluster="shop")
    down(world, by_name=True)
    assert [item.name for item in world.fake.items.values() if item.get("labels")] == []


def test_copies_a_protected_balancer_and_a_volume_that_was_taken_over_stay(elsewhere):
    world = begin(elsewhere, "hcloud", options=VOLUMES)
    machines = world.up()
    fake = world.fake
    parts = {item.name: item for item in fake.items.values()}
    server = {"serverType": "cx23", "location": "fsn1", "image": fake.image, "labels": parts["work-1"]["labels"]}
    fake.disown([fake.create(hcloud.SERVER, "copy", {"name": "shop-work-1-copy", **server})])
    fake.disown([fake.put(hcloud.VOLUME, "71", name="shop-work-1-audit", labels=parts["work-1-data"]["labels"])])
    of_service = {"labels": {"hcloud-ccm/service-uid": "1"}, "networkId": int(parts["network"].id)}
    fake.disown([fake.put(hcloud.BALANCER, "72", name="a1", deleteProtection=True, **of_service)])
    assert {machine.id for machine in world.machines().survey()} == {machine.id for machine in machines}
    fake.edit(parts["work-1-data"], labels=None, serverId=None)
    assert [disk.id for disk in world.machines().disks()] == [parts["work-1-data"].id]
    left = down(world, released=("a1",))
    assert {item.name for item in left.unproven} == {"shop-work-1-copy", "shop-work-1-audit", "shop-work-1-data", "a1"}
    assert [item.name for item in fake.items.values()] == ["work-1-data"]
    # As after a kill: the record is still there, and the originals are gone.
    assert world.machines().leftovers() == []


def test_without_its_tags_a_volume_outlasts_its_node_and_a_server_is_in_the_question(elsewhere):
    world = begin(elsewhere, "hcloud", options=VOLUMES)
    world.up()
    parts = {item.name: item for item in world.fake.items.values()}
    world.fake.edit(parts["work-1-data"], labels=None, serverId=None)
    world.delete("work-1")
    assert world.servers() == ["control-1"]
    assert world.fake.all(hcloud.VOLUME) == [parts["work-1-data"]]
    world.record = world.record.with_node("control-1", host_keys=(KEY,))
    world.fake.edit(parts["control-1"], labels=None)
    assert any(line.startswith("server shop-control-1") for line in world.machines().leftovers())


def test_a_volume_on_another_server_outlasts_its_node_and_the_cluster(elsewhere):
    world = begin(elsewhere, "hcloud", options=VOLUMES, work=3)
    world.up()
    theirs = next(item for item in world.fake.strangers.values() if item.token == hcloud.SERVER)
    for volume in world.fake.all(hcloud.VOLUME):
        if volume.name != "work-1-data":
            world.fake.edit(volume, serverId=int(theirs.id))
    world.record = world.record.with_node("control-1", host_keys=(KEY,))  # as after any whole `up`
    world.delete("work-3")
    assert len(world.fake.all(hcloud.VOLUME)) == 3
    assert len(down(world).unproven) == 2
    assert sorted(item.name for item in world.fake.items.values()) == ["work-2-data", "work-3-data"]


HOLDERS = {
    "digitalocean": lambda server: {"dropletIds": [int(server)]},
    "gcp": lambda server: {"users": [f"https://www.googleapis.com/compute/v1/{server}"]},
    "hcloud": lambda server: {"serverId": int(server)},
    "openstack": lambda server: {"attachments": [{"instanceId": server, "device": "/dev/vdb"}]},
}


@pytest.mark.parametrize("cloud", sorted(HOLDERS))
def test_a_moved_volume_goes_neither_to_its_nodes_successor_nor_with_the_cluster(elsewhere, cloud):
    world = begin(elsewhere, cloud, options=VOLUMES, work=2)
    world.up()
    fake = world.fake
    parts = {item.name: item for item in fake.items.values()}
    theirs = next(item for item in fake.strangers.values() if item.token == parts["work-1"].token)
    for name, server in (("work-1-data", parts["work-1"]), ("work-2-data", theirs)):
        parts[name].outputs |= HOLDERS[cloud](server.id)
    world.delete("work-2")
    assert failing(world.up).code == "cloud/exists"
    assert "shop-work-2-data" in [item.name for item in down(world).others]
    assert [item.name for item in fake.items.values()] == ["work-2-data"]


@pytest.mark.parametrize("cloud", sorted(CLOUDS))
def test_the_record_knows_all_originals_without_the_state(elsewhere, cloud):
    world = begin(elsewhere, cloud, options=VOLUMES, balancer=True)
    for machine in world.up():
        world.record = world.record.with_node(machine.name, host_keys=(KEY,))
    colleague = replace(world, folder=world.folder.with_name("colleague"))
    by_tags = colleague.machines().leftovers()
    colleague.record = with_created_resources(world.record, cloud, world.machines().originals())
    assert sorted(colleague.machines().leftovers()) == sorted(by_tags)


def test_copies_stay_without_the_state_also_when_the_originals_are_gone(elsewhere):
    world = begin(elsewhere, "hcloud", options=VOLUMES)
    for machine in world.up():
        world.record = world.record.with_node(machine.name, host_keys=(KEY,))
    world.record = with_created_resources(world.record, "hcloud", world.machines().originals())
    fake = world.fake
    for item in [item for item in fake.items.values() if item.name in ("work-1", "work-1-data", "firewall")]:
        inputs = {key: item[key] for key in ("serverType", "location", "image", "labels", "size") if item[key]}
        fake.disown([fake.create(item.token, "copy", {"name": f"{item['name']}-copy", **inputs})])
    for _ in range(2):
        shutil.rmtree(world.folder)
        assert len(down(world).unproven) == 3
        assert [item.name for item in fake.items.values() if item.get("labels")] == []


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
    assert [item.name for item in (*left.occupied_groups, *left.unproven)] == ["shop-group", "pvc-1", "snapshots-1"]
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


@pytest.mark.parametrize("desk", ["hcloud", "openstack"], indirect=True)
def test_a_dns_name_that_has_lost_its_marker_and_points_elsewhere_is_kept(desk):  # noqa: F811
    desk.publish(PLAN, None)
    records = {item["type"]: item for item in desk.fake.items.values()}
    desk.fake.forget([records["TXT"]])
    desk.fake.edit(records["A"], records=[{"value": "192.0.2.50"} if desk.name == "hcloud" else "192.0.2.50"])
    desk.fake.disown([records["A"]])
    assert failing(lambda: desk.publish(PLAN, PLAN)).code == "cloud/name-taken"
    renamed = replace(PLAN, host=f"old.{PLAN.zone}")
    if desk.name == "hcloud":
        desk.publish(renamed, PLAN)
    desk.publish(None, renamed if desk.name == "hcloud" else PLAN)
    assert desk.fake.items == {}
