"""The shortcuts of local clusters, which no other cluster takes."""

import json
from dataclasses import replace

import pytest

from sloth.model.node_step_types import Put, Result
from tests.unit.distributions.kubeadm.clusters import CONTAINER, KUBEADM, cluster, facts, kubernetes

QUICK = replace(CONTAINER, quick_start=True, cpu_share=2)


def added(shop, *members):
    script = KUBEADM.first_server(shop.nodes[0], replace(shop, facts=facts(shop, *members)))
    next(script)
    return [step.title for step in script.send(Result()) if "member add" in getattr(step, "run", "")]


def files(shop):
    return {step.path.rpartition("/")[2]: step.content for step in KUBEADM.prepare(shop.nodes[0], shop) if isinstance(step, Put)}


def test_both_other_members_of_a_new_local_cluster_become_learners_at_once():
    shop = cluster(3, 2, QUICK)
    assert added(shop) == ["add control-2 to etcd", "add control-3 to etcd"]
    assert "max-learners" in files(shop)["sloth-kubeadm.yaml"]
    assert added(shop, "work-1") == []


@pytest.mark.parametrize(
    "shop",
    [
        cluster(3),
        cluster(1, 2, QUICK),
        cluster(5, 0, QUICK),
        cluster(3, 0, QUICK, kubernetes(args={"etcd": {"max-learners": "1"}})),
    ],
)
def test_elsewhere_members_add_themselves(shop):
    assert added(shop) == []


@pytest.mark.parametrize(("profile", "env"), [(QUICK, [{"name": "GOMAXPROCS", "value": "2"}]), (CONTAINER, None)])
def test_the_control_plane_keeps_to_its_share_of_processors(profile, env):
    patch = json.loads(files(cluster(profile=profile))["etcd3+strategic.json"])
    assert patch["spec"]["containers"][0].get("env") == env


@pytest.mark.parametrize(("servers", "limited"), [(1, False), (3, True)])
def test_a_single_api_server_may_use_all_processors(servers, limited):
    assert ("GOMAXPROCS" in files(cluster(servers, 2, QUICK))["kube-apiserver3+strategic.json"]) is limited


@pytest.mark.parametrize(("profile", "quick"), [(QUICK, True), (CONTAINER, False)])
def test_only_a_local_controller_manager_asks_for_its_lease_more_often(profile, quick):
    assert ("300ms" in files(cluster(profile=profile))["sloth-kubeadm.yaml"]) is quick
