"""`init --provider`, the token and `up`. A fake API server takes the addons, and no controller runs."""

import re

import pytest

from sloth.kube import Client
from sloth.testing.kube import FakeKube
from tests.unit.commands.toy import VERSION

# Runs on toy nodes download nothing, so they lack upstream's definitions.
GATEWAY_CLASSES = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "gatewayclasses.gateway.networking.k8s.io"},
    "spec": {
        "group": "gateway.networking.k8s.io",
        "scope": "Cluster",
        "names": {"kind": "GatewayClass", "plural": "gatewayclasses"},
        "versions": [{"name": "v1", "served": True, "storage": True}],
    },
}


@pytest.fixture
def new_shop(any_shop):
    any_shop.reset(count=0)
    text = any_shop.run("init shop --provider hcloud", HCLOUD_TOKEN="").stdout
    text = re.sub(r"- name: (hcloud-|traefik).*", r"\g<0>\n      wait: false", text)  # nothing starts their pods
    any_shop.bed.write(
        re.sub(r'version: ".*?"', f"version: {VERSION}", text)
    )  # for a minor, sloth would ask for its newest patch
    return any_shop


def test_they_give_servers_a_default_class_and_a_balanced_ingress(new_shop):
    with FakeKube() as server, Client(server.connection) as client:
        client.create(GATEWAY_CLASSES)
        new_shop.run("up --yes", TEST_ADDON_API=server.url, CLUSTER_HCLOUD_TOKEN="of-the-cluster")
        assert "true" in client.get("storageclasses", "hcloud-volumes")["metadata"]["annotations"].values()
        annotations = client.get("services", "traefik", "kube-system")["metadata"]["annotations"]
    assert annotations["load-balancer.hetzner.cloud/uses-proxyprotocol"] == "true"
    assert sorted(change.split()[1] for change in new_shop.changes) == ["cx23"] * 3 + ["cx33"] * 2


def test_no_server_is_rented_without_the_addons_token(new_shop):
    refusal = str(new_shop.refusal("up --yes"))
    assert "CLUSTER_HCLOUD_TOKEN" in refusal
    assert "create a separate one" in refusal
    assert new_shop.changes == []
