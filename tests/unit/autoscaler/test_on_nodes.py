"""`autoscale` alone: the control-plane nodes serve, each from its own copy of the state."""

import json
import subprocess
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from unittest.mock import Mock

import pytest
import yaml

from sloth.clouds import detect_own_public_ip
from sloth.clouds.resolve_firewall_sources import with_control_plane_sources
from sloth.config import default_addons
from sloth.config.load import load_recorded_spec
from sloth.contracts import resolve_secret_references
from sloth.errors import ConfigError, StateError
from sloth.health import autoscaling
from sloth.health.rule_input_types import View
from sloth.health.run_rules_and_report import assess_health
from sloth.model.cloud_plugin_types import Catalogue, PriceList, Size
from sloth.model.node_inspection_facts import Facts
from sloth.model.pending_change import PendingChange
from sloth.operations.autoscaler import background_scaling_loop, control_plane_daemon
from sloth.operations.autoscaler.read_cluster_state import NodeStore
from sloth.operations.maintenance.select_problems_to_notify import _make_problem_key
from sloth.runtime.state_sync.replica_format import unpack_replica
from tests.unit.autoscaler.conftest import Scaled
from tests.unit.autoscaler.standin import list_objects
from tests.unit.autoscaler.test_clouds import clouds  # noqa: F401  fixture
from tests.unit.commands import toy
from tests.unit.commands.toy_state import folder_of

COVERS = (
    "sloth/model/autoscaler_server_placement.py",
    "sloth/health/autoscaling.py",
    "sloth/cluster/autoscaling_notes.py",
    "sloth/phases/maintenance/firewall.py",
    "sloth/clouds/resolve_firewall_sources.py",
)

SWITCH = "autoscale: {min: 1, max: 3}"
SPEC = f"""apiVersion: sloth.dev/v1
kind: Cluster
metadata: {{name: demo}}
spec:
  access: {{ssh: [198.51.100.7/32], api: [198.51.100.7/32]}}
  providers:
    hcloud: {{size: cx23, location: fsn1}}
  pools:
    - {{name: cp, role: control-plane, provider: hcloud, count: 3}}
    - {{name: work, role: worker, provider: hcloud, price: 5 EUR, {SWITCH}}}
"""
TOKEN = "the control-plane nodes get your token or key of hcloud"


@pytest.fixture
def cloud(clouds, monkeypatch):  # noqa: F811
    monkeypatch.setattr(default_addons, "is_autoscaler_served_on_nodes", lambda _: False)  # toys run no addon
    monkeypatch.setattr(resolve_secret_references, "_supplied", [])
    monkeypatch.setattr(detect_own_public_ip, "ask", lambda _: "203.0.113.9/32")
    monkeypatch.setattr("sloth.cluster.cost_estimate.query_prices", lambda *_: PriceList())
    return clouds


class Server(Scaled):
    """That of one control-plane node."""

    def __init__(self, toys, stack, node):
        self.world, self.stack, self.said, self.node = toys, stack.enter_context(ExitStack()), [], node
        self.report = toys.directory / f"report-{node}"
        self.restart()

    def make_store(self):
        copies, folder = folder_of(self.world.host(self.node)), self.world.directory / f"run-{self.node}"
        return NodeStore(self.world.options, "demo", copies=copies, secrets=folder / "none", folder=folder)

    def make_duty(self):
        return control_plane_daemon.NodeService(self.worker, self.report)

    def nodes(self):
        return {each.name: f"toy://{each.id}" for each in self.world.machines.survey()}

    def workers(self):
        return sorted(name for name in self.nodes() if name.startswith("work"))

    def read_copy(self):
        return unpack_replica((folder_of(self.world.host(self.node)) / "state").read_text().splitlines()[-1], self.node).record

    def scale(self, grow=None, remove=()):
        with self.world.monkeypatch.context() as patch:
            patch.setenv("SLOTH_NODE", self.node)
            return super().scale(grow, remove)


@pytest.fixture
def servers(cloud, sloth, monkeypatch):
    cloud.spec.write_text(SPEC)
    cloud.monkeypatch = monkeypatch
    assert sloth("up", "--yes").exit_code == 0
    with ExitStack() as stack:
        yield [Server(cloud, stack, f"cp-{number}") for number in (1, 2, 3)]


@contextmanager
def switched_off(world, name):
    world.machines.stop(name)
    yield
    world.machines._change(name, {**world.machines._made[name], "running": True})


def run_as_operator(world, sloth, *words):
    resolve_secret_references._supplied.clear()
    world.monkeypatch.chdir(world.spec.parent)
    return sloth(*words)


def test_any_node_goes_on_where_another_has_stopped_and_the_operator_has_nothing_to_do(cloud, servers, sloth):
    first, second, _ = servers
    assert first.scale({"work": 2}) == ["work-1", "work-2", "work-3"]
    with switched_off(cloud, "cp-1"):
        assert second.caller.loop().targets == {"work": 3}
        assert second.scale(remove=["work-1", "work-2"]) == ["work-3"]
    assert first.caller.loop().targets == {"work": 3}, "its copy is behind"
    first.scale({})
    first.scale({})
    assert (first.workers(), first.caller.loop().targets) == (["work-3"], {"work": 1})
    assert first.read_copy().history == second.read_copy().history
    assert "nothing to change" in run_as_operator(cloud, sloth, "plan").stdout


def test_node_that_returns_before_its_api_server_leaves_nothing_to_plan(cloud, servers, sloth, monkeypatch):
    second, describe = servers[1], toy._kube
    with switched_off(cloud, "cp-1"):
        second.scale({"work": 1})
    with monkeypatch.context() as patch:
        patch.setattr(toy, "_kube", lambda host: [*describe(host), *["kube.api=down"] * (host.name == "cp-1")])
        second.scale()
    second.scale()
    assert "nothing to change" in run_as_operator(cloud, sloth, "plan").stdout


def test_only_the_server_that_is_called_works(cloud, servers, monkeypatch):
    first, second, _ = servers
    first.caller.loop({"work": 1})
    second.duty.step()
    monkeypatch.setattr(control_plane_daemon, "STANDBY", 0.0)
    first.duty.step()
    monkeypatch.setattr(control_plane_daemon, "STANDBY", 120.0)
    assert first.scale() == ["work-1"], "cluster-autoscaler had left, and may have asked another server"


def test_request_waits_for_a_colleague_and_follows_their_limits(cloud, servers, sloth):
    first = servers[0]
    first.caller.loop({"work": 2})
    locks = [cloud.host(each.node).directory / "state.lock" for each in servers]
    for lock in locks:
        lock.write_text("9999999999 other a colleague\n")
    assert first.scale() == ["work-1"]
    for lock in locks:
        lock.unlink()
    cloud.spec.write_text(SPEC.replace("max: 3", "max: 2"))
    assert run_as_operator(cloud, sloth, "up", "--yes").exit_code == 0
    assert first.scale() == ["work-1", "work-2"]


def test_node_without_a_copy_waits(cloud, tmp_path):
    with pytest.raises(StateError, match="no state replica"):
        NodeStore(cloud.options, "demo", copies=tmp_path, secrets=tmp_path / "none", folder=tmp_path / "run").load()


def test_firewall_admits_a_node_that_has_scaled_for_as_long_as_it_stays(servers):
    servers[0].scale({"work": 1})
    record = servers[1].read_copy()
    spec = load_recorded_spec(record.document).spec

    def admit(spec, record):
        return set(with_control_plane_sources(spec.access, spec, record, "hcloud").ssh) - set(spec.access.ssh)

    assert admit(spec, record) == set(record.node("cp-1").ssh_sources["hcloud"].split()) != set()
    assert not admit(spec, record.with_nodes({"cp-1": {"leaving": True}}))
    assert not admit(replace(spec, pools=spec.pools[:1]), record)


def look(server, *, waiting="web/a Unschedulable\nend", **facts):
    """Return the findings, with the node's report as the real probe reads it."""
    record = server.read_copy()
    probe = autoscaling.PROBE.replace(autoscaling.AUTOSCALER_REPORT, str(server.report)).replace("[ -e /etc", "[ ! -e /none")
    said = subprocess.check_output(["/bin/sh", "-c", f"systemctl() {{ echo active; }}\n{probe}"], text=True)
    values = {**Facts.parse(said).values, autoscaling.WAITING: waiting, **{f"autoscaler.{key}": facts[key] for key in facts}}
    view = View(
        leases=record.leases,
        running=frozenset(record.nodes),
        version="",
        now=0,
        kubectl=True,
        addons={"autoscaler": "1"},
        facts={server.node: Facts(values=values)},
        spec=load_recorded_spec(record.document).spec,
        record=record,
    )
    return [*autoscaling.check_autoscaler_servers(view), *autoscaling.check_pool_growth(view)]


@pytest.mark.parametrize("code", ["cloud/quota", "cloud/capacity"])
def test_each_obstacle_is_one_problem_while_pods_wait(cloud, servers, code):
    first, preflight = servers[0], cloud.machines.preflight
    assert not look(first)

    def refuse(*_):
        raise ConfigError(code, "hcloud says no", hint="wait")

    cloud.machines.preflight, keys = refuse, set()
    for _ in range(2):
        first.scale({"work": 1})
        first.caller.loop()  # which deletes the failed request
        [finding] = look(first)
        assert (finding.code, finding.hint) == ("pool-cannot-grow", f"sloth explain {code}")
        assert "web/a waits for a node: hcloud says no" in finding.summary
        keys.add(_make_problem_key(finding))
    assert not look(first, waiting="web/b SchedulingGated\nend")
    cloud.machines.preflight = preflight
    first.scale({"work": 2})
    first.caller.loop()
    [finding] = look(first)
    assert finding.code == "pool-at-max" and len(keys | {_make_problem_key(finding)}) == 2
    assert json.loads(first.report.read_text()) == {}


def test_lock_is_an_obstacle_only_if_it_lasts(cloud, servers, monkeypatch):
    for each in servers:
        (cloud.host(each.node).directory / "state.lock").write_text("9999999999 other a colleague\n")
    for patience, expected in ((300.0, []), (0.0, ["sloth explain state/locked"])):
        monkeypatch.setattr(background_scaling_loop, "LOCK_GRACE_PERIOD", patience)
        servers[0].scale({"work": 1})
        servers[0].caller.loop()
        assert [finding.hint for finding in look(servers[0]) if finding.code == "pool-cannot-grow"] == expected


def test_empty_pool_is_asked_for_a_sold_out_size_and_tells_of_an_unknown_one(cloud, sloth, monkeypatch):
    cloud.spec.write_text(SPEC.replace("min: 1", "min: 0"))
    cloud.monkeypatch = monkeypatch
    assert sloth("up", "--yes").exit_code == 0
    sold_out = Catalogue(locations=frozenset({"fsn1"}), images={}, sizes={"cx23": Size(name="cx23", cpus=2, memory=4096)})
    monkeypatch.setattr("sloth.operations.autoscaler.node_template.is_offered", lambda *_: False)
    monkeypatch.setattr(
        background_scaling_loop,
        "query_catalogue",
        Mock(side_effect=[ConfigError("cloud/denied", "no token", hint="x"), sold_out]),
    )
    with ExitStack() as stack:
        server = Server(cloud, stack, "cp-1")
        server.scale()
        assert not server.caller.loop().templates and "no token" in look(server)[0].summary
        server.scale()
        assert list(server.caller.loop().templates) == ["work"]


def test_pod_tolerates_the_control_plane_and_restarts_for_another_kind_of_node():
    def render(text):
        objects = list_objects(load_recorded_spec(yaml.safe_load(text)).spec, "seed")
        return next(each["spec"]["template"] for each in objects if each["kind"] == "Deployment")

    assert render(SPEC) == render(SPEC.replace("max: 3", "max: 9")) != render(SPEC.replace("cx23", "cx53"))
    tainted = render(SPEC.replace("count: 3", 'count: 3, taints: ["own=yes:NoExecute"]'))
    assert {"key": "own", "operator": "Exists"} in tainted["spec"]["tolerations"]


def test_what_is_not_seen_to_work_is_not_healthy(servers):
    for code, facts in {
        "api-not-read": {"waiting": ""},
        "autoscaler-silent": {"age": "301"},
        "autoscaler-stopped": {"service": "activating"},
    }.items():
        assert [finding.code for finding in look(servers[0], **facts)] == [code]


def test_running_cluster_is_asked_once_before_its_token_is_handed_over(cloud, sloth, envelope):
    cloud.spec.write_text(SPEC)
    plan = " ".join(sloth("plan").stdout.split())
    assert TOKEN in plan and "Pool work can grow to 3 nodes: 15.00 EUR a month." in plan
    cloud.spec.write_text(SPEC.replace(SWITCH, "count: 1"))
    assert sloth("up").exit_code == 0
    cloud.spec.write_text(SPEC)
    code, refusal = envelope("up")
    assert code and TOKEN in json.dumps(refusal) and "autoscale" not in str(cloud.state.load().document)
    assert sloth("up", "--yes").exit_code == 0
    cloud.spec.write_text(SPEC.replace("max: 3", "max: 4"))
    plan = " ".join(sloth("plan").stdout.split())
    assert TOKEN not in plan and "20.00 EUR" in plan
    assert sloth("up").exit_code == 0
    assert "pool work: 1 node, autoscaled from 1 to 4" in sloth("status").stdout
    assert envelope("status")[1]["data"]["autoscaling"][0]["max"] == 4


@pytest.mark.parametrize(
    ("command", "called", "saved", "is_excused"),
    [
        ("autoscaler serve", 5, 5, True),
        ("up", 5, 5, False),
        ("autoscaler serve", 301, 5, False),
        ("autoscaler serve", 5, 901, False),
    ],
)
def test_node_has_no_findings_only_while_it_is_being_scaled(cloud, sloth, command, called, saved, is_excused):
    cloud.spec.write_text(SPEC)
    assert sloth("up", "--yes").exit_code == 0
    record = cloud.state.load().with_node("work-1", joined=False)
    record = replace(record, goal=PendingChange(commands=(command,), add=("work-1",)))
    view = View(
        leases=record.leases,
        running=frozenset(record.nodes),
        version=record.kubernetes_version,
        now=record.history.at + saved,
        facts={"cp-1": Facts.parse(f"autoscaler.age={called}")},
        spec=load_recorded_spec(record.document).spec,
        record=record,
    )
    problems = assess_health(view).problems
    assert any("work-1" in f"{each.subject} {each.summary}" for each in problems) is not is_excused
    assert any(each.subject == "cp-2" for each in problems)
    assert ("scaling now: work-1" in autoscaling.describe_pools(view)[0]["summary"]) is is_excused


def test_operator_lists_the_nodes_that_the_control_plane_has_added(cloud, servers, sloth):
    servers[0].scale({"work": 1})
    assert "work-2  running" in run_as_operator(cloud, sloth, "autoscaler", "status").stdout
    cloud.refused.update(["cp-1", "cp-2", "cp-3"])
    assert "may be outdated" in run_as_operator(cloud, sloth, "autoscaler", "status").stderr


def test_a_deleted_control_plane_machine_does_not_stop_scaling(cloud, servers):
    second = servers[1]
    admin = "/etc/toy/admin.conf"  # toys keep it only on the founder
    cloud.host("cp-2").write(admin, cloud.host("cp-1").text(admin))
    cloud.machines.delete(["cp-1"])
    assert second.scale({"work": 2}) == ["work-1", "work-2", "work-3"]
    assert second.scale(remove=["work-1"]) == ["work-2", "work-3"]
    assert (second.said, second.caller.loop().errors) == ([], [])
    assert "cp-1" not in second.nodes() and second.read_copy().node("cp-1").joined
