"""The one question to a node (run by a real shell here: it only reads), its answer as facts, and what is wrong with a host."""

import os
import subprocess
from contextlib import nullcontext
from dataclasses import replace

import pytest

from sloth.certificates.check_node_clocks import require_issuer_clocks
from sloth.errors import ConnectError, ManyErrors, StepError
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Result
from sloth.model.phase_and_request_types import Say
from sloth.node_setup.pod_network import pod_network_steps
from sloth.phases.gather_node_facts import Inspect, build_inspection_script, parse_inspection_facts
from sloth.phases.host_requirements import list_host_problems
from sloth.testing.plugin_contract_checks import reads_only
from tests.unit.phases.driving import Driver, cluster, node

COVERS = (
    "sloth/phases/gather_node_facts.py",
    "sloth/phases/inspect.sh",
    "sloth/phases/host_requirements.py",
    "sloth/certificates/check_node_clocks.py",
)

GOOD = {
    "os": "debian 12", "arch": "amd64", "user": "0", "cpus": "2", "memory": "4096", "disk_free": "20000", "wireguard": "kernel",
    "clock": "1000.5", "kube.state": "none",
}  # fmt: skip


class Bare:
    def probe(self):
        return "(\necho kube.state=none; exit 0\n)"


def text(values):
    return "\n".join(f"{key}={value}" for key, value in values.items())


def inspect(**more):
    return Inspect(Bare(), now=lambda: 1000.0, **more)


def test_the_question_is_one_that_a_shell_answers():
    asked = build_inspection_script(node("a-1", role="control-plane", address="it's; here"), cluster([]), Bare().probe())
    assert reads_only(asked)
    done = subprocess.run(["sh", "-s"], input=asked, capture_output=True, text=True, check=False, timeout=30)
    assert done.returncode == 0 and done.stderr == ""
    facts = parse_inspection_facts(Result(out=done.stdout), 0.0)
    for key in ("os", "arch", "kernel", "hostname", "user", "cpus", "memory", "disk_free", "clock", "wireguard", "kube.state"):
        assert facts.get(key), key
    assert int(facts.get("memory")) > 100 and float(facts.get("clock")) > 1.7e9
    assert "@" not in asked.replace('"$@"', "")


@pytest.mark.needs("ss")
def test_a_port_in_use_is_seen_with_its_process():
    code = (
        "import socket, time; s = socket.create_server(('127.0.0.1', 0)); print(s.getsockname()[1], flush=True); time.sleep(60)"
    )
    listener = subprocess.Popen(["/usr/bin/env", "python3", "-c", code], stdout=subprocess.PIPE, text=True)
    try:
        port = int(listener.stdout.readline())
        asked = build_inspection_script(node("a-1"), cluster([]), Bare().probe()).replace("tcp:10250", f"tcp:{port}")
        out = subprocess.run(["sh", "-s"], input=asked, capture_output=True, text=True, check=True, timeout=30).stdout
        assert f"port.{port}=python3" in out
        out = subprocess.run(
            ["sh", "-s"], input=asked.replace("kube.state=none", "kube.state=joined"), capture_output=True, text=True, check=True
        ).stdout
        assert "port." not in out  # a member's ports are its own
    finally:
        listener.kill()
        listener.communicate()


# What ufw 0.36.2 prints (`ufw status verbose`).
UFW = """Status: active
Logging: on (low)
Default: deny (incoming), allow (outgoing), deny (routed)
New profiles: skip

To                         Action      From
--                         ------      ----
22/tcp                     ALLOW IN    Anywhere
"""
OPEN = """51820/udp                  ALLOW IN    Anywhere
Anywhere on sloth0          ALLOW IN    Anywhere
Anywhere on cni0           ALLOW IN    Anywhere
"""


def firewall(tmp_path, prefix="firewall", **programs):
    """The facts of a host with these programs."""
    (tmp_path / "ufw.conf").write_text("# Set to yes to start on boot.\nENABLED=yes\n" if "ufw" in programs else "ENABLED=no\n")
    for name, script in programs.items():
        (tmp_path / name.replace("_", "-")).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name.replace("_", "-")).chmod(0o755)
    asked = build_inspection_script(node("a-1"), cluster([]), Bare().probe()).replace("/etc/ufw/ufw.conf", f"{tmp_path}/ufw.conf")
    asked = asked.replace("/usr/local/lib/sloth/pod-network", f"{tmp_path}/pod-network")
    path = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    done = subprocess.run(["sh", "-s"], input=asked, capture_output=True, text=True, check=True, timeout=30, env=path)
    assert done.stderr == ""
    return {
        key: value for key, value in parse_inspection_facts(Result(out=done.stdout), 0.0).values.items() if key.startswith(prefix)
    }


@pytest.mark.parametrize(
    ("rules", "shut"),
    [
        (UFW, "51820/udp sloth0 cni0"),
        (UFW + OPEN, ""),
        (UFW + OPEN.replace("51820/udp ", "51820     "), ""),
        (UFW + OPEN.replace("Anywhere on sloth0", "Anywhere on sloth01"), "sloth0"),
        (UFW.replace("deny (incoming)", "allow (incoming)"), ""),
        ("Status: inactive", ""),
    ],
)
def test_what_ufw_shuts_out_is_seen(tmp_path, rules, shut):
    found = firewall(tmp_path, ufw=f"cat <<'END'\n{rules}\nEND")
    assert found == ({"firewall.ufw": shut} if shut else {})


def test_what_firewalld_shuts_out_is_seen(tmp_path):
    """Its questions answer with their exit code (firewall-cmd(1))."""
    public = 'case "$*" in *--state*) exit 0 ;; *default-zone*) echo public ;; *interface=cni0*) exit 0 ;; *) exit 1 ;; esac'
    assert firewall(tmp_path, firewall_cmd=public) == {"firewall.firewalld": "51820/udp sloth0"}
    assert firewall(tmp_path, firewall_cmd=public.replace("echo public", "echo trusted")) == {}
    assert firewall(tmp_path, firewall_cmd="exit 252") == {}  # not running


def test_a_firewall_in_the_way_is_refused_with_the_commands_that_open_it():
    host = replace(WORKER, machine=replace(WORKER.machine, user="admin"))

    def hint(host, **values):
        (found,) = list_host_problems(
            host, Facts(values={**GOOD, **{key.replace("_", "."): value for key, value in values.items()}}, asked_at=1000.0)
        )
        assert found.code == "node/firewall"
        return found.hint

    assert (
        hint(host, firewall_ufw="51820/udp sloth0")
        == "sloth ssh w-1 -- 'sudo ufw allow 51820/udp && sudo ufw allow in on sloth0'"
    )
    host = replace(host, machine=replace(host.machine, user="root"))
    assert hint(host, firewall_firewalld="51820/udp cni0") == (
        "sloth ssh w-1 -- 'firewall-cmd --permanent --add-port=51820/udp && "
        "firewall-cmd --permanent --zone=trusted --add-interface=cni0 && firewall-cmd --reload'"
    )
    member = Facts(values={**GOOD, "firewall.ufw": "sloth0", "kube.state": "joined"}, asked_at=1000.0)
    assert list_host_problems(WORKER, member) == []  # it works with rules of its own


def test_dropped_forwarding_is_seen_until_the_host_has_the_limits(tmp_path):
    closed = {"prefix": "forwarding", "iptables": "echo -P FORWARD DROP"}
    assert firewall(tmp_path, "forwarding", iptables="echo -P FORWARD ACCEPT") == {}
    assert firewall(tmp_path, "forwarding", firewall_cmd="exit 0") == {"forwarding": "firewalld"}
    assert firewall(tmp_path, "forwarding", iptables="echo -A FORWARD -j REJECT") == {"forwarding": "dropped"}
    assert firewall(tmp_path, **closed) == {"forwarding": "dropped"}
    assert firewall(tmp_path, **closed, pod_network="# of an earlier release") == {"forwarding": "dropped"}
    [script] = (step for step in pod_network_steps(WORKER, cluster([])) if getattr(step, "path", "").endswith("/pod-network"))
    assert firewall(tmp_path, **closed, pod_network=script.content) == {}


def test_a_host_whose_older_script_sets_no_limits_is_announced(tmp_path):
    assert firewall(tmp_path, "unfiltered", nft="exit 1") == {}
    assert firewall(tmp_path, "unfiltered", nft="exit 0", pod_network="# print_pod_limits") == {}
    facts = firewall(tmp_path, "unfiltered", nft="exit 1", pod_network="# print_pod_limits")
    driver = Driver(record=None, answer=lambda name, step: text(GOOD | (facts if name == "a-2" else {})))
    driver.follow(inspect().run(cluster([node("a-1", 1), node("a-2", 2)])))
    [warning] = (order.text for order in driver.orders if isinstance(order, Say) and order.warning)
    assert warning.startswith("a-2: ")
    assert "pods and ClusterIPs is dropped after `sloth up`" in warning
    [script] = (step for step in pod_network_steps(WORKER, cluster([])) if getattr(step, "path", "").endswith("/pod-network"))
    assert firewall(tmp_path, "unfiltered", nft="exit 1", pod_network=script.content) == {}


@pytest.mark.parametrize(
    ("cni", "kind", "words"),
    [("mesh", "dropped", "pods and ClusterIPs is dropped"), ("mesh", "firewalld", "trusted zones"), ("none", "dropped", "eBPF")],
)
def test_the_owner_is_told_what_passes_the_firewall(cni, kind, words):
    hosts = cluster([node("a-1", 1), node("a-2", 2)])
    hosts = replace(hosts, spec=replace(hosts.spec, network=replace(hosts.spec.network, cni=cni)))
    driver = Driver(record=None, answer=lambda name, step: text(GOOD | ({"forwarding": kind} if name == "a-2" else {})))
    driver.follow(inspect().run(hosts))
    [warning] = (order.text for order in driver.orders if isinstance(order, Say) and order.warning)
    assert warning.startswith("a-2: host ports")
    assert words in warning


def test_one_round_trip_to_each_node():
    driver = Driver(record=None, answer=lambda name, step: text(GOOD))
    done = driver.follow(inspect().run(cluster([node("a-1", 1), node("a-2", 2)])))
    assert [name for name, _ in driver.trips] == ["a-1", "a-2"]
    assert done.facts["a-1"].get("os") == "debian 12" and done.facts["a-1"].clock_offset == 0.5


def test_everything_wrong_with_every_node_is_said_at_once():
    answers = {
        "a-1": text({**GOOD, "disk_free": "10", "port.10250": "socat"}),
        "a-2": text({**GOOD, "clock": "1700"}),
        "a-3": ConnectError("connect/unreachable", "a-3 is off", hint="h"),
    }
    driver = Driver(record=None, answer=lambda name, step: answers[name])
    with pytest.raises(ManyErrors) as caught:
        driver.follow(inspect().run(cluster([node("a-1", 1), node("a-2", 2), node("a-3", 3)])))
    assert sorted(e.code for e in caught.value.exceptions) == [
        "connect/unreachable",
        "node/clock-skew",
        "node/disk-full",
        "node/port-taken",
    ]
    taken = next(e for e in caught.value.exceptions if e.code == "node/port-taken")
    assert "a-1" in taken.summary and "10250 by socat" in taken.summary


def test_lenient_only_warns():
    answers = {
        "a-1": text({**GOOD, "disk_free": "10"}),
        "a-2": ConnectError("connect/unreachable", "a-2 is off", hint="h"),
        "a-3": ValueError("odd"),
    }
    driver = Driver(record=None, answer=lambda name, step: answers[name])
    done = driver.follow(inspect(lenient=True).run(cluster([node("a-1", 1), node("a-2", 2), node("a-3", 3)])))
    assert set(done.facts) == {"a-1"}
    said = [order.text for order in driver.orders if isinstance(order, Say) and order.warning]
    assert len(said) == 3 and said[0] == "a-2 is off" and "a-1" in said[2]


def test_a_host_that_does_not_exist_yet_has_no_problems():
    facts = parse_inspection_facts(Result(predicted=True), 1000.0)
    assert facts.predicted and facts.clock_offset == 0
    assert list_host_problems(node("a-1", role="control-plane"), facts) == []


WORKER = node("w-1")


@pytest.mark.parametrize(
    ("host", "change", "code", "words"),
    [
        (WORKER, {"user": "1000"}, "node/not-root", "user 1000"),
        (WORKER, {"os": "alpine 3.20"}, "node/unsupported-system", "alpine 3.20 on amd64"),
        (WORKER, {"os": "debian 11"}, "node/unsupported-system", "debian 11"),
        (WORKER, {"os": "ubuntu 20.04"}, "node/unsupported-system", "ubuntu 20.04"),
        (WORKER, {"arch": "armv7l"}, "node/unsupported-system", "armv7l"),
        (WORKER, {"clock": "1031"}, "node/clock-skew", "31 s ahead of"),
        (WORKER, {"clock": "900"}, "node/clock-skew", "100 s behind"),
        (WORKER, {"disk_free": "2047"}, "node/disk-full", "only 2047 MiB"),
        (WORKER, {"wireguard": "none"}, "node/no-wireguard", "/dev/net/tun"),
        (WORKER, {"port.51820": "openvpn", "port.6444": "nginx"}, "node/port-taken", "6444 by nginx, 51820 by openvpn"),
        (WORKER, {"kube.state": "broken", "port.10250": "socat"}, "node/port-taken", "socat"),
    ],
)
def test_problem(host, change, code, words):
    found = list_host_problems(host, Facts(values={**GOOD, **change}, asked_at=1000.0))
    assert [error.code for error in found] == [code]
    assert host.name in found[0].summary and words in found[0].summary and found[0].where == host.name and found[0].hint
    assert isinstance(found[0], ConnectError if code == "node/not-root" else StepError)


@pytest.mark.parametrize(
    ("host", "change"),
    [
        (WORKER, {"os": "debian 13"}), (WORKER, {"os": "ubuntu 24.04"}), (WORKER, {"os": "debian "}),
        (WORKER, {"clock": "1029"}), (WORKER, {"cpus": "1", "memory": "900"}), (WORKER, {"wireguard": "userspace"}),
        (WORKER, {"port.10250": "kubelet", "port.6444": "haproxy", "port.51820": "wireguard-go"}), (WORKER, {"port.51820": ""}),
        (WORKER, {"kube.state": "joined", "port.10250": "socat"}),
    ],
)  # fmt: skip
def test_no_problem(host, change):
    assert list_host_problems(host, Facts(values={**GOOD, **change}, asked_at=1000.0)) == []


@pytest.mark.parametrize("change", [{"disk_free": "1900"}, {"clock": "1040"}, {"os": "debian 11"}, {"wireguard": "none"}])
def test_problem_of_a_member_is_only_a_warning(change):
    driver = Driver(record=None, answer=lambda name, step: text({**GOOD, "kube.state": "joined", **change}))
    driver.follow(inspect().run(cluster([node("a-1", 1)])))
    [warning] = (order.text for order in driver.orders if isinstance(order, Say) and order.warning)
    assert warning.startswith("a-1: ")


@pytest.mark.parametrize("role", ["control-plane", "worker"])
def test_only_the_clock_of_an_issuer_stops_a_renewal(role):
    host = node("a-1", 1, role=role)
    skewed = replace(cluster([host]), facts={"a-1": Facts(values={"clock": "1040"}, asked_at=1000.0)})
    with pytest.raises(StepError, match="40 s ahead") if host.is_control_plane else nullcontext():
        require_issuer_clocks([host], skewed)
