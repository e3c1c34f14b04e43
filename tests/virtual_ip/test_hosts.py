"""The phases on existing hosts with the real apt, systemd and keepalived, without Kubernetes. The tests build on each other."""

from dataclasses import replace

import pytest

from sloth.engine.adapters import Adapters
from sloth.engine.dry_run import wrap_for_dry_run
from sloth.engine.phase_runner import run_phases
from sloth.errors import ConfigError
from sloth.model.virtual_ip import VirtualIpSpec
from sloth.node_setup.track_and_undo_host_changes import UNINSTALL
from sloth.node_setup.virtual_ip import CONFIG, LABEL, SCRIPT, UNIT
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.hosts.uninstall import CleanHosts
from sloth.phases.kubernetes.virtual_ip import VirtualIp, plan_routers
from sloth.phases.mesh.configure import Mesh
from sloth.phases.virtual_ip_check import CheckVirtualIp, read_virtual_ip_facts
from tests.lab import lived_in
from tests.lab.mesh_lab import Bare, Lab, LogIn, docker
from tests.mesh.lab import until
from tests.virtual_ip.parts import API, offer_keepalived

pytestmark = pytest.mark.lab
PLAIN, OWNER = NAMES = ("n-1", "n-2")  # the second one has a keepalived of its own
FREE, NEXT, THEIRS = 200, 201, 210  # last parts of addresses
# Lenient: the stand-in for the API has a port that must be free on a new host.
PHASES = (LogIn(), Inspect(Bare(), lenient=True), CheckVirtualIp(), Mesh(), VirtualIp(Bare()))
OWN_KEEPALIVED = """
mkdir -p /etc/keepalived && cat >/etc/keepalived/keepalived.conf <<END
vrrp_instance web {{
  interface eth0
  virtual_router_id {router_id}
  virtual_ipaddress {{
    {address}
  }}
}}
END
"""


def address(lab, last):
    return f"{lab.address(PLAIN).rpartition('.')[0]}.{last}"


def view(lab, last=FREE):
    cluster = lab.cluster(len(NAMES))
    wanted = VirtualIpSpec(address=address(lab, last)) if last else None
    nodes = tuple(
        replace(node, lease=replace(node.lease, role="control-plane"), machine=replace(node.machine, existing=True))
        for node in cluster.nodes
    )
    kubernetes = replace(cluster.spec.kubernetes, virtual_ip=wanted)
    return replace(cluster, nodes=nodes, spec=replace(cluster.spec, kubernetes=kubernetes))


def up(lab, last=FREE):
    return lab.phases(view(lab, last), *PHASES)


def plan(lab, last=FREE):
    real = Adapters(transport=lab.transport, state=lab.state, machines={}.__getitem__, emit=lab.events.append)
    adapters, rehearsal = wrap_for_dry_run(real)
    rehearsal.existing.update(NAMES)
    run_phases(PHASES, view(lab, last), adapters)
    return {(change.node, change.title) for change in rehearsal.changes}


def held(lab):
    found = {name: lab.inside(name, f"ip -4 -o address show label {LABEL} | awk '{{print $4}}'") for name in NAMES}
    return {name: text for name, text in found.items() if text}


def describe_own_keepalived(lab):
    return lab.inside(OWNER, f"cat /run/keepalived.pid /run/vrrp.pid; ip -br address show to {address(lab, THEIRS)}")


@pytest.fixture(scope="module")
def lab():
    made = Lab()
    try:
        made.last = made.cluster(len(NAMES))
        for name in NAMES:
            offer_keepalived(made.container(name))
            docker("exec", "--detach", made.container(name), "python3", "-c", API)
        made.router_id = plan_routers(address(made, FREE), read_virtual_ip_facts(view(made)))[OWNER].router_id
        made.inside(OWNER, OWN_KEEPALIVED.format(router_id=made.router_id, address=address(made, THEIRS)))
        yield made
    finally:
        made.close()


def test_configuration_without_its_package_is_not_started(lab):
    with pytest.raises(ConfigError) as refusal:
        up(lab)
    assert refusal.value.code == "vip/keepalived-config"
    lab.inside(OWNER, "apt-get update && apt-get install -y --no-install-recommends keepalived", timeout=600)
    until(lambda: address(lab, THEIRS) in lab.inside(OWNER, "ip address"))
    lab.own = describe_own_keepalived(lab)
    lab.before = {name: lived_in.describe(lab.container(name)) for name in NAMES}


@pytest.mark.parametrize("last", [1, THEIRS], ids=["gateway", "own keepalived"])
def test_address_in_use_is_refused(lab, last):
    with pytest.raises(ConfigError) as refusal:
        up(lab, last)
    assert refusal.value.code == "vip/in-use"
    assert lab.trips(PLAIN) == [["inspect the node"]]


def test_planned_then_installed_once(lab):
    assert [name for name, title in plan(lab) if title == "install keepalived"] == [PLAIN]
    assert held(lab) == {}
    up(lab)
    until(lambda: list(held(lab).values()) == [f"{address(lab, FREE)}/32"])
    assert f"virtual_router_id {lab.router_id}\n" not in lab.inside(PLAIN, f"cat {CONFIG}")
    assert up(lab).changed == frozenset()


@pytest.mark.parametrize("damage", [f"systemctl stop {UNIT}", f"systemctl disable {UNIT}", f"echo >{CONFIG}", f"rm {SCRIPT}"])
def test_drift_is_shown_and_fixed(lab, damage):
    lab.inside(PLAIN, damage)
    assert {name for name, _ in plan(lab)} == {PLAIN}
    up(lab)
    assert plan(lab) == set()


def test_killed_keepalived_leaves_no_address(lab):
    until(lambda: len(held(lab)) == 1)
    (holder,) = held(lab)
    lab.inside(holder, f"systemctl kill --signal KILL {UNIT}; systemctl stop {UNIT}")
    assert holder not in held(lab)


def test_address_is_changed_and_removed(lab):
    up(lab, NEXT)
    until(lambda: list(held(lab).values()) == [f"{address(lab, NEXT)}/32"])
    assert plan(lab, None) == {(name, "remove the virtual IP") for name in NAMES}
    up(lab, None)
    assert (held(lab), plan(lab, None)) == ({}, set())


def test_down_and_uninstall_restore_the_hosts(lab):
    up(lab)
    lab.inside(OWNER, UNINSTALL)
    lab.phases(view(lab), LogIn(), CleanHosts(Bare()))
    assert held(lab) == {}
    assert describe_own_keepalived(lab) == lab.own
    assert [line for name in NAMES for line in lived_in.differences(lab.before[name], lab.container(name))] == []
