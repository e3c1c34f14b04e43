"""The real controller manager and CSI driver of AWS, against moto."""

import io
import json

import boto3
import pytest
from moto.elb.models import ELBBackend
from moto.iam.aws_managed_policies import aws_managed_policies_data
from moto.server import DomainDispatcherApplication
from typer.testing import CliRunner
from werkzeug import Request

from sloth.cli.main import app
from tests.clouds.test_rights import policy
from tests.e2e.cluster import eventually
from tests.integrations.cloud_addons.controllers import EXCLUDED, NODE
from tests.kube.addons.test_clouds import cluster_of, of, rendered
from tests.providers.aws.protocol import parse_call
from tests.providers.aws.rights import needed_rights
from tests.unit.state.aws_server import serving

REGION, ZONE = "eu-central-1", "eu-central-1a"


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


def list_role_actions(cluster):
    """The actions that the first policy of the control plane's role allows, according to moto's copy of that policy."""
    name = cluster.spec.pool("control").options["policies"][0].rpartition("/")[2]
    statements = json.loads(aws_managed_policies_data)[name]["Document"]["Statement"]
    actions = [statement["Action"] for statement in statements if statement["Effect"] == "Allow"]
    return {action for each in actions for action in ([each] if isinstance(each, str) else each)}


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
def rights(monkeypatch):
    """The actions of IAM that the program's requests have needed."""
    needed, dispatch = set(), DomainDispatcherApplication.__call__

    def record(application, environ, start):
        if "aws-sdk-go" in environ.get("HTTP_USER_AGENT", ""):
            copy = {**environ, "wsgi.input": io.BytesIO(environ["wsgi.input"].getvalue())}
            needed.update(needed_rights(parse_call(Request(copy))))
        return dispatch(application, environ, start)

    monkeypatch.setattr(DomainDispatcherApplication, "__call__", record)
    return needed


@pytest.fixture
def aws(stack):
    """The environment of the program, and clients for EC2 and ELB."""
    url, session = stack.enter_context(serving()).url, boto3.Session("testing", "testing", region_name=REGION)
    return {"AWS_ENDPOINT_URL": url}, *(session.client(name, endpoint_url=url) for name in ("ec2", "elb"))


@pytest.mark.parametrize("addon", ["aws-ccm"])
def test_a_load_balancer_is_created_and_deleted(aws, controllers):
    env, ec2, elb = aws
    vpc, group, instance = machine(ec2)
    controllers.node(NODE, f"aws:///{ZONE}/{instance}", {})
    controllers.node("gone-1", f"aws:///{ZONE}/i-0123456789abcdef0", {})
    controllers.start(env, vpc)
    with controllers.load_balancer():
        (balancer,) = elb.describe_load_balancers()["LoadBalancerDescriptions"]
        assert balancer["Instances"] == [{"InstanceId": instance}]
        assert balancer["ListenerDescriptions"][0]["Listener"]["InstancePort"] == 30080
        assert ec2.describe_security_groups(GroupIds=[group])["SecurityGroups"][0]["IpPermissions"] == []
    assert elb.describe_load_balancers()["LoadBalancerDescriptions"] == []


@pytest.mark.parametrize("addon", ["aws-ccm"])
def test_the_documented_policy_allows_the_life_of_the_balancer_of_init(aws, controllers, rights):
    env, ec2, elb = aws
    vpc, _, instance = machine(ec2)
    controllers.node(NODE, f"aws:///{ZONE}/{instance}", {})
    controllers.start(env, vpc)
    client = controllers.client

    def expect(action):
        def check():
            assert action in rights, controllers.said()[-3000:]

        eventually(check, timeout=60)

    first = cluster_of(CliRunner().invoke(app, ["init", "shop", "--provider", "aws"]).stdout)
    (service,) = of(rendered(first)["traefik"], "Service")
    client.apply(service)
    client.wait("services", "traefik", "kube-system", seconds=60)
    (balancer,) = elb.describe_load_balancers()["LoadBalancerDescriptions"]
    assert balancer["Instances"] == [{"InstanceId": instance}]
    assert [each["PolicyNames"] for each in balancer["BackendServerDescriptions"]] == [["k8s-proxyprotocol-enabled"]] * 2
    attributes = elb.describe_load_balancer_attributes(LoadBalancerName=balancer["LoadBalancerName"])["LoadBalancerAttributes"]
    assert attributes["ConnectionDraining"] == {"Enabled": True, "Timeout": 300}
    assert attributes["CrossZoneLoadBalancing"] == {"Enabled": True}
    service["spec"]["ports"][0]["port"] = 8080
    client.apply(service)
    expect("elasticloadbalancing:CreateLoadBalancerListeners")
    client.patch("nodes", NODE, {"metadata": {"labels": EXCLUDED}})
    expect("elasticloadbalancing:DeregisterInstancesFromLoadBalancer")
    client.delete("services", "traefik", "kube-system")
    client.wait("services", "traefik", "kube-system", until="delete", seconds=60)
    assert elb.describe_load_balancers()["LoadBalancerDescriptions"] == []
    allows = policy("aws")
    assert sorted(right for right in rights if not allows(right)) == []
    assert sorted(rights - list_role_actions(first)) == []


@pytest.mark.parametrize("addon", ["aws-csi"])
def test_a_volume_is_created_attached_and_deleted(aws, controllers):
    env, ec2, _ = aws
    vpc, _, instance = machine(ec2)
    ours = [{"Name": "tag:kubernetes.io/cluster/shop", "Values": ["owned"]}]
    controllers.start(env, vpc)
    with controllers.volume(instance, ZONE):
        (volume,) = ec2.describe_volumes(Filters=ours)["Volumes"]
        assert (volume["VolumeType"], volume["Encrypted"], volume["Attachments"][0]["InstanceId"]) == ("gp3", True, instance)
    assert ec2.describe_volumes(Filters=ours)["Volumes"] == []
