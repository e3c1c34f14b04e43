"""The addons of clouds in one cluster over several of them, and the autoscaler's objects."""

import json
from dataclasses import replace

import pytest

from sloth import registry
from sloth.addon_manager.list_stored_secret_references import list_stored_secrets
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.artifacts.mirror_layout import Variant
from sloth.config.default_addons import with_defaults
from sloth.kube import Client
from sloth.kube.wire import Request, ok
from sloth.model.cloud_plugin_types import Catalogue, Size
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.saved_cluster_state import Record
from sloth.operations.autoscaler.grpc_messages import get_message_class
from sloth.operations.autoscaler.node_template import build_node_template
from sloth.phases.machines.create import build_node
from sloth.phases.plan_node_changes import plan_node_changes
from sloth.pulumi.assign_servers_to_stacks import build_placement_settings
from tests.unit.autoscaler import test_spec
from tests.unit.autoscaler.test_spec import problems, spec_of

COVERS = ("sloth/operations/autoscaler/grpc_messages.py", "sloth/operations/autoscaler/node_template.py")

ID, REF = "00000000-0000-0000-0000-000000000001", {"env": "CLUSTER_TOKEN"}
VALUES = {
    "hcloud": {"token": REF},
    "aws": {"accessKeyId": REF, "secretAccessKey": REF},
    "gcp": {"credentials": REF},
    "azure": {"clientSecret": REF, "clientId": ID, "tenantId": ID, "subscriptionId": ID},
    "digitalocean": {"token": REF},
}


def addon_spec(name, **values):
    project = {"project": "shop-1234"} if name == "gcp-ccm" else {}
    return {"name": name, "values": {**VALUES.get(name.rpartition("-")[0], {}), **project, **values}}


def text(*addons, clouds=VALUES, prefixes=("shop-",), **more):
    pools = [{"name": "cp", "role": "control-plane", "provider": "hcloud"}]
    pools += [{"name": prefix + name, "role": "worker", "provider": name} for name in clouds for prefix in prefixes]
    spec = {"providers": {name: registry.provider(name).example for name in VALUES}, "pools": pools, "addons": addons, **more}
    return json.dumps({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}, "spec": spec})


def cluster_of(given, network="net-1"):
    spec, record = with_defaults(spec_of(given), None), Record(cluster="shop")
    planned = plan_node_changes(spec, record)
    where = {"address": "", "private": "", "network": network, "running": True, "region": "r"}
    nodes = []
    for lease in planned.leases:
        name = lease.name if build_placement_settings(spec, lease.pool).get("sameName") else f"shop-{lease.name}"
        nodes.append(build_node(lease, registry.provider(lease.provider).machine(lease.name, f"{name}/" * 9, **where), spec))
    return Cluster(spec=spec, record=record, plan=planned, nodes=tuple(nodes))


def rendered(cluster, **how):
    """Addon -> objects."""
    found = {}
    for each in chosen(cluster.spec, "1.36"):
        images = tuple(Variant(need=need, origin="upstream").artifact(sha256="", size=0) for need in each.needs())
        found[each.name] = each.at(cluster).objects(Delivery(artifacts=images), **how)
    return found


def of(objects, *kinds):
    return [each for each in objects if each["kind"] in kinds]


@pytest.mark.parametrize("ccm", VALUES)
def test_each_stays_at_its_cloud_and_none_can_touch_a_node(ccm):
    names = [f"{ccm}-ccm", *(f"{cloud}-csi" for cloud in VALUES)]
    cluster = cluster_of(text(*map(addon_spec, names)))
    addons = rendered(cluster)
    keys = [(x["kind"], x["metadata"].get("namespace"), x["metadata"]["name"]) for own in addons.values() for x in own]
    assert len(keys) == len(set(keys))
    for name in names:
        cloud = name.partition("-")[0]
        for each in of(addons[name], "Deployment", "DaemonSet"):
            pod = each["spec"]["template"]["spec"]
            assert {x.lease.provider for x in cluster.nodes if pod["nodeSelector"].items() <= x.labels.items()} == {cloud}
            assert (
                ("credentials" in json.dumps(pod)) is (f"namespace={name}" in json.dumps(pod)) is (each["kind"] == "Deployment")
            )
        rules = [rule for role in of(addons[name], "ClusterRole") for rule in role["rules"] if "nodes" in rule["resources"]]
        assert {verb for rule in rules for verb in rule["verbs"]} == {"get", "list", "watch"}
        for each in of(addons[name], "StorageClass"):
            plugin, (term,) = registry.provider(cloud), each["allowedTopologies"][0]["matchLabelExpressions"]
            assert each["provisioner"] == plugin.kubernetes["driver"], "`down` finds volumes by it"
            assert term["key"] in plugin.kubernetes["locationLabels"].split(), "a pool can grow from zero for a claim"
            assert term["values"] == [plugin.example["location"]]
    assert '"--controllers=service-lb-controller"' in json.dumps(addons[names[0]])
    targets = [x.name for x in cluster.workers if "node.kubernetes.io/exclude-from-external-load-balancers" not in x.labels]
    assert targets == [f"shop-{ccm}-1"]


@pytest.mark.parametrize("cloud", ["gcp", "azure"])
def test_a_machine_without_its_nodes_name_is_no_target(cloud):
    cluster = cluster_of(text(addon_spec(f"{cloud}-ccm"), clouds=[cloud], prefixes=("shop-", "old-")))
    excluded = [x.name for x in cluster.workers if "node.kubernetes.io/exclude-from-external-load-balancers" in x.labels]
    assert excluded == [f"old-{cloud}-1"]


@pytest.mark.parametrize(
    ("addons", "default"),
    [
        ([addon_spec("aws-ccm")], "local-path"),
        ([addon_spec("hcloud-csi"), addon_spec("aws-csi")], "hcloud-volumes"),
        ([addon_spec("hcloud-csi"), addon_spec("aws-csi", default=True)], "aws-gp3"),
        ([addon_spec("hcloud-csi", default=False)], "local-path"),
        ([addon_spec("hcloud-csi"), addon_spec("local-path", default=True)], "local-path"),
    ],
)
def test_one_class_is_the_default(addons, default):
    classes = [x["metadata"] for own in rendered(cluster_of(text(*addons))).values() for x in of(own, "StorageClass")]
    assert [x["name"] for x in classes if x["annotations"]["storageclass.kubernetes.io/is-default-class"] == "true"] == [default]


@pytest.mark.parametrize(
    ("addons", "more", "why"),
    [
        ([addon_spec("aws-ccm"), addon_spec("hcloud-ccm")], {}, "do the same"),
        ([addon_spec("aws-csi", default=True), addon_spec("gcp-csi", default=True)], {}, "would each have the default"),
        ([addon_spec("gcp-ccm")], {"prefixes": [""]}, "name begins with `shop-`"),
        ([addon_spec("azure-ccm")], {"prefixes": ["", "shop-"]}, "would have the same names"),
        (["azure-csi"], {}, "has no clientSecret, clientId, tenantId, subscriptionId"),
        ([addon_spec("hcloud-csi", token="plain")], {}, "token"),
        ([addon_spec("hcloud-ccm")], {"clouds": ["aws"]}, "needs a worker that stays at hcloud"),
        ([addon_spec("hcloud-ccm")], {"kubernetes": {"distribution": "k3s"}}, "servicelb"),
        ([addon_spec("hcloud-csi")], {"kubernetes": {"distribution": "k3s"}}, "local-storage"),
    ],
)
def test_it_is_refused(addons, more, why):
    assert why in problems(text(*addons, **more))


def test_a_plan_names_references_but_no_arguments_of_commands():
    (each,) = chosen(spec_of(text(addon_spec("aws-csi", secretAccessKey={"command": ["pass", "aws"]}))), "1.36")
    assert [x["source"] for x in list_stored_secrets([each])] == ["env CLUSTER_TOKEN", "command pass"]


@pytest.mark.kube
def test_pod_security_admits_the_autoscalers_pods(real_server):
    masked = json.dumps(rendered(cluster_of(test_spec.SPEC))["autoscaler"])
    objects = json.loads(masked.replace("***", "value"))  # the client refuses to write masks
    with Client(real_server.connection) as client:
        (space,) = of(objects, "Namespace")
        client.create({**space, "metadata": {**space["metadata"], "name": "scaler-pods"}})
        for name in ("default", "cluster-autoscaler"):
            client.apply({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}}, "scaler-pods")
        pods = [
            {**x, "apiVersion": "v1", "kind": "Pod", "spec": x["spec"]["template"]["spec"]} for x in of(objects, "Deployment")
        ]
        for each in (*pods, *of(objects, "Deployment", "Service", "Secret")):
            client.create({**each, "metadata": {"name": each["metadata"]["name"]}}, "scaler-pods", dry_run=True)
        client.delete("namespaces", "scaler-pods")
    assert len(pods) == 2


@pytest.mark.kube
def test_kubernetes_reads_the_template_of_a_pool_as_a_node(real_server):
    spec = spec_of(test_spec.SPEC)
    pool = replace(spec.pool("work"), taints=("gpu=a:NoSchedule",), kubelet={"kubeReserved": {"cpu": "250m"}, "maxPods": 50})
    catalogue = Catalogue(locations=frozenset(), images={}, sizes={"cx23": Size(name="cx23", cpus=2, memory=4096)})
    assert build_node_template(spec, pool, None) is None
    raw = get_message_class("Node")(**build_node_template(spec, pool, catalogue)).SerializeToString()
    # runtime.Unknown of apimachinery: the type, and the object in field 2.
    body = b"k8s\0\n\n\n\x02v1\x12\x04Node" + get_message_class("Template")(nodeBytes=raw).SerializeToString()
    request = Request(
        "POST", "/api/v1/nodes", (("dryRun", "All"),), {"Content-Type": "application/vnd.kubernetes.protobuf"}, body
    )
    with Client(real_server.connection) as client:
        node = json.loads(ok(client.send(request), request).body)
    assert node["status"]["allocatable"] == {"cpu": "1750m", "memory": "3668Mi", "pods": "50", "ephemeral-storage": "15Gi"}
    assert node["metadata"]["labels"].items() >= {"sloth.dev/pool": "work", "csi.hetzner.cloud/location": "fsn1"}.items()
    assert {"key": "gpu", "value": "a", "effect": "NoSchedule"} in node["spec"]["taints"]


@pytest.mark.parametrize(("given", "used"), [("", "shop-gcp-1"), ("other-project", "other-project")])
def test_gcp_ccm_takes_the_project_of_the_nodes_unless_it_has_one(given, used):
    cluster = cluster_of(text(addon_spec("gcp-ccm", project=given)))
    assert cluster.node("shop-gcp-1").machine.provider_id.startswith("gce://shop-gcp-1/")
    (config,) = of(rendered(cluster)["gcp-ccm"], "ConfigMap")
    assert f"project-id = {used}\n" in config["data"]["gcp.conf"]
