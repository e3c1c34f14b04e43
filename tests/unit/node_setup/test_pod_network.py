"""The script for pod traffic, with an `iptables` that prints the rules of the test and notes what it is told."""

import subprocess

import pytest

from sloth.model.spec import NetworkSpec
from sloth.node_setup.network import WAKE_KUBE_PROXY
from sloth.node_setup.text import HOSTING
from tests.unit.k3s_family.clusters import K3S, cluster, files

POLICIES = "-A FORWARD -m comment --comment policies -j KUBE-ROUTER-FORWARD"


@pytest.mark.parametrize(
    ("rules", "places"),
    [
        (["-P FORWARD ACCEPT"], []),
        (["-P FORWARD DROP"], ["1", "1"]),
        (["-P FORWARD DROP", POLICIES, "-A FORWARD -j DOCKER"], ["2", "2"]),
    ],
)
def test_pods_pass_a_closed_host_but_never_a_network_policy(tmp_path, rules, places):
    (tmp_path / "rules").write_text("\n".join(rules))
    (tmp_path / "iptables").write_text(
        f'#!/bin/sh\ncase $2 in\n-S) cat {tmp_path}/rules ;;\n-C) exit 1 ;;\n-I) echo "$4" >>{tmp_path}/places ;;\nesac\n'
    )
    (tmp_path / "nft").write_text("#!/bin/sh\ncat >/dev/null\n")
    for name in ("iptables", "nft"):
        (tmp_path / name).chmod(0o755)
    script = HOSTING.text(
        "pod-network.sh",
        PODS="10.42.0.0/16",
        SERVICES="10.43.0.0/16",
        MESH="10.90.0.0/16",
        NODE_PODS="10.42.1.0/24",
        RESTART="",
        SERVICES_INTACT="*'ip kube-proxy'*",
        WAKE="",
        AFTER_CALICO="",
    )
    subprocess.run(["sh", "-c", script, "pod-network", "up"], env={"PATH": f"{tmp_path}:/usr/bin:/bin"}, check=True, timeout=20)
    found = tmp_path / "places"
    assert (found.read_text().split() if found.exists() else []) == places


@pytest.mark.parametrize(("rules", "is_woken"), [("-A PREROUTING -j KUBE-SERVICES", False), ("-P PREROUTING ACCEPT", True)])
def test_kube_proxy_loses_its_canary_only_with_its_rules(tmp_path, rules, is_woken):
    program = tmp_path / "iptables"
    program.write_text(f'#!/bin/sh\ncase $4 in -S) echo "{rules}" ;; -X) touch {tmp_path}/deleted ;; esac\n')
    program.chmod(0o755)
    subprocess.run(["sh", "-c", WAKE_KUBE_PROXY], env={"PATH": f"{tmp_path}:/usr/bin:/bin"}, check=True, timeout=20)
    assert (tmp_path / "deleted").exists() == is_woken


@pytest.mark.parametrize(("chains", "place"), [("", "1"), ("cali-FORWARD DOCKER", "2"), ("DOCKER-USER DOCKER cali-FORWARD", "4")])
def test_pods_are_accepted_only_after_calicos_policies(tmp_path, chains, place):
    (tmp_path / "rules").write_text("-P FORWARD DROP\n" + "".join(f"-A FORWARD -j {chain}\n" for chain in chains.split()))
    tools = 'mkdir() { :; }; nft() { :; }; iptables() { case $2 in -S) cat rules ;; -C) false ;; -I) echo "$4" ;; esac; }\n'
    script = files(K3S, cluster(K3S, spec={"network": NetworkSpec(cni="calico")}))["/usr/local/lib/sloth/pod-network"]
    assert subprocess.check_output(["sh", "-c", tools + script, "-", "up"], cwd=tmp_path, text=True).split() == [place] * 2
