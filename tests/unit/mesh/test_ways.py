"""Which nodes become relays, and which ways a pair gets."""

from dataclasses import replace

import pytest

from sloth.mesh.render_wireguard_config import peer_files
from sloth.mesh.routes import choose_relays, explain_no_direct_route, list_direct_endpoints, relay_ports
from sloth.model.node_inspection_facts import Facts
from sloth.model.saved_cluster_state import Record
from sloth.state.record_json import dump_record, parse_record
from tests.unit.mesh.test_wireguard import view
from tests.unit.phases.driving import node

HOME = node("home-1", 9, address="192.168.1.10", existing=True)
PUBLIC = [node(f"p-{number}", number) for number in range(1, 6)]


def test_public_nodes_and_those_on_one_network_get_no_relays():
    assert choose_relays(PUBLIC, None, ()) == ()
    local = [node(f"l-{n}", n, address="127.0.0.1", network="docker", private_address=f"172.18.0.{n}") for n in (1, 2, 3)]
    assert choose_relays(local, None, ()) == ()
    assert choose_relays([node(f"h-{n}", n, address=f"192.168.1.{n}") for n in (1, 2, 3)], None, ()) == ()


def test_relays_are_three_in_different_places_and_control_plane_first():
    server, far = node("cp-1", 6, role="control-plane"), node("far-1", 7, network="elsewhere")
    assert choose_relays([HOME, *PUBLIC, server, far], None, ()) == ("cp-1", "far-1", "p-1")


def test_relays_stay_and_one_that_left_is_replaced():
    assert choose_relays([HOME, *PUBLIC], None, ("p-4", "gone-1", "p-2")) == ("p-4", "p-2", "p-1")


def test_relay_with_both_ip_versions_comes_first():
    six, both = node("six-1", 7, address="2001:db8::7"), node("both-1", 8, endpoints=("[2001:db8::8]:51820",))
    assert choose_relays([*PUBLIC, six, both], None, ())[0] == "both-1"
    assert (
        explain_no_direct_route(PUBLIC[0], six) == "they have no IP version in common"
        and explain_no_direct_route(both, six) == ""
    )


def test_named_relays_are_pools_and_nodes():
    assert choose_relays([HOME, *PUBLIC[:2]], ("home-1", "p", "p-1"), ()) == ("home-1", "p-1", "p-2")
    assert choose_relays([HOME, *PUBLIC], (), ("p-1",)) == ()


def test_pair_uses_only_relays_that_come_before_both_ends():
    mesh = replace(view(HOME, *PUBLIC), relays=("p-1", "p-2"))
    ways = {name: text.partition("#Ways ")[2].splitlines()[0].split()[1:] for name, text in peer_files(HOME, mesh).items()}
    assert (ways["p-1"], ways["p-2"], ways["p-3"]) == ([], ["10.90.0.1:20002"], ["10.90.0.1:20003", "10.90.0.2:20003"])


def test_relayed_mtu_fits_the_narrowest_tunnel_to_a_relay():
    mesh = replace(view(HOME, *PUBLIC), relays=("p-1",))
    assert "#MTU 1420 1360\n" in peer_files(HOME, mesh)["p-2"]
    assert "#MTU 1420 1152\n" in peer_files(PUBLIC[1], replace(mesh, narrow={"home-1|p-1": 1216}))["home-1"]


def test_private_address_comes_first_only_for_neighbours():
    host = node("home-2", 8, address="192.168.1.11", endpoints=("home.example.org:51821",))
    assert list_direct_endpoints(host, seen_from=HOME, port=1) == ["192.168.1.11:1", "home.example.org:51821"]
    assert list_direct_endpoints(host, seen_from=PUBLIC[0], port=1) == ["home.example.org:51821", "192.168.1.11:1"]


def test_relay_ports_are_distinct():
    assert relay_ports([node("a-1", 1), node("a-2", 1 + 2**14), node("a-3", 2)], 20002) == {
        "a-1": 20001,
        "a-3": 20003,
        "a-2": 20004,
    }


@pytest.mark.parametrize(
    "change",
    [
        {"relays": ("p-2",)},
        {"narrow": {"p-2|p-3": 1216}},
        {"rotations": {"p-3": 1}},
        {"mtu": 1400},
        {"ranges": ("10.42.0.0/15",)},
        {"nodes": [*PUBLIC[:2], node("p-3", 3, endpoints=("a.example.org:1",)), *PUBLIC[3:]]},
    ],
    ids=lambda change: next(iter(change)),
)
def test_digest_follows_every_input(change):
    assert view(*PUBLIC).digest == view(*PUBLIC).digest != replace(view(*PUBLIC), **change).digest


def test_record_has_the_new_fields_only_if_they_are_used():
    plain = Record(cluster="c").with_node("a-1")
    assert not any(word in dump_record(plain) for word in (b"mesh_relays", b"mesh_mtus", b"mesh_rotations"))
    full = replace(plain, mesh_relays=("a-1",), mesh_mtus={"a-1|b-1": 1216}).with_node("a-1", mesh_rotations=2)
    assert parse_record(dump_record(full)) == full


def test_every_existing_host_sends_keepalives_and_its_cluster_has_relays():
    host = node("host-1", 9, existing=True)
    mesh = view(PUBLIC[0], host, PUBLIC[1])
    assert all("PersistentKeepalive" in text for text in peer_files(host, mesh).values())
    assert not any("PersistentKeepalive" in text for text in peer_files(PUBLIC[0], mesh).values())
    assert choose_relays(mesh.nodes, None, ()) == ("p-1", "p-2", "host-1")
    assert mesh.digest != view(PUBLIC[0], node("host-1", 9), PUBLIC[1]).digest


def test_host_that_may_be_behind_a_forwarded_port_is_not_the_first_relay():
    server = node("cp-1", 1, "control-plane", existing=True)
    forwarded, public = node("pi-1", 2, existing=True, port=2222), node("w-1", 3, existing=True, port=2222)
    facts = {"w-1": Facts(values={"ip.1": public.machine.address})}
    assert choose_relays([forwarded, server, public], None, (), facts) == ("w-1", "cp-1", "pi-1")
    neighbour = node("nuc-1", 4, existing=True, address=forwarded.machine.address)
    assert choose_relays([forwarded, neighbour, public], None, ("pi-1",))[0] == "w-1"
    assert explain_no_direct_route(forwarded, neighbour) == "both are behind one router"


def test_hosts_with_the_same_private_address_are_no_neighbours():
    twin = node("shop-1", 8, address=HOME.machine.address, existing=True)
    assert list_direct_endpoints(twin, seen_from=HOME, port=1) == []
