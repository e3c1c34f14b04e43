"""What `up`, `health` and `mesh status` say of links, clients and hosts' addresses. tests/mesh has real nodes' answers."""

from dataclasses import replace

import pytest

from sloth.health.cluster_link_checks import check_links, list_links
from sloth.health.mesh import check_mesh
from sloth.health.mesh_clients import check_clients, list_clients
from sloth.mesh.link_health import NO_COMMON_VERSION, NO_ROUTE, explain_missing_route
from sloth.mesh.linked_cluster_addressing import Link, transit_pair
from sloth.mesh.wireguard_client_config import client_address
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.linked_cluster import LinkedNode
from sloth.model.node import Machine, Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.plan import Plan
from sloth.model.spec import ClientSpec, LinkSpec, MeshSpec
from sloth.phases.collect_health_data import build_health_view
from tests.lab.mesh_lab import Bare
from tests.unit.mesh.test_links import EAST, LINK, export, key, record_of

COVERS = (
    "sloth/health/cluster_link_checks.py",
    "sloth/health/mesh_clients.py",
    "sloth/model/linked_cluster.py",
    "sloth/phases/collect_health_data.py",
)

UP = f"mesh.public_key={key('k')}\nmesh.applied=ok\n"
LAPTOP = ClientSpec(name="laptop", public_key=key("laptop"))
FILE = {"publicKey": LAPTOP.public_key, "node": "a", "nodeKey": key("easta"), "endpoint": "198.51.100.7:51820"}
ADDRESSES = {"a": "198.51.100.7", "b": "192.168.1.10", "c": "192.168.1.11"}


def look(said, spec=EAST, addresses=ADDRESSES, **changes):
    """The view of a cluster whose nodes said this; None = it was not asked. Node `a` is its relay. The spec has no pools."""
    record = replace(record_of(spec, *said), **{"links": (export().as_dict(),), "mesh_relays": ("a",), **changes})
    machines = {name: Machine(name=name, id=name, address=addresses[name], existing=True) for name in said}
    nodes = tuple(Node(lease=lease, machine=machines[lease.name]) for lease in record.leases)
    facts = {name: Facts.parse(UP + text) for name, text in said.items() if text is not None}
    return build_health_view(
        Cluster(spec=spec, record=record, plan=Plan(leases=record.leases), nodes=nodes, facts=facts), Bare(), 0
    )


def linked(**verdicts):
    lines = [f"guests.linked.{transit_pair('west', peer)[0]}={key(f'west{peer}')} 9 {each}" for peer, each in verdicts.items()]
    return "\n".join([*lines, f"guests.linked_count={len(lines)}", ""])


def admits(age=-1, key_age=1000):
    address = client_address(MeshSpec().cidr, LAPTOP.public_key)
    return f"guests.client.{address}={LAPTOP.public_key} {age}\nmesh.key_age={key_age}\nguests.linked_count=0\n"


def codes(findings):
    return [finding.code for finding in findings]


WELL = linked(a="ok", b="ok")


@pytest.mark.parametrize(
    ("said", "code", "words"),
    [
        (WELL, "ok", "4 pairs with west connected; last handshake 9 s ago"),
        (linked(a="ok", b="silent"), "link-pair-silent", f"between b and west/b: {NO_ROUTE}"),
        (linked(a="silent", b="ok"), "link-pair-silent", "between b and west/a"),
        (linked(a="ok"), "link-pair-silent", "b and west/b: the node does not have this peer yet"),
        (linked(a="ok", b="narrow"), "link-path-narrow", "between west and b"),
        (linked(a="silent", b="ok") + "guests.link.west=silent", "link-silent", "west does not respond to b"),
        (linked(a="ok") + "guests.linked_count=70", "ok", "1 not tested this time"),
        ("", "not-read", "not tested from b"),
        (None, "not-read", "not tested from b"),
    ],
)
def test_a_link_is_healthy_only_if_all_nodes_were_asked_and_no_pair_fails(said, code, words):
    view = look({"a": WELL, "b": said})
    (finding,) = check_links(view)
    assert finding.code == code and words in finding.summary
    (row,) = list_links(view)
    assert row["connected"] + row["untested"] + len(row["failing"]) == 4
    assert bool(row["failing"] or row["not_asked"]) == (code != "ok")


def test_a_link_for_services_needs_no_pair_but_lists_it():
    link = LinkSpec(cluster="west", services_as="10.9.0.0/16", services=("shop/db",))
    view = look({"a": WELL, "b": linked(a="ok", b="silent")}, replace(EAST, mesh=MeshSpec(links=(link,))))
    assert codes(check_links(view)) == ["ok"]
    assert [(pair["node"], pair["peer"]) for pair in list_links(view)[0]["failing"]] == [("b", "b")]


def test_a_stopped_service_and_a_missing_service_are_reported():
    view = look({"a": f"{WELL}guests.missing.west.db.shop=yes", "b": f"{WELL}stamp.guests=x ok"})
    assert codes(check_links(view)) == ["link-service-stopped", "ok", "link-service-missing"]


def test_a_node_that_shuts_out_limited_clients_is_reported():
    assert codes(check_links(look({"a": f"{WELL}guests.bypassed=yes", "b": WELL}))) == ["client-shut-out", "ok"]


def test_a_node_that_keeps_a_removed_link_is_named():
    (finding,) = check_links(look({"a": linked(), "b": WELL}, replace(EAST, mesh=MeshSpec())))
    assert finding.summary == "west is not linked in the spec, but its nodes are still let in by b"


@pytest.mark.parametrize(
    ("machine", "endpoint", "why"),
    [
        ({"address": "192.168.1.10"}, "192.168.1.10:51820", NO_ROUTE),
        ({"address": "10.0.0.5", "network": "vpc"}, "", NO_ROUTE),
        ({"address": "198.51.100.7"}, "[2001:db8::1]:51820", NO_COMMON_VERSION),
        ({"address": "198.51.100.7"}, "", ""),
        ({"address": "192.168.1.10"}, "home.example.org:51820", ""),
        ({"address": "192.168.1.10", "endpoints": ("198.51.100.7:51821",)}, "192.168.2.10:51820", ""),
        ({"address": "127.0.0.1", "link_addresses": {"west": "172.30.0.2"}}, "172.30.0.3:51820", ""),
    ],
)
def test_which_pairs_of_a_link_may_have_no_way(machine, endpoint, why):
    peer = LinkedNode(name="b", public_key="", pods="", endpoint=endpoint)
    assert explain_missing_route(Machine(name="a", id="a", **machine), LINK, peer) == why


def test_existing_hosts_keep_their_links_open_whatever_their_address():
    (node,) = look({"a": ""}).nodes
    link = Link(LINK.spec, export())
    assert link.peers(node).count("PersistentKeepalive") == 2
    assert "Keepalive" not in link.peers(replace(node, machine=replace(node.machine, existing=False)))


WITH_LAPTOP = replace(EAST, mesh=MeshSpec(clients=(LAPTOP,)))


@pytest.mark.parametrize(
    ("said", "written", "code", "words"),
    [
        (admits(200), FILE, "ok", "last handshake 3 min ago, with a"),
        (admits(), FILE, "ok", "no handshake seen"),
        (admits(), {}, "ok", "no handshake seen"),
        (linked(), FILE, "client-not-admitted", "laptop is not let in yet by a"),
        (None, FILE, "not-read", "not read on a"),
        (admits(200, key_age=100), FILE | {"nodeKey": key("old")}, "client-file-outdated", "a has a new key"),
        (admits(50, key_age=100), FILE | {"nodeKey": key("old")}, "ok", "50 s ago"),
        (admits(50), FILE | {"endpoint": "198.51.100.6:51820"}, "client-file-outdated", "a is now at 198.51.100.7:51820"),
        (admits(), FILE | {"node": "gone"}, "client-file-outdated", "gone no longer accepts clients"),
        (admits(), FILE | {"node": "gone", "publicKey": key("former")}, "ok", "no handshake seen"),
    ],
)
def test_what_is_said_of_a_client(said, written, code, words):
    (finding,) = check_clients(look({"a": said}, WITH_LAPTOP, client_files={"laptop": written} if written else {}))
    assert finding.code == code and words in finding.summary
    assert (finding.hint == "sloth mesh client laptop") == (code == "client-file-outdated")


@pytest.mark.parametrize(("age", "code"), [(-1, "client-file-outdated"), (200, "client-file-outdated"), (50, "ok")])
def test_a_client_with_an_unknown_file_is_outdated_until_it_is_seen_after_a_rotation(age, code):
    nodes = record_of(EAST, "a").with_node("a", mesh_rotations=1).nodes
    assert codes(check_clients(look({"a": admits(age, key_age=100)}, WITH_LAPTOP, nodes=nodes))) == [code]


@pytest.mark.parametrize("files", [{"laptop": FILE}, {}])
def test_a_node_that_lets_in_a_removed_client_is_named(files):
    view = look({"a": linked(), "b": admits(5)}, replace(EAST, mesh=MeshSpec()), client_files=files)
    (finding,), (row,) = check_clients(view), list_clients(view)
    assert (finding.code, finding.subject) == ("client-not-revoked", "laptop" if files else row["address"])
    assert (row["in_spec"], row["admitted_by"], row["handshake"]) == (False, ["b"], 5)


def test_a_silent_node_that_missed_a_revocation_is_named():
    nodes = record_of(EAST, "a").with_node("a", revoked_guests=("client laptop",)).nodes
    (finding,) = check_clients(look({"a": None}, nodes=nodes))
    assert finding.code == "client-not-revoked" and "still lets in client laptop" in finding.summary


def has(address):
    return f"mesh.addresses=172.17.0.1 {address}\nmesh.uplink={address}\n"


@pytest.mark.parametrize(
    ("b", "c", "relay", "expected"),
    [
        ("192.168.1.20", "192.168.1.21", "a", ["mesh-address-stale", "mesh-address-stale", "ok"]),
        ("192.168.1.20", "192.168.1.11", "a", ["mesh-address-stale", "ok", "mesh-relayed"]),
        ("192.168.1.10", "192.168.1.11", "a", ["ok", "mesh-relayed"]),
        ("192.168.1.20", "192.168.1.21", "", ["ok"]),
    ],
)
def test_stale_addresses_are_named_where_a_pair_suffers(b, c, relay, expected):
    findings = list(check_mesh(look({"a": "", "b": has(b) + (relay and f"mesh.relay.c={relay}"), "c": has(c)})))
    assert codes(findings) == expected
    assert (f"`address: {b}`" in findings[0].hint) == (expected[0] == "mesh-address-stale")


@pytest.mark.parametrize(
    ("own", "without", "expected"),
    [("192.168.1.10", "a", ["ok", "mesh-no-keepalive"]), ("192.168.1.10", "", ["ok"]), ("198.51.100.11", "a", ["ok"])],
)
def test_a_host_behind_a_forwarded_port_needs_keepalives_although_its_pings_pass(own, without, expected):
    said = {"a": "", "b": f"{has(own)}mesh.no_keepalive={without}"}
    assert codes(check_mesh(look(said, addresses={**ADDRESSES, "b": "198.51.100.11"}))) == expected
