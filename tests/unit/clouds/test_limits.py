"""What a cloud would refuse in the middle of a run is refused with the spec."""

import pytest

from sloth import registry
from sloth.addon_manager.spec_warnings import list_addon_warnings
from sloth.model.spec import AccessSpec, AddonSpec, ClusterSpec, OpenPort, PoolSpec

COVERS = ("sloth/contracts/validate_cloud_limits.py",)


def codes(name, *, size=100, volume="data", cluster="shop", ports=(), **options):
    cloud = registry.provider(name)
    volumes = [{"name": volume, "size": f"{size}Gi"}]
    pool = PoolSpec(name="work", role="worker", provider=name, count=1, options={"volumes": volumes})
    access = AccessSpec(ssh=("auto",), api=("auto",), ports=ports)
    spec = ClusterSpec(name=cluster, pools=(pool,), providers={name: {**cloud.example, **options}}, access=access)
    return [problem.code for problem in cloud.check(spec)]


def ports(sources):
    networks = [f"10.{number // 256}.{number % 256}.0/24" for number in range(sources)]
    return tuple(OpenPort(port=1000 + start, sources=tuple(networks[start : start + 50])) for start in range(0, sources, 50))


@pytest.mark.parametrize(
    ("name", "last", "beyond", "code"),
    [
        ("hcloud", {"size": 10}, {"size": 9}, "cloud/small-volume"),
        ("hcloud", {"size": 10240}, {"size": 10241}, "cloud/limit"),
        ("hcloud", {"network": "10.1.0.0/24"}, {"network": "10.1.0.0/25"}, "cloud/network-size"),
        ("hcloud", {"cluster": "c" * 40, "volume": "v" * 16}, {"volume": "v" * 17}, "cloud/bad-name"),
        ("hcloud", {"ports": ports(494)}, {"ports": ports(495)}, "cloud/limit"),
        ("aws", {"size": 65536}, {"size": 65537}, "cloud/limit"),
        ("azure", {"size": 65536}, {"size": 65537}, "cloud/limit"),
        ("gcp", {"size": 65536}, {"size": 65537}, "cloud/limit"),
        ("digitalocean", {"size": 16384}, {"size": 16385}, "cloud/limit"),
        ("linode", {"size": 10}, {"size": 9}, "cloud/small-volume"),
        ("vultr", {"size": 39}, {"volumeType": "storage_opt"}, "cloud/small-volume"),
    ],
)
def test_the_last_allowed_value_passes_and_the_next_is_refused(name, last, beyond, code):
    assert codes(name, **last) == []
    assert codes(name, **(last | beyond)) == [code]


def spec_at_hetzner(count, *patches):
    pool = PoolSpec(name="work", role="worker", provider="hcloud", count=count)
    traefik = AddonSpec(name="traefik", values={"loadBalancer": True}, patches=patches)
    return ClusterSpec(name="shop", pools=(pool,), providers={"hcloud": registry.provider("hcloud").example}, addons=(traefik,))


@pytest.mark.parametrize(("count", "is_named"), [(100, False), (101, True)])
def test_network_at_hetzner_holds_100_servers(count, is_named):
    assert any("holds only 100" in text for text in list_addon_warnings(spec_at_hetzner(count), "1.36")) == is_named


@pytest.mark.parametrize(
    ("count", "kind", "is_named"), [(25, "", False), (26, "", True), (75, "lb21", False), (76, "lb21", True)]
)
def test_load_balancer_with_too_many_targets_is_named(count, kind, is_named):
    patch = {"kind": "Service", "merge": {"metadata": {"annotations": {"load-balancer.hetzner.cloud/type": kind}}}}
    assert any("targets" in text for text in list_addon_warnings(spec_at_hetzner(count, patch), "1.36")) == is_named
