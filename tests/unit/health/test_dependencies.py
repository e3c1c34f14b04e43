"""The line that says which nodes an application depends on, and the addresses that sloth advises for its domain."""

from dataclasses import replace

import pytest

from sloth.addon_manager.locate_ingress_controller import list_dns_targets, list_site_addresses
from sloth.applications.pod_placement import with_dns_targets
from sloth.applications.render import COMPONENT, build_pod_selector
from sloth.health.applications.single_points_of_failure import describe_dependencies, find_dependencies, predict_dependencies
from sloth.model.spec import AddonSpec
from sloth.runtime.app_node_dependency_report import _find_dns_dependency
from tests.assistant.clusters import HOST, node, pod, snapshot
from tests.unit.autoscaler.test_kept_nodes import SCALED, SPOT, make_cluster

COVERS = (
    "sloth/health/applications/single_points_of_failure.py",
    "sloth/runtime/app_node_dependency_report.py",
    "sloth/addon_manager/choose_nodes_for_dns_records.py",
)
SPEC = make_cluster({}).spec


def labelled(item, labels):
    item["metadata"]["labels"] |= labels
    return item


def mount(claim):
    return {"volumes": [{"persistentVolumeClaim": {"claimName": claim}}]}


def site(number, **spec):
    return labelled(pod(f"shop/shop-{number}", f"work-{number}", **spec), {**build_pod_selector("shop"), COMPONENT: "web"})


def volume(claim, on):
    where = {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": HOST, "operator": "In", "values": [on]}]}]}}
    return {"kind": "PersistentVolume", "spec": {"claimRef": {"namespace": "shop", "name": claim}, "nodeAffinity": where}}


def database(on):
    server = pod("shop/shop-db-0", on, owner="StatefulSet", **mount("shop-db"))
    return labelled(server, {"sloth.dev/postgres": "shop-db"}), volume("shop-db", on)


def replicas(*numbers):
    return [labelled(pod(f"shop/shop-db-{n}", f"work-{n}", owner="Cluster"), {"cnpg.io/cluster": "shop-db"}) for n in numbers]


def make_entry(**values):
    return AddonSpec(name="shop", use="app", namespace="shop", values={"domain": "shop.example.com", **values})


def describe(*objects, row_loss=None, **values):
    cluster = snapshot(*(node(f"work-{n}") for n in (1, 2, 3)), *objects)
    found = find_dependencies(replace(SPEC, addons=(make_entry(**values),)), cluster)
    return describe_dependencies("shop", found["shop"], row_loss=row_loss) if found else None


def test_single_database_is_named_with_its_loss_and_the_edit():
    assert describe(site(1), site(2), *database("work-2"), database="postgres", row_loss=45) == (
        "shop is down if work-2 fails (database), which loses up to 45 s of rows; to avoid that, set `database: {replicas: 3}`"
    )


@pytest.mark.parametrize(
    ("on", "nodes"),
    [("work-1", "work-1 fails (database and files)"), ("work-2", "work-2 or work-1 fails (database on work-2, files on work-1)")],
)
def test_every_node_with_data_is_named(on, nodes):
    objects = site(1, **mount("shop-data")), volume("shop-data", "work-1"), *database(on)
    assert describe(*objects, database="postgres", volume="/uploads") == (
        f"shop is down if {nodes}, which loses the rows and files that no backup has yet; "
        "to avoid that, set `database: {replicas: 3}`, and set `bucket: garage` in place of `volume`"
    )


def test_volume_on_a_cloud_disk_loses_nothing():
    assert describe(site(1, **mount("shop-data")), volume="/uploads").startswith("shop is down if work-1 fails (files); ")


def test_only_pod_returns_unless_no_node_has_room():
    assert describe(site(1)) == "shop is down until it has moved if work-1 fails (only pod); to avoid that, set `replicas: 2`"
    assert describe(site(1), pod("other/a-1", "work-2", "4"), pod("other/a-2", "work-3", "4")).startswith("shop is down if")


def test_replicated_database_depends_on_no_node_while_it_has_three_servers():
    common, values = (site(1), site(2), *database("work-3")), {"database": {"replicas": 3}}
    assert describe(*common, *replicas(1, 2, 3), **values) == "shop keeps running if any one node fails"
    assert describe(*common, *replicas(1, 3), **values).startswith("shop is down if work-1 or work-3 fails (database")


def test_garage_is_a_dependency_while_one_of_its_pods_is_missing():
    garage = [pod(f"garage/garage-{n}", f"work-{n}", owner="StatefulSet") for n in (1, 2, 3)]
    assert "keeps running" in describe(site(1), site(2), *garage, bucket="garage")
    assert "work-1 or work-2 fails (bucket" in describe(site(1), site(2), *garage[:2], bucket="garage")


def test_single_traefik_is_a_dependency():
    of_k3s = labelled(pod("kube-system/bundled-1", "work-3"), {"app.kubernetes.io/name": "traefik"})
    for proxy in (pod("kube-system/traefik-1", "work-3", owner="DaemonSet"), of_k3s):
        assert "work-3 fails (Traefik)" in describe(site(1), site(2), proxy)


def test_nothing_is_promised_without_a_ready_site_or_database():
    assert describe() is None and describe(site(1), site(2), database="postgres") is None


def test_plan_predicts_the_line_from_the_entry():
    def predict(entry):
        return describe_dependencies("shop", predict_dependencies(entry, replace(SPEC, addons=(entry,))))

    assert predict(make_entry(database="postgres", volume="/a")).startswith("shop is down if the node of its database or files")
    assert "`replicas: 2`" in predict(make_entry())
    assert "keeps running" in predict(replace(make_entry(database={"replicas": 3}), default_replicas=2))


@pytest.mark.parametrize(
    ("pools", "values", "numbers"),
    [
        ([{}, SPOT, SCALED, {}], {}, [1, 4]),
        ([SCALED, SCALED], {}, [1]),
        ([{}, {}], {"nodes": {"sloth.dev/pool": "p2"}}, [2]),
        ([{}, {}], {"loadBalancer": True}, []),
        ([{}, {}], {"address": "198.51.100.1"}, []),
    ],
)
def test_every_lasting_node_with_traefik_is_advised(pools, values, numbers):
    assert list_site_addresses(make_cluster(*pools, **values)) == [f"192.0.2.{n}" for n in numbers]


def test_domain_that_leads_to_one_of_several_nodes_is_a_dependency():
    cluster = make_cluster({}, {})
    (found,) = _find_dns_dependency(["192.0.2.2"], cluster)
    assert (found.node, found.edit) == (cluster.workers[1].name, "add DNS records for 192.0.2.1")
    assert not any(_find_dns_dependency(each, cluster) for each in ([], ["192.0.2.1", "192.0.2.2"], ["198.51.100.1"]))


def test_external_dns_gets_all_addresses_unless_a_patch_has_chosen():
    cluster, key = make_cluster({}, {}), "external-dns.kubernetes.io/target"
    assert not list_dns_targets(make_entry(), cluster)
    spec = replace(cluster.spec, addons=(*cluster.spec.addons, AddonSpec(name="external-dns")))
    ingresses = [{"kind": "Ingress", "metadata": meta} for meta in ({}, {"annotations": {key: "own"}})]
    found = with_dns_targets(ingresses, list_dns_targets(make_entry(), replace(cluster, spec=spec)))
    assert [each["metadata"]["annotations"][key] for each in found] == ["192.0.2.1,192.0.2.2", "own"]
