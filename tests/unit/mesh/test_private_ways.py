"""Which pairs get the private network first, and that nothing changes for the others."""

from dataclasses import replace

import pytest

from sloth.mesh.private_routes import leave_private_routes
from sloth.mesh.render_wireguard_config import peer_files
from sloth.mesh.routes import list_direct_endpoints
from sloth.model.node_inspection_facts import Facts
from sloth.phases.mesh.configure import list_setup_steps
from tests.unit.mesh.test_wireguard import view
from tests.unit.phases.driving import node


def host(number, private="", **machine):
    return node(f"h-{number}", number, existing=True, private_address=private, **machine)


@pytest.mark.parametrize(
    ("here", "there", "ways"),
    [
        (host(1, "192.168.77.1"), host(2, "192.168.77.2"), ["192.168.77.2:7", "198.51.100.2:7"]),
        (host(1, "fd00::1"), host(2, "FD00:0::2"), ["[fd00::2]:7", "198.51.100.2:7"]),
        (host(1, "10.1.0.1"), host(2, "10.1.0.2", endpoints=("b.example:9",)), ["10.1.0.2:7", "198.51.100.2:7", "b.example:9"]),
        (host(1, "192.168.77.1"), host(2, "192.168.77.2", address="192.168.77.2"), ["192.168.77.2:7"]),
        (host(1), host(2, "192.168.77.2"), ["198.51.100.2:7"]),
        (host(1, "192.168.77.1"), host(2), ["198.51.100.2:7"]),
        (host(1, "fd00::1"), host(2, "192.168.77.2"), ["198.51.100.2:7"]),
        (host(1, "192.168.77.2"), host(2, "192.168.77.2"), ["198.51.100.2:7"]),
        (node("c-1", 1, private_address="192.168.77.1", network="cloud"), host(2, "192.168.77.2"), ["198.51.100.2:7"]),
        (node("c-1", 1, private_address="10.0.0.1"), node("c-2", 2, private_address="10.0.0.2"), ["198.51.100.2:7"]),
    ],
)
def test_the_private_way_is_first_between_hosts_that_can_share_a_network(here, there, ways):
    assert list_direct_endpoints(there, seen_from=here, port=7) == ways


def test_a_private_way_of_another_ip_version_is_the_endpoint_also_with_relays():
    nodes = [host(1, "fd00::1"), host(2, "fd00::2"), host(3)]
    assert "Endpoint = [fd00::2]:51820\n" in peer_files(nodes[0], replace(view(*nodes), relays=("h-3",)))["h-2"]


def test_a_node_without_a_private_address_does_not_change_when_others_get_one():
    plain = host(3)
    before = view(host(1), host(2), plain)
    after = view(host(1, "192.168.77.1"), host(2, "192.168.77.2"), plain)
    assert peer_files(plain, before) == peer_files(plain, after)
    assert list_setup_steps(plain, before) == list_setup_steps(plain, after)
    assert "#Private" not in repr(list_setup_steps(plain, after))


@pytest.mark.parametrize(
    ("peer", "leaves"),
    [
        (host(2), True),
        (host(2, "192.168.77.2"), False),
        (host(2, "192.168.78.2"), False),
        (host(2, address="192.168.77.2"), False),
    ],
)
def test_a_pair_is_moved_only_off_a_way_that_left_the_spec(peer, leaves):
    here = host(1, "192.168.77.1")
    facts = Facts(values={"mesh.private_way.h-2": "192.168.77.2:51820"})
    assert bool(leave_private_routes(here, view(here, peer), facts)) == leaves
    assert leave_private_routes(here, view(here, peer), Facts()) is None
