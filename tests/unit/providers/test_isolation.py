"""Existing networks and identities at Google, Azure and Hetzner: refusals, the nodes' filter, and addons without keys."""

import json
from dataclasses import replace

import pytest

from sloth import registry
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.clouds.user_data import render_user_data
from sloth.errors import ConfigError
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Put
from sloth.phases.addons.apply import Addons
from sloth.phases.addons.keyless import skip_addons_lacking_identity
from sloth.phases.apply_custom_host_setup import SetUpNewHosts
from sloth.phases.completion_marker import digest_steps
from sloth.phases.hosts.install_cloud_packet_filter import cloud_filter_steps
from sloth.phases.hosts.update_nat_rule import nat_steps
from sloth.phases.machines.create import build_machine_request
from sloth.pulumi.assign_servers_to_stacks import build_placement_settings
from tests.kube.addons.test_clouds import addon_spec, cluster_of, of, rendered
from tests.unit.autoscaler.test_spec import problems

COVERS = (
    "sloth/phases/hosts/install_cloud_packet_filter.py",
    "sloth/phases/addons/keyless.py",
    "sloth/clouds/user_data.py",
    "sloth/phases/apply_custom_host_setup.py",
)

EXISTING = {
    "gcp": {"network": "company", "subnet": "apps", "project": "host-project"},
    "azure": {"resourceGroup": "networks", "network": "company", "subnet": "apps"},
    "hcloud": {"network": "company", "subnet": "10.20.1.0/24"},
}
BASTION = {"bastion": {"address": "192.0.2.9", "user": "jump"}}


def text(cloud, existing=(), options=BASTION, **more):
    """Write a spec of private nodes, whose control plane has an identity where the cloud has such."""
    plugin = registry.provider(cloud)
    pools = [{"name": "control", "role": "control-plane"}, {"name": "shop-web", "role": "worker"}]
    if field := plugin.role_field:
        pools[0][field] = plugin.options_schema()["pool"]["properties"][field]["examples"][0]
    provider = {**plugin.example, "network": "10.20.0.0/16", "existing": EXISTING[cloud] | dict(existing), **options}
    pools = [{**pool, "provider": cloud, "public": False} for pool in pools]
    spec = {"providers": {cloud: provider}, "access": {"ssh": ["10.20.0.5/32"]}, "pools": pools, **more}
    return json.dumps({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}, "spec": spec})


def placed(cloud, **more):
    cluster = cluster_of(text(cloud, **more))
    placements = {node.name: build_placement_settings(cluster.spec, node.lease.pool) for node in cluster.nodes}
    return replace(cluster, record=cluster.record.with_placements(cloud, placements))


def script_of(cluster, node):
    return "".join(step.content for step in cloud_filter_steps(cluster.node(node), cluster) if isinstance(step, Put))


AKS = {"kubernetes": {"distribution": "aks"}, "access": {}, "pools": [{"name": "system", "role": "worker", "provider": "azure"}]}
EBPF = {"name": "cilium", "values": {"chart": {"kubeProxyReplacement": True}}}
AUTOSCALER = {"name": "autoscaler", "values": {"image": "example.com/sloth:1", "environment": {"file": "env"}}}


@pytest.mark.parametrize(
    ("cloud", "changes", "why"),
    [
        *((cloud, {"network": {"cni": "none"}}, "packet filter") for cloud in EXISTING),
        ("gcp", {"network": {"cni": "cilium", "kubeProxy": {"enabled": False}}}, "packet filter"),
        ("gcp", {"network": {"cni": "cilium"}, "addons": [EBPF]}, "packet filter"),
        ("hcloud", {"addons": [addon_spec("hcloud-ccm")]}, "from their neighbours"),
        ("hcloud", {"existing": {"balancerSubnet": "0.0.0.0/0"}}, "is no subnet"),
        ("hcloud", {"existing": {"subnet": "10.20.999.0/24"}}, "is no subnet"),
        ("azure", {"existing": {"resourceGroup": "Shop-Group"}}, "goes with the cluster"),
        ("azure", {"options": {"login": "cli"}, "addons": [AUTOSCALER]}, "cannot use the login"),
        ("azure", {"options": {}, **AKS}, "needs an identity"),
    ],
)
def test_a_spec_is_refused(cloud, changes, why):
    assert why in problems(text(cloud, **changes))


@pytest.mark.parametrize("cloud", ["azure", "hcloud"])
def test_a_public_node_does_not_replace_the_bastion(cloud):
    assert "need a bastion" in problems(text(cloud, options={}).replace('"public": false', '"public": true', 1))


@pytest.mark.parametrize("cloud", ["gcp", "azure"])
def test_the_filter_follows_the_machines_identity_and_not_the_spec(cloud):
    cluster = placed(cloud)
    cluster = replace(cluster, spec=replace(cluster.spec, pools=tuple(replace(pool, options={}) for pool in cluster.spec.pools)))
    assert "ip daddr { 169.254.169.254" in script_of(cluster, "control-1")
    assert script_of(cluster, "shop-web-1") == ""


def test_only_an_existing_network_at_hetzner_is_filtered_and_only_an_own_one_forwarded():
    shared = placed("hcloud")
    for cluster in (shared, replace(shared, spec=replace(shared.spec, providers={}))):
        public = replace(build_machine_request(cluster.nodes[0].lease, cluster), placement={"public": True})
        boot = render_user_data(public, way_out=registry.provider("hcloud").way_out(cluster.spec)).reveal()
        assert ("10.20.0.5/32 tcp dport 22 accept" in script_of(cluster, "shop-web-1")) == (cluster is shared)
        assert ("masquerade" in boot) == (cluster is not shared)


@pytest.mark.parametrize(("is_own", "is_public"), [(True, True), (True, False), (False, True)])
def test_a_node_that_forwards_gets_the_current_nat_rule_once(is_own, is_public):
    cluster = placed("hcloud")
    node, spec = cluster.nodes[0], replace(cluster.spec, providers={}) if is_own else cluster.spec
    cluster = replace(cluster, spec=spec, record=cluster.record.with_placements("hcloud", {node.name: {"public": is_public}}))
    steps = nat_steps(node, cluster)
    assert bool(steps) == (is_own and is_public)
    facts = Facts(values={"stamp.nat": f"{digest_steps(steps[1:-1])} ok"})
    assert nat_steps(node, replace(cluster, facts={node.name: facts})) == []


def test_the_filter_is_installed_again_only_if_it_was_lost():
    cluster = placed("hcloud")
    node = cluster.nodes[0]
    guard, _, *steps, _ = cloud_filter_steps(node, cluster)
    assert "bastion" in guard.title
    for state in ("", "lost"):
        facts = Facts(values={"stamp.filter": f"{digest_steps(steps)} ok", "filter": state})
        assert bool(cloud_filter_steps(node, replace(cluster, facts={node.name: facts}))) == bool(state)


def test_the_filter_comes_before_packages_that_may_listen():
    cluster = placed("hcloud", host={"packages": ["nfs-common"]})
    first = next(SetUpNewHosts(tools=None).run(cluster))
    for node in cluster.nodes:
        assert next(first.scripts[node.name]) == cloud_filter_steps(node, cluster)


def test_a_controller_keeps_its_key_until_its_machines_have_the_identity():
    new = replace(placed("gcp", addons=[{"name": "gcp-csi", "values": {"pool": "control"}}]), version="1.36")
    assert list(skip_addons_lacking_identity(chosen(new.spec, new.version), new, insist=True)) == []
    old = replace(new, record=new.record.with_placements("gcp", {"control-1": {"pool": "control"}}))
    phase = Addons(seal=None, fetcher=None, only=["gcp-csi"])
    [warning] = phase.run(old)
    assert "missing on control-1" in warning.text
    with pytest.raises(ConfigError, match="missing on control-1"):
        list(replace(phase, insist=True).run(old))


def keyless(name):
    addon = addon_spec(name, pool="control")
    addon["values"] = {key: value for key, value in addon["values"].items() if isinstance(value, str)}
    return rendered(cluster_of(text(name.partition("-")[0], addons=[addon])))[name]


@pytest.mark.parametrize("name", ["gcp-ccm", "gcp-csi", "azure-ccm", "azure-csi"])
def test_a_controller_without_a_key_runs_where_the_identity_is(name):
    objects = keyless(name)
    pod = of(objects, "Deployment")[0]["spec"]["template"]["spec"]
    assert of(objects, "Secret") == []
    assert "credentials" not in json.dumps(pod).lower()
    assert (pod["hostNetwork"], pod["nodeSelector"]["sloth.dev/pool"]) == (True, "control")
    assert of(objects, "Namespace")[0]["metadata"]["labels"]["pod-security.kubernetes.io/enforce"] == "privileged"


def test_controllers_know_the_existing_network():
    azure = json.loads(of(keyless("azure-ccm"), "ConfigMap")[0]["data"]["azure.json"])
    assert [azure[key] for key in ("vnetResourceGroup", "vnetName", "subnetName")] == list(EXISTING["azure"].values())
    assert (azure["useManagedIdentityExtension"], azure["userAssignedIdentityID"]) == (True, azure["aadClientId"])
    google = of(keyless("gcp-ccm"), "ConfigMap")[0]["data"]["gcp.conf"].splitlines()
    assert {"network-name = company", "subnetwork-name = apps", "network-project-id = host-project"} <= set(google)
    cluster = cluster_of(text("hcloud", {"balancerSubnet": "10.20.2.0/24"}, addons=[addon_spec("hcloud-ccm")]))
    [box] = of(rendered(cluster)["hcloud-ccm"], "Deployment")[0]["spec"]["template"]["spec"]["containers"]
    assert [each["value"] for each in box["env"][:2]] == ["company", "10.20.2.0/24"]
