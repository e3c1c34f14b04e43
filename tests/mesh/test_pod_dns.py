"""The DNS relay for pods, in a network namespace with real sockets and nftables, in front of small DNS servers."""

import signal
import socket
import subprocess
from contextlib import ExitStack, suppress
from os import killpg
from threading import Thread

import dns.message
import dns.query
import dns.rcode
import dns.rdatatype
import dns.rrset
import pytest

from sloth.model.spec import NetworkSpec, ResolverSpec
from sloth.node_setup.install_pod_dns_relay import pod_dns_steps
from tests import tools
from tests.e2e.cluster import eventually
from tests.providers.namespace import loopback_only
from tests.unit.distributions.kubeadm.clusters import cluster

NODE = cluster(1, 0).nodes[0]
POD, STRANGER, LAN = "10.42.0.9", "192.0.2.9", "192.0.2.53"
RIGHT, WILDCARD, OTHER = "198.51.100.7", "192.0.2.80", "198.51.100.8"
NO_DATA = "no data"
NAMES = {"api.pay.example.": RIGHT, "nas.home.example.": RIGHT, "*.home.example.": WILDCARD}


class Host:
    def __init__(self, stack, folder):
        self.stack, self.folder = stack, folder
        self.call = stack.enter_context(loopback_only())
        self.resolv_conf, self.pod_file = folder / "host.conf", folder / "run" / "resolv.conf"
        for address in (NODE.mesh_address, POD, STRANGER, LAN, "fd00::53"):
            self.run("ip", "address", "add", address, "dev", "lo")

    def run(self, *words):
        self.call(lambda: subprocess.run(words, check=True))

    def serve(self, address, names, port=53):
        """Start a DNS server for UDP and TCP."""
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        udp = self.stack.enter_context(self.call(socket.socket, family, socket.SOCK_DGRAM))
        udp.bind((address, port))
        tcp = self.stack.enter_context(self.call(lambda: socket.create_server((address, port), family=family)))

        def answer(query):
            reply, question = dns.message.make_response(query), query.question[0]
            name = question.name.to_text().lower()
            found = names.get(name) or next((names[key] for key in names if key[0] == "*" and name.endswith(key[1:])), "")
            reply.set_rcode(dns.rcode.NOERROR if found else dns.rcode.NXDOMAIN)
            if found and found != NO_DATA and question.rdtype == dns.rdatatype.A:
                reply.answer.append(dns.rrset.from_text(name, 5, "IN", "CNAME", "real.example."))
                reply.answer.append(dns.rrset.from_text("real.example.", 5, "IN", "A", found))
            return reply

        def serve_udp():
            with suppress(OSError):
                while True:
                    data, caller = udp.recvfrom(4096)
                    udp.sendto(answer(dns.message.from_wire(data)).to_wire(), caller)

        def serve_tcp():
            with suppress(OSError):
                while True:
                    with tcp.accept()[0] as caller:
                        dns.query.send_tcp(caller, answer(dns.query.receive_tcp(caller)[0]))

        for target in (serve_udp, serve_tcp):
            Thread(target=target, daemon=True).start()

    def boot(self, resolv_conf, **fields):
        """Start the relay as its unit does."""
        self.resolv_conf.write_text(resolv_conf)
        text = pod_dns_steps(NODE, NetworkSpec(resolver=ResolverSpec(**fields)))[0].content
        text = text.replace("/etc/resolv.conf", str(self.resolv_conf)).replace("/run/systemd", str(self.folder))
        script = self.folder / "pod-dns"
        script.write_text(text.replace("/run/sloth", str(self.pod_file.parent)))
        self.run("perl", script, "prepare")
        relay = self.call(lambda: subprocess.Popen(["perl", script, "relay"], start_new_session=True))
        self.stack.callback(relay.wait)
        self.stack.callback(killpg, relay.pid, signal.SIGKILL)
        eventually(lambda: self.resolve("api.pay.example", dns.query.tcp), 20, every=0.1)

    def resolve(self, name, ask=dns.query.udp, source=POD, port=53):
        """Return the address, or else the response code."""
        query = dns.message.make_query(name, "A")
        try:
            reply = self.call(lambda: ask(query, NODE.mesh_address, timeout=5, port=port, source=source))
        except (OSError, EOFError) as error:
            raise AssertionError(error) from error
        return reply.answer[-1][0].address if reply.answer else dns.rcode.to_text(reply.rcode())

    def list_search(self):
        return [word for line in self.pod_file.read_text().splitlines() if line.startswith("search") for word in line.split()[1:]]


@pytest.fixture
def host(tmp_path):
    tools.system("nft", "nftables")
    with ExitStack() as stack:
        yield Host(stack, tmp_path)


@pytest.mark.parametrize("ask", [dns.query.udp, dns.query.tcp])
@pytest.mark.parametrize(
    ("listening", "servers"),
    [(LAN, [LAN]), ("127.0.0.53", ["127.0.0.53"]), ("fd00::53", ["fd00::53"]), (LAN, ["127.0.0.1", LAN]), ("127.0.0.1", [])],
)
def test_pods_resolve_what_the_host_resolves(host, ask, listening, servers):
    host.serve(listening, NAMES)
    host.boot("".join(f"nameserver {server}\n" for server in servers))
    assert [host.resolve(name, ask) for name in ("api.pay.example", "none.example")] == [RIGHT, "NXDOMAIN"]


def test_server_that_never_answers_is_passed_over(host):
    host.stack.enter_context(host.call(socket.socket, socket.AF_INET, socket.SOCK_DGRAM)).bind(("127.0.0.2", 53))
    host.serve(LAN, NAMES)
    host.boot(f"nameserver 127.0.0.2\nnameserver {LAN}\n")
    assert host.resolve("api.pay.example") == RIGHT
    assert [path.name for path in host.pod_file.parent.glob("*.slow.*")] == ["resolv.conf.slow.127.0.0.2"]


def test_wildcard_domain_is_not_searched_but_its_short_names_resolve(host):
    host.serve(LAN, NAMES)
    host.boot(f"nameserver {LAN}\nsearch home.example corp.example\n")
    assert host.list_search() == ["corp.example"]
    assert host.resolve("nas") == RIGHT


@pytest.mark.parametrize("unknown", [WILDCARD, NO_DATA])
def test_omitted_domain_resolves_its_real_names_and_captures_no_other(host, unknown):
    host.serve(LAN, {"db.eu.lab.example.": OTHER, "*.corp.example.": NO_DATA, "*.lab.example.": unknown})
    host.boot(f"nameserver {LAN}\nsearch corp.example lab.example\n")
    assert host.list_search() == []
    assert [host.resolve(name) for name in ("db.eu", "gone.pay.example")] == [OTHER, "NXDOMAIN"]


def boot_behind_stub(host, servers):
    (host.folder / "resolve").mkdir()
    (host.folder / "resolve/resolv.conf").write_text("".join(f"nameserver {server}\n" for server in servers))
    host.boot("nameserver 127.0.0.53\n")


def test_hosts_own_name_does_not_resolve_to_loopback(host):
    host.serve("127.0.0.53", {"node.corp.example.": "127.0.1.1"})
    host.serve(LAN, {"node.corp.example.": RIGHT})
    boot_behind_stub(host, [LAN])
    assert host.resolve("node.corp.example") == RIGHT


def test_stub_that_asks_the_clusters_dns_is_not_asked(host):
    host.serve("127.0.0.53", {"api.pay.example.": OTHER})
    host.serve(LAN, NAMES)
    boot_behind_stub(host, ["10.43.0.10", LAN])
    assert host.resolve("api.pay.example") == RIGHT


def test_probe_fails_behind_a_firewall_that_allows_only_port_53(host):
    host.boot(f"nameserver {LAN}\n")
    host.run("perl", host.folder / "pod-dns", "probe")
    host.run("nft", "table ip own { chain input { type filter hook input priority 0; udp dport != 53 drop; }; }")
    with pytest.raises(subprocess.CalledProcessError):
        host.run("perl", host.folder / "pod-dns", "probe")


def test_search_domain_is_kept_while_no_server_answers(host):
    host.boot(f"nameserver {LAN}\ndomain corp.example\n")
    assert host.list_search() == ["corp.example"] and host.resolve("api.pay.example") == "SERVFAIL"


def test_relay_follows_the_host_and_outlasts_a_firewall_reload(host):
    host.serve(LAN, NAMES)
    host.serve("127.0.0.1", {"api.pay.example.": OTHER})
    host.boot(f"nameserver {LAN}\n")
    host.resolv_conf.write_text("nameserver 127.0.0.1\nsearch new.example\n")
    host.run("nft", "flush", "ruleset")

    def check():
        assert host.list_search() == ["new.example"] and host.resolve("api.pay.example", dns.query.tcp) == OTHER

    eventually(check, 30, every=0.5)


def test_spec_sets_servers_zones_and_search_domains(host):
    host.serve(LAN, NAMES)
    host.serve("fd00::53", {"db.corp.example.": OTHER}, port=5353)
    host.boot(
        "nameserver 127.0.0.1\nsearch old.example\n", servers=(LAN,), zones={"corp.example": ("[fd00::53]:5353",)}, search=()
    )
    assert [host.resolve(name) for name in ("api.pay.example", "db.CORP.example")] == [RIGHT, OTHER]
    assert host.list_search() == []


def test_host_can_serve_port_53_on_all_addresses_and_strangers_get_nothing(host):
    host.boot("nameserver 127.0.0.1\n")
    host.serve("0.0.0.0", NAMES)
    assert host.resolve("api.pay.example") == RIGHT
    with pytest.raises(AssertionError):
        host.resolve("api.pay.example", dns.query.tcp, source=STRANGER, port=6448)


def test_file_of_an_earlier_release_is_replaced_and_noted(host):
    host.pod_file.parent.mkdir()
    host.pod_file.symlink_to(host.resolv_conf)
    host.boot(f"nameserver {LAN}\n")
    assert host.resolv_conf.read_text() == f"nameserver {LAN}\n" and (host.pod_file.parent / "dns.outdated").exists()
    assert f"nameserver {NODE.mesh_address}\n" in host.pod_file.read_text()
