"""Through which nodes a node is reached, and how work that cuts the mesh is ordered then."""

from dataclasses import replace

import pytest

from sloth.cluster.replace_guard import RequireDirectRoute
from sloth.errors import ConfigError, ConnectError, UsageError
from sloth.model.node import Login
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Result
from sloth.model.normalize_host_addresses import SshServer, find_duplicate_hosts
from sloth.model.phase_and_request_types import UseLogins
from sloth.node_setup.track_and_undo_host_changes import format_owner_line
from sloth.phases.build_ssh_logins import MAX_RELAYS, Logins
from sloth.phases.hosts.uninstall import CleanHosts, clean_removed_host, record_host_logins
from sloth.phases.mesh.configure import update_and_test_peers
from sloth.ssh.keys import fingerprint, generate_key_pair, strip_key_comment
from tests.unit.distributions.kubeadm.clusters import KUBEADM
from tests.unit.phases.driving import Driver, cluster, node

COVERS = (
    "sloth/cluster/replace_guard.py",
    "sloth/model/normalize_host_addresses.py",
    "sloth/phases/build_ssh_logins.py",
    "sloth/phases/hosts/uninstall.py",
)

UNDO = "remove what sloth installed, restore what was there"
ONE, OTHER = strip_key_comment(generate_key_pair().public), strip_key_comment(generate_key_pair().public)
HOME = node("home-1", 9, address="192.168.1.10", existing=True)


def log_in(each, _record):
    return Login(node=each.name, address=each.machine.address, host_keys=(OTHER,))


def in_mesh(nodes, **record):
    made = cluster(nodes)
    keys = {each.name: {"mesh_public_key": "KEY"} for each in nodes}
    return replace(made, record=replace(made.record.with_nodes(keys), **record))


def list_relays(made, target, login_for=log_in):
    return [relay.node for relay in Logins(made, login_for).build(target).relays]


def test_each_of_two_nodes_is_reached_through_the_other():
    server = node("cp-1", 1, role="control-plane")
    made = in_mesh([server, HOME])
    assert (list_relays(made, HOME), list_relays(made, server)) == (["cp-1"], ["home-1"])


def test_large_cluster_has_few_relays_which_cover_its_sites_and_are_built_once():
    nodes, built = [*(node(f"p-{number}", number, address="203.0.113.1") for number in range(10, 1010)), HOME], []
    logins = Logins(in_mesh(nodes, mesh_relays=("p-500",)), lambda *given: built.append(given) or log_in(*given))
    for each in nodes:
        relays = {relay.node for relay in logins.build(each).relays}
        assert len(relays) == MAX_RELAYS and each.name not in relays and {"p-500", "home-1"} <= relays | {each.name}
    assert len(built) == len(nodes) + MAX_RELAYS + 1


def test_node_outside_the_mesh_neither_has_nor_is_a_relay():
    new, replaced, uncallable = node("new-1", 1), node("again-1", 2), node("far-1", 3, address="", existing=True)
    made = in_mesh([new, replaced, uncallable, HOME])
    record = made.record.with_node("new-1", mesh_public_key="").with_node("again-1", joined=True, boot_public_key="KEY")
    made = replace(made, record=record)
    assert [list_relays(made, each) for each in made.nodes] == [[], [], ["home-1"], []]


def test_node_that_leaves_is_the_last_relay():
    made = in_mesh([node("p-1", 1), node("p-2", 2), HOME], mesh_relays=("p-1",))
    assert list_relays(replace(made, plan=replace(made.plan, remove=(made.nodes[0].lease,))), HOME) == ["p-2", "p-1"]


def test_peers_are_applied_only_when_all_have_them_and_the_relayed_node_can_do_it_alone():
    server = node("cp-1", 1, role="control-plane")
    facts = {"home-1": Facts(values={"ssh.through": "cp-1"})}
    made = replace(in_mesh([HOME, server]), facts=facts)
    driver = Driver(made.record, lambda _name, step: "end" * (step.title == "test mesh peers"))
    driver.follow(update_and_test_peers(made, made.nodes))
    order = [(name, steps[-1].title) for name, steps in driver.trips]
    assert order[0] == ("home-1", "apply the peers if the mesh disconnects")
    assert order[2:4] == [("cp-1", "apply the peers"), ("home-1", "apply the peers")]


def test_relay_whose_login_cannot_be_built_is_left_out():
    def refuse_one(each, record):
        if each.name == "p-1":
            raise ConfigError("ssh/jump-loop", "a circle", hint="sloth validate")
        return log_in(each, record)

    assert list_relays(in_mesh([node("p-1", 1), node("p-2", 2), HOME]), HOME, refuse_one) == ["p-2"]


@pytest.mark.parametrize(
    ("one", "other", "are_two"),
    [
        (ONE, OTHER, True),
        (ONE, fingerprint(OTHER), True),
        (ONE, ONE, False),
        (ONE, fingerprint(ONE) + "=", False),
        (ONE, "", False),
        ("", "", False),
        (ONE, "ssh-rsa AAAA", False),
    ],
    ids=["keys", "key and fingerprint", "one key", "its fingerprint", "one unknown", "both unknown", "two types"],
)
def test_only_different_keys_make_two_hosts_of_one_address(one, other, are_two):
    servers = [SshServer("192.168.1.10", 22, one), SshServer("", 22, ""), SshServer("", 22, "")]
    assert list(find_duplicate_hosts([*servers, SshServer("192.168.1.10", 22, other)])) == ([] if are_two else [(0, 3)])


def drive_cleaning(made, through, fails=lambda _name, _title: False):
    def answer(name, step):
        if fails(name, step.title):
            return ConnectError("connect/unreachable", f"{name} does not respond", hint="sloth status")
        is_question = step.title == "check which cluster owns the host"
        return Result(out=f"host.owner={format_owner_line(made.node(name), made)}" * is_question, through=through.get(name, ""))

    return Driver(made.record, answer)


def list_cleaned(driver):
    return [name for name, steps in driver.trips if steps[-1].title == UNDO]


def make_hosts():
    names = ["direct-1", "relay-1", "relay-2", "cp-1", "far-1"]
    roles = {"cp-1": "control-plane"}
    nodes = [node(name, number, roles.get(name, "worker"), existing=True) for number, name in enumerate(names, 1)]
    made = in_mesh(nodes, mesh_relays=("relay-1", "relay-2"))
    return Driver(made.record).follow(record_host_logins(made)), dict.fromkeys(names[1:], "direct-1")


def test_no_host_is_cleaned_before_those_that_are_reached_through_it():
    made, through = make_hosts()
    driver = drive_cleaning(made, through)
    driver.follow(CleanHosts(KUBEADM).run(made))
    assert list_cleaned(driver) == ["far-1", "cp-1", "relay-2", "relay-1", "direct-1"]
    assert [name for name, steps in driver.trips if "stop the mesh" in (step.title for step in steps)] == ["direct-1"]


def test_no_host_is_cleaned_while_one_does_not_answer():
    made, through = make_hosts()
    driver = drive_cleaning(made, through, lambda name, _: name == "cp-1")
    with pytest.raises(ConnectError) as refused:
        driver.follow(CleanHosts(KUBEADM).run(made))
    assert not list_cleaned(driver) and "take it out of the spec" in refused.value.detail


def test_host_that_has_never_joined_does_not_hold_up_down_and_is_named():
    made, through = make_hosts()
    made, reports = replace(made, record=made.record.with_node("far-1", mesh_public_key="")), []
    driver = drive_cleaning(made, through, lambda name, _: name == "far-1")
    driver.follow(CleanHosts(KUBEADM, report=reports.append).run(made))
    assert len(list_cleaned(driver)) == 4 and "never joined" in reports[0].lines[0]


def test_repeated_down_does_not_wait_for_a_host_that_has_left_the_mesh_unless_up_came_between():
    made, through = make_hosts()
    first = drive_cleaning(made, through, lambda name, title: (name, title) == ("relay-2", UNDO))
    with pytest.raises(ConnectError):
        first.follow(CleanHosts(KUBEADM).run(made))
    made = replace(made, record=first.record)
    for before, count in ((made, 3), (Driver(made.record).follow(record_host_logins(made)), 5)):
        again = drive_cleaning(before, through)
        again.follow(CleanHosts(KUBEADM).run(before))
        assert len({name for name, _ in again.trips}) == count


def test_host_that_only_the_mesh_reaches_is_not_replaced():
    made, through = make_hosts()
    drive_cleaning(made, through).follow(RequireDirectRoute(["direct-1"]).run(made))
    with pytest.raises(UsageError, match=r"far-1 .* could not join again"):
        drive_cleaning(made, through).follow(RequireDirectRoute(["direct-1", "far-1"]).run(made))


def test_leaving_host_is_reached_through_the_others_and_not_taken_for_its_twin():
    twin = node("shop-1", 8, address=HOME.machine.address, existing=True)
    made = in_mesh([HOME, twin])
    place = {"address": HOME.machine.address, "port": 22, "user": "root"}
    record = made.record.with_node("home-1", host={**place, "hostKey": ONE}).with_node("shop-1", host={**place, "hostKey": OTHER})
    driver = Driver(record)
    driver.follow(clean_removed_host(KUBEADM, log_in, HOME.lease, replace(made, nodes=(twin,), record=record)))
    [login] = next(order for order in driver.orders if isinstance(order, UseLogins)).logins
    assert (login.host_keys, login.mesh_address, login.relays[0].node) == ((ONE,), HOME.mesh_address, "shop-1")
