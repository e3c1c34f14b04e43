"""A private address that a host lacks, and a name that nodes cannot resolve, are found by the inspection."""

import subprocess
from dataclasses import replace

import pytest

from sloth.errors import StepError
from sloth.model.node_inspection_facts import Facts
from sloth.phases.hosts.addresses import build_address_query, check_host_addresses
from tests.unit.phases.driving import Driver, cluster, node
from tests.unit.phases.test_inspect import GOOD, inspect, text

COVERS = ("sloth/phases/hosts/addresses.py",)

RACKS = [node(f"h-{number}", number, existing=True, address=f"rack{number}") for number in (1, 2)]
PRIVATE = node("h-1", 1, existing=True, private_address="192.0.2.77")


def judge(nodes, **facts):
    return check_host_addresses(cluster(nodes), {name.replace("_", "-"): Facts(values=values) for name, values in facts.items()})


def unresolved(*names):
    return {f"unresolved.{name}": "yes" for name in names}


@pytest.mark.needs("ip")
@pytest.mark.parametrize(("address", "state"), [("127.0.0.1", "present"), ("192.0.2.77", "missing")])
def test_the_shell_sees_whether_the_host_has_the_address(address, state):
    host = node("h-1", 1, existing=True, private_address=address)
    done = subprocess.run(["sh"], input=build_address_query(host, cluster([host])), capture_output=True, text=True, check=True)
    assert Facts.parse(done.stdout).get("private_address") == state


def test_the_inspection_refuses_a_private_address_that_the_host_lacks():
    answer = text({**GOOD, "private_address": "missing", "ip.1": "192.0.2.78"})
    made = cluster([PRIVATE])
    with pytest.raises(StepError) as caught:
        Driver(made.record, lambda name, step: answer).follow(inspect().run(made))
    assert caught.value.code == "node/private-address" and "192.0.2.78" in caught.value.detail


def test_a_private_address_that_a_node_has_lost_is_only_a_warning():
    verdict = judge([PRIVATE], h_1={"private_address": "missing", "mesh.private_address": "192.0.2.77"})
    assert not verdict.problems and "192.0.2.77" in verdict.warnings[0]


@pytest.mark.parametrize(
    ("facts", "endpoint"),
    [
        ({"ssh_address": "192.0.2.2", "ip.1": "172.17.0.1"}, "192.0.2.2:51820"),
        ({"ssh_address": "[::ffff:192.0.2.2]"}, "192.0.2.2:51820"),
        ({"ssh_address": "[2001:db8::2]"}, "[2001:db8::2]:51820"),
        ({"ssh_address": "127.0.0.1", "ip.1": "192.0.2.3"}, "192.0.2.3:51820"),
    ],
)
def test_names_that_neither_end_resolves_are_refused_with_the_address_to_use(facts, endpoint):
    problems = judge(RACKS, h_1=unresolved("rack2"), h_2=unresolved("rack1") | facts).problems
    assert [problem.code for problem in problems] == ["mesh/unknown-name"] * 2
    assert problems[1].summary == "h-2: its name rack2 cannot be resolved on h-1"
    assert f'endpoints: ["{endpoint}"]' in problems[1].hint


def test_a_pair_that_one_end_or_a_relay_connects_gets_only_a_warning():
    one_end = judge(RACKS, h_1=unresolved("rack2"))
    assert not one_end.problems and len(one_end.warnings) == 1
    both = unresolved("rack1", "rack2")
    relayed = judge([*RACKS, node("c-1", 3)], h_1=unresolved("rack2"), h_2=unresolved("rack1"), c_1=both)
    assert not relayed.problems and len(relayed.warnings) == 2


def test_relays_with_unknown_names_connect_nobody():
    third = node("h-3", 3, existing=True, address="rack3")
    every = unresolved("rack1", "rack2", "rack3")
    assert len(judge([*RACKS, third], h_1=every, h_2=every, h_3=every).problems) == 3


def test_members_do_not_look_each_other_up():
    new = cluster(RACKS)
    running = replace(new, record=new.record.with_nodes({host.name: {"joined": True} for host in RACKS}))
    assert "rack2" in build_address_query(RACKS[0], new)
    assert "rack2" not in build_address_query(RACKS[0], running)
