"""The main job through real provider code: sloth -> Pulumi -> the AWS provider -> moto, whose instances boot as containers.

sloth must reach the containers, so only the provider and moto are in a namespace of their own. The tests run in order.
"""

import json
import secrets
from contextlib import ExitStack, closing

import pytest

from sloth.pulumi.install import install_pulumi_cli
from tests.e2e.cloud_bed import CloudBed, Lab
from tests.providers.aws.api import Aws
from tests.providers.aws.internet import serve_proxy
from tests.providers.aws.rights import policy_with_dns
from tests.providers.aws.strangers import ZONE, to_pairs
from tests.providers.bed import open_adapter
from tests.providers.namespace import loopback_only

pytestmark = pytest.mark.e2e

NAME = f"p{secrets.token_hex(3)}"
HOSTNAME = f"api.{ZONE}"
SPEC = f"""apiVersion: sloth.dev/v1
kind: Cluster
metadata: {{name: {NAME}}}
spec:
  access: {{ssh: [172.16.0.0/12], api: [172.16.0.0/12]}}
  kubernetes:
    api: {{loadBalancer: provider, hostname: {HOSTNAME}}}
  network:
    dns: {{provider: aws, zone: {ZONE}}}
  providers:
    aws: {{size: m7i.large, location: eu-central-1a}}
  pools:
    - {{name: control, role: control-plane, provider: aws, count: 1}}
    - {{name: work, role: worker, provider: aws, count: 1}}
"""
RETAINED_VOLUME = """apiVersion: v1
kind: PersistentVolume
metadata: {{name: orders}}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {{storage: 10Gi}}
  claimRef: {{namespace: default, name: orders}}
  csi: {{driver: ebs.csi.aws.com, volumeHandle: {handle}}}
  persistentVolumeReclaimPolicy: Retain
"""


class AwsBed(CloudBed):
    def __init__(self, folder, lab, api, adapter, proxy):
        super().__init__(folder, NAME, lab, {}, adapter.address)
        self.api = api
        self.adapter = adapter
        self.strangers = api.inventory()
        self._proxy = proxy
        self.spec.write_text(SPEC)

    def kubectl(self, *words, **options):
        """Run kubectl with sloth's kubeconfig as it is, so through the balancer."""
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("HTTPS_PROXY", self._proxy)
            patch.setenv("NO_PROXY", "localhost")
            return super().kubectl(*words, **options)


@pytest.fixture(scope="module")
def bed(tmp_path_factory):
    folder = tmp_path_factory.mktemp("cluster")
    install_pulumi_cli()
    lab = Lab(NAME)
    with ExitStack() as stack:
        inside = stack.enter_context(loopback_only())
        stack.callback(lab.stop)
        lab.start()
        api = stack.enter_context(closing(inside(Aws, folder, NAME)))
        api.allows = policy_with_dns()
        api.ec2.on_launch = lambda ident, tags, user_data: lab.boot_server(ident, tags["sloth:node"], user_data)
        api.ec2.on_terminate = lab.remove_server
        adapter = stack.enter_context(open_adapter(folder, api, inside))
        yield AwsBed(folder, lab, api, adapter, stack.enter_context(serve_proxy(api)))
        assert api.crashes == []


def test_up_boots_every_instance_once(bed):
    assert bed.up()["api"] == f"https://{HOSTNAME}:6443"
    assert sorted(bed.lab.boots) == ["control-1", "work-1"]


def test_every_node_is_ready(bed):
    status = '{.items[*].status.conditions[?(@.type=="Ready")].status}'
    assert bed.kubectl("get", "nodes", "--output", f"jsonpath={status}") == "True True"


def test_the_name_in_route_53_leads_to_the_api(bed):
    assert bed.kubectl("--server", f"https://{HOSTNAME}:6443", "get", "--raw", "/readyz") == "ok"


def test_the_api_reaches_the_worker_through_the_mesh(bed):
    address = bed.kubectl("get", "node", "work-1", "--output", 'jsonpath={.status.addresses[?(@.type=="InternalIP")].address}')
    [route] = json.loads(bed.inside("control-1", f"ip -json route get {address}"))
    assert f"{address}/32" in bed.inside("control-1", f"wg show {route['dev']} allowed-ips")
    assert bed.kubectl("get", "--raw", "/api/v1/nodes/work-1/proxy/healthz") == "ok"


def test_a_second_up_changes_nothing(bed):
    bed.adapter.changes.clear()
    assert bed.up()["changed"] == []
    assert bed.adapter.changes == []


def test_down_leaves_exactly_the_strangers_and_the_retained_disk(bed):
    # The test stands in for the CSI driver: it creates the disk, with the driver's tags, and its volume.
    ec2 = bed.api.client("ec2")
    disk = ec2.create_volume(AvailabilityZone="eu-central-1a", Size=10)["VolumeId"]
    tags = {f"kubernetes.io/cluster/{NAME}": "owned", "ebs.csi.aws.com/cluster": "true"}
    ec2.create_tags(Resources=[disk], Tags=to_pairs(tags))
    bed.kubectl("create", "--filename", "-", stdin=RETAINED_VOLUME.format(handle=disk))
    expected = {**bed.strangers, disk: bed.api.inventory()[disk]}

    report = bed.json("down", "--yes")["data"]

    assert bed.api.inventory() == expected
    [line] = [line for line in report["left"] if disk in line]
    assert "reclaim policy" in line
