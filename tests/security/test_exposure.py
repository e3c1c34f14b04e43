"""Ports, firewalls and Services."""

import os
import subprocess
import sys

import pytest

from sloth.model.spec import AccessSpec, OpenPort
from sloth.security.check_network_exposure import (
    check_bypassed_firewalls,
    check_bypassed_ranges,
    check_cloud_firewall,
    check_host_ports,
    check_open_ports,
    check_services,
)
from sloth.security.node_probe import NodeProbeResult, build_probe_script, parse_probe_output
from tests import tools

PORTS = (22, 2379, 8080, 9000, 10250)
# A listener on each port; then the scan's question; then which of them a stranger in another namespace reaches.
SCENE = """
import socket, subprocess, sys
rules, question, ports = sys.argv[1], sys.stdin.read(), [int(each) for each in sys.argv[2:]]
run = lambda text: subprocess.run(["sh", "-ec", text], check=True)
pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
stranger = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sh"], **pipes)
stranger.stdout.readline()
run(f"ip link add eth0 type veth peer name eth1 netns {stranger.pid}; ip addr add 203.0.113.1/24 dev eth0; ip link set eth0 up")
run("ip link set lo up")
servers = [socket.create_server(("0.0.0.0", port)) for port in ports] + [socket.create_server(("127.0.0.1", 81))]
run(rules)
subprocess.run(["sh", "-c", question], check=True)
connect = f"import socket; print(*[p for p in {ports} if not socket.socket().connect_ex(('203.0.113.1', p))])"
quick = "echo 1 >/proc/sys/net/ipv4/tcp_syn_retries; ip addr add 203.0.113.2/24 dev eth1; ip link set eth1 up"
print(stranger.communicate(f'{quick}; {sys.executable} -c "{connect}"')[0], end="")
"""
NFT = """nft -f - <<'E'
table inet f {
  chain input { type filter hook input priority 0; policy %s
    ct state established,related accept
    iifname "lo" accept
    %s
  }
  chain web { tcp dport 8000-8100 counter accept comment "hunter2"; }
}
E"""
FIREWALLS = {
    "none": "true",
    "list": NFT % ("accept", "tcp dport { 2379, 10250 } reject"),
    "sources": NFT % ("drop", "ip saddr 198.51.100.0/24 accept; jump web; tcp dport 22 limit rate 9/second accept; reject"),
    "negated": NFT % ("accept", 'iifname != "sloth0" tcp dport != 22 reject with tcp reset'),
    "iptables": "iptables-nft -N own; iptables-nft -A own -p tcp -m multiport --dports 22,9000 -j ACCEPT;"
    " iptables-nft -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT; iptables-nft -A INPUT -j own;"
    " iptables-nft -A INPUT -p tcp -j REJECT --reject-with tcp-reset",
}


@pytest.mark.parametrize("name", FIREWALLS)
def test_open_ports_are_those_that_a_stranger_reaches(name):
    if os.geteuid():
        tools.missing("only root can create namespaces")
    for program, package in (("nft", "nftables"), ("iptables-nft", "iptables"), ("ss", "iproute2")):
        tools.system(program, package)
    command = ["unshare", "--net", sys.executable, "-c", SCENE, FIREWALLS[name], *map(str, PORTS)]
    question = build_probe_script(None, "kubelet", control_plane=False)
    done = subprocess.run(command, input=question, capture_output=True, text=True, check=False, timeout=120)
    assert done.returncode == 0, done.stderr
    answer, _, reached = done.stdout.rstrip().rpartition("\n")
    assert "hunter2" not in answer
    found = list(check_open_ports("a", parse_probe_output(answer), "", 51820))
    assert [each.subject for each in found] == [f"a {port}/tcp" for port in reached.split()]
    assert (len(found) == len(PORTS)) == (name == "none")


SOCKETS = [
    'tcp LISTEN 0 4096 *:10250 *:* users:(("kubelet",pid=1,fd=2))',
    'tcp LISTEN 0 4096 10.90.0.1:2379 0.0.0.0:* users:(("etcd",pid=1,fd=2))',
    'tcp LISTEN 0 128 0.0.0.0:22 0.0.0.0:* users:(("sshd",pid=1,fd=2))',
    "udp UNCONN 0 0 0.0.0.0:51820 0.0.0.0:*",
]
BEHIND_NAT = NodeProbeResult(sockets=SOCKETS, addresses=[("sloth0", "10.90.0.1"), ("eth0", "192.168.1.2")])


def brief(findings):
    return [(each.subject, each.severity) for each in findings]


def test_severity_follows_the_address():
    assert brief(check_open_ports("a", BEHIND_NAT, "192.168.1.2", 51820)) == [("a 10250/tcp", "low")]
    assert brief(check_open_ports("a", BEHIND_NAT, "203.0.113.1", 51820)) == [("a 22/tcp", "low"), ("a 10250/tcp", "high")]
    assert next(check_open_ports("a", NodeProbeResult(), "", 51820)).failed


def test_advice_does_not_close_the_way_in():
    ssh, kubelet = check_open_ports("a", BEHIND_NAT, "203.0.113.1", 51820)
    assert (ssh.mend.split()[0], kubelet.mend.split()[0]) == ("Limit", "Close")


def test_cloud_firewall_is_judged_by_the_spec():
    ports = (OpenPort(port=443), OpenPort(port=10250), OpenPort(port=5432, sources=("198.51.100.0/24",)))
    found = list(check_cloud_firewall(AccessSpec(api=("0.0.0.0/0",), ports=ports), {"a": BEHIND_NAT}))
    assert brief(found) == [("api", "medium"), ("443/tcp", "low"), ("10250/tcp", "high")]
    assert found[-1].detail.endswith("kubelet listens there")


@pytest.mark.parametrize(
    ("annotations", "spec", "checks"),
    [
        ({}, {}, []),
        ({}, {"externalIPs": ["203.0.113.1"]}, ["external-ip"]),
        ({}, {"type": "NodePort"}, ["node-port"]),
        ({}, {"type": "LoadBalancer"}, ["load-balancer"]),
        ({}, {"type": "LoadBalancer", "loadBalancerSourceRanges": ["198.51.100.0/24"]}, []),
        ({"networking.gke.io/load-balancer-type": "Internal"}, {"type": "LoadBalancer"}, []),
        ({"service.beta.kubernetes.io/aws-load-balancer-scheme": "internet-facing"}, {"type": "LoadBalancer"}, ["load-balancer"]),
    ],
)
def test_services(annotations, spec, checks):
    service = {"metadata": {"namespace": "a", "name": "b", "annotations": annotations}, "spec": {"ports": [{"port": 1}], **spec}}
    assert [each.check.removeprefix("exposure/") for each in check_services([service])] == checks


def test_host_port():
    pod = {"metadata": {"namespace": "a", "name": "b"}, "spec": {"containers": [{"ports": [{"hostPort": 80}, {}]}]}}
    assert brief(check_host_ports([pod, pod])) == [("a 80/tcp", "low")]


@pytest.mark.parametrize(
    ("namespace", "change", "bypassed"),
    [
        ("a", {}, True),
        ("a", {"ports": [{"port": 443, "targetPort": "web"}]}, True),
        ("a", {"ports": [{"port": 9000}]}, False),
        ("a", {"loadBalancerSourceRanges": []}, False),
        ("a", {"selector": {"app": "other"}}, False),
        ("a", {"selector": {}}, False),
        ("other", {}, False),
    ],
)
def test_host_port_behind_source_ranges(namespace, change, bypassed):
    labels = {"app": "proxy"}
    ports = [{"name": "web", "containerPort": 8000, "hostPort": 80}, {"containerPort": 9000}]
    pod = {"metadata": {"namespace": namespace, "labels": labels}, "spec": {"containers": [{"ports": ports}]}}
    spec = {"type": "LoadBalancer", "selector": labels, "ports": [{"port": 8000}], "loadBalancerSourceRanges": ["192.0.2.0/28"]}
    service = {"metadata": {"namespace": "a", "name": "b"}, "spec": spec | change}
    assert brief(check_bypassed_ranges([service], [pod])) == ([("a/b", "medium")] if bypassed else [])


def test_all_hosts_whose_firewall_ebpf_bypasses_are_one_finding():
    lines = {"a": "ebpf bypass", "b": "", "c": "ebpf early-filter"}
    answers = {name: parse_probe_output(f"{line}\nend") for name, line in lines.items()}
    [finding] = check_bypassed_firewalls(answers)
    assert " on a, c, so " in finding.detail
    assert " guards c only " in finding.detail
    assert list(check_bypassed_firewalls({"b": answers["b"]})) == []
