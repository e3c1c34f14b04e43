"""Existing networks, bastions and roles: what a spec may say, how sloth logs in, and what the addons get."""

import json
import re
from contextlib import closing
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth import registry
from sloth.addon_manager.choose_nodes_for_dns_records import choose_ingress_node
from sloth.clouds.track_node_cloud_permissions import firewalls_by_pool, roles_by_pool, with_roles
from sloth.cluster.controller_resources import find_cloud_resources
from sloth.cluster.up_and_plan_requirements import UP
from sloth.errors import ConfigError, ConnectError
from sloth.model.saved_cluster_state import Record
from sloth.phases.kubernetes.immutable_fields import refuse_immutable_changes
from sloth.phases.machines.publish_api_dns_name import _find_dns_targets
from sloth.runtime.build_ssh_logins import build_node_login
from tests.clouds.test_rights import PAGES
from tests.kube.addons.test_clouds import cluster_of, of, rendered
from tests.unit.autoscaler.test_spec import problems, spec_of
from tests.unit.ssh.ssh_server import Server, host_key, line
from tests.unit.ssh.test_connect import connected

COVERS = (
    "sloth/phases/kubernetes/immutable_fields.py",
    "sloth/config/rules/cloud_access_and_dns_checks.py",
    "sloth/cluster/controller_resources.py",
    "sloth/phases/machines/publish_api_dns_name.py",
)

POLICY = "arn:aws:iam::123456789012:policy/read"
EXISTING = {"vpc": "vpc-01", "subnets": ["subnet-01"]}
BASTION = {"address": "198.51.100.9", "user": "jump"}
PRIVATE = {"provider": "aws", "public": False}
CONTROL = {"name": "control", "role": "control-plane", **PRIVATE}
WORK = {"name": "work", "role": "worker", **PRIVATE, "policies": [POLICY]}
BURST = {**WORK, "name": "burst", "autoscale": {"min": 0, "max": 3}, "taints": ["batch=yes:NoSchedule"]}
ACCOUNT = {"namespace": "shop", "serviceAccount": "billing"}
IDENTITY = {**ACCOUNT, "policies": [POLICY]}
IN_A_POD = {"name": "autoscaler", "values": {"image": "sloth:1", "environment": {"env": "LINES"}}}


def nodes(aws=None, **fields):
    """Write a spec with private nodes. An option that is None is left out."""
    options = {**registry.provider("aws").example, "network": "10.20.0.0/16", "existing": EXISTING, "bastion": BASTION}
    options = {key: value for key, value in (options | (aws or {})).items() if value}
    access = {"ssh": ["10.20.0.5/32"], "api": ["198.51.100.0/24"]}
    spec = {"providers": {"aws": options}, "access": access, "pools": [CONTROL, WORK], **fields}
    return json.dumps({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}, "spec": spec})


def eks(*identities, aws=None, **fields):
    kubernetes = {"distribution": "eks", "identities": identities}
    return nodes({"bastion": None, **(aws or {})}, **{"kubernetes": kubernetes, "access": {}, "pools": [WORK], **fields})


def keyless(name="aws-csi", pool="work", **values):
    return [{"name": name, "values": {"pool": pool, **values}}]


REFUSED = {
    "`existing` needs `network`": nodes({"network": None}),
    "overlaps": nodes({"network": "10.42.0.0/16"}),
    "cannot be reached": nodes({"bastion": None}),
    "no route into a network": nodes({"existing": None}),
    "would block the bastion": nodes(access={"ssh": ["auto", "198.51.100.9/32", "fd00::/8"]}),
    "no SSH agent": nodes(pools=[CONTROL, BURST], addons=[IN_A_POD]),
    "which has none": nodes(addons=keyless(pool="control")),
    "a node of pool `other`": nodes(addons=keyless(pool="other")),
    "both a key and the role": nodes(addons=keyless(accessKeyId={"env": "KEY"})),
    "has no accessKeyId": nodes(addons=["aws-csi"]),
    "only pools of Amazon EKS": nodes(addons=["eks-autoscaler"]),
    "no SSH login": eks(aws={"bastion": BASTION}),
    "either `policies` or `role`": eks(ACCOUNT),
    "billing has a role already": eks(IDENTITY, IDENTITY),
    "controller-sa has a role already": eks({**IDENTITY, "namespace": "kube-system", "serviceAccount": "ebs-csi-controller-sa"}),
    "needs its addon": eks(pools=[WORK, BURST]),
    "no pool to scale": eks(addons=["eks-autoscaler"]),
    "scaled by eks-autoscaler": eks(pools=[WORK, BURST], addons=[IN_A_POD]),
    "would give pool idle a node": eks(pools=[WORK, BURST, {**WORK, "name": "idle", "count": 0}], addons=["eks-autoscaler"]),
}


@pytest.mark.parametrize("why", REFUSED)
def test_a_spec_that_cannot_work_is_refused(why):
    assert why in problems(REFUSED[why])


@pytest.mark.parametrize("distribution", ["kubeadm", "k3s", "rke2"])
def test_all_nodes_can_be_private_behind_a_balancer(distribution):
    spec = spec_of(nodes(kubernetes={"distribution": distribution, "api": {"loadBalancer": "provider"}}))
    assert not any(pool.options["public"] for pool in spec.pools)


def test_the_vpc_of_eks_may_have_the_addresses_that_pods_have_elsewhere():
    assert spec_of(eks(aws={"network": "10.42.0.0/16"})).providers["aws"]["existing"]["vpc"] == "vpc-01"


@pytest.mark.parametrize(("before", "now"), [(None, EXISTING), (EXISTING, None), (EXISTING, {**EXISTING, "vpc": "vpc-02"})])
def test_a_cluster_cannot_move_to_another_network(before, now):
    old, new = (json.loads(nodes({"existing": value})) for value in (before, now))
    record = Record(cluster="shop", document=old).with_placements("aws", {"control-1": {}}).with_node("control-1", joined=True)
    with pytest.raises(ConfigError, match=r"aws\.existing.* is immutable"):
        refuse_immutable_changes(record, new, registry.distribution("kubeadm"), UP)


def test_only_a_private_node_is_reached_through_the_bastion_and_only_with_its_host_key(tmp_path, monkeypatch):
    def connect(private_address, bastion_key):
        given = {"address": "127.0.0.1", "port": bastion.port, "user": "tester", "key": {"env": "KEY"}}
        cluster = cluster_of(nodes({"bastion": {**given, "hostKey": line(bastion_key)}}))
        node = cluster.nodes[0]
        machine = replace(node.machine, address="127.0.0.1", private_address=private_address, port=server.port, user="tester")
        login = build_node_login(
            replace(node, machine=machine), Record(cluster="shop", ssh_key=server.user_key.private), cluster.spec
        )
        connected(replace(login, host_keys=server.login().host_keys))

    with closing(Server(tmp_path)) as server, closing(Server(tmp_path)) as bastion:
        monkeypatch.setenv("KEY", bastion.user_key.private.reveal())
        connect("127.0.0.2", bastion.keys[0])
        assert bastion.connections == 0
        connect("127.0.0.1", bastion.keys[0])
        assert bastion.connections == 1
        reached = server.connections
        with pytest.raises(ConnectError):
            connect("127.0.0.1", host_key())
        assert server.connections == reached


def test_no_address_behind_a_bastion_is_published():
    cluster = cluster_of(nodes(pools=[{**CONTROL, "count": 3}]))
    named = tuple(replace(node, machine=replace(node.machine, address=node.name)) for node in cluster.nodes)
    placements = {node.name: {"public": node.name == "control-3"} for node in named}
    cluster = replace(cluster, nodes=named, record=cluster.record.with_placements("aws", placements))
    assert choose_ingress_node(cluster, {}).name == "control-3"
    with pytest.raises(StopIteration) as end:
        next(_find_dns_targets(cluster))
    assert end.value.value == ("control-3",)


def test_a_role_outlasts_its_pool_until_the_last_node_is_gone():
    cloud, without_pool = registry.provider("aws"), spec_of(nodes(pools=[CONTROL]))
    plain = Record(cluster="shop").with_placements("aws", {"work-1": {"pool": "work"}})
    record = with_roles(with_roles(plain, spec_of(nodes())), without_pool)
    assert list(roles_by_pool(cloud, without_pool, record.placements("aws"))["work"]) == [POLICY]
    assert roles_by_pool(cloud, without_pool, {}) == {}
    assert with_roles(record, spec_of(nodes(pools=[CONTROL, {**WORK, "policies": []}]))) == plain


def test_further_security_groups_outlast_their_pool_until_the_last_node_is_gone():
    cloud, without_pool = registry.provider("aws"), spec_of(nodes(pools=[CONTROL]))
    spec = spec_of(nodes({"securityGroups": ["sg-01"]}, pools=[CONTROL, {**WORK, "securityGroups": ["sg-02", "sg-01"]}]))
    assert firewalls_by_pool(cloud, spec, {}) == {"control": ["sg-01"], "work": ["sg-01", "sg-02"]}
    record = with_roles(
        with_roles(Record(cluster="shop").with_placements("aws", {"work-1": {"pool": "work"}}), spec), without_pool
    )
    assert list(firewalls_by_pool(cloud, without_pool, record.placements("aws"))["work"]) == ["sg-01", "sg-02"]


def test_down_releases_the_security_groups_of_its_own_services_only():
    def release(cluster, uid):
        meta = {"namespace": "kube-system", "name": "my-web-shop", "uid": uid, "finalizers": ["cleanup"]}
        listed = {"services": [{"metadata": meta, "spec": {"type": "LoadBalancer"}}]}
        client = SimpleNamespace(each=lambda kind, *_: listed.get(kind, []), resource=str, look_up=lambda _: [None])
        return find_cloud_resources((), client, cluster=cluster).released

    balancer, classic, network = release("shop", "12-34")
    assert (balancer, classic) == ("a1234", "k8s-elb-a1234")
    assert re.fullmatch("k8s-kubesyst-mywebsho-[0-9a-f]{10}", network)
    assert network not in (*release("shop", "56-78"), *release("other", "12-34"))


@pytest.mark.parametrize("name", ["aws-ccm", "aws-csi"])
def test_a_controller_without_a_key_runs_on_the_hosts_that_have_the_role(name):
    objects = rendered(cluster_of(nodes(pools=[CONTROL, {**WORK, "taints": ["infra=yes:NoExecute"]}], addons=keyless(name))))[
        name
    ]
    pod = of(objects, "Deployment")[0]["spec"]["template"]["spec"]
    assert "credentials" not in json.dumps(objects)
    assert pod["hostNetwork"] is True
    assert pod["nodeSelector"]["sloth.dev/pool"] == "work"
    assert {"key": "infra", "operator": "Exists", "effect": "NoExecute"} in pod["tolerations"]
    assert {"name": "AWS_EC2_METADATA_DISABLED", "value": "false"} in pod["containers"][0]["env"]
    assert of(objects, "Namespace")[0]["metadata"]["labels"]["pod-security.kubernetes.io/enforce"] == "privileged"
    assert ("DisableSecurityGroupIngress = false" in json.dumps(objects)) is (name == "aws-ccm")


def test_the_autoscaler_of_eks_knows_its_cluster_and_has_the_account_with_the_role():
    cluster = replace(cluster_of(nodes()), spec=spec_of(eks(pools=[WORK, BURST], addons=["eks-autoscaler"])))
    [deployment] = of(rendered(cluster)["eks-autoscaler"], "Deployment")
    pod = deployment["spec"]["template"]["spec"]
    assert {"name": "AWS_REGION", "value": "eu-central-1"} in pod["containers"][0]["env"]
    assert "--node-group-auto-discovery=asg:tag=eks:cluster-name=shop" in pod["containers"][0]["args"]
    account = {"namespace": deployment["metadata"]["namespace"], "serviceAccount": pod["serviceAccountName"]}
    assert "has a role already" in problems(eks({**IDENTITY, **account}))


def test_the_documented_policy_gives_roles_rights_only_within_the_boundary():
    guide = (PAGES.parent / "aws-iam.md").read_text()
    statements = [item for block in re.findall(r"```json\n(.*?)```", guide, re.S) for item in json.loads(block)["Statement"]]
    allowed = {action: item for item in statements if item["Effect"] == "Allow" for action in item["Action"] if "iam:" in action}
    assert "iam:CreateRole" in allowed
    assert "iam:DeleteRolePermissionsBoundary" not in allowed
    for action, statement in allowed.items():
        assert "*" not in action
        assert statement["Resource"].endswith("/shop-eu-central-1-*")
        if re.match("iam:(Attach|Put|Update|CreateRole|CreatePolicy)", action):
            assert "iam:PermissionsBoundary" in statement["Condition"]["StringEquals"]
