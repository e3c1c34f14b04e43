"""A node at Hetzner whose private interface cloud-init has missed."""

import json
import os
import subprocess
import sys
from dataclasses import replace

import pytest

from sloth.errors import StepError
from sloth.health.mesh import check_mesh
from sloth.health.rule_input_types import View
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Put, Result
from sloth.model.phase_and_request_types import Each, Say
from sloth.node_setup.private_address import SCRIPT, ensure_private_address
from sloth.phases.hosts.repair_private_interfaces import repair_private_addresses
from sloth.phases.log_in_and_rotate_host_keys import _generate_host_keys
from sloth.phases.mesh.configure import Mesh
from sloth.testing.dry_run_script_steps import rehearse
from tests.kube.addons.test_clouds import cluster_of, text

COVERS = ("sloth/phases/hosts/repair_private_interfaces.py",)

ADDRESS, PEER, ROUTER = "10.110.0.2", "10.110.0.3", "10.110.0.1"
QUESTION = "find the private address"
# The peer lies behind the router, and answers no ARP request on the link. `pod0` has a random address that is nearly right.
NETWORK = f"""
mount -t tmpfs tmpfs /run
ip netns add cloud
ip link add eth0 address 96:00:00:00:00:01 type veth peer name pod0 address 86:00:01:00:00:01
ip address add 192.0.2.7/32 dev eth0
attach() {{
  ip link add $1 address 86:00:00:00:00:0$2 type veth peer name to$2 netns cloud
  ip -n cloud link set to$2 up
}}
reach() {{  # only the peer can refuse a connection
  {sys.executable} -S -c 'import errno, socket; raise SystemExit(socket.socket().connect_ex(("{PEER}", 9)) != errno.ECONNREFUSED)'
}}
route() {{
  ip netns exec cloud sh -c 'echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore'
  ip -n cloud link set lo up
  ip -n cloud address add {PEER}/32 dev lo
  ip -n cloud address add {ROUTER}/32 dev to1
  ip -n cloud route add {ADDRESS} dev to1
}}
"""


def make_cluster(*addresses, joined=True):
    """Return a cluster of two nodes whose first has listed these addresses."""
    cluster = cluster_of(text(clouds=["hcloud"]))
    pairs = zip(cluster.nodes, (ADDRESS, PEER), strict=True)
    nodes = tuple(replace(node, machine=replace(node.machine, private_address=own)) for node, own in pairs)
    record = cluster.record.with_node(nodes[0].name, joined=True).with_node(nodes[1].name, joined=joined)
    facts = {nodes[0].name: Facts(values={f"ip.{number}": address for number, address in enumerate(addresses)})}
    return replace(cluster, nodes=nodes, record=record, facts=facts)


def list_repairs():
    """List the steps for a node that lacks its address until the unit runs."""
    cluster = make_cluster()
    script = ensure_private_address(cluster.nodes[0], cluster.spec)
    next(script)
    return script.send(Result(out="missing"))


@pytest.fixture
def in_namespace(tmp_path):
    """Run shell text beside real interfaces. `$script` is the node's script, `ask` its question."""
    if os.geteuid() or subprocess.run(["unshare", "--net", "--mount", "true"], check=False).returncode:
        pytest.skip("only root can create a network namespace")
    script, *_, question = list_repairs()
    (tmp_path / "script").write_text(script.content)
    start = f"set -e\n{NETWORK}\nscript='sh {tmp_path}/script'\nask() ( sleep() {{ :; }}; {question.run} )\n"

    def run(commands):
        words = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "sh", "-c", start + commands]
        done = subprocess.run(words, capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout

    return run


def test_the_interface_is_configured_and_reaches_a_peer_through_the_router(in_namespace):
    said = in_namespace("""attach enp7s0 1; route; ask | grep -qx missing
        $script up; $script up; ask; reach; ip -j address show enp7s0""")
    [link] = json.loads(said)
    assert (link["mtu"], link["addr_info"][0]["local"]) == (1450, ADDRESS)


def test_after_a_boot_the_unit_waits_for_the_interface_under_any_name(in_namespace):
    unit, start = list_repairs()[1:3]
    assert f"ExecStart={SCRIPT} watch" in unit.content
    assert "WantedBy=multi-user.target" in unit.content
    assert "systemctl enable" in start.run
    said = in_namespace("""echo 'exec /bin/sleep 0.1' >/run/sleep; chmod +x /run/sleep
        mkfifo /run/log; exec 3<>/run/log; PATH=/run:$PATH $script watch >&3 2>&3 &
        read -r complaint <&3; echo "$complaint"; attach ens10 1; route
        until reach; do sleep 0.2; done""")
    assert "found: none" in said


@pytest.mark.parametrize(
    ("before", "code"),
    [
        ("true", 1),
        ("attach enp7s0 1; attach enp8s0 2", 1),
        ("attach enp7s0 1; ip address add 10.9.0.2/32 dev enp7s0", 1),
        (f"attach enp7s0 1; attach enp8s0 2; ip address add {ADDRESS}/32 dev enp7s0", 0),
    ],
)
def test_no_interface_is_guessed_or_configured_twice(in_namespace, before, code):
    look = "ip -4 -o address; ip -4 route; ip -brief link show up"
    said = in_namespace(f"{before}; {look}; echo =; $script up && echo 0 || echo $?; echo =; {look}")
    first, exit_code, last = said.split("=\n")
    assert (first, int(exit_code)) == (last, code)


def test_a_node_that_has_its_address_is_not_changed():
    cluster = make_cluster("192.0.2.7", ADDRESS)
    assert [step.title for step in rehearse(ensure_private_address(cluster.nodes[0], cluster.spec))] == [QUESTION]
    assert list(repair_private_addresses(cluster)) == []


def test_a_new_machine_is_repaired_first_and_a_failure_names_the_address():
    cluster = make_cluster()
    assert isinstance(list_repairs()[0], Put)
    with pytest.raises(StepError, match=f"no interface has its private address, {ADDRESS}") as caught:
        rehearse(_generate_host_keys(cluster.nodes[0], cluster), {QUESTION: "missing\neth0 UP"})
    assert (caught.value.code, caught.value.detail) == ("node/private-address", "eth0 UP")


def test_the_mesh_is_not_tested_with_new_nodes_while_an_address_is_missing():
    cluster = make_cluster("192.0.2.7", joined=False)
    run = Mesh().run(cluster)
    assert list(next(run).scripts) == ["cp-1"]
    with pytest.raises(StepError, match="no address"):
        run.send({"cp-1": StepError("node/private-address", "no address", hint="sloth up")})


def test_a_members_broken_link_blocks_no_repair():
    run = repair_private_addresses(make_cluster("192.0.2.7"))
    assert isinstance(next(run), Each)
    assert run.send({"cp-1": StepError("node/private-address", "no address", hint="sloth up")}) == Say(
        text="no address", warning=True
    )
    assert list(run) == []


def test_health_names_the_address():
    cluster = make_cluster("192.0.2.7")
    known = {"leases": cluster.plan.leases, "nodes": cluster.nodes, "facts": cluster.facts, "spec": cluster.spec}
    view = View(running=frozenset(node.name for node in cluster.nodes), version="", now=0, **known)
    assert [each.hint for each in check_mesh(view) if ADDRESS in each.summary] == ["sloth up"]
