"""No provider starts where it could reach a cloud."""

import pytest

from tests.providers import namespace
from tests.providers.terraform.provider import Process

COVERS = ("tests/runner/services.py",)

HEADER = "Iface\tDestination\tGateway\n"
IPV6 = f"{'0' * 32} 00 {'0' * 32} 00 {'0' * 32} ffffffff 00000001 00000000 00200200"


@pytest.fixture
def net(tmp_path, monkeypatch):
    (tmp_path / "route").write_text(HEADER)
    (tmp_path / "ipv6_route").write_text(f"{IPV6} lo\n")
    monkeypatch.setattr(namespace, "NET", tmp_path)
    namespace.require_no_route()
    return tmp_path


@pytest.mark.parametrize(("table", "text"), [("route", f"{HEADER}eth0\t00000000\t010200C0\n"), ("ipv6_route", f"{IPV6} eth0\n")])
def test_a_route_out_stops_the_provider(net, table, text):
    (net / table).write_text(text)
    with pytest.raises(namespace.RouteOut, match="eth0"):
        Process(net / "provider", {}, net / "log")


def test_unknown_routes_stop_the_provider(net):
    (net / "route").unlink()
    with pytest.raises(FileNotFoundError, match="route"):
        Process(net / "provider", {}, net / "log")
