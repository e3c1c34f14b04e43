"""What some clouds do and Hetzner does not, which the tests beside this are about; with the real engine."""

from __future__ import annotations

import pytest

from tests.clouds.adapter.world import failing
from tests.clouds.plugins import CLOUDS

# Kind of a server, the output that tells a survey whether it runs, and its values for off and on.
STATES = {
    "aws": ("Instance", "instanceState", "stopped", "running"),
    "azure": ("LinuxVirtualMachine", "powerState", "deallocated", "running"),
    "digitalocean": ("Droplet", "status", "off", "active"),
    "gcp": ("Instance", "currentStatus", "TERMINATED", "RUNNING"),
    "hcloud": ("Server", "status", "off", "running"),
    "linode": ("Instance", "status", "offline", "running"),
    "openstack": ("Instance", "powerState", "shutoff", "active"),
    "vultr": ("Instance", "powerStatus", "stopped", "running"),
}


@pytest.mark.parametrize("cloud", STATES)
def test_a_server_that_is_off_is_started_or_the_command_for_it_is_told(elsewhere, cloud):
    world = elsewhere(cloud)
    world.up()
    world.calls()
    kind, field, off, on = STATES[cloud]
    server = next(item for item in world.fake.all(kind) if item.name == "work-1")
    server.outputs[field] = off
    machines = world.machines()
    requests = world.requests(machines)
    if CLOUDS[cloud].starts:
        assert [(change.node, change.action) for change in machines.preview(requests, ())] == [("work-1", "start")]
        assert world.calls() == []
        assert all(machine.running for machine in world.up())
        assert world.calls() == [("Update", "work-1")]
        world.up()
        assert world.calls() == []
        assert {item.outputs[field] for item in world.fake.all(kind)} == {on}
    else:
        for act in (lambda: machines.preview(requests, ()), lambda: machines.apply(requests)):
            error = failing(act)
            assert (error.code, error.where) == ("cloud/switched-off", "work-1")
            assert server.id in error.hint
        assert world.calls() == []


@pytest.mark.parametrize("cloud", ["gcp", "azure"])
def test_only_new_machines_get_their_nodes_names_for_the_controller_manager(elsewhere, cloud):
    world = elsewhere(cloud, pool="shop-web", work=1)
    world.up()
    world.addons, world.work = (f"{cloud}-ccm",), 2
    names = {machine.name: machine.provider_id.rpartition("/")[2] for machine in world.up()}
    assert names == {"control-1": "shop-control-1", "shop-web-1": "shop-shop-web-1", "shop-web-2": "shop-web-2"}
    world.calls()
    world.addons = ()
    assert len(world.up()) == 3
    assert [name for _, name in world.calls() if "web" in name] == []
    assert world.down() == []
    assert world.fake.items == {}


def test_vultrs_locked_servers_get_their_volumes_and_let_go_of_them(elsewhere):
    world = elsewhere("vultr", options={"volumes": [{"name": "data", "size": "100Gi"}]})
    world.fake.locked, world.fake.clinging = 3, True
    world.up()
    assert _attached(world.fake) == {"work-1-data": "work-1", "work-2-data": "work-2"}
    world.work = 1
    world.fake.locked = 1
    world.delete("work-2")
    assert _attached(world.fake) == {"work-1-data": "work-1"}
    world.fake.locked = 2
    assert world.down() == []
    assert world.fake.items == {}


def _attached(fake):
    """Server of each volume, by the names of both."""
    servers = {item.id: item.name for item in fake.all("Instance")}
    return {item.name: servers.get(item["attachedToInstance"], "") for item in fake.all("BlockStorage")}


def test_digitaloceans_default_network_stays_and_is_used_again(elsewhere):
    world = elsewhere("digitalocean")
    world.fake.defaults.clear()
    world.fake.behind = 2
    world.up()
    assert world.down() == []
    assert [item.name for item in world.fake.items.values()] == ["network"]
    assert any("shop-network was kept" in event.title for event in world.events)
    world.fake.calls.clear()
    world.up()
    assert len(world.fake.all("Droplet")) == 3
    assert "network" not in world.fake.made("Create")
    assert world.down() == []
