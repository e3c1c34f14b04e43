"""What a cloud's resources need for its controller manager and its CSI driver."""

import json
from dataclasses import replace

import pytest

from sloth import registry
from tests.clouds import specs
from tests.clouds.graph import graph


@pytest.mark.parametrize(
    ("name", "addon", "words"),
    [
        ("aws", "ccm", ['"kubernetes.io/cluster/shop": "shared"', '"toPort": 32767']),
        ("digitalocean", "ccm", ['"30000-32767", "protocol": "tcp", "sourceAddresses": ["10.110.0.0/16"]', '"10256"']),
        ("digitalocean", "csi", ['"volumeIds"]']),
        ("azure", "ccm", ['"shop-services"', '"destinationAddressPrefix": "10.110.0.0/16"', '"priority": 4010']),
        ("gcp", "csi", ['"attachedDisks",']),
    ],
)
def test_only_with_the_addon(name, addon, words):
    cloud = registry.provider(name)
    plan = specs.plan(cloud, "single")
    for on in (False, True):
        text = json.dumps(graph(cloud, replace(plan, **{addon: on})).resources, sort_keys=True)
        assert [word for word in words if (word in text) is not on] == []
