"""Each cloud's protections against deletion are found, for exactly the nodes that they hold."""

import shutil

import pytest

from sloth.model.cloud_resource_ownership import Deletion
from sloth.model.saved_cluster_state import Record
from tests.clouds.adapter.test_ownership import VOLUMES, begin
from tests.clouds.adapter.world import failing

LOCKS = {"locks": ["cannot_delete"]}
# Logical name, the property that protects it, and a part of the way to lift that.
PROTECTIONS = {
    "aws": [
        ("work-1", {"disableApiTermination": True}, "--no-disable-api-termination"),
        ("work-1", {"disableApiStop": True}, "--no-disable-api-stop"),
        ("api", {"enableDeletionProtection": True}, "deletion_protection.enabled,Value=false"),
    ],
    "azure": [(name, {"locked": True}, "az lock delete") for name in ("work-1", "work-1-data", "balancer")],
    "gcp": [("work-1", {"deletionProtection": True}, "--no-deletion-protection")],
    "hcloud": [
        ("work-1", {"deleteProtection": True}, "hcloud server disable-protection"),
        ("work-1-data", {"deleteProtection": True}, "hcloud volume disable-protection"),
        ("network", {"deleteProtection": True}, "hcloud network disable-protection"),
        ("api", {"deleteProtection": True}, "hcloud load-balancer disable-protection"),
    ],
    "linode": [(name, LOCKS, "remove the lock") for name in ("work-1", "work-1-data", "balancer")],
    "openstack": [("work-1", {"locked": True}, "openstack server unlock")],
}


@pytest.mark.parametrize("cloud", PROTECTIONS)
def test_a_protection_holds_its_node_and_the_whole_cluster_also_without_record_and_state(elsewhere, cloud):
    world = begin(elsewhere, cloud, options=VOLUMES, balancer=True)
    world.up()
    everybody = world.names
    assert world.machines().protected(everybody) == []
    parts = {item.name: item for item in world.fake.items.values()}
    for name, change, lift in PROTECTIONS[cloud]:
        world.fake.edit(parts[name], **change)
        machines = world.machines()
        assert any(lift in item.protection for item in machines.protected(everybody)), name
        assert bool(machines.protected(["work-1"])) == name.startswith("work-1"), name
        assert machines.protected([node for node in everybody if node != "work-1"]) == [], name
        world.fake.edit(parts[name], **dict.fromkeys(change))

    name, change, lift = PROTECTIONS[cloud][0]
    world.fake.edit(parts[name], **change)
    shutil.rmtree(world.folder)
    world.record = Record(cluster="shop")
    machines = world.machines()
    machines.expect(Deletion(by_name=True))
    assert any(lift in item.protection for item in machines.select_protected(machines.owners().deletable))


@pytest.mark.parametrize("cloud", PROTECTIONS)
def test_a_protection_holds_also_what_has_lost_its_tags(elsewhere, cloud):
    world = begin(elsewhere, cloud, balancer=True)
    world.up()
    parts = {item.name: item for item in world.fake.items.values()}
    cases = {name: (change, lift) for name, change, lift in PROTECTIONS[cloud] if name in parts}
    for name, (change, lift) in cases.items():
        part = parts[name]
        stripped = {key: type(part[key])() for key in ("tags", "tagsAll", "labels", "effectiveLabels") if part.get(key)}
        assert stripped, name
        world.fake.edit(part, **stripped, **change)
        world.fake.catch_up()
        machines = world.machines()
        assert bool(machines.protected(["work-1"])) == (name == "work-1"), name
        assert any(lift in item.protection for item in machines.select_protected(machines.owners().deletable)), name
        world.fake.edit(part, **dict.fromkeys(change))
    world.fake.forget([parts["work-1"]])
    assert world.machines().protected(world.names) == []


def test_locks_that_cannot_be_read_stop_a_removal_until_the_user_vouches(elsewhere, monkeypatch):
    world = begin(elsewhere, "linode")
    world.up()
    monkeypatch.setenv("LINODE_URL", f"{world.fake.url}elsewhere")
    error = failing(lambda: world.machines().protected(["work-1"]))
    assert (error.code, "SLOTH_NOTHING_IS_PROTECTED=1" in error.hint) == ("cloud/protection-unknown", True)
    monkeypatch.setenv("SLOTH_NOTHING_IS_PROTECTED", "1")
    assert world.machines().protected(["work-1"]) == []


@pytest.mark.parametrize("cloud", ["aws", "hcloud"])
def test_a_balancer_that_leaves_the_spec_costs_no_node(elsewhere, cloud):
    world = begin(elsewhere, cloud, balancer=True)
    world.up()
    world.calls()
    world.balancer = False
    error = failing(world.up)
    assert (error.code, error.where, world.calls()) == ("cloud/would-replace", "spec.kubernetes.api.loadBalancer", [])
    assert "--replace" not in error.hint
    world.fake.forget([item for item in world.fake.items.values() if ":lb/" in item.token or "LoadBalancer" in item.token])
    world.up()
    assert {method for method, _ in world.calls()} <= {"Update"}
