"""Values that can be written in several ways: amounts with their units, addresses, ports."""

import pytest

from sloth.clouds.resolve_firewall_sources import resolve_access
from sloth.config.load import load
from sloth.errors import ConfigError
from sloth.model.spec import OpenPort

HEAD = "apiVersion: sloth.dev/v1\nkind: Cluster\nmetadata: {name: rack}\nspec:\n"
POOL = "  pools: [{name: cp, role: control-plane, provider: ssh, hosts: [%s]}]\n"


def check(text):
    return load(["a.yaml"], texts={"a.yaml": (HEAD + text).encode()})


def with_kubelet(config):
    return POOL % "{name: a, address: 192.0.2.1, user: ann@corp.example}" + f"  kubernetes: {{kubelet: {{config: {config}}}}}\n"


@pytest.mark.parametrize(
    "config", ["{kubeReserved: {memory: 512m}}", "{systemReserved: {cpu: 500Mi}}", "{evictionHard: {memory.available: '100'}}"]
)
def test_amount_with_the_wrong_unit_is_refused(config):
    with pytest.raises(ConfigError) as refused:
        check(with_kubelet(config))
    assert refused.value.code == "config/amount"


def test_plausible_amounts_are_valid():
    check(with_kubelet("{kubeReserved: {cpu: 100m, memory: '536870912', pid: '100'}, evictionHard: {nodefs.available: '0'}}"))


@pytest.mark.parametrize("pair", [("2001:db8::1", "2001:0DB8:0:0::1"), ("192.0.2.1", "::ffff:192.0.2.1")])
def test_one_host_in_two_spellings_is_refused(pair):
    hosts = [f"{{name: h{number}, address: '{each}'}}" for number, each in enumerate((*pair, "192.0.2.9"))]
    with pytest.raises(ConfigError) as refused:
        check(POOL % ", ".join(hosts))
    assert refused.value.code == "config/duplicate-address"


def with_ports(ports):
    return check(POOL % "{name: a, address: 192.0.2.1}" + f"  access: {{ports: {ports}}}\n").spec


def test_port_is_a_number_or_a_map():
    spec = with_ports("[80, {port: 443}, {port: 80, protocol: udp, from: [192.0.2.0/24]}]")
    assert resolve_access(spec, lambda: "192.0.2.7/32").ports == (
        OpenPort(port=80),
        OpenPort(port=443),
        OpenPort(port=80, protocol="udp", sources=("192.0.2.0/24",)),
    )


@pytest.mark.parametrize("ports", ["[80, {port: 80}]", "[22]", "[0]", "[http]", "[{port: 80, from: [192.0.2.7/24]}]", "[{}]"])
def test_invalid_ports_are_refused(ports):
    with pytest.raises(ConfigError):
        with_ports(ports)
