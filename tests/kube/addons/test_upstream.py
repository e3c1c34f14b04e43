"""Every addon on the real API server of the mirror. With all custom kinds: tests/e2e/long/test_addons_on_every_minor.py."""

import os

import pytest

from sloth import registry
from sloth.kube import Client
from sloth.model.spec import ClusterSpec, MeshSpec, NetworkSpec
from tests.e2e.cluster import eventually
from tests.kube.addons.contract import KIND, holds, installation
from tests.kube.addons.helm import helm
from tests.kube.addons.test_bundled import definition
from tests.kube.real import MINORS, RealKube
from tests.mirrored import find_newest
from tests.tools import missing

pytestmark = pytest.mark.kube
# With these, more objects are made.
VALUES = {"flux": {"url": "https://git.example.com/cluster.git"}, "argocd": {"url": "https://git.example.com/cluster.git"}}
VALUES["argocd"]["applications"] = [{"name": "shop", "url": "https://git.example.com/shop.git"}]
VALUES["opentelemetry"] = {"endpoint": "https://otlp.example.com"}


@pytest.fixture(scope="module")
def own_server(tmp_path_factory):
    """Namespaces and custom kinds stay after a removal, and other tests must not see them."""
    if not find_newest("kube-apiserver"):
        missing("the mirror has no kube-apiserver: sloth mirror create")
    server = RealKube(tmp_path_factory.mktemp("kube"))
    yield server
    server.stop()


@pytest.fixture
def client(own_server, monkeypatch):
    monkeypatch.setenv("PATH", f"{helm()}:{os.environ['PATH']}")
    with Client(own_server.connection) as made:
        yield made


@pytest.mark.parametrize("name", registry.names("addons"))
def test_the_api_server_accepts_it(name, client, tmp_path):
    holds(name, MINORS[0], client, tmp_path, VALUES.get(name, {}), all_kinds=False)


def test_calicos_own_kinds_accept_the_way_to_the_dns_cache(client, tmp_path):
    spec = ClusterSpec(name="demo", network=NetworkSpec(cni="calico"))
    calico, cache = (installation(name, MINORS[0], tmp_path / name, {}, spec)[0] for name in ("calico", "node-local-dns"))
    policies = {each["kind"]: each for each in cache.objects(client) if "calico" in each["apiVersion"]}
    kinds = [each for each in calico.objects(client) if each["kind"] == KIND and each["spec"]["names"]["kind"] in policies]
    assert len(kinds) == 2
    client.manifests.apply(client.manifests.plan(*kinds, *policies.values()))
    assert {each.action for each in client.manifests.plan(*policies.values()).changes} == {"same"}


def test_the_dns_cache_can_be_planned_before_cilium_defines_its_kind(client, tmp_path):
    spec = ClusterSpec(name="demo", network=NetworkSpec(cni="cilium"))

    def plan():
        cache, _ = installation("node-local-dns", MINORS[0], tmp_path, {}, spec)
        return {each.entry.kind for each in client.manifests.plan(*cache.objects(client)).changes}, cache.notes

    before, notes = plan()
    assert "follows once Cilium has restarted" in notes[0]
    kind = definition("cilium.io", "v2", "CiliumLocalRedirectPolicy", True)
    kind["metadata"]["name"] = "ciliumlocalredirectpolicies.cilium.io"
    kind["spec"]["names"]["plural"] = "ciliumlocalredirectpolicies"
    client.manifests.apply(client.manifests.plan(kind))

    def is_complete():
        assert plan() == ({*before, "CiliumLocalRedirectPolicy"}, [])

    eventually(is_complete)


def test_cilium_takes_addresses_and_mtu_from_the_mesh(client, tmp_path):
    spec = ClusterSpec(name="demo", mesh=MeshSpec(mtu=1380), network=NetworkSpec(pods="10.52.0.0/16", cni="cilium"))
    wanted, _ = installation("cilium", MINORS[0], tmp_path, {}, spec)
    (config,) = (each["data"] for each in wanted.objects(client) if each["metadata"]["name"] == "cilium-config")
    expected = {
        "mtu": "1380",
        "ipam": "kubernetes",
        "routing-mode": "native",
        "ipv4-native-routing-cidr": "10.52.0.0/16",
        "auto-direct-node-routes": "false",
        "enable-ipv4-masquerade": "false",
        "cni-chaining-mode": "portmap",
    }
    assert {key: config.get(key) for key in expected} == expected


def test_kyverno_has_the_kinds_that_its_controllers_require(client, tmp_path):
    """Without the first two, the reports controller exits (kyverno v1.19.0, cmd/reports-controller/main.go)."""
    wanted, _ = installation("kyverno", MINORS[0], tmp_path, {})
    kinds = [each["spec"]["names"]["kind"] for each in wanted.objects(client) if each["kind"] == KIND]
    required = ["EphemeralReport", "ClusterEphemeralReport", "PolicyReport", "ClusterPolicy", "ValidatingPolicy"]
    assert [kinds.count(kind) for kind in required] == [1] * len(required)
