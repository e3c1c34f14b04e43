"""Drift and refusals at AWS, judged by the real provider. The cluster has no balancer, for which the provider waits long."""

import shutil

import pytest

from tests.clouds.test_rights import policy
from tests.providers.aws.api import Aws
from tests.providers.bed import open_bed
from tests.providers.life import HERE


@pytest.fixture(scope="module")
def bed(tmp_path_factory):
    with open_bed(tmp_path_factory.mktemp("aws"), Aws, policy("aws")) as bed:
        bed.spec = {
            "providers": {"aws": {"size": "m7i.large", "location": "eu-central-1b"}},
            "access": {"ssh": HERE, "api": HERE},
            "pools": [{"name": "control", "role": "control-plane", "provider": "aws", "count": 1}],
        }
        bed.up()
        yield bed


def test_a_cluster_that_the_state_lost_is_imported_whole(bed):
    """The provider cannot read a key pair's public key, and would replace it."""
    bed.lose_state("network", "key", "spread")
    bed.up()
    assert not bed.applied("create")
    assert not bed.applied("delete")


def test_up_undoes_changes_by_hand_but_keeps_an_added_route(bed):
    ec2 = bed.api.client("ec2")
    group = bed.api.find_named("nodes", "sg-")
    table = bed.api.find_named("public", "rtb-")
    instance = bed.api.find_named("control-1", "i-")
    gateway = bed.api.find_named("internet", "igw-")["InternetGatewayId"]
    ec2.authorize_security_group_ingress(GroupId=group["GroupId"], IpProtocol="tcp", FromPort=22, ToPort=22, CidrIp="0.0.0.0/0")
    ec2.create_route(RouteTableId=table["RouteTableId"], DestinationCidrBlock="192.0.2.0/24", GatewayId=gateway)
    ec2.delete_route(RouteTableId=table["RouteTableId"], DestinationCidrBlock="0.0.0.0/0")
    ec2.modify_instance_metadata_options(InstanceId=instance["InstanceId"], HttpTokens="optional", HttpPutResponseHopLimit=2)
    other = ec2.create_security_group(VpcId=group["VpcId"], GroupName="debug", Description="debug")
    ec2.modify_instance_attribute(InstanceId=instance["InstanceId"], Groups=[group["GroupId"], other["GroupId"]])

    bed.up()

    assert sorted(bed.adapter.changes) == [("update", "control-1"), ("update", "nodes"), ("update", "public")]
    assert bed.api.find_named("nodes", "sg-") == group
    routes = {route["DestinationCidrBlock"] for route in bed.api.find_named("public", "rtb-")["Routes"]}
    assert routes == {"0.0.0.0/0", "10.120.0.0/16", "192.0.2.0/24"}
    restored = bed.api.find_named("control-1", "i-")
    assert restored["SecurityGroups"] == instance["SecurityGroups"]
    assert restored["MetadataOptions"]["HttpTokens"] == "required"
    assert restored["MetadataOptions"]["HttpPutResponseHopLimit"] == 1
    assert "ec2:StopInstances" not in bed.api.calls
    ec2.delete_security_group(GroupId=other["GroupId"])


def test_a_sold_out_size_gives_way_to_the_next_after_ten_attempts(bed):
    bed.api.ec2.sold_out.add("c7i.large")
    bed.spec["pools"].append(
        {"name": "work", "role": "worker", "provider": "aws", "count": 1, "size": ["c7i.large", "m7i.large"]}
    )
    bed.up()
    assert bed.api.find_named("work-1", "i-")["InstanceType"] == "m7i.large"
    assert bed.adapter.config["maxRetries"] == bed.api.settings["maxRetries"]
    assert bed.api.calls.count("ec2:RunInstances") == 10 + 1


def test_a_terminated_instance_is_created_again(bed):
    old = bed.api.find_named("work-1", "i-")["InstanceId"]
    bed.api.ec2.sold_out.clear()
    bed.api.client("ec2").terminate_instances(InstanceIds=[old])
    bed.up()
    assert bed.adapter.changes == [("create", "work-1")]


def test_a_missing_right_is_named(bed, monkeypatch):
    monkeypatch.setattr(bed.api, "allows", lambda right: right != "tag:GetResources")
    done = bed.sloth("up", "--yes", code=None)
    assert "tag:GetResources" in str(done.answer["errors"])
    assert bed.adapter.changes == []


def test_down_without_a_record_is_not_misled_by_a_deleted_namesake(bed):
    bed.sloth("down", "--yes")
    bed.up()
    shutil.rmtree(bed.folder / "data")
    bed.sloth("down", "--force", "--yes")
    assert bed.api.inventory() == bed.initial_inventory
