"""Programs, surveys and checks of the plugins against their fakes, without the engine."""

from __future__ import annotations

from dataclasses import replace

import pulumi
import pytest

from sloth.api import FOREIGN_ID
from sloth.errors import ConfigError
from sloth.managed.support_period_and_fee import find_service_support
from sloth.model.spec import AccessSpec, KubernetesSpec, NetworkSpec
from tests.clouds import strict
from tests.clouds.fakes import aws, eks, gcp, gke
from tests.managed.services.samples import HERE, ZONES, declare, plan, plugins, pool, spec, survey


def only(*names):
    return pytest.mark.parametrize("name", names)


def claimed(fake, seen):
    """The survey's resources, without strangers' that it marks as made by somebody else."""
    return [item for item in seen.resources if not (item.external and (item.token, item.id) in fake.strangers)]


def test_survey_sees_what_the_program_declares(name, fake):
    before = survey(name, fake)
    assert (before.cluster, claimed(fake, before)) == (None, [])
    special = pool(name, "batch1", spot=True, public=False, taints=("gpu=yes:NoSchedule",), locations=ZONES[name], count=4)
    declare(name, fake, plan(name, pool(name), special))
    seen = survey(name, fake)
    assert seen.cluster.working and seen.cluster.version.startswith("1.35")
    assert (seen.cluster.allowed, seen.leaked) == ((HERE,), ())
    assert {each.name: each.count for each in seen.cluster.pools}.items() >= {"work1": 2, "batch1": 4}.items()
    assert {"key": "gpu", "value": "yes", "effect": "NoSchedule"} in fake.nodes()["batch1-v35-0"]["taints"]
    service, cloud = plugins(name)
    imported = {(each.token, each.name.removeprefix("shop-")) for each in claimed(fake, seen) if fake.read(each.token, each.id)}
    # After a kill, each is imported, or can be created again.
    lost = [
        item.name
        for item in fake.items.values()
        if item.name != item.id or item.token in (fake.cluster_type, fake.pool_type)
        if (item.token, "shop" if item is fake.cluster else item.name) not in imported
        if item.token not in {**cloud.tagless, **service.tagless} and not fake.rules[item.token].again
    ]
    assert lost == []


def test_declared_resources_have_no_default_that_comes_back(name, fake):
    declare(name, fake, plan(name, pool(name), pool(name, "batch1", spot=True)))
    assert [item.name for item in fake.items.values() if fake.replaces(item.token, item.inputs, item.inputs)[0]] == []


@pytest.mark.parametrize("sources", [(), ("2001:db8::1/128",)])
def test_no_cluster_is_declared_without_an_ipv4_source(name, fake, sources):
    with pytest.raises(ConfigError) as caught:
        declare(name, fake, plan(name, access_api=sources))
    assert caught.value.where == "spec.access.api"
    assert fake.cluster is None


def test_plugin_waits_for_the_upgrade_of_a_pool_as_long_as_sloth_does(name, fake):
    (service, cloud), waits = plugins(name), {}

    def program():
        pulumi.runtime.register_stack_transformation(lambda args: waits.update({args.name: args.opts.custom_timeouts}))
        service.declare(cloud, plan(name))

    strict.run(fake, program)
    pools = ["work1", *(["cluster"] if service.inner_pool else [])]
    assert {waits[each].update for each in pools} == {"21600s"} and service.patience == 21600


def test_cluster_of_another_tool_with_the_same_name_is_foreign(name, fake):
    declare(name, fake, plan(name))
    fake.make_balancer("web")
    for item in fake.items.values():
        for values in (item.inputs, item.outputs):
            values.update({key: "" for key in ("description", "displayName") if key in values})
            for marks in (values.get("tags", {}), values.get("resourceLabels", {})):
                marks.pop("sloth:cluster", None), marks.pop("sloth-cluster", None)
    seen = survey(name, fake)
    assert (seen.cluster, seen.leaked) == (None, ())
    assert [item.cluster_id for item in claimed(fake, seen)] == [FOREIGN_ID]


def test_versions_on_offer_come_newest_first_with_dates(name, fake):
    service, cloud = plugins(name)
    offer = strict.run(fake, lambda: service.offered(cloud, spec(name)))
    assert [*offer] == ["1.37", "1.36", "1.35", "1.34"]
    assert offer["1.36"] and all(offer[minor] == service.support[minor] for minor in offer.keys() & service.support.keys())


@only("aks", "eks")
def test_minor_in_extended_support_is_shown_with_its_end_and_the_higher_fee(name):
    support = find_service_support(plugins(name)[0], spec(name, **_settings(support="extended")), "1.34")
    assert support.is_ending and support.fee == 0.60


@only("eks")
def test_sweep_stays_in_the_clusters_vpc_and_keeps_volumes(name, fake):
    declare(name, fake, plan(name))
    balancers = {item.id for item in fake.make_balancer("web")}
    tags = {"kubernetes.io/cluster/shop": "owned"}
    fake.put(aws.GROUP, "sg-elsewhere", vpcId="vpc-other", tags=tags)
    fake.put(aws.VOLUME, "vol-1", tags=tags)
    fake.delete(eks.POOL, "shop:work1")
    fake.delete(eks.CLUSTER, "shop")
    seen = survey(name, fake)
    assert {each.id for each in seen.leaked} == {*balancers, "sg-shop", fake.all(eks.INTERFACE)[0].id}
    assert [each.id for each in claimed(fake, seen) if each.external] == ["vol-1"]


@only("gke")
def test_sweep_takes_only_kubernetes_rules_of_the_clusters_network(name, fake):
    declare(name, fake, plan(name))
    network = fake.all(gcp.NETWORK)[0].id
    fake.make_balancer("web")
    fake.put_rule("from-the-office", network)
    fake.put(gke.ENDPOINTS, "hybrid", name="hybrid", zone=ZONES[name][0], network=f"{network}-2")
    fake.put_rule("k8s-fw-other", f"{network}-2")
    assert survey(name, fake).leaked == ()
    fake.delete(fake.cluster_type, fake.cluster.id)
    assert {each.name for each in survey(name, fake).leaked} == {"k8s-0a1b2c3d-node-http-hc", "k8s-fw-l7--web", "k8s1-web"}


@only("gke")
@pytest.mark.parametrize(("size", "architecture"), [("n4-standard-2", "amd64"), ("c4a-standard-2", "arm64")])
def test_newest_machines_get_a_disk_that_fits_and_no_taint(name, fake, monkeypatch, size, architecture):
    monkeypatch.setitem(fake.rules, gke.POOL, replace(fake.rules[gke.POOL], known={}))
    declare(name, fake, plan(name, pool(name, size=size, architecture=architecture)))
    assert [node["taints"] for node in fake.nodes().values()] == [[], []]


@only("eks", "gke")
def test_longest_names_fit(name, fake):
    declare(name, fake, plan(name, cluster="a" * 40))
    assert fake.cluster["name"] == "a" * 40


def _pool(name, index=0, /, **changes):
    pools = [*spec(name).pools]
    pools[index] = replace(pools[index], **changes)
    return {"pools": tuple(pools)}


def _settings(**options):
    return {"kubernetes": KubernetesSpec(options=options)}


REFUSED = [
    *((name, {"access": AccessSpec(api=(cidr,))}, "spec.access.api") for name in ZONES for cidr in ("::/0", "10.1.0.0/16")),
    ("eks", {"access": AccessSpec(api=tuple(f"203.0.113.{n}/32" for n in range(41)))}, "spec.access.api"),
    ("eks", {"network": NetworkSpec(pods="10.50.0.0/16")}, "spec.network.pods"),
    ("eks", {"network": NetworkSpec(services="10.43.0.0/25")}, "spec.network.services"),
    ("eks", {"network": NetworkSpec(services="100.64.0.0/16")}, "spec.network.services"),
    ("eks", {"providers": {"aws": {"network": "10.120.0.0/22"}}}, "spec.providers.aws.network"),
    ("eks", _pool("eks", taints=("a:NoSchedule",)), "spec.pools"),
    ("eks", _pool("eks", labels={"web": ""}), "spec.pools[work].labels"),
    ("gke", {"name": "1shop"}, "metadata.name"),
    ("gke", _pool("gke", name="1work"), "spec.pools[1work].name"),
    ("gke", _pool("gke", count=3, options={"location": [*ZONES["gke"]]}), "spec.pools[work].count"),
    ("gke", _settings(channel="rapid", support="extended"), "spec.kubernetes.channel"),
    ("aks", _pool("aks", name="far-work"), "spec.pools[far-work].name"),
    ("aks", _pool("aks", 1, options={"spot": True}), "spec.pools[system].spot"),
    ("aks", _pool("aks", 1, taints=("a:NoSchedule",)), "spec.pools[system].taints"),
    ("aks", _pool("aks", 1, count=0), "spec.pools[system].count"),
    ("aks", _settings(tier="free", support="extended"), "spec.kubernetes.tier"),
    ("aks", {"providers": {"azure": {"diskType": "Premium_LRS"}}}, "spec.providers.azure.diskType"),
    ("aks", {"network": NetworkSpec(services="10.64.0.0/12")}, "spec.network.services"),
    ("aks", {"network": NetworkSpec(services="172.31.0.0/16")}, "spec.network.services"),
    ("aks", {"network": NetworkSpec(pods="172.16.0.0/12")}, "spec.network.pods"),
]


@pytest.mark.parametrize(("name", "changes", "where"), REFUSED)
def test_check_names_the_field_that_the_cloud_would_refuse(name, changes, where):
    service = plugins(name)[0]
    assert service.check(spec(name)) == []
    assert [problem.where for problem in service.check(spec(name, **changes))] == [where]
