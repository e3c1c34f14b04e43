"""Changes in a cloud's console, with the real engine: a plan sees them, `up` undoes them, and no server is replaced."""

from __future__ import annotations

import copy
import json
from dataclasses import replace

import pytest

from sloth.pulumi import success_marker
from sloth.pulumi.command import Command
from sloth.pulumi.stack import PulumiStack
from tests.clouds.adapter.test_dns import ABLE, PLAN, desk  # noqa: F401  a fixture
from tests.clouds.adapter.test_secrecy import leaks
from tests.clouds.adapter.world import failing
from tests.clouds.plugins import CLOUDS

VOLUME = {"volumes": [{"name": "data", "size": "100Gi"}]}
OFFICE = "198.51.100.7/32"
# By cloud: the firewall that is opened, properties that are emptied, and how the names of deleted resources begin.
DAMAGE = {
    "aws": ("nodes", {"work-1": "vpcSecurityGroupIds", "private": "routes"}, ("api", "control-1-target", "work-1-data-")),
    "azure": ("firewall", {}, ("subnet-firewall", "private-nat", "balancer-api", "control-1-balanced", "work-1-data-")),
    "digitalocean": ("", {"work-1": "volumeIds", "control-1": "name", "balancer": "dropletIds"}, ("firewall",)),
    "gcp": ("ssh", {"work-1": "attachedDisks", "balancer-service": "backends"}, ("nat", "mesh")),
    "hcloud": ("firewall", {"control-1": "firewallIds", "work-1-data": "serverId"}, ("way-out", "api", "control-1-")),
    "linode": ("firewall", {"work-1-data": "linodeId"}, ("control-1-target",)),
    "openstack": ("", {"work-1-port": "securityGroupIds"}, ("firewall-ssh", "control-1-member", "work-1-data-")),
    "vultr": ("", {"work-1": "firewallGroupId", "work-1-data": "attachedToInstance"}, ("firewall-ssh", "balancer")),
}
# By cloud and kind: the resource of which somebody makes a second one, and how that differs.
ADDITIONS = {
    "aws": {"listener": ("api-listener", {"port": 22}), "target": ("control-1-target", {"port": 22})},
    "azure": {"target": ("control-1-balanced", {"name": "by-hand", "ipAddress": "10.110.0.99"})},
    "digitalocean": {"firewall": ("firewall", {"name": "by-hand"})},
    "gcp": {"listener": ("balancer", {"name": "by-hand", "labels": {}}), "firewall": ("ssh", {"name": "shop-ssh9"})},
    "hcloud": {
        "listener": ("api-service", {"listenPort": 22}),
        "target": ("control-1-target", {"type": "ip", "ip": "192.0.2.9", "serverId": 0}),
        "route": ("way-out", {"destination": "192.0.2.0/24"}),
    },
    "linode": {"listener": ("balancer-api", {"port": 22}), "target": ("control-1-target", {"address": "10.110.0.99:22"})},
    "openstack": {
        "listener": ("balancer-listener", {"name": "by-hand", "tags": [], "protocolPort": 22}),
        "target": ("control-1-member", {"name": "by-hand", "tags": [], "address": "10.110.0.99"}),
    },
}


def resources(world):
    """Return the cloud's items that the state has, by logical name."""
    keys = [(resource["type"], resource.get("id")) for resource in world.deployment()["resources"]]
    return {world.fake.items[key].name: world.fake.items[key] for key in keys if key in world.fake.items}


def edit(item, **properties):
    item.inputs.update(properties)
    item.outputs.update(properties)


def delete(world, item):
    del world.fake.items[item.token, item.id]


def plan(world):
    """Return the plan's actions and names, and check that it has written no state."""
    before = {path: path.read_bytes() for path in world.state.rglob("*") if path.is_file()}
    machines = world.machines()
    changes = machines.preview(world.requests(machines), ())
    assert {path: path.read_bytes() for path in world.state.rglob("*") if path.is_file()} == before
    return {(change.action, change.name) for change in changes}


@pytest.mark.parametrize("cloud", DAMAGE)
def test_damage_is_planned_and_undone(elsewhere, cloud):
    world = elsewhere(cloud, work=1, balancer=True, options={**VOLUME, "public": not CLOUDS[cloud].abilities.private})
    world.up()
    items = resources(world)
    before = copy.deepcopy(items)
    firewall, emptied, prefixes = DAMAGE[cloud]
    deleted = {name for name in items if name.startswith(prefixes)}
    assert all(any(name.startswith(prefix) for name in deleted) for prefix in prefixes)
    if firewall:
        edit(items[firewall], **json.loads(json.dumps(items[firewall].inputs).replace(OFFICE, "0.0.0.0/0")))
    for name, key in emptied.items():
        edit(items[name], **{key: type(items[name][key])()})
    for name in deleted:
        delete(world, items[name])
    updated = {*emptied, firewall} - {""}
    planned = plan(world)
    assert planned >= {("update", name) for name in updated} | {("create", name) for name in deleted}
    assert {action for action, _ in planned} == {"create", "update"}
    world.up()
    after = resources(world)
    assert {name for name in before if after[name].id != before[name].id} <= deleted
    assert {name: after[name].inputs for name in updated} == {name: before[name].inputs for name in updated}
    assert plan(world) == set()
    assert leaks(world) == []
    assert_additions_are_reported_and_stay(world)


def assert_additions_are_reported_and_stay(world):
    items = resources(world)
    additions = ADDITIONS.get(world.cloud, {})
    for like, changes in additions.values():
        item = items[like]
        world.fake.disown([world.fake.put(item.token, f"{item.id}9", **{**item.inputs, **changes})])
    world.up()
    warnings = [event.title.split()[1] for event in world.events if event.kind == "warning"]
    kinds = [*warnings, *(text.split()[0] for text in mentioned(world))]
    assert sorted(kinds) == sorted(additions)


def mentioned(world):
    """Return what the runs have named as kept."""
    return [event.title.partition("set at the cloud: ")[2] for event in world.events if "keeping what was" in event.title]


def test_an_up_with_nothing_to_do_is_a_survey_and_one_preview(world, monkeypatch):
    world.begin()
    server = resources(world)["work-1"]
    edit(server, labels={**server["labels"], "controller": "yes"})
    verbs = []
    run = Command.run

    def counted(self, words, *rest, **more):
        verbs.append(words[0])
        return run(self, words, *rest, **more)

    monkeypatch.setattr(Command, "run", counted)
    world.up()
    assert verbs == ["preview", "stack", "preview"]  # without a cluster id, the state proves what is ours


def test_tags_of_others_survive_labels_that_come_and_go(world):
    world.begin()
    for name in ("work-1", "firewall"):
        item = resources(world)[name]
        edit(item, labels={**item["labels"], "controller": "yes"})
    for labels in ({"team": "web"}, {}):
        world.labels = labels
        world.up()
        for name in ("work-1", "firewall"):
            found = resources(world)[name]["labels"]
            assert (found.get("controller"), found.get("team")) == ("yes", labels.get("team"))
    assert plan(world) == set()


def test_a_resized_server_is_reported_and_left_while_a_deleted_firewall_returns(world):
    world.begin()
    items = resources(world)
    edit(items["work-1"], serverType="cx33")
    assert plan(world) == {("keep", "work-1")}
    delete(world, items["firewall"])
    for name in world.names:
        edit(items[name], firewallIds=[])
    world.up()
    after = resources(world)
    assert [after[name]["firewallIds"] for name in world.names] == [[int(after["firewall"].id)]] * 3
    assert after["work-1"]["serverType"] == "cx33"
    assert any("serverType" in event.title for event in world.events if event.kind == "warning")
    assert plan(world) == {("keep", "work-1")}


def test_a_deleted_volume_returns_only_with_a_new_node(elsewhere):
    world = elsewhere("hcloud", work=1, options=VOLUME)
    world.up()
    delete(world, resources(world)["work-1-data"])
    world.calls()
    assert plan(world) == {("keep", "work-1-data")}
    for _ in range(2):
        error = failing(world.up)
        assert (error.code, error.hint) == ("cloud/volume-deleted", "sloth up --replace work-1")
    world.up(["control-1"])
    assert world.calls() == []
    world.delete("work-1")
    world.up()
    assert "work-1-data" in resources(world)


def add_rule(world, like, **properties):
    return world.fake.create(like.token, "by-hand", {**like.inputs, **properties})


@pytest.mark.parametrize(
    ("cloud", "like", "opened"),
    [
        ("gcp", "ssh", {"name": "by-hand", "description": "", "sourceRanges": ["0.0.0.0/0"]}),
        ("openstack", f"firewall-ssh-{OFFICE}", {"remoteIpPrefix": "0.0.0.0/0"}),
        ("vultr", f"firewall-ssh-{OFFICE}", {"subnet": "0.0.0.0", "subnetSize": 0}),
    ],
    ids=["gcp", "openstack", "vultr"],
)
def test_an_added_rule_is_deleted(elsewhere, cloud, like, opened):
    world = elsewhere(cloud, work=0)
    world.up()
    before = set(world.fake.items)
    add_rule(world, resources(world)[like], **opened)
    assert [action for action, _ in plan(world)] == ["delete"]
    world.up()
    assert set(world.fake.items) == before
    assert plan(world) == set()


def test_linodes_firewall_gets_its_servers_back(elsewhere):
    world = elsewhere("linode", work=0)
    world.up()
    delete(world, resources(world)["firewall"])
    world.up()
    after = resources(world)
    assert after["firewall"]["linodes"] == [int(after["control-1"].id)]
    assert plan(world) == set()


def test_vultrs_console_url_is_in_no_file(elsewhere):
    world = elsewhere("vultr", work=0)
    world.on_create = lambda name, made: made and name == "control-1" and world.kill()
    failing(world.up)
    world.work = 1
    world.up()
    for name in ("control-1", "work-1"):  # imported, and created
        url = resources(world)[name]["kvm"]
        assert not [path for path, text in world.files().items() if url in text]


@pytest.mark.parametrize("desk", ABLE, indirect=True)
def test_a_name_that_points_elsewhere_is_restored(desk):  # noqa: F811
    desk.publish(PLAN, None)
    (record,) = [item for item in desk.fake.items.values() if PLAN.targets[0] in json.dumps(item.inputs)]
    edit(record, **json.loads(json.dumps(record.inputs).replace(PLAN.targets[0], "192.0.2.66")))
    assert desk.publish(PLAN, PLAN)
    assert "192.0.2.66" not in desk.texts()
    assert all(target in desk.texts() for target in PLAN.targets)
    assert not desk.publish(PLAN, PLAN)


def test_the_balancer_of_aws_follows_control_planes_into_new_zones_and_stays(elsewhere):
    world = elsewhere("aws", work=0, balancer=True)
    world.up()
    first = resources(world)["api"]
    place = {**world.record.placements("aws")["control-1"], "location": "eu-central-1c"}
    world.record = world.record.with_placements("aws", {"control-2": place})
    world.control = 2
    world.up()
    world.delete("control-2")
    after = resources(world)
    assert after["api"].id == first.id
    assert sorted(after["api"]["subnets"]) == sorted([*first["subnets"], after["public-eu-central-1c"].id])


@pytest.mark.parametrize("desk", [name for name in ABLE if name in ("azure", "linode", "openstack", "vultr")], indirect=True)
def test_another_address_at_the_name_is_reported(desk):  # noqa: F811
    desk.publish(replace(PLAN, targets=(*PLAN.targets, "2001:db8::66")), None)
    found = desk.machines().added_records(PLAN)
    assert [(change.action, change.name) for change in found] == [("keep", f"{PLAN.host} -> 2001:db8::66")]


@pytest.mark.parametrize("interrupted", [False, True])
def test_tags_of_others_survive_an_import(world, interrupted):
    world.begin()
    world.work = 3
    world.fake.faults.lost = {"work-3"}
    failing(world.up)
    server = world.fake.all("Server")[-1]
    edit(server, labels={**server["labels"], "controller": "yes"})
    if interrupted:
        machines = world.machines()
        PulumiStack(machines.engine, "hcloud").take_over(machines.cloud, {(server.token, "work-3"): server.id})
    world.up()
    assert resources(world)["work-3"]["labels"]["controller"] == "yes"
    assert plan(world) == set()


def test_openstack_ports_are_secured_again_and_further_groups_and_routes_reported(elsewhere):
    world = elsewhere("openstack", work=1)
    world.up()
    items = resources(world)
    group = items["firewall"]
    for name in ("open", "lb-sg-1"):
        world.fake.put(group.token, name, name=name)
    edit(items["control-1-port"], securityGroupIds=[group.id, "open", "lb-sg-1"])
    edit(items["work-1-port"], securityGroupIds=[], portSecurityEnabled=False)
    items["router"].outputs["routes"] = [{"destination": "192.0.2.0/24", "nexthop": "10.110.0.9"}]
    world.up()
    port = resources(world)["work-1-port"]
    assert (port["securityGroupIds"], port["portSecurityEnabled"]) == ([group.id], True)
    assert {"firewall open on shop-control-1-port", "route 192.0.2.0/24 via 10.110.0.9 of shop-router"} <= set(mentioned(world))
    assert plan(world) == set()


def test_linodes_update_starts_from_the_present_devices(elsewhere):
    world = elsewhere("linode", work=0)
    world.up()
    configs = [{"label": "boot", "devices": {"sdc": {"volumeId": 7}}}]
    resources(world)["control-1"].outputs["configs"] = configs
    stored = []
    update = world.fake.update

    def watched(*args):
        stored.append(
            [item["outputs"].get("configs") for item in world.deployment()["resources"] if item["urn"].endswith("control-1")]
        )
        return update(*args)

    world.fake.update = watched
    world.labels = {"team": "web"}
    world.up()
    assert stored[0] == [configs]


def test_a_route_to_a_peered_vpc_stays_while_the_way_out_is_restored(elsewhere):
    world = elsewhere("aws", work=0)
    world.up()
    table = resources(world)["public"]
    (way_out,) = table["routes"]
    peered = {"cidrBlock": "192.0.2.0/24", "vpcPeeringConnectionId": "pcx-1"}
    edit(table, routes=[peered])
    world.up()
    assert resources(world)["public"]["routes"] == [way_out, peered]
    assert mentioned(world) == [f"route 192.0.2.0/24 of {table.id}"]
    assert (plan(world), mentioned(world)) == (set(), [])


def test_what_others_have_set_is_named_once_and_outlasts_other_changes(elsewhere):
    world = elsewhere("hcloud", work=0, balancer=True)
    world.up()
    items = resources(world)
    world.fake.put(items["firewall"].token, "77", name="company", applyTos=[{"labelSelector": "sloth.dev/cluster"}])
    rules, own = items["firewall"]["rules"], items["control-1"]["firewallIds"]
    limit = {"direction": "out", "protocol": "tcp", "port": "443", "destinationIps": ["0.0.0.0/0"]}
    edit(items["firewall"], rules=[*rules, limit])
    edit(items["control-1"], firewallIds=[*own, 77], backups=True)
    edit(items["api"], loadBalancerType="lb21")
    world.calls()
    world.up()
    assert mentioned(world) == [
        "backups of control-1",
        "firewallIds of control-1",
        "loadBalancerType of api",
        "rules of firewall",
    ]
    assert (world.calls(), plan(world), mentioned(world)) == ([], set(), [])
    edit(items["firewall"], rules=[*rules, limit, {**rules[0], "port": "8080"}])
    edit(items["control-1"], firewallIds=[77])
    for labels in ({"team": "web"}, {}):
        world.labels = labels
        world.up()
        after = resources(world)
        assert after["firewall"]["rules"] == [*rules, limit]
        assert (set(after["control-1"]["firewallIds"]), after["control-1"]["backups"]) == ({*own, 77}, True)
        assert after["api"]["loadBalancerType"] == "lb21"
    assert plan(world) == set()


def test_a_volume_on_another_server_stays_there(elsewhere):
    world = elsewhere("hcloud", work=1, options=VOLUME)
    world.up()
    other = int(resources(world)["control-1"].id)
    edit(resources(world)["work-1-data"], serverId=other)
    world.labels = {"team": "web"}
    world.up()
    assert resources(world)["work-1-data"]["serverId"] == other
    assert plan(world) == {("keep", "work-1-data")}
    world.delete("work-1")
    assert [volume["serverId"] for volume in world.fake.all("Volume")] == [other]


def test_starting_one_node_keeps_the_volume_of_a_deleted_server(elsewhere):
    world = elsewhere("hcloud", work=1, options=VOLUME)
    world.up()
    world.record = world.record.with_nodes({"work-1": {"joined": True}})
    edit(resources(world)["work-1-data"], serverId=0)
    delete(world, resources(world)["work-1"])
    world.up(["control-1"])
    assert len(world.fake.all("Volume")) == 1 and world.servers() == ["control-1"]
    world.delete("work-1")
    assert not world.fake.all("Volume") and world.servers() == ["control-1"]


def warnings(world):
    return "\n".join(event.title for event in world.events if event.kind == "warning")


def lose_state(world, item):
    with PulumiStack(world.engine, world.cloud).editing() as stored:
        stored[:] = [resource for resource in stored if (resource["type"], resource.get("id")) != (item.token, item.id)]
    success_marker.clear_success_marker(world.engine.work, world.cloud)


def test_a_private_server_is_not_updated_for_what_its_import_cannot_read(elsewhere):
    world = elsewhere("hcloud", work=1, options={"public": False})
    world.up()
    server = resources(world)["work-1"]
    # source: hetznercloud/terraform-provider-hcloud#944
    world.fake.rules = {**world.fake.rules, server.token: replace(world.fake.rules[server.token], imported={"publicNets": None})}
    lose_state(world, server)
    world.calls()
    world.up()
    assert (world.calls(), warnings(world)) == ([], "")


def test_an_owners_change_of_a_server_stays_drift_after_an_import(elsewhere):
    world = elsewhere("gcp", work=1, options={"spot": True})
    world.up()
    server = resources(world)["work-1"]
    scheduling = {**server["scheduling"], "instanceTerminationAction": "by hand"}
    edit(server, scheduling=scheduling)
    lose_state(world, server)
    for team in ("web", "shop"):
        world.labels = {"team": team}
        world.up()
        server = resources(world)["work-1"]
        assert (server["scheduling"], server["labels"]["team"]) == (scheduling, team)
        assert "work-1: scheduling changed at the cloud" in warnings(world)


def test_an_owners_security_group_is_named_when_its_server_is_recreated_and_when_it_holds_the_network(elsewhere):
    world = elsewhere("aws", work=1)
    world.up()
    server, own = resources(world)["work-1"], resources(world)["nodes"]
    group = world.fake.create(own.token, "database", {"name": "database", "vpcId": own["vpcId"]})
    edit(server, vpcSecurityGroupIds=[own.id, group.id], associatePublicIpAddress=False)  # the latter while it is stopped
    world.up()
    assert warnings(world) == ""
    delete(world, server)
    world.up()
    assert "work-1 does not get what was set at the cloud on the earlier one: vpcSecurityGroupIds" in warnings(world)
    assert world.down() == []
    assert [item.id for item in world.machines().owners().obstacles] == [group.id]
