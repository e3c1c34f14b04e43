"""Nodes at AWS, judged by the real provider."""

from tests.providers.aws.api import Aws
from tests.providers.aws.rights import policy_with_dns
from tests.providers.aws.strangers import ZONE
from tests.providers.life import HERE, Life


def change_settings(bed):
    """Change several things in one run, because the provider's pauses make runs slow."""
    Life.changes["access"](bed)
    bed.spec["access"]["ports"] = [80]
    bed.spec["network"]["dns"]["ttl"] = 60
    bed.pool("work")["volumes"][0]["size"] = "30Gi"


class TestLife(Life):
    name = "aws"
    stand_in = Aws
    documented_rights = staticmethod(policy_with_dns)
    spec = {
        "providers": {"aws": {"size": "m7i.large", "location": ["eu-central-1b", "eu-central-1c"]}},
        "kubernetes": {"api": {"loadBalancer": "provider", "hostname": f"api.{ZONE}"}},
        "network": {"dns": {"provider": "aws", "zone": ZONE}},
        "access": {"ssh": HERE, "api": HERE, "ports": [443, {"port": 3478, "protocol": "udp", "from": HERE}]},
        "pools": [
            {"name": "control", "role": "control-plane", "provider": "aws", "count": 1},
            {
                "name": "work",
                "role": "worker",
                "provider": "aws",
                "count": 1,
                "size": "m7g.large",
                "spot": True,
                "public": False,
                "volumes": [{"name": "data", "size": "20Gi", "mount": "/data"}],
            },
        ],
    }
    changes = {"labels": Life.changes["labels"], "settings": change_settings}
    lost = ("control-1", "work-1", "work-1-data")
    optional_rights = {"ec2:GetInstanceUefiData"}  # asked for while it reads an image

    def test_up_closes_a_firewall_that_was_opened_by_hand(self, bed):
        ec2 = bed.api.client("ec2")
        ours = [{"Name": "group-name", "Values": ["shop-nodes"]}]
        [group] = ec2.describe_security_groups(Filters=ours)["SecurityGroups"]
        ec2.authorize_security_group_ingress(
            GroupId=group["GroupId"], IpProtocol="tcp", FromPort=22, ToPort=22, CidrIp="0.0.0.0/0"
        )
        bed.up()
        assert ec2.describe_security_groups(Filters=ours)["SecurityGroups"] == [group]
        assert bed.adapter.changes == [("update", "nodes")]

    def test_the_balancer_follows_control_planes_into_a_new_zone(self, bed):
        bed.pool("control")["count"] = 3
        bed.up()
        balancers = bed.api.client("elbv2").describe_load_balancers()["LoadBalancers"]
        [balancer] = [item for item in balancers if item["LoadBalancerArn"] not in bed.initial_inventory]
        assert {zone["ZoneName"] for zone in balancer["AvailabilityZones"]} == {"eu-central-1b", "eu-central-1c"}
        assert not bed.applied("delete")

    def test_a_missing_right_is_named(self, bed, monkeypatch):
        monkeypatch.setattr(bed.api, "allows", lambda right: right != "tag:GetResources")
        monkeypatch.setattr(bed.api, "refused", set())
        done = bed.sloth("up", "--yes", code=None)
        assert "tag:GetResources" in str(done.answer["errors"])
        assert bed.adapter.changes == []
