"""Links without nodes: exports, refusals, the record, names and health. tests/mesh/test_guests.py has the traffic."""

import base64
import json
from dataclasses import replace

import pytest
import yaml

from sloth.config.load import load
from sloth.errors import ConfigError, StateError
from sloth.health.cluster_link_checks import compare_records
from sloth.mesh.export_cluster_for_linking import build_export, external_endpoint, parse_export
from sloth.mesh.link_dns import DNS_OBJECTS, render_server_blocks
from sloth.mesh.linked_cluster_addressing import Link, check_links
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Lease, Machine
from sloth.model.phase_and_request_types import Say
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import NodeRecord, Record
from sloth.model.spec import ClientSpec, ClusterSpec, LinkSpec, MeshSpec, NetworkSpec
from sloth.phases.cluster_links import ReadLinks, write_coredns_blocks
from sloth.state import record_json
from sloth.testing.kube import FakeKube

COVERS = (
    "sloth/health/cluster_link_checks.py",
    "sloth/phases/cluster_links.py",
    "sloth/config/rules/mesh_link_and_client_checks.py",
)

EAST = ClusterSpec(name="east", mesh=MeshSpec(links=(LinkSpec(cluster="west"),)))
WEST = ClusterSpec(name="west", network=NetworkSpec(pods="10.142.0.0/16", services="10.143.0.0/16", dns_domain="west.test"))


def key(text):
    return base64.b64encode(text.encode().ljust(32)).decode()


def record_of(spec, *names):
    net = spec.network.pods.removesuffix(".0.0/16")
    common = {"pool": "p", "role": "worker", "provider": "ssh"}
    leases = tuple(
        Lease(name=x, mesh_address=f"10.90.0.{n}", pod_cidr=f"{net}.{n}.0/24", **common) for n, x in enumerate(names, 1)
    )
    return Record(cluster=spec.name, leases=leases, nodes={x: NodeRecord(mesh_public_key=key(spec.name + x)) for x in names})


def export(spec=WEST, *names):
    return build_export(spec, record_of(spec, *(names or ("a", "b"))), [Machine(name="a", id="1", address="198.51.100.1")])


LINK = Link(EAST.mesh.links[0], export())


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_export_is_read_back_whichever_shell_saved_it(encoding):
    assert parse_export(json.dumps(export().as_dict()).encode(encoding), "west", "file") == export()


@pytest.mark.parametrize(
    ("machine", "endpoint"),
    [
        ({"address": "2001:db8::1"}, "[2001:db8::1]:7"),
        ({"address": "192.168.1.5"}, "192.168.1.5:7"),
        ({"address": "192.168.1.5", "endpoints": ("home.example.org:8",)}, "home.example.org:8"),
        ({"address": "10.0.0.5", "network": "of-a-cloud"}, ""),
        ({"address": "127.0.0.1"}, ""),
        ({"address": "127.0.0.1", "link_addresses": {"east": "172.16.0.9"}}, "172.16.0.9:7"),
    ],
)
def test_endpoint_from_outside(machine, endpoint):
    assert external_endpoint(Machine(name="a", id="1", **machine), 7, "east") == endpoint


@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("name", "north"),
        ("kind", "Cluster"),
        ("pods", "0.0.0.0/0"),
        ("pods", 5),
        ("services", "198.51.0.0/16"),
        ("services", "10.142.0.0/16"),
        ("dnsDomain", "a {\n}"),
        ("nodes", None),
        ("nodes", [{}]),
        ("nodes.publicKey", key("westb")),
        ("nodes.publicKey", key("x") + "\n"),
        ("nodes.pods", "10.42.0.0/24"),
        ("nodes.endpoint", "host:1\nAllowedIPs = 0.0.0.0/0"),
        ("nodes.endpoint", "host:99999"),
        ("nodes.endpoint", "1.2.3:5"),
        ("nodes.endpoint", "[:::]:5"),
        ("nodes.endpoint", None),
    ],
)
def test_wrong_export_is_refused(field, value):
    given = export().as_dict()
    (given["nodes"][0] if "." in field else given)[field.removeprefix("nodes.")] = value
    with pytest.raises(ConfigError, match="cannot use the export of cluster west"):
        parse_export(json.dumps(given).encode(), "west", "file")


@pytest.mark.parametrize("data", [b"", b"[]", b"\xff\x00\x01", b"[" * 100_000], ids=["empty", "list", "binary", "deep"])
def test_file_that_is_no_export_is_refused(data):
    with pytest.raises(ConfigError):
        parse_export(data, "west", "file")


def test_overlap_is_refused_with_a_range_that_works():
    same = replace(LINK, other=export(ClusterSpec(name="west")))
    with pytest.raises(ConfigError, match="overlaps the pods of east") as refused:
        check_links(EAST, record_of(EAST, "a"), [same])
    alias = refused.value.hint.split("servicesAs: ")[1].split("`")[0]
    check_links(EAST, record_of(EAST, "a"), [replace(same, spec=LinkSpec(cluster="west", services_as=alias))])


def test_two_links_must_not_overlap():
    north = Link(LinkSpec(cluster="north"), export(replace(WEST, name="north")))
    with pytest.raises(ConfigError, match="overlaps the link to west"):
        check_links(EAST, record_of(EAST, "a"), [LINK, north])


def test_link_cannot_take_the_network_of_the_machines():
    with pytest.raises(ConfigError, match="overlaps the machines' network"):
        check_links(EAST, record_of(EAST, "a"), [LINK], ["10.142.8.0/22"])


def test_link_cannot_take_the_key_of_an_own_node():
    own = record_of(EAST, "a").with_node("a", mesh_public_key=key("westb"))
    with pytest.raises(ConfigError, match="node a of east and node b of west"):
        check_links(EAST, own, [LINK])


def test_aliases_differ_in_a_full_range():
    link = replace(LINK, spec=LinkSpec(cluster="west", services_as="10.9.0.0/29", services=tuple(f"n/s{x}" for x in range(6))))
    assert sorted(map(str, link.aliases().values())) == [f"10.9.0.{last}" for last in range(1, 7)]


def test_client_with_the_key_of_a_node_is_refused_without_links_too():
    spec = replace(EAST, mesh=MeshSpec(clients=(ClientSpec(name="laptop", public_key=key("easta")),)))
    with pytest.raises(ConfigError, match="`laptop` has the key of node a"):
        next(ReadLinks(lambda link: None).run(Cluster(spec=spec, record=record_of(spec, "a"), plan=Plan(leases=()))))


def read_links(record, read):
    """The record afterwards, and the warnings."""
    run, said, answer = ReadLinks(read).run(Cluster(spec=EAST, record=record, plan=Plan(leases=()))), [], None
    try:
        while True:
            order = run.send(answer)
            answer = said.append(order.text) if isinstance(order, Say) else order.change(record)
    except StopIteration as end:
        return end.value.record, said


def test_unreadable_cluster_stays_linked_and_deleted_one_does_not():
    def locked(link):
        raise StateError("state/locked", "no access", hint="wait")

    linked, said = read_links(record_of(EAST, "a"), lambda link: export())
    assert (linked.links, said) == ((export().as_dict(),), [])
    assert read_links(linked, locked) == (linked, ["cannot read cluster west, so its link stays as it is: no access"])
    after, said = read_links(linked, lambda link: None)
    assert after.links[0]["nodes"] == []
    assert "west does not exist" in said[0]


def test_record_names_links_only_if_it_has_some():
    linked = replace(record_of(EAST, "a"), links=(export().as_dict(),))
    assert record_json.parse_record(record_json.dump_record(linked)) == linked
    assert b"links" not in record_json.dump_record(record_of(EAST, "a"))


USERS_OWN = {
    "corefile": {"Corefile": ".:53 {\n    reload\n}\nclusterset.local:53 {\n    whoami\n}\n"},
    "custom": {"mine.server": "example.org {\n}\n"},
    "chart": {"failurePolicy": "abort", "valuesContent": "replicaCount: 3\nzoneFiles:\n- filename: mine\n"},
}


@pytest.mark.parametrize("how", DNS_OBJECTS)
def test_names_come_change_and_go_beside_the_users_own(how):
    edit, own = DNS_OBJECTS[how].edit, USERS_OWN[how]
    blocks = render_server_blocks(EAST, [LINK])
    linked = edit(edit(own, render_server_blocks(EAST, [LINK, replace(LINK, spec=LinkSpec(cluster="north"))])), blocks)
    assert linked == edit(own, blocks) == edit(linked, blocks)
    assert ".svc.west.test." in json.dumps(linked)
    assert edit(own, "") == own
    after = edit(linked, "")
    assert {k: yaml.safe_load(v) for k, v in after.items() if how == "chart"} == {
        k: yaml.safe_load(v) for k, v in own.items() if how == "chart"
    }
    assert how == "chart" or after == own


def test_chart_imports_the_file_that_it_mounts():
    values = yaml.safe_load(DNS_OBJECTS["chart"].edit({}, "blocks\n")["valuesContent"])
    assert values["zoneFiles"] == [{"filename": "sloth-links.server", "contents": "blocks\n"}]
    assert list(values["extraConfig"]) == ["import /etc/coredns/sloth-links.server"]
    assert DNS_OBJECTS["chart"].edit({"valuesContent": yaml.safe_dump(values)}, "") == {}


def test_object_that_only_holds_the_names_is_created_and_deleted():
    from sloth.kube import Client

    with FakeKube() as server, Client(server.connection) as client:
        writes = [write_coredns_blocks(DNS_OBJECTS["custom"], blocks, client, str) for blocks in ("", "a", "a", "b", "")]
        assert writes == [False, True, False, True, True]
        assert not write_coredns_blocks(DNS_OBJECTS["corefile"], "a", client, str)
        assert not client.list("configmaps", "kube-system")


def test_health_says_which_side_needs_an_up():
    def summaries(own, other):
        return [each.summary for each in compare_records(own, "west", other)]

    east, west = replace(record_of(EAST, "a"), links=(export().as_dict(),)), record_of(WEST, "a", "b")
    assert summaries(east, west) == ["west needs an `up`: it has no link to east yet"]
    west = replace(west, links=(export(EAST, "a").as_dict(),))
    assert summaries(east, west) == []
    assert summaries(record_of(EAST, "a"), west) == ["west had no nodes at the last `up` of east"]
    assert summaries(east.with_node("a", mesh_public_key=key("new")), west) == [
        "west needs an `up`: it does not know the present nodes of east"
    ]
    assert summaries(east, west.with_node("b", mesh_public_key=key("new"))) == [
        "the nodes of west have changed since the last `up` of east"
    ]
    assert summaries(east, None) == ["there is no cluster west"]


@pytest.mark.parametrize(
    ("spec", "code"),
    [
        ({"mesh": {"links": [{"cluster": "east"}]}}, "config/mesh-link"),
        ({"mesh": {"links": [{"cluster": "west"}] * 2}}, "config/mesh-link"),
        ({"mesh": {"links": [{"cluster": "west", "services": ["a/b"]}]}}, "config/mesh-link"),
        ({"mesh": {"links": [{"cluster": "west", "servicesAs": "10.9.0.0/16"}]}}, "config/mesh-link"),
        ({"mesh": {"links": [{"cluster": "west", "servicesAs": "8.8.0.0/16", "services": ["a/b"]}]}}, "config/mesh-link"),
        ({"mesh": {"links": [{"cluster": "west", "servicesAs": "10.9.0.0/32", "services": ["a/b"]}]}}, "config/mesh-link"),
        ({"mesh": {"links": [{"cluster": "west"}]}, "network": {"cni": "none"}}, "config/mesh-link"),
        ({"mesh": {"clients": [{"name": x, "publicKey": key("k")} for x in "ab"]}}, "config/mesh-client"),
        ({"mesh": {"clients": [{"name": "a", "publicKey": key(x)} for x in "ab"]}}, "config/mesh-client"),
        ({"mesh": {"cidr": "10.90.0.0/24", "clients": [{"name": "a", "publicKey": key("k")}]}}, "config/mesh-client"),
    ],
)
def test_spec_is_refused(spec, code):
    pools = [{"name": "p", "role": "control-plane", "count": 1}]
    document = {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "east"}, "spec": {"pools": pools, **spec}}
    with pytest.raises(ConfigError) as refused:
        load(["spec"], texts={"spec": yaml.safe_dump(document).encode()})
    assert refused.value.code == code
