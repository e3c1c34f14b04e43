"""The real controller manager of AWS with the addon's flags and rights, between a real API server and moto."""

import os
import subprocess
from contextlib import ExitStack
from types import SimpleNamespace

import boto3
import pytest
from moto.elb.models import ELBBackend

from sloth.artifacts.build_from_source.go_build import _PLAIN
from sloth.catalogue.folder import sources
from sloth.kube import Client
from tests.e2e.cluster import eventually
from tests.kube.addons.programs import Programs
from tests.kube.addons.test_clouds import cluster_of, of, rendered, text, wish
from tests.kube.real import RealKube
from tests.tools import cache
from tests.unit.state.aws_server import AwsServer

REGION, ZONE = "eu-central-1", "eu-central-1a"


def build(folder):
    words = ["go", "build", "-trimpath", _PLAIN, "-buildvcs=false", "-ldflags=-s -w", "-o", f"{folder}/", "tool"]
    subprocess.run(words, cwd=sources() / "clouds", env={**os.environ, "CGO_ENABLED": "0"}, check=True)


def machine(ec2):
    """A network and an instance as providers/aws declares them; their ids."""
    vpc = ec2.create_vpc(CidrBlock="10.120.0.0/16")["Vpc"]["VpcId"]
    subnet = ec2.create_subnet(VpcId=vpc, CidrBlock="10.120.0.0/21", AvailabilityZone=ZONE)["Subnet"]["SubnetId"]
    gateway = ec2.create_internet_gateway()["InternetGateway"]["InternetGatewayId"]
    table = ec2.create_route_table(VpcId=vpc)["RouteTable"]["RouteTableId"]
    ec2.create_route(RouteTableId=table, DestinationCidrBlock="0.0.0.0/0", GatewayId=gateway)
    ec2.associate_route_table(RouteTableId=table, SubnetId=subnet)
    group = ec2.create_security_group(GroupName="shop-nodes", Description="nodes", VpcId=vpc)["GroupId"]
    image = ec2.describe_images()["Images"][0]["ImageId"]
    (made,) = ec2.run_instances(ImageId=image, MinCount=1, MaxCount=1, SubnetId=subnet, SecurityGroupIds=[group])["Instances"]
    ec2.create_tags(Resources=[made["InstanceId"]], Tags=[{"Key": "kubernetes.io/cluster/shop", "Value": "shared"}])
    return vpc, group, made["InstanceId"]


@pytest.fixture(autouse=True)
def health_checks(monkeypatch):
    """A new Classic Load Balancer has a health check (`ensureLoadBalancerHealthCheck` relies on it); in moto it has none."""
    create = ELBBackend.create_load_balancer

    def checked(backend, name, **more):
        made = create(backend, name, **more)
        backend.configure_health_check(name, 5, 10, 2, 30, "TCP:80")
        return made

    monkeypatch.setattr(ELBBackend, "create_load_balancer", checked)


@pytest.fixture
def stack():
    with ExitStack() as made:
        yield made


def start(objects, kubeconfig, url, folder, stack):
    """Run the pod's program, with every endpoint of AWS at `url`."""
    (box,) = of(objects, "Deployment")[0]["spec"]["template"]["spec"]["containers"]
    (folder / "aws.conf").write_text(of(objects, "ConfigMap")[0]["data"]["aws.conf"])
    env = {**{x["name"]: x["value"] for x in box["env"]}, **of(objects, "Secret")[0]["stringData"], "HOME": str(folder)}
    assert env["AWS_EC2_METADATA_DISABLED"] == "true"
    env |= dict.fromkeys(("AWS_ENDPOINT_URL", "AWS_EC2_METADATA_SERVICE_ENDPOINT", "HTTPS_PROXY", "HTTP_PROXY"), url)
    program = cache("aws-ccm-v1.36.2", build) / box["command"][0].removeprefix("/bin/")
    words = [word.replace("/etc/cloud", str(folder)) for word in box["args"]]
    log = stack.enter_context((folder / "controller.log").open("w"))
    process = subprocess.Popen([program, *words, f"--kubeconfig={kubeconfig}"], env=env, stdout=log, stderr=log)
    stack.enter_context(process)
    stack.callback(process.kill)


def test_aws_ccm_creates_and_deletes_a_load_balancer_and_leaves_nodes_alone(tmp_path, monkeypatch, stack):
    monkeypatch.setenv("CLUSTER_TOKEN", "testing")
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    cloud, server = AwsServer(), RealKube(tmp_path)
    stack.callback(server.stop)
    cloud.start()
    stack.callback(cloud.stop)
    session = boto3.Session("testing", "testing", region_name=REGION)
    ec2, elb = (session.client(name, endpoint_url=cloud.url) for name in ("ec2", "elb"))
    vpc, group, instance = machine(ec2)
    objects = rendered(cluster_of(text(wish("aws-ccm")), vpc), secrets=True)["aws-ccm"]
    client = stack.enter_context(Client(server.connection))
    for each in objects:
        client.apply(each)
    # None is Ready: those are the nodes that the node-lifecycle controller deletes if its cloud does not know them.
    ids = {
        "aws-1": f"aws:///{ZONE}/{instance}",
        "gone-1": f"aws:///{ZONE}/i-0123456789abcdef0",
        "far-1": "hcloud://7",
        "own-1": "",
    }
    for name, ident in ids.items():
        client.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": {"providerID": ident}})
    nodes = list(client.list("nodes"))
    kubeconfig = Programs.kubeconfig(SimpleNamespace(server=server, folder=tmp_path), client, "aws-ccm/controller")
    start(objects, kubeconfig, cloud.url, tmp_path, stack)
    said = (tmp_path / "controller.log").read_text
    spec = {"type": "LoadBalancer", "ports": [{"port": 80, "nodePort": 30080}]}
    client.create({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": spec}, "default")

    def published():
        assert client.get("services", "web", "default")["status"]["loadBalancer"], said()[-3000:]

    def deleted():
        assert [x["metadata"]["name"] for x in client.list("services", "default")] == ["kubernetes"], said()[-3000:]

    eventually(published)
    (balancer,) = elb.describe_load_balancers()["LoadBalancerDescriptions"]
    assert balancer["Instances"] == [{"InstanceId": instance}]
    assert balancer["ListenerDescriptions"][0]["Listener"]["InstancePort"] == 30080
    assert ec2.describe_security_groups(GroupIds=[group])["SecurityGroups"][0]["IpPermissions"] == []
    assert client.get("leases", "aws-ccm", "aws-ccm")["spec"]["holderIdentity"]
    client.delete("services", "web", "default")
    eventually(deleted)
    assert elb.describe_load_balancers()["LoadBalancerDescriptions"] == []
    assert list(client.list("nodes")) == nodes
    assert '"cloud-node-lifecycle-controller" is disabled' in said()
    assert "forbidden" not in said()
