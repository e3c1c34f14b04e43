"""Whose an existing host is, and when it is refused. tests/lab/test_inventory.py asks real hosts."""

from dataclasses import replace

import pytest

from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Do, Put
from sloth.model.phase_and_request_types import Say
from sloth.model.secret import Secret
from sloth.node_setup.proxy_and_certificates import OUTBOUND_FILES
from sloth.node_setup.track_and_undo_host_changes import format_owner_line
from sloth.phases.host_ownership import build_host_ownership_query, find_host_conflicts
from sloth.phases.host_requirements import list_host_problems
from sloth.phases.hosts.uninstall import CleanHosts
from sloth.phases.prepare_hosts_for_kubernetes import Prepare
from sloth.testing.plugin_contract_checks import reads_only
from tests.unit.phases.driving import Driver, cluster, node

COVERS = (
    "sloth/phases/host_ownership.py",
    "sloth/node_setup/files/host-use.sh",
    "sloth/phases/host_requirements.py",
    "sloth/phases/hosts/record_changes_for_undo.py",
)

HOST = node("w-1", existing=True)
OURS = cluster([HOST])
NAMESAKE = replace(OURS, record=replace(OURS.record, mesh_seed=Secret("another seed")))
OLDER = replace(OURS, record=replace(OURS.record, mesh_interface="wg0"))


class Tiny:
    def prepare(self, node, cluster):
        return [Put(path="/usr/local/bin/tiny", content="")]

    def host_paths(self, node, cluster):
        return ["/var/lib/tiny"]

    def remove(self, node, cluster):
        yield Do(title="stop tiny", run="tiny stop")


def said(driver):
    return [order.text for order in driver.orders if isinstance(order, Say)]


def clean(answer, of=OURS):
    driver = Driver(
        record=of.record, answer=lambda name, step: answer if step.title == "check which cluster owns the host" else ""
    )
    driver.follow(CleanHosts(Tiny()).run(of))
    return driver


@pytest.mark.parametrize(
    ("facts", "code", "words"),
    [
        ({"host.uses.etcd": "/var/lib/etcd/member"}, "node/in-use", "etcd of its own: /var/lib/etcd/member"),
        ({"host.uses.kubernetes": "/a", "host.uses.cni": "/b", "host.route.10.42.7.0/24": "cni0"}, "node/in-use", "Kubernetes"),
        ({"host.uses.wireguard": "/sys/class/net/wg0"}, "node/in-use", "WireGuard"),
        ({"host.owner": format_owner_line(HOST, NAMESAKE)}, "node/other-owner", "another cluster, c, as node w-1"),
        ({"host.owner": format_owner_line(node("old-1"), OURS)}, "node/other-owner", "this cluster as node old-1"),
        ({"host.unnoted": "w-1"}, "node/other-owner", "another cluster as node w-1"),
        ({"host.route.10.42.7.0/24": "tun0"}, "node/network-overlap", "10.42.7.0/24 on tun0 lies in spec.network.pods"),
    ],
)
def test_refusal_names_the_cause(facts, code, words):
    (found,) = find_host_conflicts(HOST, Facts(values=facts), OURS)
    assert found.code == code and words in found.summary


@pytest.mark.parametrize(
    ("facts", "of"),
    [
        ({"host.owner": format_owner_line(HOST, OURS)}, OURS),
        ({"host.unnoted": "w-1"}, OLDER),
        ({"host.route.10.0.0.0/8": "tun0"}, OURS),
    ],
)
def test_own_hosts_and_wide_routes_are_accepted(facts, of):
    assert list(find_host_conflicts(HOST, Facts(values=facts), of)) == []


def test_etcd_on_its_port_is_foreign_until_the_host_is_prepared():
    server = node("c-1", role="control-plane", existing=True)
    assert [each.code for each in list_host_problems(server, Facts(values={"port.2379": "etcd"}))] == ["node/port-taken"]
    assert list_host_problems(server, Facts(values={"port.2379": "etcd", "host.prepared": "yes"})) == []


def test_only_existing_hosts_are_asked():
    assert reads_only(build_host_ownership_query(HOST, OURS)) and build_host_ownership_query(node("w-2"), OURS) == ""


@pytest.mark.parametrize("answer", ["", f"host.owner={format_owner_line(HOST, NAMESAKE)}\nhost.prepared=yes", "host.unnoted=w-1"])
def test_down_only_reads_hosts_that_are_not_ours(answer):
    driver = clean(answer)
    assert driver.titles("w-1") == [["check which cluster owns the host"]]
    assert bool(said(driver)) == bool(answer)


@pytest.mark.parametrize("prepared", ["", "yes"])
def test_distribution_is_stopped_only_on_prepared_hosts(prepared):
    titles = clean(f"host.owner={format_owner_line(HOST, OURS)}\nhost.prepared={prepared}").titles("w-1")
    assert (["stop tiny"] in titles) == bool(prepared)
    assert titles[-1][-1] == "remove what sloth installed, restore what was there"


def test_files_that_an_earlier_phase_wrote_are_not_called_the_hosts_own():
    class BehindProxy(Tiny):
        def prepare(self, node, cluster):
            return [Put(path=path, content="") for path in OUTBOUND_FILES]

    def answer(name, step):
        return "\n".join(path for path in OUTBOUND_FILES if "conflicting files" in step.title and path in step.run)

    driver = Driver(record=OURS.record, answer=answer)
    driver.follow(Prepare(BehindProxy()).run(OURS))
    assert said(driver) == []


def test_prepare_notes_paths_first_and_announces_replaced_files():
    driver = Driver(
        record=OURS.record, answer=lambda name, step: "/usr/local/bin/tiny" if "conflicting files" in step.title else ""
    )
    driver.follow(Prepare(Tiny()).run(OURS))
    assert said(driver) == ["w-1: sloth replaces /usr/local/bin/tiny, and puts them back when the host leaves"]
    trip, history = driver.trips[-1][1][:-7], driver.trips[-1][1][-7:]
    assert {"/var/lib/sloth/history", "/etc/systemd/system/sloth-history.timer"} <= set(history[1].run.split())
    steps = {step.title: step for step in trip}
    assert list(steps).index("record the host's existing files") < list(steps).index("write /usr/local/bin/tiny")
    assert {"/usr/local/bin/tiny", "/var/lib/tiny"} <= set(steps["record the host's existing files"].run.split())
