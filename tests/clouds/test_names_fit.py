"""Names that sloth takes and a cloud does not are refused by the spec's check, before anything is made; and no others."""

from __future__ import annotations

from dataclasses import replace

import pytest

from sloth import registry
from sloth.model.cloud_plugin_types import Volume
from sloth.model.spec import ClusterSpec, KubernetesSpec, PoolSpec
from tests.clouds import fakes
from tests.clouds.graph import graph
from tests.clouds.strict import plan_of

# Cluster, pool, volume: the schema lets them have 40, 50 and 20 characters, and a digit first.
CASES = {
    "short": ("shop", "control", "data"),
    "digit": ("3d-shop", "control", "data"),
    "reserved": ("sg-shop", "control", "data"),
    "cluster": ("c" * 40, "control", "data"),
    "pool": ("shop", "p" * 50, "data"),
    "both": ("c" * 40, "p" * 50, "data"),
    "server of 63": ("c" * 30, "p" * 30, ""),
    "server of 64": ("c" * 30, "p" * 31, ""),
    "server of 65": ("c" * 30, "p" * 32, ""),
    "volume": ("c" * 20, "p" * 20, "v" * 20),
    "volume of 81": ("c" * 29, "p" * 28, "v" * 20),
}


def refused_by_the_cloud(name, cluster, pool, volume):
    plan = plan_of(name, "balanced")
    disks = (Volume(name=volume, size=10),) if volume else ()
    server = replace(plan.servers[0], name=f"{pool}-1", pool=pool, volumes=disks)
    wanted = replace(plan, cluster=cluster, servers=(server,), balance=(server.name,))
    fake = fakes.find(name)()
    resources = graph(registry.provider(name), wanted).resources.items()
    return any(fake.misnamed(key.split(" ")[0], str(item["inputs"].get("name", ""))) for key, item in resources)


def refused_by_the_check(name, cluster, pool, volume):
    cloud = registry.provider(name)
    options = {**cloud.example, **({"volumes": [{"name": volume, "size": "10Gi"}]} if volume else {})}
    pools = (PoolSpec(name=pool, role="control-plane", provider=name, count=1, options=options),)
    spec = ClusterSpec(name=cluster, pools=pools, kubernetes=KubernetesSpec(load_balancer="provider"))
    return "cloud/bad-name" in {problem.code for problem in cloud.check(spec)}


def test_only_control_planes_are_balanced():
    pool = PoolSpec(name="work", role="worker", provider="gcp", count=1, options=dict(registry.provider("gcp").example))
    spec = ClusterSpec(name="c" * 40, pools=(pool,), kubernetes=KubernetesSpec(load_balancer="provider"))
    assert list(registry.provider("gcp").check(spec)) == []


@pytest.mark.parametrize("case", CASES)
@pytest.mark.parametrize("name", ["aws", "azure", "gcp", "hcloud"])
def test_the_check_knows_what_the_cloud_refuses(name, case):
    assert refused_by_the_check(name, *CASES[case]) == refused_by_the_cloud(name, *CASES[case])
