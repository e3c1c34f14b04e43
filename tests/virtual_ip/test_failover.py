"""The real keepalived with sloth's configuration and checks, on a LAN of network namespaces."""

import time
from dataclasses import replace

import pytest

from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Put
from sloth.model.virtual_ip import VirtualIpFacts, VirtualIpSpec
from sloth.node_setup.admin_kubectl_commands import Admin
from sloth.node_setup.virtual_ip import CONFIG, READY_SECONDS, UNIT, build_virtual_ip_query, install_keepalived_steps
from sloth.phases.kubernetes.virtual_ip import plan_routers
from tests.mesh.lab import Lab, install, until
from tests.unit.phases.orders import cluster
from tests.virtual_ip.parts import API, CERTIFICATE, HEAL, drop, keepalived_command

ADDRESS = "192.168.7.50"
ASK_READY = Admin(kubeconfig="", port=0, certificate=CERTIFICATE).ask_ready(seconds=READY_SECONDS)


def inspect(host, address=ADDRESS, interface=""):
    made = cluster("cp-1")
    kubernetes = replace(made.spec.kubernetes, virtual_ip=VirtualIpSpec(address=address, interface=interface))
    question = build_virtual_ip_query(made.nodes[0], replace(made, spec=replace(made.spec, kubernetes=kubernetes)))
    return VirtualIpFacts.read(Facts.parse(host("sh", stdin=question)))


def mac(host):
    return host("cat /sys/class/net/eth0/address")


def count_takeovers(hosts):
    return sum(host("cat /run/keepalived.log").count("Entering MASTER") for host in hosts)


class Lan:
    """A switch, three hosts and a client."""

    def __init__(self, lab):
        self.switch = lab.nat("switch", 7)
        self.hosts = [lab.host(f"cp-{number}").behind(self.switch, 10 + number) for number in (1, 2, 3)]
        self.client = lab.host("client").behind(self.switch, 99)

    def configure(self, hosts, address=ADDRESS):
        """Write sloth's files, and start or reload keepalived."""
        routers = plan_routers(address, {host.name: inspect(host, address) for host in hosts})
        for host in hosts:
            for step in install_keepalived_steps(routers[host.name], ASK_READY):
                if isinstance(step, Put):
                    host.put(step.path, step.content, step.mode)
            if host("cat /run/main.pid 2>/dev/null", check=False):
                host("kill -HUP $(cat /run/main.pid)")
                continue
            host.put("/run/api.py", API)
            host(f"mkdir /run/{UNIT}; touch /run/keepalived.log; python3 /run/api.py >/dev/null 2>&1 &")
            host(f"{keepalived_command()} --config-test -f {CONFIG}")
            host(f"{keepalived_command()} -nlGP -f {CONFIG} -p /run/main.pid >/run/keepalived.log 2>&1 &")

    def holders(self):
        return [host for host in self.hosts if host(f"ip -o address show to {ADDRESS}")]

    def is_served_by(self, host):
        answer = self.client(f"curl -sk -m 1 https://{ADDRESS}:6443/readyz && ip neighbour show {ADDRESS}", check=False)
        return mac(host) in answer

    def settle(self, without=None):
        """Wait for a single holder that serves the client, and return it."""
        found = []

        def is_settled():
            found[:] = self.holders()
            return len(found) == 1 and found[0] is not without and self.is_served_by(found[0])

        until(is_settled)
        return found[0]

    def wait_for_backups(self, holder):
        others = [host for host in self.hosts if host is not holder]
        until(lambda: all("BACKUP" in host("grep Entering /run/keepalived.log | tail -n 1") for host in others))


@pytest.fixture
def lan():
    install()
    with Lab() as lab:
        made = Lan(lab)
        yield made
        for host in made.hosts:
            print(host.name, host("cat /run/keepalived.log", check=False), sep="\n")


@pytest.fixture
def holder(lan):
    lan.configure(lan.hosts)
    lan.wait_for_backups(lan.settle())
    return lan.settle()


@pytest.mark.parametrize(
    ("fault", "repair"),
    [
        ("touch /run/api-unready", "rm /run/api-unready"),
        ("touch /run/api-hangs", "rm /run/api-hangs"),
        ("ip link set eth0 down", "ip link set eth0 up"),
        ("ip address flush dev eth0", "ip address add {own}/24 dev eth0"),
    ],
)
def test_address_moves_and_returns_only_when_needed(lan, holder, fault, repair):
    holder(fault)
    successor = lan.settle(without=holder)
    holder(repair.format(own=holder.address))
    lan.wait_for_backups(successor)
    time.sleep(3)
    assert lan.holders() == [successor]
    for host in set(lan.hosts) - {holder}:
        host("touch /run/api-unready")
    until(lambda: lan.holders() == [holder])


def test_slow_api_servers_keep_their_holder(lan, holder):
    for host in lan.hosts:
        host("touch /run/api-slow")
    time.sleep(7)
    assert lan.holders() == [holder]


def test_follows_readiness_where_anonymous_requests_are_refused(lan):
    for host in lan.hosts:
        host("touch /run/api-closed")
    lan.configure(lan.hosts)
    holder = lan.settle()
    holder("touch /run/api-unready")
    assert lan.settle(without=holder) is not holder


def test_lost_vrrp_leaves_one_holder_and_still_fails_over(lan, holder):
    def yield_to_one():
        return len(lan.holders()) == 1 and sum(bool(inspect(host).yields) for host in lan.hosts) == 2

    for host in lan.hosts:
        host(drop("ip protocol 112"))
    until(yield_to_one)
    first = lan.settle()
    first("touch /run/api-unready")
    lan.settle(without=first)
    until(yield_to_one)
    second = lan.settle(without=first)
    takeovers = count_takeovers(lan.hosts)
    time.sleep(5)
    for host in lan.hosts:
        host(f"rm -f /run/api-unready; {HEAL}")
    lan.wait_for_backups(second)
    assert (lan.holders(), count_takeovers(lan.hosts)) == ([second], takeovers)


def test_two_holders_that_meet_without_vrrp_become_one(lan, holder):
    holder(drop("ip protocol 112"))
    lan.switch(f"ip link set {holder.name} nomaster")
    for host in set(lan.hosts) - {holder}:
        host(drop(f"ip saddr {holder.address}"))
    until(lambda: len(lan.holders()) == 2)
    lower = min(lan.holders(), key=mac)
    lan.switch(f"ip link set {holder.name} master lan")
    assert lan.settle() is lower


def test_removed_address_comes_back_and_is_never_a_source(lan, holder):
    holder(f"ip address del {ADDRESS}/32 dev eth0")  # as systemd-networkd does when it restarts
    holder = lan.settle()
    for target in (lan.client.address, "198.51.100.1"):
        assert f"src {holder.address} " in holder(f"ip route get {target}")
    assert inspect(holder).source == holder.address


def test_other_peers_do_not_move_the_address(lan):
    for hosts in (lan.hosts[2:], lan.hosts, lan.hosts[2:]):
        for host in set(lan.hosts) - set(hosts):
            host("[ ! -e /run/main.pid ] || kill $(cat /run/main.pid)")
        lan.configure(hosts)
        assert lan.settle() is lan.hosts[2]
        time.sleep(5)
    assert count_takeovers(lan.hosts) == 1


def test_clusters_with_one_router_id_share_a_lan(lan):
    for host in lan.hosts:
        host(f"ip address add 192.168.8.{host.address.rpartition('.')[2]}/24 dev eth0")
    lan.configure(lan.hosts[:2])
    lan.configure(lan.hosts[2:], "192.168.8.49")
    assert len({host(f"grep virtual_router_id {CONFIG}") for host in lan.hosts}) == 1
    until(lambda: inspect(lan.hosts[2], "192.168.8.49").holds)
    assert lan.settle() in lan.hosts[:2]


def test_address_of_a_silent_stranger_is_seen_and_not_taken(lan):
    assert inspect(lan.hosts[0]).other == ""
    lan.client(f"ip address add {ADDRESS}/24 dev eth0; {drop('')}")
    assert inspect(lan.hosts[0]).other == mac(lan.client)
    lan.configure(lan.hosts)
    until(lambda: all(inspect(host).yields == mac(lan.client) for host in lan.hosts))
    time.sleep(3)
    assert count_takeovers(lan.hosts) == 0


def test_own_second_interface_is_no_stranger(lan):
    host = lan.hosts[0]
    host.lab.outside(f"nsenter -t {lan.switch.pid} -n ip link add two master lan up type veth peer name wlan0 netns {host.pid}")
    host(f"ip link set wlan0 up; ip address add 192.168.7.21/24 dev wlan0 metric 600; ip address add {ADDRESS}/32 dev eth0")
    assert (inspect(host).interface, inspect(host).other) == ("eth0", "")
    assert inspect(host, interface="wlan0").source == "192.168.7.21"
    assert inspect(host, interface="eth9").other == "unknown"
