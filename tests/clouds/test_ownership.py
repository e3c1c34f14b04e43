"""Every cloud's program writes the cluster's id, and its survey reads it back. Without the engine."""

from __future__ import annotations

from dataclasses import replace

import pytest

from sloth.model.cloud_resource_ownership import Deletion, Evidence, classify_by_owner
from sloth.model.spec import KubernetesSpec
from tests.clouds import fakes, specs, strict
from tests.clouds.plugins import CLOUDS

ID = "0123456789abcdef"


@pytest.fixture(scope="module", params=sorted(CLOUDS))
def cluster(request):
    """The plan and the survey of a cluster with everything, beside another tool's of the same name."""
    cloud = CLOUDS[request.param]
    fake = fakes.find(cloud.name)()
    plan = specs.whole(cloud)
    plan = replace(plan, cluster_id=ID, servers=tuple(replace(server, image=fake.image) for server in plan.servers))
    strict.made(cloud.name, plan, fake)
    spec = specs.spec(cloud, plan)
    pools = tuple(replace(pool, options={**pool.options, "public": pool.name != "hidden"}) for pool in spec.pools)
    spec = replace(spec, pools=pools, kubernetes=KubernetesSpec(load_balancer="provider"))
    strangers = {ident for _, ident in fake.strangers} - {ident for _, ident in fake.own}
    return frozenset(server.name for server in plan.servers), strict.run(fake, lambda: cloud.survey(spec)), strangers


@pytest.mark.parametrize("lost", [False, True])
def test_the_record_or_force_proves_all_of_the_cluster_and_nothing_else(cluster, lost):
    nodes, found, strangers = cluster
    evidence = Evidence(deletion=Deletion(by_name=True)) if lost else Evidence(cluster_id=ID, reserved=True, nodes=nodes)
    owners = classify_by_owner(found, evidence)
    assert list(owners.ours) == [item for item in found if item.id not in strangers]
    assert {item.node: item.cluster_id for item in owners.ours if item.kind == "server"} == dict.fromkeys(nodes, ID)


@pytest.mark.parametrize("reserved", [False, True])
def test_another_record_of_the_same_name_proves_nothing(cluster, reserved):
    nodes, found, _ = cluster
    owners = classify_by_owner(found, Evidence(cluster_id="f" * 16, reserved=reserved, predates_id=True, nodes=nodes))
    assert owners.ours == ()
    assert owners.name_is_taken


def test_all_machines_are_in_one_known_network(cluster):
    (network,) = {item.machine.network for item in cluster[1] if item.machine}
    assert network
