"""With the real engine: a server of others keeps the cluster's network and firewall, and a later deletion takes them."""

from __future__ import annotations

import shutil

import pytest

from sloth.model.created_resources import with_created_resources
from tests.clouds.adapter.test_ownership import VOLUMES, begin, down
from tests.clouds.adapter.world import failing
from tests.clouds.fakes import aws, azure, digitalocean, gcp, hcloud, linode, openstack, rest, vultr
from tests.clouds.fakes.neighbours import Neighbour
from tests.clouds.plugins import CLOUDS
from tests.clouds.specs import KEY


def add_database(fake, *, inside):  # noqa: C901  a case for each cloud
    """Create a server in the cluster's network, or else only behind its firewall. Return what `down` must name."""
    add = Neighbour(fake, "database", "", {}).add
    ours = {item.name: item for item in fake.own.values()}
    node, firewall = ours["control-1"], ours.get("firewall")

    def own_or_other(token):
        return next(item.id for item in (fake.own if inside else fake.strangers).values() if item.token == token)

    def copy(original, **changes):
        inputs = {**original.inputs, "tags": None, "labels": None, **changes}
        with fake._whole_account():
            return add(original.token, **{key: value for key, value in inputs.items() if value is not None})

    match fake.plugin:
        case "aws":
            server = copy(node, subnetId=own_or_other(aws.SUBNET), vpcSecurityGroupIds=None)
        case "azure":
            place = {"name": "first", "subnetId": own_or_other(azure.SUBNET), "privateIpAddressAllocation": "Dynamic"}
            server = copy(fake.all(azure.INTERFACE)[0], name="database", resourceGroupName="billing", ipConfigurations=[place])
            if not inside:
                token = next(token for token in CLOUDS["azure"].tagless if "NetworkInterfaceSecurityGroup" in token)
                fake.put(token, "database", networkInterfaceId=server.id, networkSecurityGroupId=firewall.id)
        case "digitalocean":
            server = copy(node, name="database", tags=[], vpcUuid=own_or_other(digitalocean.VPC))
            fake.edit(firewall, dropletIds=None if inside else [int(server.id)])
        case "gcp":
            server = copy(node, name="database", networkInterfaces=[{"subnetwork": own_or_other(gcp.SUBNET)}])
        case "hcloud":
            networks = [{"subnetId": own_or_other(hcloud.SUBNET)}]
            server = copy(node, name="database", networks=networks, firewallIds=None if inside else [int(firewall.id)])
        case "linode":
            interfaces = [{"purpose": "vpc", "subnetId": int(own_or_other(linode.SUBNET))}]
            server = copy(node, label="database", interfaces=interfaces, firewallId=None if inside else int(firewall.id))
        case "openstack":
            place = {"networkId": own_or_other(openstack.NETWORK), "fixedIps": [{"subnetId": own_or_other(openstack.SUBNET)}]}
            port = copy(ours["control-1-port"], name="database", securityGroupIds=[] if inside else [firewall.id], **place)
            server = copy(node, name="database", networks=[{"port": port.id}])
        case "vultr":
            group = None if inside else firewall.id
            server = copy(node, label="database", tags=[], vpcIds=[own_or_other(vultr.VPC)], firewallGroupId=group)
    return server


def list_database(fake):
    return [item for item in fake.own.values() if "database" in item.name]


def create(elsewhere, cloud, **more):
    world = begin(elsewhere, cloud, **more)
    for machine in world.up():
        world.record = world.record.with_node(machine.name, host_keys=(KEY,))
    world.record = with_created_resources(world.record, cloud, world.machines().originals())
    return world


def forget_nodes(world):
    for name in world.names:
        world.record = world.record.without_node(name)


@pytest.mark.parametrize("cloud", sorted(CLOUDS))
def test_only_nodes_and_balancers_go_until_the_other_server_has_left(elsewhere, cloud):
    private = {} if cloud in ("linode", "vultr") else {"public": False}
    world = create(elsewhere, cloud, options=VOLUMES | private, balancer=True)
    fake = world.fake
    if cloud not in ("aws", "gcp"):  # there, a firewall is a part of the network
        behind = add_database(fake, inside=False)
        assert [item.id for item in world.machines().owners().obstacles] == [behind.id]
        fake.forget(list_database(fake))
    server = add_database(fake, inside=True)
    volume = next(item for item in fake.own.values() if item.name == "work-1-data")
    world.calls()

    left = down(world, retained=(volume.id,))
    assert [item.id for item in left.obstacles] == [server.id]
    assert [call.name for call in fake.calls if call.method == "Delete" and call.refused] == []
    assert [name for _, name in world.calls() if not any(map(name.count, (*world.names, "api", "balancer", "way-out")))] == []
    assert [item.name for item in fake.own.values() if item.name.startswith(tuple(world.names))] == ["work-1-data"]
    assert "load balancer" not in {item.kind for item in left.ours}

    forget_nodes(world)
    fake.forget(list_database(fake))
    assert down(world).obstacles == ()  # and no API tells any more that the volume is retained
    assert [item.name for item in fake.own.values() if item.token != azure.RESOURCES] == ["work-1-data"]


@pytest.mark.parametrize("cloud", ["gcp", "hcloud", "vultr"])
def test_the_network_outlasts_the_last_node_and_serves_the_next(elsewhere, cloud):
    world = create(elsewhere, cloud, work=0)
    server = add_database(world.fake, inside=True)
    world.delete("control-1")
    assert any(server.id in event.title for event in world.events if event.kind == "warning")
    forget_nodes(world)
    world.calls()
    world.up()
    assert {(method, name.startswith("control-1")) for method, name in world.calls()} == {("Create", True)}


def test_without_the_state_the_network_stays_too(elsewhere):
    world = create(elsewhere, "hcloud", work=0)
    server = add_database(world.fake, inside=False)
    shutil.rmtree(world.folder)
    assert down(world).obstacles
    assert world.servers() == [server.name] and server["firewallIds"]


def test_nothing_is_deleted_if_the_cloud_does_not_tell(world, monkeypatch):
    world.begin()
    monkeypatch.delitem(rest._ROUTES["hcloud"], "/servers")
    assert failing(world.down).code == "cloud/protection-unknown"
    assert world.calls() == []
    monkeypatch.setenv("SLOTH_NOTHING_IS_PROTECTED", "1")
    world.down()
    assert world.fake.items == {}
