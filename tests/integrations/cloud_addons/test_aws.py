"""The real controller manager and CSI driver of AWS, against moto."""

import boto3
import pytest
from moto.elb.models import ELBBackend

from tests.integrations.cloud_addons.controllers import NODE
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
