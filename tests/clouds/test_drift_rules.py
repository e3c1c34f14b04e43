"""What each cloud adds to the engine's comparison."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace as Some

import pytest

from sloth.api import Addition, LiveResource, LiveStack, Volume
from sloth.pulumi.find_externally_added_resources import find_added_attachments
from tests.clouds import fakes, specs
from tests.clouds.graph import asked, graph
from tests.clouds.plugins import CLOUDS

NETWORK = "projects/p/global/networks/shop-network"
OWN, OPEN = "projects/p/global/firewalls/own", "projects/p/global/firewalls/open"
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


def with_service_rule(**rule):
    stack = live("aws", {"services": resource("sg-own", ingress=[rule])})
    return replace(stack, plan=replace(stack.plan, ccm=True))


@pytest.mark.parametrize("port", [30080, 10256])
@pytest.mark.parametrize(("description", "stays"), [("", False), ("debug", False), ("kubernetes.io/rule/nlb/health=a1", True)])
def test_only_a_controllers_rule_stays_in_the_group_of_services(port, description, stays):
    stack = with_service_rule(protocol="tcp", fromPort=port, toPort=port, cidrBlocks=["0.0.0.0/0"], description=description)
    assert CLOUDS["aws"].drift_rules().corrections(stack) == ({} if stays else {"services": {"ingress": []}})


def test_a_neighbours_group_that_reaches_all_ports_is_reported():
    stack = with_service_rule(protocol="-1", securityGroups=["sg-balancer", "sg-neighbour"])
    added = CLOUDS["aws"].drift_rules().additions(stack, Some(ask=lambda question: ["sg-balancer"]))
    assert added == [Addition("rule", "for all traffic from sg-neighbour in sg-own")]


def test_a_policy_counts_as_added_unless_the_stack_has_or_plans_it():
    policies = {"managedPolicyArns": ["planned", "admin"], "inlinePolicies": [{"name": "own"}, {"name": "extra"}]}
    role = Some(name="role", token="aws:Role", id="nodes", live=policies)
    own = Some(name="own", token="aws:RolePolicy", id="nodes:own", live={"role": "nodes", "name": "own"})
    planned = Some(action="create", token="aws:RolePolicyAttachment", inputs={"role": "nodes", "policyArn": "planned"})
    added = find_added_attachments(CLOUDS["aws"].drift_rules(), Some(readings={"a": role, "b": own}, changes={"c": planned}))
    assert [item.name for item in added] == ["admin of role nodes", "extra of role nodes"]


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
    resources = {"network": resource(NETWORK), "node": resource("1", tags=["http-server"]), "ssh": resource(OWN)}
    stack = live("gcp", resources, answer=dict.fromkeys((OWN, OPEN, f"{OPEN}-deleted"), ""))
    added = CLOUDS["gcp"].drift_rules().added_rules(stack, reader({OWN: rule, OPEN: rule | differences}))
    assert [rule.id for rule in added] == ([OPEN] if is_added else [])


def test_google_rules_of_kubernetes_are_no_candidates():
    fake = fakes.find("gcp")()
    for name, description in (("k8s-fw-a1", ""), ("open", "")):
        fake.put("gcp:compute/firewall:Firewall", f"projects/p/global/firewalls/{name}", name=name, description=description)
    listed = asked(CLOUDS["gcp"], CLOUDS["gcp"].drift_rules().question, fake)
    assert [path for path in listed if path.startswith("projects/p/")] == ["projects/p/global/firewalls/open"]


@pytest.mark.parametrize(("description", "targets"), [("sloth:cluster={}", []), ("", ["http-server", "database"])])
def test_a_google_rule_that_is_a_copy_or_serves_others_is_only_reported(description, targets):
    rule = {"name": "open", "network": NETWORK, "allows": [{"protocol": "tcp"}], "targetTags": targets}
    stack = live("gcp", {"network": resource(NETWORK), "node": resource("1", tags=["http-server"])})
    stack = replace(stack, answer={OPEN: description.format(stack.plan.cluster)})
    assert CLOUDS["gcp"].drift_rules().added_rules(stack, reader({OPEN: rule})) == [Addition("firewall", "open")]


@pytest.mark.parametrize(("differences", "count"), [({}, 1), ({"tags": ["database"]}, 0), ({"network": f"{NETWORK}-2"}, 0)])
def test_a_google_route_counts_if_it_applies_to_nodes(differences, count):
    path = "projects/p/global/routes/detour"
    route = {"name": "detour", "network": NETWORK, "destRange": "192.0.2.0/24", **differences}
    stack = live("gcp", {"network": resource(NETWORK, "gcp:compute/network:Network")}, answer={path: ""})
    assert len(list(CLOUDS["gcp"].drift_rules().additions(stack, reader({path: route})))) == count


def test_azure_tells_route_tables_and_rules_with_their_parents():
    subnets = [{"id": name, "name": name, "routeTableId": "detour"} for name in ("ours", "theirs")]
    fronts = [{"loadBalancerRules": ["/RULES/api"], "inboundNatRules": ["/nat/ssh"]}]
    resources = {
        "network": resource("net", ":VirtualNetwork", subnets=subnets),
        "subnet": resource("ours"),
        "balancer": resource("lb", ":LoadBalancer", frontendIpConfigurations=fronts),
        "balancer-api": resource("/rules/api"),
    }
    found = CLOUDS["azure"].drift_rules().additions(live("azure", resources), None)
    assert list(found) == [Addition("route", "table detour on ours", is_drift=False), Addition("listener", "/nat/ssh")]


@pytest.mark.parametrize(("first", "is_same"), [("198.51.100.0/24", True), ("0.0.0.0/0", False)])
def test_only_the_order_of_an_openstack_listeners_networks_is_no_drift(first, is_same):
    stack = live("openstack", {"balancer-listener": resource("1", allowedCidrs=[first, "192.0.2.0/24"])})
    stack = replace(stack, plan=replace(stack.plan, access_api=("192.0.2.0/24", "198.51.100.0/24")))
    assert bool(CLOUDS["openstack"].drift_rules().corrections(stack)) == is_same
