"""EKS's logs, key, addons, endpoint, groups and protection, judged by the real provider. The tests build on each other."""

import base64
import json
import re
import socketserver
import threading
from contextlib import suppress
from unittest.mock import patch

import pytest

from tests.clouds.test_rights import PAGES
from tests.providers.aws.company import Company, rights_of_a_guest
from tests.providers.aws.protocol import ACCOUNT, REGION
from tests.providers.bed import open_bed
from tests.providers.life import HERE
from tests.providers.rest import _create_tls

CLUSTER = f"arn:aws:eks:{REGION}:{ACCOUNT}:cluster/shop"
KEY = f"arn:aws:kms:{REGION}:{ACCOUNT}:key/1234abcd"
VPN = "10.8.0.0/16"
PREFIXES = {"env": {"ENABLE_PREFIX_DELEGATION": "true"}}


class Endpoint(socketserver.TCPServer):
    """Shakes hands as `localhost`, with a certificate that is its own authority."""

    def __init__(self, certificate):
        self.tls = _create_tls(certificate, ("localhost",))
        self.authority = {"data": base64.b64encode(certificate.read_bytes()).decode()}
        super().__init__(("127.0.0.1", 0), None)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request, address):
        with suppress(OSError):
            self.tls.wrap_socket(request, server_side=True).close()

    def __exit__(self, *args):
        self.shutdown()
        self.server_close()


@pytest.fixture(scope="module")
def bed(tmp_path_factory):
    table = (PAGES / "eks.md").read_text().partition("| Feature | Actions |")[2].partition("\n\n")[0]
    further, usual = re.findall(r"`(\w+:\w+)`", table), rights_of_a_guest("eks")
    with open_bed(tmp_path_factory.mktemp("eks"), Company, lambda right: right in further or usual(right)) as bed:
        bed.spec = {
            "providers": {"aws": bed.api.options("private-a", "private-b")},
            "kubernetes": {"distribution": "eks", "version": "1.35"},
            "access": {"api": HERE},
            "pools": [{"name": "work", "provider": "aws", "role": "worker", "public": False, "count": 1}],
        }
        bed.up()
        # EKS does this itself.
        bed.own_group = bed.api.client("ec2").create_security_group(VpcId=bed.api.vpc, GroupName="eks", Description="eks")[
            "GroupId"
        ]
        network(bed).update(vpcId=bed.api.vpc, clusterSecurityGroupId=bed.own_group)
        yield bed


def network(bed):
    return bed.api.eks.items[CLUSTER]["resourcesVpcConfig"]


def refusal(bed, *words):
    (error,) = bed.sloth(*words, code=None).answer["errors"]
    assert bed.adapter.changes == []
    return error


class TestLife:
    def test_a_running_cluster_gets_all_settings_in_place(self, bed):
        network(bed)["securityGroupIds"] = [bed.api.their_group]
        bed.spec["access"]["api"] = [*HERE, VPN]
        bed.spec["kubernetes"] |= {
            "clusterLogging": {"enableTypes": ["audit"]},
            "secretsEncryption": {"keyARN": KEY},
            "addons": [{"name": "vpc-cni", "version": "v1.20.4-eksbuild.1", "configurationValues": PREFIXES}],
        }
        bed.spec["pools"].append({**bed.pool("work"), "name": "db", "securityGroups": [bed.api.their_group]})
        bed.up()
        assert (bed.applied("update"), bed.applied("delete")) == ({"cluster", "addon-vpc-cni"}, set())
        cluster = bed.api.eks.items[CLUSTER]
        assert [row["types"] for row in cluster["logging"]["clusterLogging"] if row["enabled"]] == [["audit"]]
        assert cluster["encryptionConfig"] == [{"provider": {"keyArn": KEY}, "resources": ["secrets"]}]
        cni = next(item for item in bed.api.eks.list_items("addon", "shop") if item["addonName"] == "vpc-cni")
        assert cni["addonVersion"] == "v1.20.4-eksbuild.1"
        assert json.loads(cni["configurationValues"]) == {"enableNetworkPolicy": "true", **PREFIXES}
        group = bed.api.find_named("api", "sg-")
        assert [(rule["ToPort"], net["CidrIp"]) for rule in group["IpPermissions"] for net in rule["IpRanges"]] == [(443, VPN)]
        assert set(network(bed)["securityGroupIds"]) == {group["GroupId"], bed.api.their_group}
        assert network(bed)["publicAccessCidrs"] == HERE

    def test_each_template_encrypts_and_has_the_groups_of_its_pool(self, bed):
        groups = {item["nodegroupName"]: item.get("launchTemplate") for item in bed.api.eks.list_items("nodegroup", "shop")}
        assert groups["work1"]["id"] != groups["db1"]["id"]
        which = {"LaunchTemplateId": groups["db1"]["id"], "Versions": [groups["db1"]["version"]]}
        (version,) = bed.api.client("ec2").describe_launch_template_versions(**which)["LaunchTemplateVersions"]
        data = version["LaunchTemplateData"]
        assert set(data["SecurityGroupIds"]) == {bed.own_group, bed.api.their_group}
        assert data["BlockDeviceMappings"][0]["Ebs"]["Encrypted"] is True
        assert data["MetadataOptions"]["HttpPutResponseHopLimit"] == 1
        with patch.dict(bed.pool("work"), securityGroups=[bed.api.their_group]):
            assert refusal(bed, "up", "--yes")["hint"] == "sloth up --replace work"

    def test_dropped_values_of_an_addon_go_and_those_of_others_stay(self, bed):
        def find(name):
            return next(item for item in bed.api.eks.list_items("addon", "shop") if item["addonName"] == name)

        addons = bed.spec["kubernetes"]["addons"]
        dropped = [{"name": name, "configurationValues": {"podLabels": {"a": "b"}}} for name in ("coredns", "kube-proxy")]
        with patch.dict(bed.spec["kubernetes"], addons=[*addons, *dropped]):
            bed.up()
        find("kube-proxy")["configurationValues"] = json.dumps({"podLabels": {"a": "b"}, "mode": "ipvs"})
        find("eks-pod-identity-agent")["configurationValues"] = theirs = "agent: {additionalArgs: {-v: debug}}"
        bed.up()
        assert json.loads(find("coredns")["configurationValues"]) == {}
        assert json.loads(find("kube-proxy")["configurationValues"]) == {"mode": "ipvs"}
        assert find("eks-pod-identity-agent")["configurationValues"] == theirs
        assert find("coredns")["resolveConflicts"] == "PRESERVE"

    def test_a_key_is_neither_changed_nor_removed(self, bed):
        with patch.dict(bed.spec["kubernetes"], secretsEncryption={"keyARN": f"{KEY}e"}):
            assert KEY in refusal(bed, "plan")["summary"]
        with patch.dict(bed.spec["kubernetes"]):
            del bed.spec["kubernetes"]["secretsEncryption"]
            assert "spec.kubernetes.secretsEncryption" in refusal(bed, "up", "--yes")["hint"]

    def test_the_public_endpoint_closes_only_when_the_private_one_answers(self, bed, tmp_path):
        bed.spec["access"]["api"] = [VPN]
        bed.spec["kubernetes"]["clusterEndpoints"] = {"publicAccess": False}
        ec2 = bed.api.client("ec2")
        answer = ec2.create_network_interface(SubnetId=bed.api.subnets["private-a"], Description="Amazon EKS shop")
        interface = bed.api.ec2.backend.enis[answer["NetworkInterface"]["NetworkInterfaceId"]]
        interface.private_ip_address = "127.0.0.1"
        with Endpoint(tmp_path / "own.pem") as own, Endpoint(tmp_path / "other.pem") as other:
            cluster = bed.api.eks.items[CLUSTER]
            cluster.update(endpoint=f"https://localhost:{other.server_address[1]}", certificateAuthority=own.authority)
            assert "certificate verify failed" in refusal(bed, "up", "--yes")["summary"]
            cluster.update(endpoint=f"https://localhost:{own.server_address[1]}")
            bed.up()
        assert (network(bed)["endpointPublicAccess"], network(bed)["endpointPrivateAccess"]) == (False, True)
        ec2.delete_network_interface(NetworkInterfaceId=interface.id)

    def test_a_second_run_changes_nothing_and_lost_parts_are_imported(self, bed):
        bed.forget_notes()
        bed.up()
        assert bed.adapter.changes == []
        bed.lose_state("api", "db1-template")
        bed.up()
        assert not bed.applied("delete") | bed.applied("create") & {"api", "db1-template", "db1", "cluster"}

    def test_the_public_endpoint_opens_again_from_anywhere(self, bed):
        bed.spec["access"]["api"] = HERE
        bed.spec["kubernetes"]["clusterEndpoints"] = {"publicAccess": True}
        bed.up()
        assert (network(bed)["endpointPublicAccess"], network(bed)["publicAccessCidrs"]) == (True, HERE)
        assert not any(rule["IpRanges"] for rule in bed.api.find_named("api", "sg-")["IpPermissions"])

    def test_the_owners_version_of_a_template_stays_the_latest(self, bed):
        ec2 = bed.api.client("ec2")
        which = {"LaunchTemplateName": "shop-db1-template"}
        before = ec2.describe_launch_template_versions(**which)["LaunchTemplateVersions"]
        data = {
            key: before[-1]["LaunchTemplateData"][key] for key in ("BlockDeviceMappings", "SecurityGroupIds", "MetadataOptions")
        }
        data["BlockDeviceMappings"][0]["Ebs"]["Encrypted"] = True
        data["SecurityGroupIds"].append(bed.api.groups["database"])
        ec2.create_launch_template_version(**which, LaunchTemplateData=data)
        bed.metadata["labels"]["month"] = "second"
        bed.up()
        assert "db1-template" in bed.applied("update")
        assert len(ec2.describe_launch_template_versions(**which)["LaunchTemplateVersions"]) == len(before) + 1

    def test_down_stops_at_the_protection_and_then_leaves_nothing(self, bed):
        bed.api.eks.items[CLUSTER]["deletionProtection"] = True
        assert refusal(bed, "down", "--yes")["hint"].endswith("--name shop --no-deletion-protection")
        bed.api.eks.items[CLUSTER]["deletionProtection"] = False
        bed.sloth("down", "--yes")
        bed.api.client("ec2").delete_security_group(GroupId=bed.own_group)  # as EKS does
        assert bed.api.inventory() == bed.initial_inventory
        assert not bed.api.ec2.backend.launch_templates
        assert not bed.api.refused | bed.adapter.unknown_inputs
