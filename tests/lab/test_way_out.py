"""Nodes without a public address reach the internet through one that forwards: the real scripts, in network namespaces.

    private 10.110.0.3 -- router 10.110.0.1 -- gateway 10.110.0.2, 203.0.113.2 -- internet 203.0.113.1

The internet knows no way back to private addresses, as it is. The private node has no address when its boot begins: on Hetzner's
images a DHCP client fetches it after network-online.target, which is after cloud-init's first stages (hetznercloud/hc-utils,
debian/hc-utils.hc-net-ifup@.service). The lease has the network's own routes and no default one
(docs.hetzner.com/cloud/networks/changes/dhcp-bugfix).
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from contextlib import ExitStack, contextmanager

import pytest

from sloth.clouds.user_data import read_template

NETWORK, ROUTER, INTERNET = "10.110.0.0/16", "10.110.0.1", "203.0.113.1"
HOSTS = ("private", "router", "gateway", "internet")


class Lab:
    """Four hosts as network namespaces."""

    def __init__(self, folder):
        self.folder = folder
        self.names = {host: f"sloth-{os.getpid()}-{host}" for host in HOSTS}

    def run(self, host, *words, check=True):
        done = subprocess.run(["ip", "netns", "exec", self.names[host], *words], capture_output=True, text=True, check=False)
        assert not check or done.returncode == 0, done.stderr
        return done

    def ip(self, host, line):
        self.run(host, "ip", *line.split())

    def link(self, one, other, first, second):
        """A cable: each end is called after the other host."""
        a, b = f"{os.getpid()}{one[0]}{other[0]}", f"{os.getpid()}{other[0]}{one[0]}"
        subprocess.run(["ip", "link", "add", a, "type", "veth", "peer", "name", b], check=True)
        for host, name, end, address in ((one, a, other, first), (other, b, one, second)):
            subprocess.run(["ip", "link", "set", name, "netns", self.names[host], "name", end], check=True)
            self.ip(host, f"link set {end} up")
            self.ip(host, f"addr add {address} dev {end}")

    def own(self, code):
        """A script with files of the lab."""
        return code.replace("/etc/resolv.conf", f"{self.folder}/resolv.conf").replace("/run/systemd/resolve", "/nowhere")

    @contextmanager
    def keeping(self):
        """The private node's service at work, looking more often than in life."""
        (self.folder / "way-out").write_text(f"{ROUTER} {INTERNET}\n")
        code = self.own(read_template("sloth-way-out")).replace("/etc/sloth/", f"{self.folder}/").replace("sleep 5", "sleep 0.1")
        with subprocess.Popen(["ip", "netns", "exec", self.names["private"], "sh", "-c", code]) as service:
            try:
                yield service
            finally:
                service.kill()

    def lease(self):
        """What the DHCP client does at its first lease and at each renewal: address and routes as they are in it, no others."""
        self.run("private", "ip", "addr", "flush", "dev", "router")
        self.ip("private", "addr add 10.110.0.3/32 dev router")
        self.ip("private", f"route add {ROUTER} dev router")
        self.ip("private", f"route add {NETWORK} via {ROUTER} dev router onlink")

    def gets_out(self):
        """Whether the private node reaches the internet within some seconds."""
        return any(self.reaches("private", INTERNET) for _ in range(5))

    def reaches(self, host, address):
        """Whether a connection from there comes about; whoever has the address answers."""
        owner = "internet" if address == INTERNET else "gateway"
        serve = f"import socket; s = socket.create_server(('{address}', 8000)); print('up', flush=True); s.accept()"
        words = ["ip", "netns", "exec", self.names[owner], sys.executable, "-c", serve]
        with subprocess.Popen(words, stdout=subprocess.PIPE) as server:
            try:
                assert server.stdout is not None
                server.stdout.readline()
                connect = f"import socket; socket.create_connection(('{address}', 8000), 2)"
                return self.run(host, sys.executable, "-c", connect, check=False).returncode == 0
            finally:
                server.kill()

    def rules(self):
        """What translates addresses at the gateway."""
        words = ("nft", "list", "ruleset") if shutil.which("nft") else ("iptables-save", "-t", "nat")
        return self.run("gateway", *words).stdout.lower()


@pytest.fixture
def lab(tmp_path):
    made = Lab(tmp_path)
    with ExitStack() as stack:
        for host, name in made.names.items():
            subprocess.run(["ip", "netns", "add", name], check=True)
            stack.callback(subprocess.run, ["ip", "netns", "delete", name], check=False)
            made.ip(host, "link set lo up")
        made.link("private", "router", "10.110.0.3/32", f"{ROUTER}/32")
        made.link("gateway", "router", "10.110.0.2/32", f"{ROUTER}/32")
        made.link("gateway", "internet", "203.0.113.2/24", f"{INTERNET}/24")
        made.ip("private", "addr flush dev router")
        made.ip("gateway", f"route add {ROUTER} dev router")
        made.ip("gateway", f"route add {NETWORK} via {ROUTER} dev router onlink")
        made.run("router", "sysctl", "-qw", "net.ipv4.ip_forward=1")
        made.ip("router", "route add 10.110.0.3 dev private")
        made.ip("router", "route add 10.110.0.2 dev gateway")
        made.ip("router", "route add default via 10.110.0.2 dev gateway onlink")
        yield made


def forward(lab):
    """What a public node does at every boot."""
    lab.run("gateway", "sh", "-c", read_template("forward.sh"), "sh", NETWORK)


def test_a_private_node_gets_out_although_its_address_comes_late(lab):
    forward(lab)
    with lab.keeping() as service:
        assert not lab.reaches("private", INTERNET)
        lab.lease()
        assert lab.gets_out()
        assert service.poll() is None
    assert (lab.folder / "resolv.conf").read_text() == f"nameserver {INTERNET}\n"


def test_a_renewed_lease_does_not_cut_it_off(lab):
    forward(lab)
    with lab.keeping():
        for _ in range(2):
            lab.lease()
            assert lab.gets_out()
        lab.ip("private", "route replace default via 10.110.0.2 dev router onlink")  # as some clients put in their own
        assert lab.gets_out()
    assert lab.run("private", "ip", "route").stdout.count("default") == 1
    assert (lab.folder / "resolv.conf").read_text().count("nameserver") == 1


def test_what_it_sends_leaves_with_the_gateways_address(lab):
    lab.lease()
    with lab.keeping():
        assert lab.reaches("private", "10.110.0.2")
        assert not lab.reaches("private", INTERNET)
        for _ in range(2):  # every boot does the same again
            forward(lab)
        assert lab.gets_out()
    assert lab.rules().count("masquerade") == 1


def test_inside_the_network_addresses_stay_what_they_are(lab):
    lab.lease()
    forward(lab)
    assert lab.rules().count(NETWORK) == 2
    assert lab.reaches("private", "10.110.0.2")
