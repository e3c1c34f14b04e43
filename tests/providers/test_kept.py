"""What the account's owners set is no drift and outlasts an `up` with another change, judged by the real providers."""

import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from copy import deepcopy
from unittest.mock import patch

import pytest

from tests.clouds.test_kept import declare
from tests.providers import test_aks, test_aws, test_azure, test_eks, test_gcp, test_gke
from tests.providers.aws.protocol import ACCOUNT, REGION
from tests.providers.bed import open_bed
from tests.providers.console import Console, Reviving
from tests.providers.life import Life


def up_with_other_changes(bed, number):
    """Change the labels and who may reach the API, which updates nearly every resource."""
    bed.metadata["labels"] = {f"change-{number}": "yes"}
    bed.spec["access"]["api"] = [f"198.51.100.{number}/32"]
    done = bed.up()
    assert bed.applied("update")
    return done


def assert_no_drift(bed):
    plan = bed.sloth("plan").answer["data"]
    assert (plan["machines"], plan.get("drift", [])) == ([], []), bed.adapter.differences


class Kept:
    """One cluster. The tests of a subclass run first."""

    life: type[Life]
    at_least = 10  # properties that the stand-in holds
    lost: tuple[str, ...] = ()  # logical names of what a second round imports, with all that depends on it

    @pytest.fixture(scope="class")
    @classmethod
    def bed(cls, tmp_path_factory):
        with open_bed(tmp_path_factory.mktemp(cls.life.name), cls.life.stand_in, cls.life.documented_rights()) as bed:
            bed.spec = deepcopy(cls.life.spec)
            bed.up()
            yield bed

    @pytest.fixture
    def provider(self, bed):
        with ExitStack() as stack:
            yield Reviving(bed, stack)

    def test_finally_every_property_that_sloth_leaves_out_is_kept(self, bed, provider):
        items, marks = declare(self.life.name)
        needed = {item.token: marks[item.name].needed for item in items if item.name in marks}
        resources = {resource.token: resource for _, resource in sorted(bed.adapter.resources.items())}
        consoles = [Console(provider, resource, needed.get(token, ())) for token, resource in resources.items()]
        with patch.object(bed.api, "allows", lambda right: True), ThreadPoolExecutor(len(consoles)) as pool:
            list(pool.map(Console.set_all, consoles))
        held = [console.describe(path) for console in consoles for path in console.held]
        print(f"the stand-in holds {len(held)}:", *held)
        print("refused:", *(text for console in consoles for text in console.refusals), sep="\n")
        assert len(held) >= self.at_least
        for number, lost in enumerate([(), self.lost] if self.lost else [()], 2):
            if lost:
                bed.lose_state(*lost)
            up_with_other_changes(bed, number)
            undone = [path for console in consoles for path in console.find_undone()]
            plan = bed.sloth("plan").answer["data"]
            assert (undone, plan["machines"], plan.get("drift", [])) == ([], [], []), (lost, bed.adapter.differences)


class TestEks(Kept):
    life = test_eks.TestLife

    def test_protections_and_the_values_and_versions_of_addons_stay(self, bed):
        live = bed.api.eks.items[test_eks.CLUSTER]
        addons = {addon["addonName"]: addon for addon in bed.api.eks.list_items("addon", "shop")}
        settings = {
            "logging": {"clusterLogging": [{"types": ["audit"], "enabled": True}]},
            "encryptionConfig": [{"resources": ["secrets"], "provider": {"keyArn": "arn:aws:kms:eu-central-1:1:key/1"}}],
            "upgradePolicy": {"supportType": "EXTENDED"},
        }
        live.update(deepcopy(settings))
        live["resourcesVpcConfig"]["endpointPublicAccess"] = False
        addons["coredns"]["addonVersion"] = "v1.35.2-eksbuild.1"
        prefixes = {"env": {"ENABLE_PREFIX_DELEGATION": "true"}}
        addons["vpc-cni"]["configurationValues"] = json.dumps({"enableNetworkPolicy": "false", **prefixes})
        assert "vpcConfig.endpointPublicAccess of cluster" in up_with_other_changes(bed, 1).text
        bed.lose_state("cluster")
        assert "keeping" not in bed.up().text
        assert {key: live[key] for key in settings} == settings
        assert live["resourcesVpcConfig"]["endpointPublicAccess"] is False
        assert addons["coredns"]["addonVersion"] == "v1.35.2-eksbuild.1"
        assert json.loads(addons["vpc-cni"]["configurationValues"]) == {"enableNetworkPolicy": "true", **prefixes}

    def test_a_condition_in_a_trust_policy_stays_and_a_stranger_goes(self, bed):
        iam = bed.api.client("iam")
        name = f"shop-{REGION}-control"
        policy = iam.get_role(RoleName=name)["Role"]["AssumeRolePolicyDocument"]
        policy["Statement"][0]["Condition"] = {"StringEquals": {"aws:SourceAccount": ACCOUNT}}
        stranger = {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "arn:aws:iam::222222222222:root"}}
        opened = {**policy, "Statement": [*policy["Statement"], stranger]}
        iam.update_assume_role_policy(RoleName=name, PolicyDocument=json.dumps(opened))
        assert "assumeRolePolicy of control-role" in bed.up().text
        [statement] = iam.get_role(RoleName=name)["Role"]["AssumeRolePolicyDocument"]["Statement"]
        assert statement["Condition"] == policy["Statement"][0]["Condition"]


class TestAws(Kept):
    life = test_aws.TestLife
    lost = (*life.lost, "api", "api-targets", "mark")

    def test_a_further_group_the_tags_of_a_system_disk_and_draining_stay(self, bed):
        ec2 = bed.api.client("ec2")
        node, own = bed.api.find_named("work-1", "i-"), bed.api.find_named("nodes", "sg-")
        database = ec2.create_security_group(VpcId=own["VpcId"], GroupName="database", Description="database")["GroupId"]
        ec2.modify_instance_attribute(InstanceId=node["InstanceId"], Groups=[own["GroupId"], database])
        backup = {"Key": "Backup", "Value": "daily"}
        ec2.create_tags(Resources=[bed.api.find_named("work-1", "vol-")["VolumeId"]], Tags=[backup])
        elb = bed.api.client("elbv2")
        [targets] = [group["TargetGroupArn"] for group in elb.describe_target_groups()["TargetGroups"]]
        draining = {"Key": "target_health_state.unhealthy.connection_termination.enabled", "Value": "false"}
        elb.modify_target_group_attributes(TargetGroupArn=targets, Attributes=[draining])
        assert_no_drift(bed)
        ec2.modify_instance_attribute(InstanceId=node["InstanceId"], Groups=[database])
        bed.spec["providers"]["aws"]["disk"] = 60
        up_with_other_changes(bed, 1)
        groups = {group["GroupId"] for group in bed.api.find_named("work-1", "i-")["SecurityGroups"]}
        disk = bed.api.find_named("work-1", "vol-")
        assert (groups, disk["Size"]) == ({own["GroupId"], database}, 60)
        assert backup in disk["Tags"]
        assert draining in elb.describe_target_group_attributes(TargetGroupArn=targets)["Attributes"]
        assert "team" not in {tag["Key"] for tag in disk["Tags"]}


class TestAzure(Kept):
    life = test_azure.TestLife
    at_least = 30


class TestAks(Kept):
    life = test_aks.TestLife
    at_least = 30


class TestGcp(Kept):
    life = test_gcp.TestLife
    at_least = 50

    def test_a_boot_disk_grows_and_its_instance_is_left_alone(self, bed):
        before = bed.api.inventory()
        bed.pool("work")["disk"] = 70
        assert [(row["action"], row["node"]) for row in bed.sloth("plan").answer["data"]["machines"]] == [("update", "work-1")]
        assert bed.api.inventory() == before
        bed.up()
        before[test_gcp.WORKER.replace("/instances/", "/disks/")]["sizeGb"] = "70"
        assert bed.api.inventory() == before
        assert not bed.adapter.changes, bed.adapter.differences
        assert_no_drift(bed)

    def test_added_metadata_stays_and_is_drift_only_if_it_lets_somebody_in(self, bed):
        def items_of(node):
            return bed.api.tree[test_gcp.WORKER.replace("work-1", node)]["metadata"]["items"]

        added = {"work-1": {"key": "enable-osconfig", "value": "TRUE"}, "control-1": {"key": "ssh-keys", "value": "eve:key"}}
        for node, item in added.items():
            items_of(node).append(item)
        text = up_with_other_changes(bed, 1).text
        bed.lose_state(*added)
        bed.up()
        assert [node for node, item in added.items() if item in items_of(node)] == list(added)
        items_of("control-1").remove(added["control-1"])
        assert "keeping what was set at the cloud: metadata.enable-osconfig of work-1" in text
        assert "control-1: metadata changed at the cloud" in text
        assert "work-1: metadata changed" not in text


class TestGke(Kept):
    life = test_gke.TestLife
    at_least = 45
