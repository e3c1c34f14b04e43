"""What each cloud adds to the engine's comparison."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace as Some

import pytest

from sloth.api import LiveResource, LiveStack, Volume
from tests.clouds import fakes, specs
from tests.clouds.graph import asked, graph
from tests.clouds.plugins import CLOUDS

NETWORK = "projects/p/global/networks/shop-network"
DISK = "projects/p/zones/z/disks/data"


def resource(ident, token="", **properties):
    return LiveResource(token=token, id=ident, properties=properties)


def live(cloud, resources, **more):
    """Build a stack with one balanced server `node` in the zone `b`, which has a volume."""
    plan = specs.plan(CLOUDS[cloud], "single")
    server = replace(plan.servers[0], name="node", location="b", volumes=(Volume(name="data", size=100),))
    return LiveStack(plan=replace(plan, servers=(server,), balance=("node",)), resources=resources, **more)


def reader(existing):
    return Some(read=lambda token, ids: {ident: existing[ident] for ident in ids if ident in existing})


@pytest.mark.parametrize(("present", "wanted"), [(["a"], {"api": {"subnets": ["a", "b"]}}), (["a", "b", "c"], {})])
def test_the_balancer_of_aws_gains_zones_and_loses_none(present, wanted):
    stack = live("aws", {"api": resource("arn", subnets=present), "public-b": resource("b")})
    assert CLOUDS["aws"].drift_rules().corrections(stack) == wanted


@pytest.mark.parametrize(("cloud", "key", "claim", "own"), [
    ("digitalocean", "volumeIds", "pvc-1", DISK),
    ("gcp", "attachedDisks", {"source": "projects/pvc-1", "deviceName": "x"}, {"source": f"https://compute.example/{DISK}"}),
])  # fmt: skip
def test_disks_of_a_csi_driver_are_no_drift_and_stay_attached(cloud, key, claim, own):
    declared = graph(CLOUDS[cloud], specs.plan(CLOUDS[cloud], "single")).resources
    assert any(key in made.get("ignoreChanges", ()) for made in declared.values())
    correct = CLOUDS[cloud].drift_rules().corrections
    volume = {"node-data": resource(DISK, name="data")}
    assert correct(live(cloud, {"node": resource("1", **{key: [own, claim]}), **volume})) == {}
    (disks,) = correct(live(cloud, {"node": resource("1", **{key: [claim]}), **volume}))["node"].values()
    assert "pvc-1" in str(disks[0]) and DISK in str(disks[1])


@pytest.mark.parametrize(("differences", "is_added"), [
    ({}, True),
    ({"targetTags": ["http-server"]}, True),
    ({"targetTags": ["database"]}, False),
    ({"targetServiceAccounts": ["database@p.example"]}, False),
    ({"network": f"{NETWORK}-2"}, False),
    ({"direction": "EGRESS"}, False),
    ({"disabled": True}, False),
    ({"allows": None}, False),
])  # fmt: skip
def test_only_google_rules_that_open_our_nodes_are_deleted(differences, is_added):
    rule = {"name": "open", "network": f"https://compute.example/{NETWORK}", "allows": [{"protocol": "tcp"}]}
    resources = {"network": resource(NETWORK), "node": resource("1", tags=["http-server"]), "ssh": resource("own")}
    stack = live("gcp", resources, answer=["own", "open", "deleted"])
    added = CLOUDS["gcp"].drift_rules().added_rules(stack, reader({"own": rule, "open": rule | differences}))
    assert [rule.id for rule in added] == (["open"] if is_added else [])


def test_google_rules_of_kubernetes_and_of_sloth_are_no_candidates():
    fake = fakes.find("gcp")()
    for name, description in (("k8s-fw-a1", ""), ("shop-ssh", "sloth:cluster=shop"), ("open", "")):
        fake.put("gcp:compute/firewall:Firewall", f"projects/p/global/firewalls/{name}", name=name, description=description)
    listed = asked(CLOUDS["gcp"], CLOUDS["gcp"].drift_rules().question, fake)
    assert [path for path in listed if path.startswith("projects/p/")] == ["projects/p/global/firewalls/open"]


def test_a_vultr_rule_is_found_by_its_number_or_is_unknown():
    resources = {"firewall": resource("g", ruleCount=2), "ssh": resource("5", "vultr:index/firewallRule:FirewallRule")}
    rule = {"protocol": "tcp", "port": "22", "subnet": "192.0.2.0", "subnetSize": 24}
    find = CLOUDS["vultr"].drift_rules().added_rules
    for ident in ("g,2", "g,9"):
        assert [added.id for added in find(live("vultr", resources), reader({"g,5": rule, ident: rule}))] == [ident]
    with pytest.raises(LookupError, match="1 more"):
        find(live("vultr", resources), reader({"g,5": rule, "g,900": rule}))
