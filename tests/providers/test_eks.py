"""EKS, judged by the real provider."""

from tests.providers.aws.api import Aws
from tests.providers.aws.strangers import to_pairs
from tests.providers.life import HERE, Life


class TestLife(Life):
    name = "eks"
    stand_in = Aws
    spec = {
        "providers": {"aws": {"size": "m7i.large", "location": ["eu-central-1b", "eu-central-1c"]}},
        "kubernetes": {"distribution": "eks", "version": "1.35"},
        "access": {"api": HERE},
        "pools": [
            {"name": "system", "role": "worker", "provider": "aws", "count": 2},
            {
                "name": "work",
                "role": "worker",
                "provider": "aws",
                "count": 2,
                "size": "m7g.large",
                "spot": True,
                "public": False,
                "taints": ["batch=yes:NoSchedule"],
            },
        ],
    }
    changes = {
        **Life.changes,
        "pool": lambda bed: bed.pool("work").update(labels={"tier": "batch"}, taints=["night=yes:NoExecute"]),
    }
    lost = ("work1", "nodes-role")
    warnings = ("managed_policy_arns is deprecated",)  # sloth never declares it; an imported role has it among its inputs

    def test_finally_down_leaves_the_account_as_it_was(self, bed):
        """Also delete what the cluster's controllers have left in its VPC."""
        ec2 = bed.api.client("ec2")
        subnet = ec2.describe_subnets(Filters=[{"Name": "tag:sloth:cluster", "Values": ["shop"]}])["Subnets"][0]
        owned = to_pairs({"kubernetes.io/cluster/shop": "owned"})
        group = ec2.create_security_group(VpcId=subnet["VpcId"], GroupName="service", Description="service")
        ec2.create_tags(Resources=[group["GroupId"]], Tags=owned)
        interface = ec2.create_network_interface(SubnetId=subnet["SubnetId"])["NetworkInterface"]["NetworkInterfaceId"]
        ec2.create_tags(Resources=[interface], Tags=to_pairs({"cluster.k8s.amazonaws.com/name": "shop"}))
        elb = bed.api.client("elbv2")
        elb.create_load_balancer(Name="service", Type="network", Subnets=[subnet["SubnetId"]], Tags=owned)
        elb.create_target_group(Name="service", Protocol="TCP", Port=80, VpcId=subnet["VpcId"], Tags=owned)
        super().test_finally_down_leaves_the_account_as_it_was(bed)
        assert interface not in bed.api.ec2.backend.enis
