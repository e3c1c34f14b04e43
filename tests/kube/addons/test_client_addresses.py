"""The cloud's load balancer and Traefik agree on the PROXY protocol."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from typer.testing import CliRunner

from sloth import registry
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.artifacts.mirror_layout import Variant
from sloth.cli.main import app
from sloth.errors import ConfigError
from sloth.model.node_binary_and_image_types import Delivery
from tests.cli.test_init_file import IDS
from tests.kube.addons.test_clouds import addon_spec, cluster_of, of, rendered, text
from tests.unit.autoscaler.test_spec import spec_of

HETZNER = "load-balancer.hetzner.cloud/uses-proxyprotocol"
DRAINING = {
    "service.beta.kubernetes.io/aws-load-balancer-connection-draining-enabled": "true",
    "service.beta.kubernetes.io/aws-load-balancer-connection-draining-timeout": "300",
    "service.beta.kubernetes.io/aws-load-balancer-cross-zone-load-balancing-enabled": "true",
}
ANNOTATIONS = {
    "hcloud": {HETZNER: "true"},
    "aws": {"service.beta.kubernetes.io/aws-load-balancer-proxy-protocol": "*", **DRAINING},
    "digitalocean": {"service.beta.kubernetes.io/do-loadbalancer-enable-proxy-protocol": "true"},
    "gcp": None,
    "azure": None,
}
DIRECT = {"loadBalancer": True, "externalTrafficPolicy": "Local"}


def list_proxy_arguments(objects):
    (container,) = of(objects, "DaemonSet")[0]["spec"]["template"]["spec"]["containers"]
    return [word for word in container["args"] if "proxyProtocol" in word]


@pytest.mark.parametrize("cloud", ANNOTATIONS)
def test_a_first_spec_sets_both_ends_and_gets_cloud_volumes(cloud):
    cluster = cluster_of(CliRunner().invoke(app, ["init", "shop", "--provider", cloud], env=IDS).stdout)
    addons, plugin = rendered(cluster), registry.provider(cloud)
    (service,) = of(addons["traefik"], "Service")
    assert (service["metadata"].get("annotations"), service["spec"]["externalTrafficPolicy"]) == (ANNOTATIONS[cloud], "Local")
    trusted = [f"--entryPoints.{name}.proxyProtocol.trustedIPs={plugin.cidr(cluster.spec)}" for name in ("web", "websecure")]
    assert list_proxy_arguments(addons["traefik"]) == (trusted if ANNOTATIONS[cloud] else [])
    classes = [item for objects in addons.values() for item in of(objects, "StorageClass")]
    defaults = [item["provisioner"] for item in classes if "true" in item["metadata"].get("annotations", {}).values()]
    assert defaults == [plugin.kubernetes["driver"]]


@pytest.mark.parametrize(("how", "expected"), [("--template eks", DRAINING), ("--template gke", None), ("--provider aws", None)])
def test_of_clusters_without_a_controllers_addon_only_eks_drains_connections(how, expected):
    first = spec_of(CliRunner().invoke(app, f"init shop {how}", env=IDS).stdout)
    (traefik,) = chosen(replace(first, addons=spec_of(text(addon_spec("traefik", **DIRECT))).addons), "1.36")
    images = tuple(Variant(need=need, origin="upstream").artifact(sha256="", size=0) for need in traefik.needs())
    assert of(traefik.objects(Delivery(artifacts=images)), "Service")[0]["metadata"].get("annotations") == expected


def test_an_older_vpc_is_trusted_with_the_range_that_it_has_kept():
    cluster = cluster_of(CliRunner().invoke(app, ["init", "shop", "--provider", "digitalocean"]).stdout)
    nodes = tuple(replace(node, machine=replace(node.machine, private_address="10.150.0.2")) for node in cluster.nodes)
    arguments = list_proxy_arguments(rendered(replace(cluster, nodes=nodes))["traefik"])
    assert {word.partition("=")[2] for word in arguments} == {"10.150.0.0/16"}


@pytest.mark.kube
@pytest.mark.parametrize(("manager", "expected"), [(None, None), ("kubectl", None), ("sloth", {HETZNER: "false"})])
def test_without_the_value_only_sloths_own_annotation_is_turned_off(admin, manager, expected):
    cluster = cluster_of(text(addon_spec("hcloud-ccm"), addon_spec("traefik", **DIRECT)))
    traefik = next(each for each in chosen(cluster.spec, "1.36") if each.name == "traefik").at(cluster)
    images = tuple(Variant(need=need, origin="upstream").artifact(sha256="", size=0) for need in traefik.needs())
    (service,) = of(traefik.objects(Delivery(artifacts=images)), "Service")
    service["metadata"]["annotations"] = {HETZNER: "true"} if manager else {}
    admin.apply(service, manager=manager or admin.manager)
    try:
        objects = traefik.build_installation(
            Delivery(artifacts=images), "", SimpleNamespace(secret=str, seal=None, replaced=None)
        ).objects(admin)
    finally:
        admin.delete("services", "traefik", "kube-system")
    assert of(objects, "Service")[0]["metadata"].get("annotations") == expected
    assert list_proxy_arguments(objects) == []


@pytest.mark.parametrize(
    ("other", "values"),
    [("hcloud-csi", DIRECT), ("gcp-ccm", DIRECT), *(("hcloud-ccm", {name: value}) for name, value in DIRECT.items())],
)
def test_the_value_is_refused_where_it_would_have_no_effect(other, values):
    with pytest.raises(ConfigError, match=r"PROXY protocol|proxyProtocol"):
        cluster_of(text(addon_spec(other), addon_spec("traefik", proxyProtocol=True, **values)))


def patch_daemon_set(**spec):
    return {"patches": [{"kind": "DaemonSet", "name": "traefik", "patch": {"spec": spec}}]}


SSH_PORT = {"containers": [{"name": "traefik", "ports": [{"containerPort": 2222, "hostPort": 2222}]}]}
HOSTS = [{"name": "a", "role": "control-plane", "provider": "ssh", "hosts": [{"name": "a", "address": "192.0.2.1"}]}]
RANGES = {"kind": "Service", "name": "traefik", "patch": {"spec": {"loadBalancerSourceRanges": ["192.0.2.0/26"]}}}


@pytest.mark.parametrize(
    ("entry", "spec", "ports", "surges"),
    [
        ({}, {}, set(), True),
        ({"patches": [RANGES]}, {}, set(), True),
        ({}, {"access": {"ports": [8080]}}, set(), True),
        ({}, {"access": {"ports": [443]}}, {80, 443}, False),
        ({}, {"pools": HOSTS}, {80, 443}, False),
        ({"values": {}}, {}, {80, 443}, False),
        ({"values": {**DIRECT, "address": "192.0.2.1"}}, {}, {80, 443}, False),
        (patch_daemon_set(template={"spec": SSH_PORT}), {}, {2222}, False),
        (patch_daemon_set(template={"spec": {"hostNetwork": True}}), {}, set(), False),
        (patch_daemon_set(updateStrategy={"type": "OnDelete"}), {}, set(), False),
    ],
)
def test_a_new_pod_starts_first_unless_the_nodes_ports_are_in_use(entry, spec, ports, surges):
    (traefik,) = chosen(spec_of(text(addon_spec("traefik", **DIRECT) | entry, **spec)), "1.36")
    images = tuple(Variant(need=need, origin="upstream").artifact(sha256="", size=0) for need in traefik.needs())
    found = of(traefik.objects(Delivery(artifacts=images)), "DaemonSet")[0]["spec"]
    assert {port["hostPort"] for port in found["template"]["spec"]["containers"][0]["ports"] if "hostPort" in port} == ports
    assert ("rollingUpdate" in found.get("updateStrategy", {})) == surges
