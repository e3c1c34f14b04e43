"""What is valid in a spec is valid at the cloud, or refused before anything is made."""

from __future__ import annotations

from dataclasses import replace

import pytest

from sloth import registry
from sloth.model.cloud_plugin_types import Volume
from tests.clouds import fakes
from tests.clouds.plugins import CLOUDS
from tests.clouds.strict import made, plan_of, spec_of

# Keys that Kubernetes takes: one that its own controllers at Azure use, and one as long as they may be in practice.
LABELS = {"azure.workload.identity/use": "true", f"{'a' * 60}.{'b' * 60}.example.com/{'k' * 63}": "long", "Team": "Web_1.x"}
LONG = {"cluster": "c" * 40, "pool": "p" * 50, "disk": "d" * 20}  # as long as the schema allows


def tried(name, cluster="shop", pool="work", disk="data", **labels):
    """Codes of the problems that the check sees; where it sees none, all of it is made at the strict fake."""
    cloud, plan = registry.provider(name), plan_of(name, "balanced")
    server = replace(plan.servers[0], name=f"{pool}-1", pool=pool, volumes=(Volume(name=disk, size=100),))
    plan = replace(plan, cluster=cluster, servers=(server,), balance=(server.name,), labels=labels)
    codes = [problem.code for problem in cloud.check(spec_of(name, plan, **cloud.example))]
    if not codes:
        made(name, plan)
    return codes


@pytest.mark.parametrize(
    ("name", "long", "digits"),
    [
        ("digitalocean", ["cloud/bad-name"], ["cloud/bad-name"]),
        ("linode", ["cloud/long-name"], []),
        ("openstack", [], []),
        ("vultr", [], []),
    ],
)
def test_names_that_are_valid_in_a_spec(name, long, digits):
    assert tried(name, **LONG) == long
    assert tried(name, cluster="3d", pool="4", disk="5") == digits
    assert tried(name, cluster="a", pool="b", disk="c", x="", y="1") == []


@pytest.mark.parametrize("name", [name for name in CLOUDS if fakes.find(name)])
def test_labels_of_kubernetes_are_tags_that_the_cloud_takes(name):
    assert made(name, replace(plan_of(name, "balanced"), labels=LABELS)).items
