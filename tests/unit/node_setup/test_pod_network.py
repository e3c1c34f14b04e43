"""The script for pod traffic, with an `iptables` that prints the rules of the test and notes what it is told."""

import re
import subprocess
from itertools import permutations

import pytest

from sloth.mesh import client_and_link_setup_steps
from sloth.node_setup.pod_network import WAKE_KUBE_PROXY
from tests.unit.k3s_family.clusters import K3S, cluster, files

COVERS = ("sloth/mesh/client_and_link_setup_steps.py",)

ACCEPTS = ["-s 10.42.0.0/16 -j ACCEPT", "-d 10.42.0.0/16 -j ACCEPT"]
TOOLS = """
mkdir() { :; }
nft() { [ "$1" != list ] || echo table ip sloth_pods hook forward; }
iptables() { case $2 in -S) echo "$LISTING" ;; -I | -D) echo "$*" ;; esac; }
"""


@pytest.fixture
def run(tmp_path):
    """`run(VERB, POLICY, RULES)`: the lines that the script prints, with its changes of the chain FORWARD."""
    script = TOOLS + files(K3S, cluster(K3S))["/usr/local/lib/sloth/pod-network"].replace("/run/sloth", str(tmp_path))

    def run_script(verb, policy, rules):
        listing = "\n".join([f"-P FORWARD {policy}", *(f"-A FORWARD {rule}" for rule in rules)])
        env = {"PATH": "/usr/bin:/bin", "LISTING": listing}
        return subprocess.check_output(["sh", "-c", script, "-", verb], env=env, text=True).splitlines()

    return run_script


def apply_change(change, rules):
    """As iptables(8): places count from 1, and -D deletes the first match."""
    _, action, _, rest = change.split(" ", 3)
    if action == "-D":
        rules.remove(rest)
        return
    place, rule = rest.split(" ", 1)
    assert 1 <= int(place) <= len(rules) + 1
    rules.insert(int(place) - 1, rule)


@pytest.mark.parametrize("chain", ["KUBE-ROUTER-FORWARD", "cali-FORWARD"])
@pytest.mark.parametrize("present", [[], ACCEPTS[:1], ACCEPTS])
def test_pods_pass_a_closed_host_but_never_a_network_policy(run, chain, present):
    policies = f'-m comment --comment "two words" -j {chain}'
    for order in permutations([policies, "-j DOCKER-USER", *present]):
        rules = [*order, "-j REJECT"]
        changes = run("up", "DROP", rules)
        assert run("state", "DROP", rules) == (["drift.rules=forwarding"] if changes else [])
        for change in changes:
            apply_change(change, rules)
            assert set(order) <= set(rules), "pods are never cut off"
        assert all(rules.index(policies) < rules.index(rule) < len(rules) - 1 for rule in ACCEPTS)
        assert len(rules) == 5
        assert run("up", "DROP", rules) == []


def test_without_policies_pods_are_accepted_first(run):
    assert run("up", "DROP", ["-j REJECT"]) == [f"-w -I FORWARD 1 {rule}" for rule in ACCEPTS]


def test_an_open_host_gets_no_rule_and_loses_early_ones(run):
    assert run("up", "ACCEPT", []) == []
    assert run("up", "ACCEPT", [*ACCEPTS, "-j KUBE-ROUTER-FORWARD"]) == [f"-w -D FORWARD {rule}" for rule in ACCEPTS]


@pytest.mark.parametrize(("rules", "is_woken"), [("-A PREROUTING -j KUBE-SERVICES", False), ("-P PREROUTING ACCEPT", True)])
def test_kube_proxy_loses_its_canary_only_with_its_rules(tmp_path, rules, is_woken):
    program = tmp_path / "iptables"
    program.write_text(f'#!/bin/sh\ncase $4 in -S) echo "{rules}" ;; -X) touch {tmp_path}/deleted ;; esac\n')
    program.chmod(0o755)
    subprocess.run(["sh", "-c", WAKE_KUBE_PROXY], env={"PATH": f"{tmp_path}:/usr/bin:/bin"}, check=True, timeout=20)
    assert (tmp_path / "deleted").exists() == is_woken


@pytest.mark.parametrize("chain", ["KUBE-ROUTER-FORWARD", "cali-FORWARD"])
@pytest.mark.parametrize("early", [[], ["-s 10.91.0.0/24 -j ACCEPT", "-d 10.91.0.0/24 -j ACCEPT"]])
def test_clients_of_the_mesh_never_pass_a_network_policy_either(tmp_path, chain, early):
    [functions] = re.findall(
        r"(?ms)^plan_forwarding\(\).*^forward_clients\(\) \{.*?^\}", client_and_link_setup_steps.install_steps({})[0].content
    )
    script = f"{TOOLS}lines() {{ echo 10.91.0.0/24; }}\n{functions}\nforward_clients"
    rules = ["-j DOCKER-USER", *early, f"-j {chain}", "-j REJECT"]
    listing = "\n".join(["-P FORWARD DROP", *(f"-A FORWARD {rule}" for rule in rules)])
    env = {"PATH": "/usr/bin:/bin", "LISTING": listing, "run": str(tmp_path)}
    for change in subprocess.check_output(["sh", "-c", script], env=env, text=True).splitlines():
        apply_change(change, rules)
    assert [rule.split()[-1] for rule in rules] == ["DOCKER-USER", chain, "ACCEPT", "ACCEPT", "REJECT"]
