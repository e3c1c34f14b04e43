"""The virtual IP: what is refused, what each node gets, and what health says. tests/virtual_ip has the real keepalived."""

import json
import tempfile
from dataclasses import replace

import pytest

from sloth import registry
from sloth.cluster.limit_up_to_target_nodes import limit_phases_to_targets
from sloth.config.load import load
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import ConfigError, ConnectError, UsageError
from sloth.health.rule_input_types import View
from sloth.health.virtual_ip import check_virtual_ip
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Put
from sloth.model.phase_and_request_types import BalanceApi, PublishDns
from sloth.model.secret import Secret
from sloth.model.spec import DnsSpec, NetworkSpec
from sloth.model.virtual_ip import VirtualIpSpec
from sloth.node_setup.virtual_ip import SCRIPT
from sloth.operations.health.phase_drift import VirtualIpDrift
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.kubernetes.save_admin_kubeconfig import Kubeconfig
from sloth.phases.kubernetes.virtual_ip import VirtualIp, plan_routers
from sloth.phases.machines.publish_api_dns_name import Dns
from sloth.phases.virtual_ip_check import CheckVirtualIp, read_virtual_ip_facts
from tests.unit.k3s_family import clusters
from tests.unit.phases.driving import Driver
from tests.unit.phases.orders import Named, Player, cluster

COVERS = (
    "sloth/health/virtual_ip.py",
    "sloth/model/virtual_ip.py",
    "sloth/node_setup/virtual_ip.py",
    "sloth/phases/kubernetes/virtual_ip.py",
    "sloth/phases/machines/publish_api_dns_name.py",
    "sloth/phases/virtual_ip_check.py",
    "sloth/operations/health/phase_drift.py",
    "sloth/cluster/limit_up_to_target_nodes.py",
)

ADDRESS = "192.0.2.50"
CLOUDS = [name for name in registry.names("providers") if isinstance(registry.provider(name), Cloud)]
HOST = {"provider": "ssh", "hosts": [{"name": "a", "address": "192.0.2.1"}]}
RUNS = {"installed": ADDRESS, "unit": "active enabled"}
HOLDS = {**RUNS, "held": "eth0"}


def with_address(made, **fields):
    kubernetes = replace(made.spec.kubernetes, virtual_ip=VirtualIpSpec(address=ADDRESS), **fields)
    return replace(made, spec=replace(made.spec, kubernetes=kubernetes))


def inspected(*answers, **fields):
    """Return a cluster with a worker, and a control-plane node for each answer. None is a node that does not answer."""
    made = cluster(*(f"cp-{number + 1}" for number in range(len(answers))), "work-1")
    facts = {}
    for number, answer in enumerate(answers, 1):
        usual = {"address": ADDRESS, "interface": "eth0", "networks": f"eth0=192.0.2.{number}/24", "macs": f"mac-{number}"}
        if answer is not None:
            values = {f"vip.{key}": value for key, value in {**usual, "other": "", **answer}.items()}
            facts[f"cp-{number}"] = Facts(values={"kube.state": "joined", "kube.api": "ok", **values})
    return with_address(replace(made, facts=facts), **fields)


def problems(pool, distribution="kubeadm", **given):
    kubernetes = {"distribution": distribution, "api": {"virtualIP": {"address": ADDRESS, **given}}}
    spec = {"kubernetes": kubernetes, "pools": [{"name": "cp", "role": "control-plane", **pool}]}
    try:
        with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
            json.dump({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "demo"}, "spec": spec}, file)
            file.flush()
            load([file.name])
    except ConfigError as error:
        return [problem.summary for problem in error.problems or [error]]
    return []


@pytest.mark.parametrize("provider", [*CLOUDS, "local"])
def test_provider_is_refused_by_name(provider):
    assert any("virtualIP" in text and provider in text for text in problems({"provider": provider, "count": 1}))


@pytest.mark.parametrize(("service", "provider"), [("eks", "aws"), ("gke", "gcp"), ("aks", "azure")])
def test_managed_service_is_refused(service, provider):
    assert any("virtualIP" in text for text in problems({"provider": provider, "role": "worker", "count": 1}, service))


@pytest.mark.parametrize(
    "address", ["192.0.2.1", "10.42.0.9", "127.0.0.2", "224.0.0.18", "192.0.2.50/24", "192.0.2.050", "fd00::1", "192.0.2.50\n"]
)
def test_unusable_address_is_refused(address):
    assert len(problems(HOST, address=address)) == 1


@pytest.mark.parametrize("interface", ["eth0 }", "-x", "$(id)", "a" * 16, "eth0\n"])
def test_unusable_interface_is_refused(interface):
    assert len(problems(HOST, interface=interface)) == 1


@pytest.mark.parametrize("phase", [CheckVirtualIp(), VirtualIp(None)])
@pytest.mark.parametrize(
    ("answer", "code"),
    [
        ({"other": "stranger"}, "in-use"),
        ({"other": "stranger", "installed": "192.0.2.49"}, "in-use"),
        ({"networks": f"eth0=192.0.2.2/24 lo={ADDRESS}/32"}, "in-use"),
        ({"keepalived": "same-address"}, "in-use"),
        ({"other": "unknown"}, "unchecked"),
        ({"interface": "eth1"}, "no-network"),
        ({"networks": "eth0=192.0.2.2/28"}, "no-network"),
        ({"keepalived": "dormant"}, "keepalived-config"),
    ],
)
def test_host_refuses_before_any_order(phase, answer, code):
    with pytest.raises(ConfigError) as refusal:
        next(phase.run(inspected({}, answer)))
    assert refusal.value.code == f"vip/{code}"


@pytest.mark.parametrize("answer", [{}, HOLDS])
@pytest.mark.parametrize("name", ["cp-1", "work-1"])
def test_real_address_behind_an_alias_is_refused(name, answer):
    made = inspected(answer)
    nodes = tuple(replace(x, machine=replace(x.machine, address=ADDRESS)) if x.name == name else x for x in made.nodes)
    with pytest.raises(ConfigError, match=f"is the address of {name}"):
        next(CheckVirtualIp().run(replace(made, nodes=nodes)))


def test_holder_that_is_leaving_blocks_nothing():
    assert list(CheckVirtualIp().run(inspected({**RUNS, "other": "leaving"}, {"other": "leaving"}))) == []


def test_targeted_run_cannot_change_the_address():
    _, leave_others = limit_phases_to_targets([Inspect(Named())], ["work-1"])
    assert list(leave_others.run(inspected(RUNS))) == []
    with pytest.raises(UsageError, match="other node"):
        next(leave_others.run(inspected({})))


def test_drift_is_unread_without_a_peer():
    found = []
    assert list(VirtualIpDrift(None, found.append).run(inspected(HOLDS, None))) == []
    assert [row.unread for row in found] == [True]


def test_spec_without_it_orders_nothing():
    assert [*CheckVirtualIp().run(cluster("cp-1")), *VirtualIp(None).run(cluster("cp-1"))] == []


@pytest.mark.parametrize("count", range(1, 10))
def test_routers_know_each_other(count):
    routers = plan_routers(ADDRESS, read_virtual_ip_facts(inspected(*[{}] * count))).values()
    assert all(sorted([router.source, *router.peers]) == [other.source for other in routers] for router in routers)
    assert len({router.priority for router in routers} & set(range(1, 255))) == count


@pytest.mark.parametrize("name", ["kubeadm", "k3s", "rke2"])
def test_distribution_has_it_in_certificate_and_check(name):
    plugin = registry.distribution(name)
    assert problems(HOST, name) == []
    assert any(ADDRESS in text for text in clusters.files(plugin, with_address(clusters.cluster(plugin))).values())
    made = inspected({})
    driver = Driver(made.record)
    driver.follow(VirtualIp(plugin).run(made))
    (script,) = [step.content for _, steps in driver.trips for step in steps if isinstance(step, Put) and step.path == SCRIPT]
    assert (f"--cert /var/lib/rancher/{name}/server/tls/client-admin.crt" in script) == (name != "kubeadm")


@pytest.mark.parametrize("hostname", ["", "api.example.com"])
def test_kubeconfig_has_the_name_or_else_the_address(hostname):
    player = Player({BalanceApi: "", "kubeconfig": Secret("kind: Config")})
    assert player.play(Kubeconfig(Named()), inspected(HOLDS, hostname=hostname)).endpoint == f"{hostname or ADDRESS}:6443"


@pytest.mark.parametrize(("answer", "host"), [({}, "192.0.2.1"), (RUNS, ADDRESS)], ids=["waits", "installed"])
def test_beside_a_silent_server_the_kubeconfig_gets_only_an_address_that_is_set_up(answer, host):
    made = inspected(answer, answer, None)
    kept = Secret("clusters:\n- cluster:\n    server: https://192.0.2.1:6443\n")
    record = replace(made.record.with_node("cp-3", joined=True), kubeconfig=kept)
    made = replace(made, record=record).with_silent({"cp-3": ConnectError("connect/unreachable", "off", hint="-")})
    player = Player({BalanceApi: "", "kubeconfig": Secret("kind: Config")})
    assert player.play(Kubeconfig(Named()), player.play(VirtualIp(None), made)).endpoint == f"{host}:6443"


def test_name_moves_to_the_address_once_it_is_held():
    made = inspected({}, hostname="api.example.com")
    made = replace(made, spec=replace(made.spec, network=NetworkSpec(dns=DnsSpec(provider="cloudy", zone="example.com"))))
    player = Player({PublishDns: None})
    made = player.play(VirtualIp(None), player.play(Dns(), made))
    player.play(Dns(), replace(made, facts={}))
    assert [order.wanted.targets for order in player.of(PublishDns)] == [("192.0.2.1",), (ADDRESS,), (ADDRESS,)]


@pytest.mark.parametrize(
    ("answers", "expected"),
    [
        ([HOLDS, {**RUNS, "other": "mac-1"}], "healthy"),
        ([HOLDS, HOLDS], "critical"),
        ([RUNS, RUNS], "critical"),
        ([HOLDS, {**RUNS, "other": "stranger"}], "critical"),
        ([None, {**RUNS, "other": "mac-1"}], "unknown"),
        ([HOLDS, {**RUNS, "other": "unknown"}], "unknown"),
        ([HOLDS, {**RUNS, "unit": "failed enabled"}], "healthy warning"),
        ([HOLDS, {**RUNS, "yields": "mac-1"}], "healthy warning"),
    ],
)
def test_health(answers, expected):
    made = inspected(*answers)
    view = View(leases=made.record.leases, running=frozenset(made.facts), version="", now=0, facts=made.facts)
    assert [finding.severity.word for finding in check_virtual_ip(view)] == expected.split()
