"""The filter of cloud nodes in the real kernel: a node, one of its pods and a neighbour, each in a network namespace."""

import os
import socket
import subprocess
from contextlib import ExitStack
from threading import get_native_id

import pytest

from sloth.model.spec import AccessSpec, ClusterSpec, OpenPort
from sloth.node_setup.cloud_packet_filter import (
    install_filter_steps,
    render_credential_block_chain,
    render_private_network_chains,
    ssh_lockout_check_step,
)
from tests import tools
from tests.providers.namespace import loopback_only

NODE, POD = "10.20.1.2", "10.42.0.2"
BASTION, OFFICE, NEIGHBOUR, BALANCER, BEHIND = "10.20.0.5", "10.20.3.1", "10.20.1.3", "10.20.2.1", "172.16.0.9"
TOKENS = "192.0.2.254"  # stands in for a metadata service
NODE_PORT = 30080
PORTS = {22, 443, 6443, 10250, NODE_PORT}
ACCESS = AccessSpec(
    ssh=("auto", "2001:db8::/32", f"{BASTION}/32"), api=("10.20.3.0/24",), ports=(OpenPort(port=443, sources=("10.20.3.0/24",)),)
)
SPEC = ClusterSpec(name="shop", pools=(), access=ACCESS)


class Host:
    def __init__(self, stack, ports):
        self.stack = stack
        self.call = stack.enter_context(loopback_only())
        self.thread = self.call(get_native_id)
        for port in ports:
            stack.enter_context(self.call(socket.create_server, ("0.0.0.0", port)))

    def run(self, text):
        return self.call(lambda: subprocess.run(["sh", "-ec", text], check=True, stdout=subprocess.PIPE, text=True).stdout)

    def reaches(self, address, port, source=""):
        """Connect, and stay connected. The kernel completes a handshake between namespaces within the call."""
        client = self.stack.enter_context(self.call(socket.socket))
        client.bind((source, 0))
        client.settimeout(0.3)
        return client.connect_ex((address, port)) == 0


@pytest.fixture
def hosts():
    if os.geteuid():
        tools.missing("only root can create namespaces")
    tools.system("nft", "nftables")
    with ExitStack() as stack:
        node, pod, outside = Host(stack, PORTS - {NODE_PORT}), Host(stack, [80]), Host(stack, [53, 80])
        node.run(f"""
            ip link add net type veth peer name net netns {outside.thread}; ip address add {NODE}/32 dev net
            ip link add cni0 type veth peer name net netns {pod.thread}; ip address add 10.42.0.1/24 dev cni0
            ip link set net up; ip link set cni0 up; ip route add default dev net; echo 1 >/proc/sys/net/ipv4/ip_forward
            nft 'add table ip proxy; add chain ip proxy ports {{ type nat hook prerouting priority dstnat; }}'
            nft 'add rule ip proxy ports tcp dport {NODE_PORT} dnat to {POD}:80'""")
        pod.run(f"ip address add {POD}/24 dev net; ip link set net up; ip route add default via 10.42.0.1")
        for address in (BASTION, OFFICE, NEIGHBOUR, BALANCER, BEHIND, TOKENS):
            outside.run(f"ip address add {address}/32 dev net")
        outside.run(f"ip link set net up; ip route add {NODE} dev net; ip route add {POD} via {NODE}")
        yield node, pod, outside


def install(node, folder, chains):
    script = folder / "cloud-filter"
    script.write_text("systemctl() { :; }\n" + install_filter_steps([chains])[0].content.replace("/run/sloth", str(folder)))
    node.run(f"sh {script} up")
    return script


def test_neighbours_reach_only_what_the_spec_allows(hosts, tmp_path):
    node, pod, outside = hosts
    wanted = {NEIGHBOUR: set(), BEHIND: set(), BASTION: {22}, OFFICE: {443, 6443}, BALANCER: {NODE_PORT}}

    def scan():
        return {source: {port for port in PORTS if outside.reaches(NODE, port, source)} for source in wanted}

    assert scan() == dict.fromkeys(wanted, PORTS)
    install(node, tmp_path, render_private_network_chains(SPEC, "10.20.0.0/16", "10.20.2.0/24"))
    assert scan() == wanted
    assert not outside.reaches(POD, 80, NEIGHBOUR)
    for host in (node, pod):
        assert host.reaches(NEIGHBOUR, 80)
        assert host.reaches(NODE, 10250)


def test_pods_get_names_but_no_token(hosts, tmp_path):
    node, pod, outside = hosts
    assert pod.reaches(TOKENS, 80)
    install(node, tmp_path, render_credential_block_chain([TOKENS]))
    assert not pod.reaches(TOKENS, 80)
    assert pod.reaches(TOKENS, 53)
    assert pod.reaches(NEIGHBOUR, 80)
    assert node.reaches(TOKENS, 80)
    assert outside.reaches(NODE, NODE_PORT, TOKENS), "a load balancer's probe"


@pytest.mark.parametrize("damage", ["flush ruleset", "flush chain ip sloth_cloud tokens"])
def test_lost_rules_are_reported_and_come_back(hosts, tmp_path, damage):
    node, pod, _ = hosts
    script = install(node, tmp_path, render_credential_block_chain([TOKENS]))
    assert node.run(f"sh {script} state") == ""
    assert node.run(f"nft {damage}; sh {script} state") == "filter=lost\n"
    node.run(f"sleep() {{ exit; }}; set -- watch; . {script}")
    assert not pod.reaches(TOKENS, 80)


def test_a_filter_that_would_lock_out_the_bastion_is_refused(hosts):
    node, _, outside = hosts
    guard = ssh_lockout_check_step(SPEC)
    check = f"{guard.unless} || {{ {guard.run}; }} 2>&1 || echo refused"
    assert outside.reaches(NODE, 22, NEIGHBOUR)
    assert NEIGHBOUR in node.run(check)
    assert node.run(check).endswith("refused\n")
    assert outside.reaches(NODE, 22, BASTION)
    assert node.run(check) == ""
