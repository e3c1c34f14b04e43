"""The warning about an ingress controller behind the firewall that sloth creates at a cloud."""

import json

import pytest

from sloth.addon_manager.spec_warnings import list_addon_warnings
from sloth.config.default_addons import with_defaults
from sloth.config.load import load

COVERS = ("sloth/addon_manager/locate_ingress_controller.py",)

HETZNER = {"provider": "hcloud", "size": "cx33", "location": "fsn1", "count": 1}
HOST = {"provider": "ssh", "hosts": [{"name": "rack", "address": "203.0.113.10"}]}
K3S = {"distribution": "k3s"}
CCM = {"name": "hcloud-ccm", "values": {"token": {"env": "HCLOUD_TOKEN"}}}
BUNDLED = "the ingress controller of k3s"


def traefik(**values):
    return [{"name": "traefik", "values": values}]


def warn(control=HETZNER, work=HETZNER, **fields):
    pools = [{"name": "control", "role": "control-plane", **control}, {"name": "work", "role": "worker", **work}]
    document = {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}, "spec": {"pools": pools, **fields}}
    spec = load(["shop"], texts={"shop": json.dumps(document).encode()}).spec
    return [text for text in list_addon_warnings(with_defaults(spec, None), spec.kubernetes.version) if "firewall" in text]


@pytest.mark.parametrize(
    ("fields", "controller"),
    [
        ({"kubernetes": K3S}, BUNDLED),
        ({"kubernetes": K3S, "access": {"ports": [8080, {"port": 443, "protocol": "udp"}]}}, BUNDLED),
        ({"kubernetes": {"distribution": "rke2"}}, "the ingress controller of rke2"),
        ({"kubernetes": {**K3S, "disable": ["traefik"]}, "addons": traefik()}, "addon traefik"),
        ({"addons": traefik()}, "addon traefik"),
        ({"addons": traefik(), "work": {**HETZNER, "count": 0}}, "addon traefik"),
    ],
)
def test_closed_ports_are_named_with_the_field_that_opens_them(fields, controller):
    assert warn(**fields) == [
        f"{controller} cannot be reached from outside at hcloud, because the firewall is closed: set spec.access.ports: [80, 443]"
    ]


@pytest.mark.parametrize(
    "fields",
    [
        {},
        {"kubernetes": K3S, "access": {"ports": [80, 443]}},
        {"kubernetes": K3S, "access": {"ports": [{"port": 443, "from": ["198.51.100.0/24"]}]}},
        {"kubernetes": {**K3S, "disable": ["traefik"]}},
        {"kubernetes": {**K3S, "disable": ["servicelb"]}, "addons": [CCM]},
        {"kubernetes": K3S, "control": {"provider": "local", "count": 1}, "work": {"provider": "local", "count": 1}},
        {"addons": [{"name": "traefik", "enabled": False}]},
        {"addons": traefik(loadBalancer=True)},
        {"addons": traefik(address="balancer.example.com")},
        {"addons": traefik(), "work": HOST},
        {"addons": traefik(), "work": {**HETZNER, "public": False}},
        {"addons": traefik(nodes={"sloth.dev/pool": "control"}), "control": HOST},
    ],
)
def test_no_warning_where_the_ports_are_open_or_not_the_way_in(fields):
    assert warn(**fields) == []
