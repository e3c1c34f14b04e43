"""What the account holds before sloth comes, and must hold unchanged afterwards."""

from tests.providers.aws.protocol import REGION

ZONE = "example.com"


def add_strangers(client, cluster: str) -> None:
    """Add another tool's cluster of the same name, another cluster of sloth's, and a zone that is in use."""
    _add_cluster(client, "namesake", {f"kubernetes.io/cluster/{cluster}": "owned", "Name": f"{cluster}-network"})
    _add_cluster(client, "neighbour", {"sloth:cluster": f"{cluster}-2", "sloth:node": "work-1", "Name": f"{cluster}-2-work-1"})
    zone = client("route53").create_hosted_zone(Name=ZONE, CallerReference="strangers")["HostedZone"]["Id"]
    record = {"Name": f"www.{ZONE}.", "Type": "A", "TTL": 60, "ResourceRecords": [{"Value": "203.0.113.1"}]}
    changes = [{"Action": "CREATE", "ResourceRecordSet": record}]
    client("route53").change_resource_record_sets(HostedZoneId=zone, ChangeBatch={"Changes": changes})


def to_pairs(tags: dict[str, str]) -> list[dict]:
    return [{"Key": key, "Value": value} for key, value in tags.items()]


def _add_cluster(client, name: str, tags: dict[str, str]) -> None:
    ec2 = client("ec2")
    vpc = ec2.create_vpc(CidrBlock="10.9.0.0/24")["Vpc"]["VpcId"]
    subnet = ec2.create_subnet(VpcId=vpc, CidrBlock="10.9.0.0/24", AvailabilityZone=f"{REGION}a")["Subnet"]["SubnetId"]
    group = ec2.create_security_group(VpcId=vpc, GroupName=name, Description=name)["GroupId"]
    volume = ec2.create_volume(AvailabilityZone=f"{REGION}a", Size=50)["VolumeId"]
    image = ec2.describe_images()["Images"][0]["ImageId"]
    instance = ec2.run_instances(ImageId=image, SubnetId=subnet, MinCount=1, MaxCount=1)["Instances"][0]["InstanceId"]
    ec2.create_tags(Resources=[vpc, subnet, group, volume, instance], Tags=to_pairs(tags))
    client("elbv2").create_load_balancer(Name=name, Type="network", Subnets=[subnet], Tags=to_pairs(tags))
