"""What a cloud's resources need for its controller manager and its CSI driver."""

import json
from dataclasses import replace
from importlib import import_module

import pytest

from sloth import registry
from tests.clouds import specs
from tests.clouds.graph import graph


@pytest.mark.parametrize(
    ("name", "addon", "words"),
    [
        ("aws", "ccm", ['"kubernetes.io/cluster/shop": "shared"', '"toPort": 32767']),
        ("digitalocean", "ccm", ['"30000-32767", "protocol": "tcp", "sourceAddresses": ["10.110.0.0/16"]', '"10256"']),
        ("azure", "ccm", ['"shop-services"', '"destinationAddressPrefix": "10.110.0.0/16"', '"priority": 4010']),
    ],
)
def test_only_with_the_addon(name, addon, words):
    cloud = registry.provider(name)
    plan = specs.plan(cloud, "single")
    for on in (False, True):
        text = json.dumps(graph(cloud, replace(plan, **{addon: on})).resources, sort_keys=True)
        assert [word for word in words if (word in text) is not on] == []


def test_azures_rule_for_services_leaves_the_nodes_closed():
    cloud = registry.provider("azure")
    plan = replace(specs.plan(cloud, "single"), ccm=True)
    rules = import_module(f"{type(cloud).__module__}.program")._rules(plan)
    *specific, deny, services = sorted(rules, key=lambda rule: rule["priority"])
    assert (deny["access"], deny["destination_address_prefix"], services["name"]) == ("Deny", plan.network, "services")
    assert {deny[field] for field in ("protocol", "source_address_prefix", "destination_port_range")} == {"*"}
    assert [x["source_address_prefix"] for x in specific if x["destination_port_range"] == "*"] == ["AzureLoadBalancer"]
