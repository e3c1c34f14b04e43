"""A resource group is deleted with all that is in it, so the surveys of Azure and AKS must name what is not the cluster's."""

from dataclasses import replace
from importlib import import_module
from types import SimpleNamespace

import pytest

from sloth import registry
from sloth.model.cloud_resource_ownership import Deletion, Evidence, classify_by_owner
from sloth.model.spec import ClusterSpec
from tests.clouds import specs, strict
from tests.clouds.fakes import aks, azure
from tests.clouds.fakes.rules import Refused
from tests.clouds.graph import asked

COVERS = ("sloth/model/cloud_resource_ownership.py",)

CLOUD = registry.provider("azure")
AKS = registry.managed("aks")
SPEC = ClusterSpec(name="shop", providers={"azure": {"location": "westeurope"}}, pools=())
INHERITED = {"sloth:cluster": "shop", "sloth:id": "ours", "aks-managed-cluster-name": "shop"}  # from the group, by a policy
ADDRESS = "Microsoft.Network/publicIPAddresses"
PARTS = [
    *aks.parts_of_cluster("shop", INHERITED),
    aks.scale_set_of("work1", {}),
    ("Microsoft.Network/loadBalancers", "kubernetes-internal", {}),
    ("Microsoft.Network/routeTables", "aks-agentpool-12345678-routetable", INHERITED),
    ("Microsoft.ManagedIdentity/userAssignedIdentities", "azurepolicy-shop", INHERITED),
    (ADDRESS, "kubernetes-a1", {"k8s-azure-cluster-name": "kubernetes", "k8s-azure-service": "web/front"}),
]
STRANGERS = [
    *((kind, "office-shop", INHERITED) for kind in sorted({kind for kind, _, _ in PARTS})),
    ("Microsoft.Compute/virtualMachineScaleSets", "aks-work1-1-vmss", INHERITED),
    ("Microsoft.Compute/virtualMachineScaleSets", "copy", {"aks-managed-poolName": "work1"}),
    ("Microsoft.Network/virtualNetworks", "aks-vnet-11111111", {}),
    ("Microsoft.Storage/storageAccounts", "kubernetes", INHERITED),
    (ADDRESS, "kubernetes-kept", {"k8s-azure-cluster-name": "kubernetes", "k8s-azure-service": ""}),
    (ADDRESS, "other-a1", {"k8s-azure-cluster-name": "other", "k8s-azure-service": "web/front"}),
]


def row(kind, name, tags):
    return SimpleNamespace(id=f"{kind}/{name}", type=kind, name=name, tags=tags)


@pytest.fixture
def obstacles(monkeypatch):
    """Return a function that surveys an AKS cluster, and lists what keeps `down` from deleting it."""
    questions = import_module(f"{type(AKS).__module__}.questions")
    group = SimpleNamespace(id="group", tags=INHERITED)
    cluster = SimpleNamespace(id="cluster", tags=INHERITED, node_resource_group="nodes", agent_pool_profiles=[])
    monkeypatch.setattr(questions, "containerservice", SimpleNamespace(get_kubernetes_cluster=lambda **_: cluster))
    monkeypatch.setattr(questions, "_cluster", lambda _: None)

    def survey(contents=(), refusal="", reads_all=True):
        def get_resources(resource_group_name):
            if refusal:
                raise Refused(refusal)
            return SimpleNamespace(resources=[row(*item) for item in contents if resource_group_name == "nodes"])

        monkeypatch.setattr(questions, "core", SimpleNamespace(get_resource_group=lambda **_: group, get_resources=get_resources))
        fake = azure.Fake()
        fake.reads_all = reads_all
        owners = classify_by_owner(asked(CLOUD, lambda: AKS.survey(CLOUD, SPEC), fake).resources, Evidence(cluster_id="ours"))
        return [item.id for item in owners.list_untouchable_in(cluster)]

    return survey


def test_strangers_in_the_node_group_are_told_from_the_parts_of_aks(obstacles):
    assert obstacles([*PARTS, *STRANGERS]) == [row(*item).id for item in STRANGERS]


def test_a_node_group_that_cannot_be_seen_keeps_the_cluster(obstacles):
    assert obstacles(PARTS, reads_all=False) == ["nodes"]
    assert obstacles(refusal="AuthorizationFailed") == ["nodes"]


def test_a_cluster_without_a_node_group_can_be_deleted(obstacles):
    assert obstacles(refusal="ResourceGroupNotFound") == []


@pytest.mark.parametrize(("reads_all", "staying"), [(True, []), (False, ["shop-group"])])
def test_the_group_stays_if_the_role_cannot_see_all_of_it(reads_all, staying):
    fake = strict.made("azure", strict.plan_of("azure", "single"))
    fake.reads_all = reads_all
    found = asked(CLOUD, lambda: CLOUD.survey(SPEC), fake)
    owners = classify_by_owner(found, Evidence(deletion=Deletion(by_name=True)))
    assert [item.name for item in owners.occupied_groups] == staying


@pytest.mark.parametrize(("service", "external"), [("web/front", False), ("", True)])
def test_an_address_without_a_service_is_the_users(service, external):
    address = row(ADDRESS, "shop-a1", {"k8s-azure-cluster-name": "shop", "k8s-azure-service": service})
    assert CLOUD._part("questions")._found(address, "shop", "group", None).external is external


@pytest.mark.parametrize("kind", [ADDRESS, "Microsoft.Compute/virtualMachines", "Microsoft.Network/loadBalancers"])
def test_tags_from_the_group_prove_nothing(kind):
    item = CLOUD._part("questions")._found(row(kind, "shop-database", INHERITED), "shop", "group", None)
    assert classify_by_owner([item], Evidence(cluster_id="ours", reserved=True)).unproven == (item,)


def test_the_survey_knows_every_name_that_the_program_gives():
    fake = strict.made("azure", replace(specs.whole(CLOUD), ccm=True))
    found = asked(CLOUD, lambda: CLOUD.survey(SPEC), fake)
    assert {"shop-services", "shop-nat", "shop-balancer"} <= {item.name for item in found}
    assert [item.name for item in found if item.external] == []
